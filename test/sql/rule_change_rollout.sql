-- Rolling out a change of an active rule

SET client_min_messages = warning;
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on

CREATE TABLE rc (id serial PRIMARY KEY, card int, shop int, amount int, at timestamptz NOT NULL DEFAULT '2026-01-01 10:00Z');
CREATE INDEX ON rc (shop, at);
SELECT risk_alert.watch('rc', 'at', suppress => '0', entity => 'card'), risk_alert.create_rule('rc', 'large', 'amount > 100', 60);
CREATE TEMP VIEW state AS
    SELECT condition, points, rollout, former_condition, former_points FROM risk_alert.rules WHERE stream = 'rc' AND rule = 'large';

-- as doc/exact/rules.md has it
CREATE FUNCTION pg_temp.share(entity int) RETURNS bigint LANGUAGE sql AS $$
    SELECT ('x' || left(encode(sha256(convert_to(entity::text, 'UTF8')), 'hex'), 8))::bit(32)::bigint * 100 >> 32
$$;

-- claim: entities inside the rollout get the new condition and points, and the others keep the former ones, in the worker,
-- on demand and in backtests
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 500', points => 70, rollout => 25);
TABLE state;
INSERT INTO rc (card, shop, amount) SELECT card, card % 7, amount FROM generate_series(1, 100) card, unnest('{50,200,900}'::int[]) amount;
SELECT risk_alert.drain();
CREATE TEMP VIEW expected AS
    SELECT r.id, r AS row, CASE WHEN pg_temp.share(card) < 25 THEN 70 * (amount > 500)::int ELSE 60 * (amount > 100)::int END AS score
      FROM rc r;
SELECT x.score, count(*), count(*) FILTER (WHERE COALESCE(a.score, 0) <> x.score) AS worker_differs,
       count(*) FILTER (WHERE risk_alert.risk_score(x.row) <> x.score) AS on_demand_differs,
       count(*) FILTER (WHERE COALESCE(b.score, 0) <> x.score) AS backtest_differs
  FROM expected x
  LEFT JOIN risk_alert.alerts a ON a.stream = 'rc' AND a.event_key = x.id::text
  LEFT JOIN risk_alert.backtest_events('rc') b ON b.event_key = x.id::text
 GROUP BY x.score ORDER BY x.score;

-- claim: it counts as one rule, and its alerts say which condition fired
SELECT evaluated, fired = (SELECT count(*) FROM expected WHERE score > 0) FROM risk_alert.stat_rules WHERE stream = 'rc';
SELECT DISTINCT reasons FROM risk_alert.alerts WHERE stream = 'rc' ORDER BY reasons;

-- claim: a backtest has one row for the rule, also with this version when it is no longer the present one
SELECT rule, fired = (SELECT count(*) FROM expected WHERE score > 0) FROM risk_alert.backtest('rc') WHERE rule IS NOT NULL;
SELECT version AS first_trial FROM risk_alert.streams WHERE stream = 'rc' \gset
SELECT risk_alert.alter_stream('rc', entity => 'shop');
SELECT count(*) FILTER (WHERE COALESCE(b.score, 0) <> x.score), count(b.score) > 0
  FROM expected x LEFT JOIN risk_alert.backtest_events('rc', version => :first_trial) b ON b.event_key = x.id::text;
SELECT risk_alert.alter_stream('rc', entity => 'card');

-- claim: an explanation shows the condition that applies to the event
SELECT card, e.condition FROM rc, risk_alert.explain_event('rc', id::text) e WHERE card IN (7, 13) AND amount = 200 ORDER BY card;

-- claim: a screen decides in the same way; card 13 has the number 24, and card 7 has 47
SELECT risk_alert.alter_stream('rc', deny_at => 60);
CREATE TRIGGER screen BEFORE INSERT ON rc FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
\set VERBOSITY sqlstate
INSERT INTO rc (card, amount) VALUES (13, 200);
INSERT INTO rc (card, amount) VALUES (13, 900);
INSERT INTO rc (card, amount) VALUES (7, 200);
\set VERBOSITY default
DROP TRIGGER screen ON rc;
CREATE TEMP VIEW scores AS
    SELECT card, array_agg(risk_alert.risk_score('rc', jsonb_build_object('card', card, 'shop', 1, 'amount', amount)) ORDER BY amount)
      FROM unnest('{13,7}'::int[]) card, unnest('{50,200,900}'::int[]) amount GROUP BY card ORDER BY card DESC;

-- claim: a further change replaces only what is on trial
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 20', points => 55);
TABLE state;
TABLE scores;

