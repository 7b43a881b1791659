-- A review, an approval, a pass and a label belong to one payment, also if its key is partly generated or comes again
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;

-- Returns the decisions that a statement leaves, or its SQLSTATE
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE format('WITH r AS (%s RETURNING decision) SELECT string_agg(COALESCE(decision, ''none''), '' '') FROM r', statement) INTO result;
    RETURN result;
EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
    RETURN SQLSTATE;
END $$;
CREATE FUNCTION decide(of_stream text, verdict text) RETURNS bigint LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT count(risk_alert.settle_review(stream, event_key, verdict)) FROM risk_alert.reviews WHERE (stream, state) = (of_stream, 'waiting') $$;
CREATE FUNCTION status(key int) RETURNS text LANGUAGE sql
    RETURN (SELECT concat_ws(' ', s ->> 'decision', s #>> '{review,state}', s ->> 'outcome') FROM risk_alert.event_status('remits', key::text) s);

-- The application chooses a part of the key, and a retry has the same part
CREATE TABLE parted (id int, payer int, amount numeric, decision text, at timestamptz, PRIMARY KEY (id, at))
    PARTITION BY RANGE (at);
CREATE TABLE parted_rest PARTITION OF parted DEFAULT;
\o /dev/null
SELECT risk_alert.watch('parted', 'at', amount => 'amount');
SELECT risk_alert.create_rule('parted', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.create_rule('parted', 'odd', 'amount = 13', decision => 'deny');
SELECT risk_alert.set_lifecycle('parted', paid => 'true');
\o
CREATE FUNCTION part(id int, amount int) RETURNS text LANGUAGE sql RETURN try(format('INSERT INTO parted VALUES (%s, 7, %s, NULL, now())', id, amount));
SELECT part(1, 900), decide('parted', 'approve');
SELECT part(2, 900);
SELECT part(1, 900);
SELECT part(1, 900), decide('parted', 'deny');
SELECT part(3, 13), risk_alert.drain();
SELECT risk_alert.pass_once(stream, event_key, note => 'known') FROM risk_alert.refused_events WHERE stream = 'parted' AND event ->> 'id' = '3';
SELECT part(4, 13), part(3, 13);

-- Without any party, an approval is known by the payment's values, but a pass could never be used
CREATE TABLE serials (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, payer int, amount numeric, decision text, at timestamptz DEFAULT now());
\o /dev/null
SELECT risk_alert.watch('serials', 'at', amount => 'amount');
SELECT risk_alert.create_rule('serials', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.create_rule('serials', 'odd', 'amount = 13', decision => 'deny');
SELECT risk_alert.set_lifecycle('serials', paid => 'true');
\o
SELECT try('INSERT INTO serials VALUES (DEFAULT, 1, 13)'), risk_alert.drain();
SELECT risk_alert.pass_once('serials', '1', note => 'known');
SELECT try('INSERT INTO serials VALUES (DEFAULT, 1, 900)'), decide('serials', 'approve');
SELECT try('INSERT INTO serials VALUES (DEFAULT, 2, 900)'), try('INSERT INTO serials VALUES (DEFAULT, 1, 900)'), decide('serials', 'deny');

-- After the keys are restarted, a held payment gets its own review, and a claim on the earlier one does not approve it
TRUNCATE serials RESTART IDENTITY;
SELECT try('INSERT INTO serials VALUES (DEFAULT, 3, 700)'), risk_alert.drain(), risk_alert.claim_review('serials', '1') IS NOT NULL;
TRUNCATE serials RESTART IDENTITY;
SELECT try('INSERT INTO serials VALUES (DEFAULT, 4, 800)'), risk_alert.drain();
SELECT event_amount, revision FROM risk_alert.reviews WHERE (stream, state) = ('serials', 'waiting');
SELECT risk_alert.approve_event('serials', '1');
SELECT risk_alert.claim_review('serials', '1') IS NOT NULL, decide('serials', 'approve');
SELECT try('INSERT INTO serials VALUES (DEFAULT, 3, 700)'), try('INSERT INTO serials VALUES (DEFAULT, 4, 800)'), decide('serials', 'deny');

-- The row of an approved attempt has another key, and needs no second alert either
SELECT risk_alert.drain();
UPDATE serials SET amount = 750 WHERE payer = 4;
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.alert_events e JOIN serials s ON (e.event_key, e.event_time) = (s.id::text, s.at) WHERE stream = 'serials';

-- A repetition that comes before the review has opened is told its own key, which has the review's status
BEGIN;
LOCK risk_alert.refused_event IN SHARE MODE;
SELECT try('INSERT INTO serials VALUES (DEFAULT, 5, 700)'), try('INSERT INTO serials VALUES (DEFAULT, 5, 700)');
COMMIT;
SELECT decide('serials', 'approve');
SELECT risk_alert.event_status('serials', event_key) ->> 'decision' FROM risk_alert.refused_events
 WHERE stream = 'serials' AND event ->> 'amount' = '700' ORDER BY refused_id DESC LIMIT 2;

CREATE TABLE remits (id int PRIMARY KEY, payer int, amount numeric, status text, decision text, at timestamptz);
\o /dev/null
SELECT risk_alert.watch('remits', 'at', entity => 'payer', amount => 'amount');
SELECT risk_alert.create_rule('remits', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.add_screen('remits', decision_column => 'decision');
SELECT risk_alert.set_lifecycle('remits', draft => $$status = 'draft'$$, paid => $$status = 'sent'$$, void => $$status = 'failed'$$);
\o
CREATE FUNCTION remit(id int, amount int, status text, at timestamptz DEFAULT NULL) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO remits VALUES (%s, %1$s, %s, %L, NULL, %L)', id, amount, status, at));
CREATE FUNCTION move(id int, status text) RETURNS text LANGUAGE sql RETURN try(format('UPDATE remits SET status = %L WHERE id = %s', status, id));

-- A key that comes again has neither the verdict nor the outcome of the earlier payment
SELECT remit(1, 900, 'new'), decide('remits', 'deny'), status(1);
TRUNCATE remits;
SELECT remit(1, 10, 'new'), status(1), move(1, 'sent');

-- The earlier verdict is kept
SELECT remit(2, 900, 'new', '2020-01-01'), decide('remits', 'deny');
DELETE FROM remits WHERE id = 2;
SELECT remit(2, 900, 'new', '2020-01-02'), risk_alert.drain(), status(2);
SELECT decide('remits', 'approve'), move(2, 'sent');
SELECT generation, state FROM risk_alert.review WHERE event_key = '2' AND event_time < '2021-01-01' ORDER BY 1;

-- A verdict labels only its own payment, also if the earlier one with its key is in the same alert
SELECT remit(14, 900, 'new', '2020-02-01'), risk_alert.approve_event('remits', '14');
DELETE FROM remits WHERE id = 14;
SELECT remit(14, 900, 'new', '2020-02-01 00:00:01');
SELECT risk_alert.deny_event('remits', '14');
SELECT count(DISTINCT alert_id), count(*) FROM risk_alert.alert_events WHERE (stream, event_key) = ('remits', '14');
SELECT count(*) FROM risk_alert.confirmed_event WHERE event_time BETWEEN '2020-02-01' AND '2020-02-02';

-- Under a test's frozen clock, the time comes again too
SELECT remit(13, 900, 'new', '2020-01-01'), decide('remits', 'deny');
DELETE FROM remits WHERE id = 13;
SELECT remit(13, 900, 'new', '2020-01-01');
SELECT decide('remits', 'approve'), status(13), move(13, 'sent');
SELECT generation, state FROM risk_alert.review WHERE (event_key, event_time) = ('13', '2020-01-01') ORDER BY 1;

-- A row that its transaction puts back is the same payment
SELECT remit(3, 900, 'new'), decide('remits', 'deny');
WITH gone AS (DELETE FROM remits WHERE id = 3 RETURNING *) INSERT INTO remits TABLE gone;
SELECT status(3), move(3, 'failed'), move(3, 'sent');
SELECT remit(15, 900, 'draft');
SELECT move(15, 'sent'), decide('remits', 'deny');
WITH gone AS (DELETE FROM remits WHERE id = 15 RETURNING *) INSERT INTO remits TABLE gone;
SELECT try($$UPDATE remits SET amount = 400, status = 'sent' WHERE id = 15$$);

-- An approval is not used a second time, whatever the state in which the key comes again
SELECT remit(4, 900, 'new', '2020-01-01'), decide('remits', 'approve'), move(4, 'sent');
SELECT remit(5, 900, 'sent'), decide('remits', 'approve');
SELECT remit(5, 900, 'sent'), status(5);
DELETE FROM remits WHERE id IN (4, 5);
SELECT remit(n, 900, 'failed', '2020-01-01'), move(n, 'sent') FROM generate_series(4, 5) n;
SELECT decide('remits', 'deny');

-- The review of a held draft ends with its row
SELECT remit(6, 900, 'draft'), remit(7, 900, 'draft');
SELECT move(6, 'sent'), decide('remits', 'deny');
SELECT move(7, 'sent'), risk_alert.drain();
DELETE FROM remits WHERE id IN (6, 7);
SELECT remit(6, 900, 'draft'), remit(7, 10, 'draft');
SELECT move(6, 'sent'), move(7, 'sent'), decide('remits', 'approve'), move(6, 'sent');
SELECT remit(16, 900, 'draft');
SELECT move(16, 'sent'), decide('remits', 'approve');
DELETE FROM remits WHERE id = 16;
SELECT remit(16, 900, 'sent'), decide('remits', 'deny');

-- A transaction that inserts a draft and pays it can be repeated
SELECT remit(8, 900, 'draft'), move(8, 'sent'), decide('remits', 'approve');
DELETE FROM remits WHERE id = 8;
SELECT remit(8, 900, 'draft'), move(8, 'sent'), status(8);

-- Neither another attempt nor a stored row with its key overwrites a denial
SELECT remit(9, 900, 'sent'), decide('remits', 'deny');
SELECT remit(9, 901, 'sent'), risk_alert.drain(), status(9), remit(9, 900, 'sent');
SELECT remit(9, 902, 'new'), status(9), decide('remits', 'approve');
SELECT try($$UPDATE remits SET amount = 900, status = 'failed' WHERE id = 9$$), move(9, 'sent');

-- The record of a second attempt comes late, and does not reopen the review that has let the payment pass
SELECT remit(17, 900, 'sent'), decide('remits', 'approve');
SELECT remit(17, 900, 'sent');
SELECT risk_alert_internal._review_refused(r.stream_id, r.event_key, r.event_time, r.wait - 1, r.terms, r.waiting_since, '{large}', '{}', false)
  FROM risk_alert.review r JOIN risk_alert.stream s USING (stream_id) WHERE (s.name, r.event_key) = ('remits', '17');
SELECT status(17);

-- A payment that was approved as an attempt gets no second alert when its amount falls, and no status once it is gone
SELECT remit(21, 900, 'draft');
SELECT move(21, 'sent'), decide('remits', 'approve');
SELECT move(21, 'sent');
SELECT risk_alert.drain();
UPDATE remits SET amount = 800 WHERE id = 21;
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.alert_events WHERE (stream, event_key) = ('remits', '21');
DELETE FROM remits WHERE id = 21;
SELECT risk_alert.event_status('remits', '21') IS NULL;

-- A fraud is reported for each payment with the key
SELECT remit(10, 10, 'sent'), risk_alert.report_fraud('remits', '10', 'chargeback');
DELETE FROM remits WHERE id = 10;
SELECT remit(10, 10, 'new');
SELECT risk_alert.report_fraud('remits', '10', 'chargeback'), move(10, 'sent');

-- A verdict that comes before its alert counts at once, and reaches the payment's only alert later
CREATE FUNCTION filed(but int DEFAULT 0) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 1 .. 6000 LOOP
        EXIT WHEN (SELECT count(*) FROM risk_alert.unfiled_verdict) = but;
        PERFORM pg_sleep(0.01);
    END LOOP;
    RETURN (SELECT count(*) FROM risk_alert.unfiled_verdict) = but;
END $$;
SELECT remit(11, 900, 'draft');
SELECT move(11, 'new'), risk_alert.settle_review('remits', '11', 'deny', 'too soon'), move(11, 'sent'),
       (SELECT count(*) FROM risk_alert.alert_events WHERE (stream, event_key) = ('remits', '11'));
SELECT filed();
SELECT a.rules, a.outcome, r.note FROM risk_alert.alerts a JOIN risk_alert.reviews r USING (stream, event_key)
 WHERE (stream, event_key) = ('remits', '11');

-- An approval that has ended by then is not filed, and one that cannot be filed holds up no other
CREATE FUNCTION obstruct() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'obstructed'; END $$;
CREATE TRIGGER obstruct BEFORE INSERT ON risk_alert.alert_change FOR EACH ROW WHEN (NEW.note = 'stuck') EXECUTE FUNCTION obstruct();
SELECT remit(n, 900, 'draft') FROM generate_series(18, 20) n;
SELECT move(18, 'new'), risk_alert.approve_event('remits', '18'), try('UPDATE remits SET amount = 9000 WHERE id = 18'),
       move(19, 'new'), risk_alert.approve_event('remits', '19', 'stuck'), move(20, 'new'), risk_alert.deny_event('remits', '20');
SELECT filed(1);
SELECT c.event_key, c.action FROM risk_alert.alert_change c JOIN risk_alert.alert a USING (alert_id)
 WHERE a.stream = 'remits' AND c.event_key IN ('18', '19', '20') ORDER BY 1;
BEGIN;
UPDATE risk_alert.unfiled_verdict SET decided_at = decided_at - interval '1 minute';
SELECT name FROM risk_alert.protection_causes WHERE stream = 'remits' AND name = 'overdue_reviews';
ROLLBACK;
DROP FUNCTION obstruct CASCADE;
SELECT filed();

-- If the alert was deleted, the verdict gets another
BEGIN;
SELECT remit(12, 900, 'new');
DELETE FROM risk_alert.alert WHERE (stream, event_key) = ('remits', '12');
SELECT risk_alert.approve_event('remits', '12', 'orphan');
UPDATE risk_alert.unfiled_verdict SET decided_at = decided_at - interval '1 minute';
COMMIT;
SELECT filed();
SELECT a.rules, c.action, c.note FROM risk_alert.alerts a JOIN risk_alert.alert_change c USING (alert_id) WHERE (a.stream, a.event_key) = ('remits', '12');

SELECT count(risk_alert.unwatch(stream, force => true)) FROM unnest('{parted,serials,remits}'::text[]) stream;
DROP TABLE parted, serials, remits;
DELETE FROM risk_alert.alert WHERE stream IN ('parted', 'serials', 'remits');
DELETE FROM risk_alert.refused_event WHERE stream IN ('parted', 'serials', 'remits');
DELETE FROM risk_alert.party_action WHERE stream IN ('parted', 'serials', 'remits');
DROP FUNCTION part, remit, move, status, decide, try, filed;
RESET client_min_messages;
