--
-- Backtests look values up in lists as they were at the time of each event
--
SET timezone = 'UTC';
CREATE TABLE bl_pay (id int PRIMARY KEY, card int, at timestamptz);
INSERT INTO bl_pay SELECT n, n % 4, '2026-01-01'::timestamptz + n * interval '1 hour' FROM generate_series(1, 96) n;
SELECT risk_alert.watch('bl_pay', event_time => 'at');
SELECT risk_alert.create_list('bl_cards');
SELECT risk_alert.create_rule('bl_pay', 'listed', 'in_list(''bl_cards'', card)');

-- As if these had been changed then: card 0 was always listed, 1 from the 2nd to the 3rd, 2 from the 3rd on until it
-- expired on the 4th.  Card 3 is new.
INSERT INTO risk_alert.list_past_since VALUES ('2026-01-01');
INSERT INTO risk_alert.list_entry (list_id, value, expires, added_by, added_at)
SELECT list_id, v.* FROM risk_alert.list,
    (VALUES ('0', NULL, 'x', '2025-12-01'::timestamptz), ('2', '2026-01-04'::timestamptz, 'x', '2026-01-03'), ('3', NULL, 'x', now())) v
WHERE name = 'bl_cards';
INSERT INTO risk_alert.list_past (list, value, added_by, added_at, ended_at, removed_by)
VALUES ('bl_cards', '1', 'x', '2026-01-02', '2026-01-03', 'x');

-- claim: it finds what was listed then, which is also what the history says
SELECT fired FROM risk_alert.backtest('bl_pay') WHERE rule = 'listed';
SELECT count(*) FILTER (WHERE card = 0) AS "0",
       count(*) FILTER (WHERE card = 1 AND at >= '2026-01-02' AND at < '2026-01-03') AS "1",
       count(*) FILTER (WHERE card = 2 AND at >= '2026-01-03' AND at < '2026-01-04') AS "2",
       count(*) FILTER (WHERE card::text IN (SELECT risk_alert_internal._list_at('bl_cards', at))) AS "by history"
  FROM bl_pay;

-- claim: so does a condition that is no rule
SELECT fired FROM risk_alert.rule_variants('bl_pay', ARRAY['in_list(''bl_cards'', card::text) AND card > 0']);

-- claim: all other look-ups find what is there now, also after a backtest that has failed
SELECT risk_alert.in_list('bl_cards', 0) AS "0", risk_alert.in_list('bl_cards', 1) AS "1", risk_alert.in_list('bl_cards', 2) AS "2", risk_alert.in_list('bl_cards', 3) AS "3";
BEGIN;
SAVEPOINT s;
SELECT fired FROM risk_alert.backtest('bl_pay', label => '1 / (id - 50) > 0');
ROLLBACK TO s;
SELECT risk_alert.in_list('bl_cards', 3) AS "3";
SELECT risk_alert.list_remove('bl_cards', '0');
SELECT fired FROM risk_alert.backtest('bl_pay') WHERE rule = 'listed';
COMMIT;

-- claim: a setting makes it look at the present lists
SET risk_alert.backtest_present_lists = on;
SELECT fired FROM risk_alert.backtest('bl_pay') WHERE rule = 'listed';
RESET risk_alert.backtest_present_lists;

-- claim: each list is read once for its first value and once for all others, also one that does not exist
SELECT risk_alert.create_rule('bl_pay', 'unlisted', 'in_list(''bl_none'', card)', status => 'shadow');
BEGIN;
SELECT seq_scan AS before FROM pg_stat_xact_user_tables WHERE relid = 'risk_alert.list_past'::regclass \gset
SELECT rule, fired FROM risk_alert.backtest('bl_pay') WHERE rule IS NOT NULL ORDER BY rule;
SELECT seq_scan - :before AS reads FROM pg_stat_xact_user_tables WHERE relid = 'risk_alert.list_past'::regclass;
COMMIT;

-- The explanation of one event reads only the entry that it looks up
SELECT count(risk_alert.list_add('bl_cards', 'other ' || n)) FROM generate_series(1, 200) n;
SELECT count(*) > 0 AS rules_loaded FROM risk_alert.explain_event('bl_pay', '1');
BEGIN;
SELECT pg_stat_get_xact_tuples_returned('risk_alert.list_entry_pkey'::regclass) AS before \gset
SELECT count(*) > 0 AS explained FROM risk_alert.explain_event('bl_pay', '1');
SELECT pg_stat_get_xact_tuples_returned('risk_alert.list_entry_pkey'::regclass) - :before < 20 AS few;
COMMIT;

SELECT risk_alert.unwatch('bl_pay');
SELECT risk_alert.drop_list('bl_cards');
DELETE FROM risk_alert.list_past_since WHERE since = '2026-01-01';
DELETE FROM risk_alert.list_past WHERE list = 'bl_cards';
DROP TABLE bl_pay;