-- claim: with rollout 0 all keep the former rule, and a faulty new condition is evaluated for nobody
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount / (shop - shop) > 1', rollout => 0);
INSERT INTO rc (card, shop, amount) SELECT card, 1, 1 FROM generate_series(1, 200) card;
SELECT risk_alert.drain();
TABLE scores;
SELECT errors, suspended_at FROM risk_alert.stat_rules WHERE stream = 'rc';

-- claim: if the new condition is suspended, the other entities keep the former one
ALTER SYSTEM SET risk_alert.rule_error_limit = 2;
SELECT pg_reload_conf();
SELECT count(pg_terminate_backend(pid, 60000)) >= 0 FROM pg_stat_activity
 WHERE backend_type = 'risk_alert worker' AND datname = current_database();
CREATE FUNCTION rc_hangs(int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM pg_sleep(60) WHERE current_setting('application_name') = 'risk_alert worker';
    RETURN true;
END $$;
SELECT risk_alert.alter_rule('rc', 'large', condition => 'rc_hangs(amount)', rollout => 25);
INSERT INTO rc (card, shop, amount) SELECT 13, 1, 1 FROM generate_series(1, 5);
SELECT risk_alert.drain();
SELECT suspended_for FROM risk_alert.stat_rules WHERE stream = 'rc';
TABLE scores;

-- claim: changing it back ends the rollout, and so does a rollout of 100
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount>100', points => 60);
TABLE state;
SELECT risk_alert.alter_rule('rc', 'large', points => 90, rollout => 25);
TABLE state;
TABLE scores;
SELECT risk_alert.alter_rule('rc', 'large', rollout => 100);
TABLE state;

-- claim: nothing is kept of a rule that did not count for all entities
SELECT risk_alert.alter_rule('rc', 'large', status => 'shadow');
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 101', status => 'active', rollout => 25);
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 102', rollout => 30);
TABLE state;
SELECT risk_alert.alter_rule('rc', 'large', rollout => 100);

-- claim: timeouts of the former condition suspend the whole rule, and a suspended condition is not kept by a later change
SELECT risk_alert.alter_rule('rc', 'large', condition => 'rc_hangs(amount)');
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 0', rollout => 25);
INSERT INTO rc (card, shop, amount) SELECT 7, 1, 1 FROM generate_series(1, 5);
SELECT risk_alert.drain();
TABLE scores;
SELECT risk_alert.alter_rule('rc', 'large', rollout => 100);
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 1', rollout => 25);
TABLE state;
SELECT risk_alert.alter_rule('rc', 'large', rollout => 100);
DROP FUNCTION rc_hangs;
ALTER SYSTEM RESET risk_alert.rule_error_limit;
SELECT pg_reload_conf();

-- claim: a change that would reach the other entities too is refused
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 500', decision => 'deny', rollout => 25);

-- claim: each event gets exactly one of the conditions, also if their features have different entities
SELECT risk_alert.create_feature('rc', 'of_shop', 'shop', 'count(*)', '1 hour');
SET client_min_messages = error;
SELECT risk_alert.create_feature('rc', 'of_card', 'card', 'count(*)', '1 hour');
SET client_min_messages = warning;
SELECT risk_alert.alter_rule('rc', 'large', condition => 'of_shop IS NOT NULL', points => 1);
SELECT risk_alert.alter_rule('rc', 'large', condition => 'of_card IS NOT NULL', points => 2, rollout => 50);
SELECT count(*) FILTER (WHERE risk_alert.risk_score(r) <> CASE WHEN pg_temp.share(shop) < 50 THEN 2 ELSE 1 END),
       count(DISTINCT risk_alert.risk_score(r))
  FROM rc r WHERE shop IS NOT NULL;

-- claim: the former condition keeps its features, lists, columns and functions, and follows their renames
SELECT risk_alert.drop_feature('rc', 'of_shop');
CREATE ROLE rc_ann IN ROLE risk_alert_admin;
CREATE ROLE rc_bob IN ROLE risk_alert_admin;
GRANT SELECT ON rc TO rc_ann, rc_bob;
CREATE FUNCTION rc_is(who text, int) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN current_user = who; END';
ALTER TABLE rc ADD extra int;
SELECT risk_alert.create_list('rc_list');
SET ROLE rc_ann;
SELECT risk_alert.alter_rule('rc', 'large', condition => 'rc_is(''rc_ann'', extra) OR in_list(''rc_list'', card)', rollout => 100);
SET ROLE rc_bob;
SELECT risk_alert.alter_rule('rc', 'large', condition => 'current_user = ''rc_bob''', points => 3, rollout => 25);
RESET ROLE;
\set VERBOSITY sqlstate
SELECT risk_alert.drop_list('rc_list');
ALTER TABLE rc DROP extra;
DROP FUNCTION rc_is;
\set VERBOSITY default
ALTER TABLE rc RENAME extra TO more;
ALTER FUNCTION rc_is RENAME TO rc_runs_as;
TABLE state;

-- claim: each condition runs with the privileges of its author
TABLE scores;

-- claim: versions and exports have the former condition; one that the rule had keeps its author, and any other becomes
-- the caller's
CREATE TEMP VIEW owners AS
    SELECT pg_get_userbyid(r.owner) AS owner, pg_get_userbyid(r.former_owner) AS former_owner
      FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id) WHERE s.name = 'rc';
