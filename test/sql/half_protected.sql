--
-- No change leaves a stream half protected: it is completed or refused.
--
\set SHOW_CONTEXT never
\pset tuples_only on
\pset format unaligned
SET search_path = public, risk_alert;
SET intervalstyle = postgres;
SET datestyle = ISO;
CREATE TABLE hp (id int PRIMARY KEY, card int, amount numeric, status text DEFAULT 'new', decision text, at timestamptz DEFAULT now());
CREATE INDEX ON hp (card, at);
CREATE TABLE hp_other (LIKE hp INCLUDING ALL);

-- Runs statements, and returns their error with its SQLSTATE.  With "follow", it then runs the error's hint.
CREATE FUNCTION hp_try(statements text, follow bool DEFAULT false) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    hint text;
BEGIN
    EXECUTE statements;
    SET CONSTRAINTS risk_alert.check_dropped_screen IMMEDIATE;
    RETURN 'done';
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    IF follow THEN
        EXECUTE hint;
    END IF;
    RETURN CASE WHEN SQLSTATE LIKE 'RA%' THEN SQLSTATE ELSE SQLSTATE || ': ' || SQLERRM END;
END $$;
CREATE VIEW hp_streams AS
    SELECT s.stream, stream_rules(s.stream) ? 'screen' AS screened,
           s.paid, s.void, s.review_within, s.reads_decision
      FROM streams s WHERE s.stream IN ('hp', 'hp_other');

-- claim: a limit gets its screen when alter_rule(), an import, an earlier version or an approval makes it active
SELECT FROM watch('hp', 'at') a, watch('hp_other', 'at') b;
SELECT FROM create_limit('hp', 'daily', 'card', 'amount', '1 day', 1000, status => 'shadow');
SELECT screened FROM hp_streams WHERE stream = 'hp';
SELECT FROM alter_rule('hp', 'daily', status => 'active');
SELECT hp_try('INSERT INTO hp VALUES (1, 1, 5000)');
SELECT export_rules('hp') AS old_file, version AS old_version FROM streams WHERE stream = 'hp' \gset
SELECT hp_try(replace(:'old_file', '''hp''', '''hp_other'''));
SELECT hp_try('INSERT INTO hp_other VALUES (1, 1, 5000)');
SELECT version AS limited FROM streams WHERE stream = 'hp_other' \gset

-- claim: the screen cannot be dropped while a limit needs it, and the hint says how to do without
SELECT hp_try($$SELECT drop_screen('hp_other')$$, follow => true);
SELECT hp_try($$SELECT drop_screen('hp_other')$$);
SELECT FROM restore_rule_set('hp_other', :limited);
SELECT hp_try('INSERT INTO hp_other VALUES (1, 1, 5000)');
SELECT hp_try($$SELECT alter_limit('hp_other', 'daily', status => 'shadow'), drop_screen('hp_other')$$);
CREATE ROLE hp_admin SUPERUSER;
SET SESSION AUTHORIZATION hp_admin;
SELECT propose_changes('hp_other', $$SELECT risk_alert.alter_rule('hp_other', 'daily', status => 'active')$$) AS proposal \gset
RESET SESSION AUTHORIZATION;
SELECT FROM approve_changes(:proposal);
SELECT hp_try('INSERT INTO hp_other VALUES (1, 1, 5000)');
SELECT FROM unwatch('hp_other');
DROP ROLE hp_admin;

-- claim: reviews that would hold no money are refused, and so is a challenge that nobody could see
SELECT alter_stream('hp', review_within => '4 hours');
SELECT hp_try($$SELECT create_rule('hp', 'code', 'amount = 77', decision => 'challenge')$$, follow => true);
SELECT hp_try($$SELECT create_rule('hp', 'code', 'amount = 77', decision => 'challenge')$$);
SELECT hp_try($$SELECT alter_screen('hp', decision_column => '')$$);
SELECT FROM drop_rule('hp', 'code') a, alter_screen('hp', decision_column => 'decision') b;

