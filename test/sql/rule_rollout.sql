-- Rules that count for a share of the entities

SET client_min_messages = error;
\set SHOW_CONTEXT never

CREATE TABLE ro (id int PRIMARY KEY, card numeric, shop int, amount int, at timestamptz NOT NULL);
CREATE INDEX ON ro (card, at);
SELECT risk_alert.watch('ro', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('ro', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('ro', 'tried', 'n > 0', points => 60, rollout => 10);

-- as doc/exact/rules.md has it
CREATE FUNCTION pg_temp.share(entity text) RETURNS bigint LANGUAGE sql AS $$
    SELECT ('x' || left(encode(sha256(convert_to(entity, 'UTF8')), 'hex'), 8))::bit(32)::bigint * 100 >> 32
$$;

-- claim: the worker, risk_score and a backtest agree with that, and an entity's events with each other
INSERT INTO ro SELECT i, (i % 200)::numeric(10,2), i % 7, 1, '2026-01-01 10:00Z' FROM generate_series(1, 400) i;
SELECT risk_alert.drain();
SELECT count(a.alert_id) BETWEEN 20 AND 60 AS about_a_tenth,
       count(*) FILTER (WHERE (pg_temp.share(trim_scale(card)::text) < 10) IS DISTINCT FROM (a.alert_id IS NOT NULL)) AS alerts_differ,
       count(*) FILTER (WHERE (pg_temp.share(trim_scale(card)::text) < 10) IS DISTINCT FROM (risk_alert.risk_score(r) = 60)) AS scores_differ,
       count(*) FILTER (WHERE (pg_temp.share(trim_scale(card)::text) < 10) IS DISTINCT FROM (b.score = 60)) AS backtest_differs
  FROM ro r
  LEFT JOIN risk_alert.alerts a ON a.stream = 'ro' AND a.event_key = r.id::text
  LEFT JOIN risk_alert.backtest_events('ro') b ON b.event_key = r.id::text;

-- claim: outside of its share the rule is counted, as a shadow rule is; its alerts say that it is being rolled out
SELECT rule, status, rollout, evaluated, fired FROM risk_alert.stat_rules WHERE stream = 'ro';
SELECT DISTINCT reasons FROM risk_alert.alerts WHERE stream = 'ro';

-- claim: with a larger share it counts for the same entities, and others
CREATE TEMP TABLE first AS SELECT id FROM ro r WHERE risk_alert.risk_score(r) = 60;
SELECT version AS v FROM risk_alert.streams WHERE stream = 'ro' \gset
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 50);
SELECT count(*) FILTER (WHERE risk_alert.risk_score(r) = 60) BETWEEN 140 AND 260 AS about_half,
       count(*) FILTER (WHERE risk_alert.risk_score(r) = 0 AND id IN (TABLE first)) AS lost FROM ro r;
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 0);
SELECT sum(risk_alert.risk_score(r)) FROM ro r;
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 100);
SELECT min(risk_alert.risk_score(r)) FROM ro r;
SELECT count(*) AS differ FROM risk_alert.backtest_events('ro', version => :v) WHERE (score = 60) <> (event_key::int IN (TABLE first));

-- claim: so does screening, also if the rule fails
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 10);
SELECT risk_alert.add_screen('ro', on_deny => 'skip', on_failure => 'closed');
SELECT risk_alert.alter_stream('ro', deny_at => 60);
INSERT INTO ro SELECT 1000 + i, i, 1, 1, '2026-01-01 12:00Z' FROM generate_series(1, 100) i;
SELECT count(*) AS differ FROM generate_series(1, 100) i
 WHERE (pg_temp.share(i::text) >= 10) IS DISTINCT FROM EXISTS (SELECT FROM ro WHERE id = 1000 + i);
SELECT risk_alert.alter_rule('ro', 'tried', 'n / (amount - 1) > 0');
INSERT INTO ro SELECT 2000 + i, i, 1, 1, '2026-01-01 14:00Z' FROM generate_series(1, 100) i;
SELECT count(*) AS differ FROM generate_series(1, 100) i
 WHERE (pg_temp.share(i::text) >= 10) IS DISTINCT FROM EXISTS (SELECT FROM ro WHERE id = 2000 + i);
SELECT risk_alert.drop_screen('ro');

