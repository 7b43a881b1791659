--
-- Rules that wait, rescoring and features with "last", compared with plain SQL
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA waits;
SET search_path = waits, risk_alert;
SET timezone = 'UTC';
CREATE PROCEDURE make(name text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %I (id int PRIMARY KEY, card int, amount int, note text, decision text, at timestamptz);'
                   'CREATE INDEX ON %1$I (card, at)', name);
    PERFORM watch(name::regclass, 'at', suppress => '0', name => name);
END $$;
CREATE FUNCTION t(seconds int) RETURNS timestamptz RETURN '2025-01-01'::timestamptz + seconds * interval '1 second';

-- claim: rows that are scored again count all rows of their time, in windows of either order
CALL make('wr_ties');
CREATE INDEX ON wr_ties ((card / 10), at);
SELECT create_feature('wr_ties', 'n', 'card', 'count(*)', '1 day'),
       create_feature('wr_ties', 'others', 'card', 'sum(amount)', '1 day', include_current => false),
       create_feature('wr_ties', 'previous', 'card / 10', 'lag(id)', '1 day');
SELECT create_rule('wr_ties', 'bad', 'note = ''bad'''), alter_stream('wr_ties', rescore => 'note');
INSERT INTO wr_ties SELECT i, i % 3, i, NULL, NULL, t(i % 2) FROM generate_series(1, 24) i;
SELECT drain();
UPDATE wr_ties SET note = 'bad' WHERE id <= 16;
BEGIN;
UPDATE wr_ties SET note = 'bad' WHERE id > 16;
UPDATE wr_ties SET amount = amount + 0, card = card WHERE id > 16;
COMMIT;
SELECT drain();
SELECT count(*), count(*) FILTER (WHERE a.features IS DISTINCT FROM (
           SELECT jsonb_build_object('n', count(*) FILTER (WHERE o.card = e.card),
                                     'others', sum(o.amount) FILTER (WHERE o.card = e.card AND o.id <> e.id),
                                     'previous', (array_agg(o.id ORDER BY o.at DESC, o.id DESC) FILTER (WHERE o.id <> e.id))[1])
             FROM wr_ties o WHERE o.at <= e.at)) AS wrong
  FROM wr_ties e LEFT JOIN alerts a ON a.stream = 'wr_ties' AND a.event_key = e.id::text;

-- claim: only a worse decision takes an event out of a resolved alert, which can still be rechecked
CALL make('wr_moves');
SELECT create_rule('wr_moves', 'big', 'amount > 100', 50), create_rule('wr_moves', 'more', 'note = ''more''', 10),
       create_rule('wr_moves', 'most', 'note = ''most''', 40), alter_stream('wr_moves', rescore => 'note');
INSERT INTO wr_moves SELECT i, i, 200, NULL, NULL, t(0) FROM generate_series(1, 3) i;
SELECT drain();
SELECT count(resolve(alert_id, 'false_positive')) FROM alerts WHERE stream = 'wr_moves' AND event_key <> '3';
UPDATE wr_moves SET note = CASE id WHEN 2 THEN 'most' ELSE 'more' END;
SELECT drain();
SELECT event_key, score, decision, status, events FROM alerts WHERE stream = 'wr_moves' ORDER BY 1, 2;

-- claim: a screen denies a row exactly if a window of the last three rows that contains it is over the limit
CREATE FUNCTION wrong_decisions(name text, concurrency text, condition text, with_row bool, OUT denied bool, OUT wrong int)
    LANGUAGE plpgsql AS $$
DECLARE
    over bool;
    decided text;