-- claim: with a life cycle, a row that says review waits for a day; a second call keeps what it does not name
SELECT FROM create_rule('hp', 'large', 'amount > 500', decision => 'review');
SELECT FROM set_lifecycle('hp', paid => $$status = 'paid'$$);
SELECT FROM set_lifecycle('hp', void => $$status = 'failed'$$);
SELECT * FROM hp_streams;
INSERT INTO hp VALUES (1, 1, 800), (2, 2, 800), (3, 3, 400);
SELECT FROM settle_review('hp', '1', 'deny');
CREATE VIEW hp_payouts AS SELECT hp_try(format('UPDATE hp SET status = ''paid'' WHERE id = %s', n)) FROM generate_series(1, 2) n;
TABLE hp_payouts;

-- claim: an older file or version keeps the life cycle, and its limit stops counting void rows too
SELECT hp_try(:'old_file');
SELECT hp_try(format('SELECT import_rules(%L, %L, true)', 'hp',
                     substring(:'old_file', '{.*}')::jsonb - '{event_time,screen}'::text[] || '{"features": [], "rules": []}'));
SELECT * FROM hp_streams;
TABLE hp_payouts;
SELECT FROM restore_rule_set('hp', :old_version);
SELECT * FROM hp_streams;
TABLE hp_payouts;
UPDATE hp SET status = 'failed' WHERE id = 3;
SELECT hp_try('INSERT INTO hp VALUES (4, 3, 900)');

-- claim: a screen cannot ignore the updates of a life cycle
SELECT hp_try($$SELECT alter_screen('hp', updates => false)$$);

-- claim: waiting and denied payments are not released by dropping the screen, the life cycle or the stream
CREATE VIEW hp_releases AS
    SELECT hp_try(s) FROM unnest(ARRAY[$$SELECT drop_limit('hp', 'daily'), drop_screen('hp')$$, $$SELECT set_lifecycle('hp')$$,
                                       $$SELECT set_lifecycle('hp', paid => '')$$, $$SELECT unwatch('hp')$$]) s;
TABLE hp_releases;
SELECT FROM settle_review('hp', '2', 'approve');
TABLE hp_releases;
SELECT unwatch('hp');

-- claim: reviews that are switched off stay off in a file, and those of a life cycle end with it
SELECT FROM alter_stream('hp', review_within => '0') a, watch('hp_other', 'at') b;
SELECT hp_try(replace(export_rules('hp'), '''hp''', '''hp_other'''));
SELECT * FROM hp_streams ORDER BY 1;
SELECT FROM unwatch('hp_other') a, alter_stream('hp', review_within => '1 hour') b;
UPDATE hp SET status = 'failed' WHERE id = 1;
SELECT FROM set_lifecycle('hp');
SELECT * FROM hp_streams;

-- claim: unwatch() waits until the stream's events have raised their alerts
SELECT FROM watch('hp_other', 'at', suppress => '0');
SELECT FROM create_rule('hp_other', 'any', 'amount = 3');
INSERT INTO hp_other SELECT n, n, 3 FROM generate_series(1, 500) n;
SELECT FROM unwatch('hp_other');
SELECT count(*) FROM alerts WHERE stream = 'hp_other' AND lead_rule = 'any';

-- claim: a life cycle gets a screen, which add_screen() replaces
SELECT FROM watch('hp_other', 'at');
SELECT FROM set_lifecycle('hp_other', paid => $$status = 'paid'$$);
SELECT screened FROM hp_streams WHERE stream = 'hp_other';
SELECT FROM add_screen('hp_other', decision_column => 'decision');
INSERT INTO hp_other VALUES (501, 1, 5) RETURNING decision;

-- claim: payable() refuses a condition from which it cannot tell what the payout writes
SELECT FROM set_lifecycle('hp_other', paid => 'length(status) = 7');
SELECT hp_try($$SELECT * FROM payable('hp_other', '{501}')$$);
SELECT FROM unwatch('hp_other');

-- claim: the update from 0.6 adds the screen of a limit, and leaves to the application what it has done so far
SELECT FROM watch('hp_other', 'at');
SELECT FROM create_limit('hp_other', 'daily', 'card', 'amount', '1 day', 1000, status => 'shadow');
UPDATE rule r SET status = 'active' FROM stream s WHERE s.stream_id = r.stream_id AND s.name = 'hp_other';
INSERT INTO stream_option (stream_id, review_within, on_review_timeout) SELECT stream_id, '1 hour', 'deny' FROM stream WHERE name = 'hp_other';
SELECT FROM stream s, risk_alert_internal._migrate_holds(s) WHERE s.name IN ('hp', 'hp_other');
SELECT * FROM hp_streams ORDER BY 1;
SELECT FROM unwatch('hp_other');

