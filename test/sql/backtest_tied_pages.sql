-- Rows of one transaction and event time that lie on different pages
\pset tuples_only on
\set VERBOSITY terse
CREATE TABLE tp_given (id int PRIMARY KEY, card int, at timestamptz DEFAULT '2026-05-01 12:00Z');
CREATE TABLE tp_serial (id serial PRIMARY KEY, card int, at timestamptz DEFAULT '2026-05-01 12:00Z');
CREATE INDEX ON tp_given (card, at);
CREATE INDEX ON tp_serial (card, at);
SELECT FROM unnest('{tp_given,tp_serial}'::text[]) t,
       risk_alert.watch(t::regclass, event_time => 'at') w,
       risk_alert.create_feature(t, 'n', 'card', 'count(*)', '1 day') f;

-- claim: a lower key on a later page gives a warning
INSERT INTO tp_given SELECT 900, 0 UNION ALL SELECT g, g FROM generate_series(2, 500) g
UNION ALL SELECT 1, 0;
SELECT fired FROM risk_alert.rule_variants('tp_given', ARRAY['n = 2']);

-- claim: keys from a sequence give none, in whatever order the pages were filled
INSERT INTO tp_serial (card) SELECT -g FROM generate_series(1, 600) g;
SELECT risk_alert.drain();
DELETE FROM tp_serial WHERE id <= 300;
VACUUM tp_serial;
INSERT INTO tp_serial (card) SELECT 0 FROM generate_series(1, 600);
SELECT fired FROM risk_alert.rule_variants('tp_serial', ARRAY['n = 600']);

SELECT risk_alert.drain();
SELECT FROM risk_alert.unwatch('tp_given'), risk_alert.unwatch('tp_serial') u;
DROP TABLE tp_given, tp_serial;
