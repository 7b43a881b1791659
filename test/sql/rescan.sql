--
-- rescan(): alerts for stored rows
--
\set SHOW_CONTEXT never
\pset format unaligned
SET client_min_messages = error;
SET TimeZone = 'UTC';
SET DateStyle = ISO;

-- The same payments go to a stream whose worker sees them, and to one that is watched only afterwards
CREATE TABLE rs_live (id int PRIMARY KEY, card int, amount numeric, at timestamptz);
CREATE INDEX ON rs_live (card, at);
CREATE TABLE rs_missed (LIKE rs_live INCLUDING ALL);
INSERT INTO rs_missed SELECT n, abs(hashint4(n)) % 40, abs(hashint4(-n)) % 100, timestamptz '2020-01-01' + n * interval '1 min'
  FROM generate_series(1, 6000) n;
SELECT FROM unnest('{rs_live,rs_missed}'::text[]) s,
       LATERAL (SELECT risk_alert.watch(s::regclass, 'at', suppress => '1 hour', amount => 'amount') OFFSET 0) w;
SELECT count(risk_alert.create_feature(s, 'n', 'card', 'count(*)', '1 hour')) FROM unnest('{rs_live,rs_missed}'::text[]) s;
SELECT count(risk_alert.create_rule(s, 'many', 'n >= 3', points => 60, reason => '{n} in an hour')),
       count(risk_alert.create_rule(s, 'large', 'amount > 97', points => 30)),
       count(risk_alert.create_rule(s, 'lonely', 'amount = 0 AND n = 0', points => 60, wait => '61 min'))
  FROM unnest('{rs_live,rs_missed}'::text[]) s;
SELECT risk_alert.drain();
SELECT count(*) AS before FROM risk_alert.alerts WHERE stream = 'rs_missed';
INSERT INTO rs_live SELECT * FROM rs_missed ORDER BY id;
SELECT risk_alert.drain();

SELECT * FROM risk_alert.rescan('rs_missed', filter => 'id <= 3000');
SELECT * FROM risk_alert.rescan('rs_missed');
CREATE VIEW rs_alerts AS
SELECT stream, event_key, entity, score, decision, reason, events, alert_amount AS amount, features
  FROM risk_alert.alerts WHERE stream IN ('rs_live', 'rs_missed');
SELECT count(*) > 500 AS many, count(*) FILTER (WHERE streams <> 2) AS differences
  FROM (SELECT count(DISTINCT stream) AS streams FROM rs_alerts
         GROUP BY event_key, entity, score, decision, reason, events, amount, features) a;

-- Each once, also after the alerts are resolved
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) > 0 AS resolved FROM risk_alert.alerts WHERE stream = 'rs_live';
SELECT raised, added, known = (SELECT count(*) FROM risk_alert.alert_events WHERE stream = 'rs_live') AS all_known
  FROM risk_alert.rescan('rs_live');

-- A new rule, which need not be active
SELECT FROM risk_alert.create_rule('rs_live', 'exact', 'amount = 42 AND n = 1', points => 70, status => 'draft');
SELECT * FROM risk_alert.rescan('rs_live', rules => '{exact}');
SELECT count(*) FROM rs_live p
 WHERE amount = 42 AND NOT EXISTS (SELECT FROM rs_live q WHERE q.card = p.card AND q.at < p.at AND q.at > p.at - interval '1 hour');

-- A review of customers: who has made no payment for a day?
CREATE TABLE rs_customers (card int PRIMARY KEY, since timestamptz, risk_class text);
INSERT INTO rs_customers SELECT n, '2019-01-01', CASE WHEN n % 2 = 0 THEN 'high' END FROM generate_series(38, 45) n;
INSERT INTO rs_customers VALUES (46, '2021-01-01', 'high');
SELECT FROM risk_alert.watch('rs_customers', 'since');
SELECT FROM risk_alert.create_feature('rs_customers', 'payments_1d', 'card', 'count(*)', '1 day', source => 'rs_live');
SELECT FROM risk_alert.create_rule('rs_customers', 'dormant', 'payments_1d = 0', points => 60, status => 'draft',
                                   reason => '{payments_1d} payments in a day');
PREPARE review (timestamptz) AS
    SELECT * FROM risk_alert.rescan('rs_customers', filter => $$risk_class = 'high'$$, as_of => $1, rules => '{dormant}');
EXECUTE review('2020-01-03');
SELECT event_key, entity, reason, events FROM risk_alert.alerts WHERE stream = 'rs_customers' ORDER BY 1;
EXECUTE review('2020-01-03');