-- claim: protection reports a stream until it is converted
SELECT FROM watch('hp_other', 'at');
BEGIN;
DELETE FROM migrated_stream m USING stream s WHERE s.stream_id = m.stream_id AND s.name = 'hp_other';
SELECT state, cause, remedy FROM protection WHERE stream = 'hp_other';
SELECT hp_try(remedy) FROM protection WHERE stream = 'hp_other';
SELECT state FROM protection WHERE stream = 'hp_other';
ROLLBACK;

-- claim: a sanctions check of a name in a referenced table is set up without a warning
CREATE TABLE hp_holders (card int PRIMARY KEY, name text);
BEGIN;
SET LOCAL client_min_messages = warning;
SELECT FROM create_reference('hp_other', 'h', 'hp_holders', 'h.card = event.card');
SELECT FROM create_limit('hp_other', 'daily', 'card', 'amount', '1 day', 1000, status => 'shadow');
SELECT export_rules('hp_other') AS old_file \gset
COMMIT;
SELECT version AS old_version FROM streams WHERE stream = 'hp_other' \gset
BEGIN;
SET LOCAL client_min_messages = warning;
SELECT FROM create_sanctions_rules('hp_other', 'h.name');

-- claim: an older file or version switches off no limit or sanctions check, unless the hint or "overwrite" is used
SELECT FROM alter_limit('hp_other', 'daily', status => 'active');
SAVEPOINT active;
SELECT restore_rule_set('hp_other', :old_version);
ROLLBACK TO active;
SELECT hp_try(:'old_file');
SELECT hp_try(regexp_replace(:'old_file', ',\s*"based_on": "\w*"', ''), follow => true);
SELECT hp_try(regexp_replace(:'old_file', ',\s*"based_on": "\w*"', ''));
ROLLBACK TO active;
SELECT FROM restore_rule_set('hp_other', :old_version, overwrite => true);
SELECT rule, status FROM rules WHERE stream = 'hp_other';
ROLLBACK TO active;
SELECT hp_try(replace(:'old_file', '$rules$)', '$rules$, overwrite => true)'));
ROLLBACK;
SELECT FROM unwatch('hp_other');
DROP TABLE hp_holders;

-- claim: CASCADE cannot take the capture trigger along, and no unwatched table can inherit from a watched one
ALTER TABLE hp DROP amount CASCADE;
CREATE TABLE hp_child () INHERITS (hp);
CREATE TABLE hp_child (LIKE hp INCLUDING ALL);
ALTER TABLE hp_child INHERIT hp;
SELECT FROM watch('hp_child', 'at');
ALTER TABLE hp_child INHERIT hp;
SELECT FROM unwatch('hp_child');
DROP TABLE hp_child;

-- claim: a limit on local times, on refunds only or on several currencies is refused, also as shadow, and the hints work
SET client_min_messages = warning;
CREATE TABLE hp_ledger (id int PRIMARY KEY, account int, amount numeric, currency text, at timestamp DEFAULT now());
CREATE INDEX ON hp_ledger (account, at);
CREATE INDEX ON hp_ledger (account, currency, at);
SELECT FROM watch('hp_ledger', 'at');
SELECT hp_try($$SELECT create_limit('hp_ledger', 'a', 'account', 'amount', '1 day', 1000)$$, follow => true);
INSERT INTO hp_ledger SELECT n, n, -5, 'EUR' FROM generate_series(1, 5) n;
SELECT hp_try($$SELECT create_limit('hp_ledger', 'b', 'account', 'amount', '1 day', 1000, status => 'shadow')$$, follow => true);
INSERT INTO hp_ledger VALUES (6, 6, -5, 'JPY');
SELECT hp_try($$SELECT create_limit('hp_ledger', 'c', 'account', '-amount', maximum => 1000, since => 'day in UTC')$$, follow => true);
SELECT name, entity, amount, since, status FROM limits WHERE stream = 'hp_ledger' ORDER BY 1;