BEGIN
    CALL make(name);
    PERFORM create_feature(name, 'spent', 'card', 'sum(amount)', '1 day', last => 2 + with_row::int, include_current => with_row),
            create_rule(name, 'limit', condition, 100), add_screen(name, NULL, 'decision', concurrency => concurrency);
    wrong := 0;
    FOR i IN 1 .. 150 LOOP
        EXECUTE format('INSERT INTO %I VALUES ($1, $1 %% 5, $1 * $1 * 7 %% 53 * 12, NULL, NULL, t($1 * 37 %% 151))'
                       ' RETURNING decision', name) INTO decided USING i;
        EXECUTE format('SELECT bool_or(spent > 1000) FROM (SELECT sum(amount) OVER w AS spent, bool_or(id = $1) OVER w AS has_row'
                       ' FROM %I WHERE card = $1 %% 5 WINDOW w AS (ORDER BY at ROWS 2 PRECEDING)) s WHERE has_row', name)
           INTO over USING i;
        wrong := wrong + (over <> (decided = 'deny'))::int;
        denied := denied OR over;
        EXECUTE format('DELETE FROM %I WHERE decision = ''deny''', name);
    END LOOP;
END $$;
SELECT * FROM wrong_decisions('wr_serial', 'serial', 'spent > 1000', true);
SELECT * FROM wrong_decisions('wr_pending', 'pending', 'spent > 1000', true);
SELECT * FROM wrong_decisions('wr_added', 'serial', 'COALESCE(spent, 0) + amount > 1000', false);

-- claim: with pending, an uncommitted row does not make room by pushing another out of the last ones
BEGIN;
INSERT INTO wr_pending VALUES (201, 9, 600, NULL, NULL, t(1));
PREPARE TRANSACTION 'waits_large';
BEGIN;
INSERT INTO wr_pending VALUES (202, 9, 1, NULL, NULL, t(2)), (203, 9, 1, NULL, NULL, t(3));
PREPARE TRANSACTION 'waits_small';
INSERT INTO wr_pending VALUES (204, 9, 600, NULL, NULL, t(4)) RETURNING decision;
COMMIT PREPARED 'waits_large';
ROLLBACK PREPARED 'waits_small';

-- claim: forget() blanks the arrays that have a value, also a short or quoted one, and where a reason cuts it off
CALL make('wr_arrays');
SELECT create_feature('wr_arrays', 'notes', 'card', 'array_agg(note)', '1 day', last => 5),
       create_feature('wr_arrays', 'lowered', 'card', 'array_agg(lower(note))', '1 day', last => 5),
       create_feature('wr_arrays', 'amounts', 'card', 'array_agg(amount)', '1 day', last => 5);
SELECT create_rule('wr_arrays', 'third', 'cardinality(notes) = 3', reason => '{notes} and {amounts}');
INSERT INTO wr_arrays VALUES (1, 1, 47, 'Ann "A" Lee', NULL, t(1)), (2, 1, 470, 'Ann "A" Lee Smith', NULL, t(2)),
                             (3, 1, 1, 'bob', NULL, t(3)), (4, 2, 2, 'alice@example.org', NULL, t(1)),
                             (5, 2, 3, repeat('x', 185), NULL, t(2)), (6, 2, 4, 'bob', NULL, t(3));
SELECT drain();
SELECT f.* FROM (VALUES ('note', 'Ann "A" Lee'), ('note', 'alice@example.org'), ('amount', '47')) v (name, value),
                forget('wr_arrays', v.name, v.value) f WHERE f.removed > 0;
SELECT regexp_replace(concat_ws(E'\n', reason, features ->> 'notes', features ->> 'lowered', features ->> 'amounts'), 'x{9,}', 'x', 'g')
  FROM alerts WHERE stream = 'wr_arrays' ORDER BY event_key;

-- claim: events keep waiting while their rule is a draft
CALL make('wr_draft');
SELECT create_rule('wr_draft', 'waits', 'true', wait => '1 hour');
INSERT INTO wr_draft VALUES (1, 1, 1, NULL, NULL, now());
SELECT drain();
SELECT alter_rule('wr_draft', 'waits', status => 'draft');
INSERT INTO wr_draft VALUES (2, 1, 1, NULL, NULL, now()), (3, 1, 1, NULL, NULL, t(0));
SELECT drain();
SELECT alter_rule('wr_draft', 'waits', status => 'active', wait => '1 microsecond');
SELECT drain();
SELECT event_key FROM alerts WHERE stream = 'wr_draft' ORDER BY 1;