SELECT version AS halfway, risk_alert.export_rules('rc') AS exported FROM risk_alert.streams WHERE stream = 'rc' \gset
SET ROLE rc_ann;
SELECT risk_alert.alter_rule('rc', 'large', condition => former_condition, points => former_points) FROM risk_alert.rules
 WHERE stream = 'rc';
RESET ROLE;
SELECT attribute, old IS NOT NULL, new IS NOT NULL FROM risk_alert.rule_set_diff('rc', :halfway, :halfway + 1);
SET ROLE rc_bob;
SELECT risk_alert.restore_rule_set('rc', :halfway, overwrite => true) - :halfway;
RESET ROLE;
TABLE owners;
SET ROLE rc_bob;
SELECT risk_alert.alter_rule('rc', 'large', rollout => 100);
\o /dev/null
SELECT risk_alert.import_rules('rc', :'exported', overwrite => true);
\o
RESET ROLE;
TABLE state;
TABLE owners;
SELECT risk_alert.import_rules('rc', '{"features": [], "rules": [{"name": "r", "condition": "true", "former_condition": "false"}]}');

-- claim: a former condition that cannot be used is reported, and the new one still applies
SELECT risk_alert.alter_rule('rc', 'large', condition => 'true');
SELECT owner = session_user, former_owner FROM owners;
UPDATE risk_alert.rule SET former_owner = 4294967295::oid WHERE former_owner = 'rc_bob'::regrole;
SELECT risk_alert.alter_stream('rc');
REVOKE SELECT ON rc FROM rc_bob;
DROP ROLE rc_bob;
SELECT level, description, remediation FROM risk_alert.check_setup() WHERE object = 'rc.large' AND level = 'error';
TABLE scores;

-- claim: without entity or key, a rollout divides the events by their values, and an event always gets the same answer
SELECT risk_alert.alter_rule('rc', 'large', condition => 'amount > 0', rollout => 100), risk_alert.alter_stream('rc', entity => '');
SELECT risk_alert.alter_rule('rc', 'large', rollout => 30);
SELECT count(*) FILTER (WHERE risk_alert.risk_score('rc', event) > 0) BETWEEN 230 AND 370,
       bool_and(risk_alert.risk_score('rc', event) = risk_alert.risk_score('rc', event || '{}'))
  FROM generate_series(1, 1000) n, jsonb_build_object('amount', n, 'at', '2026-01-01Z') event;

-- claim: if only the new condition has a feature, the stream's entity still divides the events
CREATE TABLE rc_mail (id int PRIMARY KEY, card int, mail text, amount int, at timestamptz);
CREATE INDEX ON rc_mail (mail, at);
SELECT risk_alert.watch('rc_mail', 'at', entity => 'card');
SELECT risk_alert.create_feature('rc_mail', 'n', 'mail', 'count(*)', '1 day'), risk_alert.create_rule('rc_mail', 'r', 'amount > 100', 60);
SELECT risk_alert.alter_rule('rc_mail', 'r', condition => 'amount > 500 AND n >= 1', rollout => 50);
SELECT count(DISTINCT (card, score)) AS sides, count(DISTINCT score) AS scores
  FROM generate_series(1, 20) card, generate_series(1, 10) mail,
       risk_alert.risk_score('rc_mail', jsonb_build_object('card', card, 'mail', mail, 'amount', 200, 'at', '2026-01-01Z')) score;
SELECT risk_alert.unwatch('rc_mail');
DROP TABLE rc_mail;

SELECT risk_alert.unwatch('rc');
SELECT risk_alert.drop_list('rc_list');
DELETE FROM risk_alert.alert WHERE stream = 'rc';
DELETE FROM risk_alert.refused_event WHERE stream = 'rc';
SET client_min_messages = error;
DROP TABLE rc CASCADE;
DROP FUNCTION rc_runs_as;
DROP ROLE rc_ann;