-- claim: so is a limit on e-mail addresses as they are spelled, or on a column that is often empty
CREATE TABLE hp_shop (id serial PRIMARY KEY, email varchar(80), token text, account int, amount numeric, at timestamptz DEFAULT now());
CREATE INDEX ON hp_shop (token, at);
CREATE INDEX ON hp_shop (email, at);
CREATE INDEX ON hp_shop (lower(email), at);
CREATE INDEX ON hp_shop (account, token, at);
INSERT INTO hp_shop (email, token, account, amount)
VALUES ('Eve@example.org', 'tokA', 1, 600), ('', 'tokB', NULL, 600), ('', 'tokC', NULL, 600);
SELECT FROM watch('hp_shop', 'at');
SELECT hp_try($$SELECT create_limit('hp_shop', 'by_token', 'token', 'amount', '1 day', 5000)$$);
SELECT hp_try($$SELECT create_limit('hp_shop', 'by_email', 'email', 'amount', '1 day', 1000)$$, follow => true);
SELECT hp_try($$SELECT create_limit('hp_shop', 'by_account', 'account, token', 'amount', '1 day', 1000)$$, follow => true);
SELECT e, hp_try(format('INSERT INTO hp_shop (email, token, amount) VALUES (%L, ''tokD'', 600)', e)) FROM unnest('{eve@example.org,""}'::text[]) e;
SELECT FROM unwatch('hp_shop');
DROP TABLE hp_shop;

-- claim: a role that does not own the table may write a payment late, but only into the present window of each limit
CREATE TABLE hp_dated (id serial PRIMARY KEY, card int, amount numeric, forced bool DEFAULT false, at timestamptz);
CREATE INDEX ON hp_dated (card, at);
CREATE ROLE hp_app;
GRANT ALL ON hp_dated, hp_dated_id_seq, hp_ledger TO hp_app;
SELECT FROM watch('hp_dated', 'at');
SELECT FROM create_limit('hp_dated', 'daily', 'card', 'amount', '1 day', 1000) a, create_limit('hp_dated', 'weekly', 'card', 'amount', '7 days', 5000) b,
            create_limit('hp_dated', 'hourly', 'card', 'amount', '1 hour', 1, status => 'shadow') c, set_lifecycle('hp_dated', forced => 'forced') d;
CREATE FUNCTION hp_pay(shift interval, forced bool DEFAULT false) RETURNS text LANGUAGE sql SECURITY DEFINER
    RETURN hp_try(format('INSERT INTO hp_dated (card, amount, forced, at) VALUES (1, 1, %L, now() + %L)', forced, shift));
SELECT hp_pay('-3 days'), hp_pay('3 days');
SET ROLE hp_app;
SELECT s, hp_try(format('INSERT INTO hp_dated (card, amount, at) VALUES (1, 1, now() + %L)', s))
  FROM unnest('{-25 hours,-23 hours,1 minute,1 hour}'::interval[]) s;
SELECT hp_pay('-3 days'), hp_pay('-3 days', forced => true), hp_try('UPDATE hp_dated SET amount = 0.5');

-- claim: a column without a time zone may hold the present of any zone
SELECT s, hp_try(format('INSERT INTO hp_ledger VALUES (%s, 9, -1, ''EUR'', timezone(''UTC'', now()) + %L)', 10 + n, s))
  FROM unnest('{-13 hours,13 hours,1 day}'::interval[]) WITH ORDINALITY x (s, n);
RESET ROLE;
SELECT FROM unwatch('hp_dated');
DROP FUNCTION hp_pay;
DROP TABLE hp_dated;
DROP OWNED BY hp_app;
DROP ROLE hp_app;

-- claim: a limit that refuses everybody is reported until a payment passes, but not one that stops a single card
SELECT DISTINCT hp_try(format('INSERT INTO hp VALUES (%s, 9, 5000)', n)) FROM generate_series(101, 130) n;
SELECT drain(), (SELECT count(*) FROM protection_causes WHERE (stream, name) = ('hp', 'refuses_all'));
SELECT DISTINCT hp_try(format('INSERT INTO hp VALUES (%s, NULL, 5)', n)) FROM generate_series(101, 130) n;
SELECT drain();
SELECT stream, object FROM protection_causes WHERE (stream, name) = ('hp', 'refuses_all');
INSERT INTO hp VALUES (200, 200, 5);
DO $$
BEGIN
    FOR attempt IN 1 .. 3000 LOOP
        EXIT WHEN drain() AND NOT EXISTS (SELECT FROM protection_causes WHERE (stream, name) = ('hp', 'refuses_all'));
        PERFORM pg_sleep(0.02);
    END LOOP;