-- claim: rows with a NULL in their key wait like others, unless they are deleted
CREATE TABLE wr_nulls (id int, part text, n int, at timestamptz, UNIQUE (id, part));
SET client_min_messages = error;
SELECT watch('wr_nulls', 'at', key => 'id, part', suppress => '0', name => 'wr_nulls');
RESET client_min_messages;
SELECT create_rule('wr_nulls', 'waits', 'true', reason => '{n}', wait => '1 day');
INSERT INTO wr_nulls SELECT 1, NULL, i, now() - i * interval '1 minute' FROM generate_series(1, 3) i;
SELECT drain();
DELETE FROM wr_nulls WHERE n = 2;
SELECT alter_rule('wr_nulls', 'waits', wait => '1 second');
SELECT drain();
SELECT reason FROM alerts WHERE stream = 'wr_nulls' ORDER BY 1;

-- claim: after a wait, features are those of plain SQL, in the worker and in a backtest
CALL make('wr_later');
SELECT create_feature('wr_later', 'total', 'card', 'sum(amount)', '100 seconds'),
       create_feature('wr_later', 'others', 'card', 'count(*)', '100 seconds', include_current => false),
       create_feature('wr_later', 'most', 'card', 'max(amount)', '60 seconds', include_current => false),
       create_feature('wr_later', 'kinds', 'card', 'count(DISTINCT note)', '60 seconds', include_current => false),
       create_feature('wr_later', 'previous', 'card', 'lag(note)', '100 seconds'),
       create_feature('wr_later', 'three', 'card', 'sum(amount)', '100 seconds', last => 3, include_current => false),
       create_feature('wr_later', 'of_total', 'card', 'max(total)', '100 seconds', last => 3, include_current => false),
       create_feature('wr_later', 'of_others', 'card', 'max(others)', '100 seconds', last => 3),
       create_feature('wr_later', 'known', 'card', 'first_seen()', include_current => false);
SELECT create_rule('wr_later', 'soon', 'total > 0', wait => '5 seconds'),
       create_rule('wr_later', 'late', 'others >= 0', wait => '40 seconds');
INSERT INTO wr_later SELECT i, i % 3, 1 + i * i % 97, repeat('n', i % 11), NULL, t(i * 37 % 301 / 2 * 2 + i % 3 * 400 * (i % 2))
  FROM generate_series(1, 1200) i;
INSERT INTO wr_later VALUES (1201, 9, 1, NULL, NULL, t(0)), (1202, 9, 2, NULL, NULL, t(1));
SELECT drain();
CREATE TABLE expected AS
    SELECT e.id::text AS event_key, w.wait, o.* FROM wr_later e, unnest('{5 seconds,40 seconds}'::interval[]) w (wait), LATERAL (
        SELECT jsonb_build_object(
                   'total', sum(amount), 'others', count(*) FILTER (WHERE other),
                   'most', max(amount) FILTER (WHERE other AND near), 'kinds', count(DISTINCT note) FILTER (WHERE other AND near),
                   'previous', max(note) FILTER (WHERE other AND n = 1), 'three', sum(amount) FILTER (WHERE other AND n <= 3),
                   'of_total', CASE WHEN bool_or(other) THEN sum(amount) END, 'of_others', count(*) FILTER (WHERE other),
                   'known', (SELECT min(f.at) FROM wr_later f WHERE f.card = e.card AND f.id <> e.id AND f.at <= e.at)) AS features
          FROM (SELECT r.*, r.id <> e.id AS other, r.at > e.at + w.wait - interval '60 seconds' AS near,
                       row_number() OVER (ORDER BY r.id = e.id, r.at DESC, r.id DESC) AS n
                  FROM wr_later r
                 WHERE r.card = e.card AND r.at <= e.at + w.wait AND r.at > e.at + w.wait - interval '100 seconds') r) o;