-- Another rule at the same time escalates open alerts, and raises resolved ones again, once
BEGIN;
SELECT FROM risk_alert.create_rule('rs_customers', 'barred', 'card >= 42', decision => 'deny', status => 'draft');
SELECT FROM risk_alert.alerts, risk_alert.resolve(alert_id, 'false_positive') WHERE stream = 'rs_customers' AND event_key = '42';
SELECT * FROM risk_alert.rescan('rs_customers', filter => $$risk_class = 'high'$$, as_of => '2020-01-03', rules => '{barred}');
SELECT event_key, status, decision, rules FROM risk_alert.alerts WHERE stream = 'rs_customers' ORDER BY 1, 2;
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM risk_alert.open_alerts WHERE stream = 'rs_customers';
EXECUTE review('2020-01-03');
SELECT * FROM risk_alert.rescan('rs_customers', filter => $$risk_class = 'high'$$, as_of => '2020-01-03', rules => '{barred}');
ROLLBACK;

-- A later review adds to the open alerts, and respects snoozes
SELECT FROM risk_alert.alerts, risk_alert.resolve(alert_id, 'false_positive', snooze => '1 day')
 WHERE stream = 'rs_customers' AND event_key = '40';
EXECUTE review('2020-02-01');
SELECT event_key, status, events FROM risk_alert.alerts WHERE stream = 'rs_customers' ORDER BY 1;

-- The alert of an active rule can be explained, as of the review
SELECT FROM risk_alert.create_rule('rs_customers', 'busy', 'payments_1d > 5', points => 60);
SELECT raised FROM risk_alert.rescan('rs_customers', as_of => '2020-01-03');
SELECT DISTINCT e.holds, e.error FROM risk_alert.alerts a, risk_alert.explain_alert(a.alert_id) e
 WHERE a.stream = 'rs_customers' AND 'busy' = ANY (a.rules) AND (e.rule, e.part) = ('busy', '');

-- A value that is listed after its rows counts only on request, and a warning says how
CREATE TABLE rs_sales (id int PRIMARY KEY, shop text, at timestamptz DEFAULT now());
SELECT FROM risk_alert.watch('rs_sales', 'at');
SELECT FROM risk_alert.create_list('rs_shops');
SELECT FROM risk_alert.create_rule('rs_sales', 'listed', $$risk_alert.in_list('rs_shops', shop)$$, points => 60);
SELECT FROM risk_alert.create_rule('rs_sales', 'computed', $$risk_alert.in_list(CASE WHEN id > 0 THEN 'rs_shops' END, shop)$$, status => 'draft');
SELECT FROM risk_alert.create_rule('rs_sales', 'plain', 'id < 0', status => 'draft');
INSERT INTO rs_sales VALUES (1, 'shop');
SET client_min_messages = warning;
SELECT raised AS before_listing FROM risk_alert.rescan('rs_sales');
SELECT FROM risk_alert.list_add('rs_shops', 'shop');
INSERT INTO rs_sales VALUES (2, 'other');
SELECT raised AS warned FROM risk_alert.rescan('rs_sales');
SELECT raised AS warned FROM risk_alert.rescan('rs_sales', rules => '{computed}');
SELECT raised AS without_list FROM risk_alert.rescan('rs_sales', rules => '{plain}');
SELECT raised AS later_rows FROM risk_alert.rescan('rs_sales', filter => 'id = 2');
SET risk_alert.backtest_present_lists = on;
SELECT raised AS with_hint FROM risk_alert.rescan('rs_sales');
RESET risk_alert.backtest_present_lists;

-- The hint's argument also finds a row whose alert for another rule is resolved; the row moves to the new alert
SELECT FROM risk_alert.create_rule('rs_sales', 'third', 'id = 3', points => 60);
SELECT FROM risk_alert.alter_rule('rs_sales', 'listed', points => 5);
INSERT INTO rs_sales VALUES (3, 'late');
SELECT risk_alert.drain();
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM risk_alert.alerts WHERE stream = 'rs_sales' AND event_key = '3';
SELECT FROM risk_alert.list_add('rs_shops', 'late');
SET risk_alert.backtest_present_lists = on;
SELECT raised, known FROM risk_alert.rescan('rs_sales', filter => 'id = 3');
SELECT raised, known FROM risk_alert.rescan('rs_sales', filter => 'id = 3',
    rules => ARRAY(SELECT rule FROM risk_alert.rules WHERE stream = 'rs_sales' AND status = 'active'));
SELECT status, rules, events FROM risk_alert.alerts WHERE stream = 'rs_sales' AND event_key = '3' ORDER BY alert_id;
RESET risk_alert.backtest_present_lists;
SET client_min_messages = error;
SELECT FROM risk_alert.unwatch('rs_sales');
SELECT FROM risk_alert.drop_list('rs_shops');
DROP TABLE rs_sales;