END $$;
SELECT count(*) FROM protection_causes WHERE (stream, name) = ('hp', 'refuses_all');

-- claim: a permanent entry of a list gets no expiry, and a file that was cut short does not replace a list
SELECT FROM create_list('hp_stolen') a, create_list('hp_known') b;
SELECT * FROM replace_list('hp_stolen', ARRAY(SELECT generate_series(1001, 1200)::text));
SELECT list_add('hp_stolen', '1001', now() + interval '1 hour');
SELECT count(expires) FROM list_entries WHERE list = 'hp_stolen';
SELECT * FROM replace_list('hp_stolen', ARRAY(SELECT generate_series(1001, 1150)::text));
SELECT * FROM replace_list('hp_stolen', ARRAY(SELECT generate_series(1001, 1150)::text), max_removed => 50);
SELECT * FROM replace_list('hp_stolen', ARRAY(SELECT generate_series(1001, 1140)::text));

-- claim: forget() keeps the entry that blocks a card unless its list is named, and erases one that allows it
SELECT FROM create_rule('hp', 'stolen', $$in_list('hp_stolen', card)$$, decision => 'deny') a, list_add('hp_known', '1001') b,
            create_rule('hp', 'stranger', $$amount = 99 AND NOT in_list('hp_known', card)$$, decision => 'deny') c;
SELECT * FROM forget('hp', 'card', '1001') WHERE removed > 0 OR kind LIKE 'kept%';
SELECT list FROM list_entries WHERE value = '1001' AND list LIKE 'hp%';
SELECT * FROM forget('hp', 'card', '1001', lists => '{hp_stolen}') WHERE removed > 0 OR kind LIKE 'kept%';

-- claim: forget() erases a party behind a reference, and nobody else
CREATE TABLE hp_cards (id int PRIMARY KEY, holder text);
CREATE INDEX ON hp_cards (holder);
INSERT INTO hp_cards VALUES (601, 'ann@example.com'), (602, 'ann@example.com'), (603, 'bob@example.com');
SELECT FROM watch('hp_other', 'at', suppress => '0');
SELECT FROM create_reference('hp_other', 'c', 'hp_cards', 'c.id = event.card');
SELECT FROM alter_stream('hp_other', parties => '{"c.holder": "holder"}');
SELECT FROM create_limit('hp_other', 'daily', 'c.holder', 'amount', '1 day', 1000);
SELECT FROM create_rule('hp_other', 'odd', $$amount = 7 AND NOT in_list('hp_known', c.holder)$$, reason => 'by {c.holder}', entity => 'c.holder');
INSERT INTO hp_other SELECT n, n, 7 FROM generate_series(601, 603) n;
SELECT hp_try('INSERT INTO hp_other VALUES (604, 601, 5000)');
SELECT FROM list_add('hp_known', 'ann@example.com') a, trust_party('holder', 'ann@example.com'::text, now() + '1 day', 'known') b,
            override_limit('hp_other', 'daily', '{"c.holder": "ann@example.com"}', 2000, now() + '1 day', 'asked') c, drain();
SELECT FROM resolve_alerts(ARRAY(SELECT alert_id FROM alerts WHERE stream = 'hp_other' AND lead_rule <> 'any'), 'inconclusive');
SELECT * FROM forget('hp_other', 'c.holder', 'ann@example.com') WHERE removed > 0 OR kind LIKE 'kept%';
SELECT count(*) FILTER (WHERE t LIKE '%ann@%') AS ann, count(*) FILTER (WHERE t LIKE '%bob@%') AS bob
  FROM (SELECT a::text FROM alerts a UNION ALL SELECT r::text FROM refused_events r UNION ALL SELECT p::text FROM party_actions p
        UNION ALL SELECT e::text FROM list_entries e) s (t);

SELECT FROM unnest('{hp,hp_other,hp_ledger}'::text[]) s, unwatch(s);
SELECT FROM drop_list('hp_stolen') a, drop_list('hp_known') b;
DELETE FROM alert WHERE stream IN ('hp', 'hp_other', 'hp_ledger');
DELETE FROM refused_event WHERE stream IN ('hp', 'hp_other', 'hp_ledger');
DROP VIEW hp_streams, hp_payouts, hp_releases;
DROP TABLE hp, hp_other, hp_ledger, hp_cards;
DROP FUNCTION hp_try;