SELECT count(*), count(*) FILTER (WHERE a.features IS DISTINCT FROM o.features) AS wrong, bool_or(o.features -> 'known' = 'null')
  FROM expected o
  LEFT JOIN (SELECT e.event_key, e.wait, a.features FROM alert_events e JOIN alerts a USING (alert_id)
              WHERE a.stream = 'wr_later') a USING (event_key, wait);
SET risk_alert.backtest_by_time = on;
SELECT count(*), count(*) FILTER (WHERE b.features IS DISTINCT FROM o.features) AS wrong
  FROM expected o LEFT JOIN backtest_events('wr_later') b USING (event_key, wait);
RESET risk_alert.backtest_by_time;

-- claim: a backtest reads each row a few times, not once for each event of its window
CALL make('wr_cost');
SELECT create_feature('wr_cost', 'n', 'card', 'count(*)', '1 day'),
       create_feature('wr_cost', 'most', 'card', 'max(amount)', '1 day', include_current => false),
       create_feature('wr_cost', 'nested', 'card', 'max(n)', '1 day', last => 3),
       create_rule('wr_cost', 'waits', 'n < 0 OR most < 0 OR nested < 0', wait => '1 minute');
CREATE FUNCTION rows_read() RETURNS bigint
    RETURN pg_stat_get_xact_tuples_returned('wr_cost'::regclass) + pg_stat_get_xact_tuples_fetched('wr_cost'::regclass)
           + pg_stat_get_xact_tuples_returned('wr_cost_card_at_idx'::regclass);
INSERT INTO wr_cost SELECT i, 1, 1, NULL, NULL, t(i) FROM generate_series(1, 600) i;
SELECT drain();
BEGIN;
SELECT rows_read() AS before \gset
-- claim: a backtest warns of events that arrived after their wait, and computes nested features as of each event
SELECT count(*), count(*) FILTER (WHERE (features ->> 'nested')::int <> least(event_key::int + (wait IS NOT NULL)::int * 60, 600))
  FROM backtest_events('wr_cost');
SELECT rows_read() - :before BETWEEN 600 AND 10 * 600;
COMMIT;

-- claim: the error says that a nested feature cannot have "last"
SELECT create_feature('wr_cost', 'a_first', 'card', 'max(n)', '1 day', last => 3);
SELECT alter_feature('wr_cost', 'n', last => 3);

-- claim: feature_sql() means the nested feature if the table gets a column of its name
ALTER TABLE wr_cost ADD n int;
DELETE FROM wr_cost WHERE id > 3;
SELECT feature_sql('wr_cost', 'nested') AS query \gset
:query ORDER BY 1;

-- claim: a nested feature counts tied rows by arrival, also if a lag has its window sorted by key
CALL make('wr_hops');
SELECT create_feature('wr_hops', 'n', 'card', 'count(*)', '1 day'), create_feature('wr_hops', 'before', 'card', 'lag(note)', '1 day');
SELECT create_feature('wr_hops', 'most', 'card', 'max(n)', '1 day', last => 3), create_rule('wr_hops', 'shows', 'most > 0');
INSERT INTO wr_hops (id, card, at) VALUES (9, 1, '2026-01-01');
SELECT drain();
INSERT INTO wr_hops (id, card, at) VALUES (8, 1, '2026-01-01');
INSERT INTO wr_hops (id, card, at) VALUES (7, 1, '2026-01-01');
INSERT INTO wr_hops (id, card, at) VALUES (6, 1, '2026-01-01');
SELECT drain();
SELECT event_key, features -> 'most' FROM alerts WHERE stream = 'wr_hops' ORDER BY 1 DESC;

SELECT count(unwatch(stream)) FROM streams WHERE stream LIKE 'wr\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'wr\_%';
DELETE FROM risk_alert.erasure WHERE stream LIKE 'wr\_%';
SET client_min_messages = warning;
DROP SCHEMA waits CASCADE;