-- Mistakes and privileges
SELECT risk_alert.rescan('rs_live', rules => '{exact,exakt}');
\set VERBOSITY sqlstate
SELECT risk_alert.rescan('rs_live', filter => 'amuont > 1');
SELECT risk_alert.rescan('rs_live', filter => 'true) UNION SELECT 1, 1, 1.5, 1, (now()');
\set VERBOSITY default
SELECT risk_alert.rescan('rs_live', as_of => 'infinity');
SELECT * FROM risk_alert.rescan('rs_live', filter => 'false -- none');
CREATE ROLE regress_rs_admin IN ROLE risk_alert_admin;
SET ROLE regress_rs_admin;
SELECT risk_alert.rescan('rs_live', as_of => now());
RESET ROLE;
GRANT SELECT ON rs_missed TO regress_rs_admin;
SET ROLE regress_rs_admin;
SELECT raised FROM risk_alert.rescan('rs_missed');
RESET ROLE;

-- claim: a filter has only its rows scored and only their entities read, and gives the alerts of a whole rescan
CREATE TABLE rs_all (id int PRIMARY KEY, card int, payee int, shop varchar(9), amount numeric, at timestamptz);
INSERT INTO rs_all SELECT n, n % 200, n * 7 % 200, NULLIF('s' || n % 199, 's7'), n, timestamptz '2020-01-01' + n / 2 * interval '1 min'
  FROM generate_series(1, 2000) n;
CREATE TABLE rs_few (LIKE rs_all INCLUDING ALL);
INSERT INTO rs_few TABLE rs_all;
CREATE FUNCTION rs_rule(numeric) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN true; END';
CREATE FUNCTION rs_measure(numeric) RETURNS numeric LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END';
SELECT FROM unnest('{rs_all,rs_few}'::text[]) s, risk_alert.watch(s::regclass, 'at', suppress => '0') w,
       risk_alert.create_feature(s, 'spent', 'card', 'sum(public.rs_measure(amount))', '1 day') a,
       risk_alert.create_feature(s, 'sales', 'shop', 'sum(amount)', '1 day') b,
       risk_alert.create_feature(s, 'payee_spent', 'card', 'max(amount)', '1 day', lookup => 'payee') c,
       risk_alert.create_rule(s, 'each', 'public.rs_rule(amount) OR spent + sales + payee_spent > 0', points => 60) r;
SET track_functions = pl;
BEGIN;
SELECT scored FROM risk_alert.rescan('rs_few', 'card = 7');
SELECT pg_stat_get_xact_function_calls('rs_rule'::regproc) < 30 AS scored_few,
       pg_stat_get_xact_function_calls('rs_measure'::regproc) < 500 AS read_few;
COMMIT;
RESET track_functions;
SELECT scored FROM risk_alert.rescan('rs_all');
SELECT count(*), count(*) FILTER (WHERE f.features = a.features AND a.features ?& '{spent,sales,payee_spent}') AS same
  FROM risk_alert.alerts f JOIN risk_alert.alerts a USING (event_key) WHERE (f.stream, a.stream) = ('rs_few', 'rs_all');
SELECT count(risk_alert.unwatch(s)) FROM unnest('{rs_all,rs_few}'::text[]) s;
DELETE FROM risk_alert.alert WHERE stream IN ('rs_all', 'rs_few');
DROP TABLE rs_all, rs_few;
DROP FUNCTION rs_rule, rs_measure;

-- claim: that also works if the entity is a domain over an enum, which has no equality of its own
CREATE TYPE rs_kind AS ENUM ('a', 'b');
CREATE DOMAIN rs_domain AS rs_kind;
CREATE TABLE rs_enum (id int PRIMARY KEY, kind rs_domain, at timestamptz);
INSERT INTO rs_enum SELECT n, (enum_range(NULL::rs_kind))[1 + n % 2], '2020-01-01'::date + n FROM generate_series(1, 6) n;
SET client_min_messages = error;
SELECT FROM risk_alert.watch('rs_enum', 'at') s, risk_alert.create_feature(s, 'n', 'kind', 'count(*)', '30 days');
SELECT FROM risk_alert.create_rule('rs_enum', 'third', 'n = 3', 60);
SELECT scored, raised FROM risk_alert.rescan('rs_enum', 'id = 6');
SELECT FROM risk_alert.unwatch('rs_enum');
RESET client_min_messages;
DELETE FROM risk_alert.alert WHERE stream = 'rs_enum';
DROP TABLE rs_enum;
DROP DOMAIN rs_domain;
DROP TYPE rs_kind;

DROP VIEW rs_alerts;
SELECT FROM risk_alert.unwatch('rs_customers');
SELECT count(risk_alert.unwatch(s)) FROM unnest('{rs_live,rs_missed}'::text[]) s;
DROP TABLE rs_live, rs_missed, rs_customers;
DROP ROLE regress_rs_admin;