-- claim: the entity is that of the first feature, in whatever order its columns stand; without one it is the row
SELECT risk_alert.create_feature('ro', 'a', entity => 'shop, card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_feature('ro', 'b', entity => 'card, shop', aggregate => 'sum(amount)', within => '1 hour');
SELECT risk_alert.alter_rule('ro', 'tried', 'b IS NOT NULL AND n > 0');
SELECT count(*) AS differ FROM ro r
 WHERE (risk_alert.risk_score(r) = 60) IS DISTINCT FROM
       (pg_temp.share((SELECT string_agg(v, ',' ORDER BY v COLLATE "C") FROM unnest(ARRAY[trim_scale(card)::text, shop::text]) v)) < 10);
SELECT risk_alert.alter_rule('ro', 'tried', 'amount = 1');
SELECT count(*) AS differ FROM ro r WHERE (risk_alert.risk_score(r) = 60) IS DISTINCT FROM (pg_temp.share(id::text) < 10);

-- claim: definitions, versions and texts have it
SELECT rule, rollout FROM risk_alert.rules WHERE stream = 'ro';
SELECT version AS v FROM risk_alert.streams WHERE stream = 'ro' \gset
SELECT risk_alert.export_rules('ro') AS text \gset
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 100);
SELECT * FROM risk_alert.rule_set_diff('ro', :v, :v + 1);
SELECT risk_alert.import_rules('ro', :'text', overwrite => true);
SELECT rollout FROM risk_alert.rules WHERE stream = 'ro';
SELECT risk_alert.alter_rule('ro', 'tried', rollout => 20);
SELECT definition AS published FROM risk_alert.rule_set_history WHERE stream = 'ro' ORDER BY made_at DESC LIMIT 1 \gset
SELECT risk_alert.restore_rule_set('ro', :v + 1) - :v AS versions;
SELECT rollout FROM risk_alert.rules WHERE stream = 'ro';
SELECT risk_alert_internal._publish_apply('ro', 1, :'published', NULL);
SELECT rollout FROM risk_alert.rules WHERE stream = 'ro';

-- claim: it is a percentage
SELECT risk_alert.create_rule('ro', 'x', 'true', rollout => 101);
SELECT risk_alert.alter_rule('ro', 'tried', rollout => -1);
SELECT risk_alert.create_rule('ro', 'x', 'true', rollout => NULL);

-- claim: values that are equal are one entity, however they are written
CREATE COLLATION ro_any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE ro_text (id int PRIMARY KEY, name text COLLATE ro_any_case, at timestamptz NOT NULL);
CREATE INDEX ON ro_text (name, at);
SELECT risk_alert.watch('ro_text', event_time => 'at');
SELECT risk_alert.create_feature('ro_text', 'n', entity => 'name', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('ro_text', 'tried', 'n > 0', points => 60, rollout => 50);
INSERT INTO ro_text SELECT i, CASE WHEN i % 2 = 0 THEN 'name' ELSE 'NAME' END || i / 2, '2026-01-01 10:00Z' FROM generate_series(2, 101) i;
SELECT count(DISTINCT score), count(*) FROM (
    SELECT name, min(risk_alert.risk_score(r)) AS score, max(risk_alert.risk_score(r)) AS other FROM ro_text r GROUP BY name) s
 WHERE score = other;

-- claim: nor does it matter how a session writes them
CREATE TABLE ro_time (id int, at timestamptz, PRIMARY KEY (id, at));
SELECT risk_alert.watch('ro_time', event_time => 'at');
SELECT risk_alert.create_rule('ro_time', 'tried', 'id > 0', points => 60, rollout => 50);
INSERT INTO ro_time SELECT i, '2026-01-01 10:00Z'::timestamptz + i * interval '1 s' FROM generate_series(1, 100) i;
SELECT risk_alert.drain();
SET timezone = 'Asia/Tokyo';
SELECT count(a.alert_id) BETWEEN 30 AND 70 AS about_half,
       count(*) FILTER (WHERE (risk_alert.risk_score(r) = 60) <> (a.alert_id IS NOT NULL)) AS differ
  FROM ro_time r LEFT JOIN risk_alert.alerts a ON a.stream = 'ro_time' AND a.event_time = r.at;
RESET timezone;

SELECT risk_alert.unwatch('ro');
SELECT risk_alert.unwatch('ro_text');
SELECT risk_alert.unwatch('ro_time');
DROP TABLE ro, ro_text, ro_time;
DROP COLLATION ro_any_case;
