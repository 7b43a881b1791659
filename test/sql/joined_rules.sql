--
-- References, sources, decisions and waits: errors, privileges, schema changes and rule sets
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA joined;
SET search_path = joined;
SET timezone = 'UTC';
CREATE TABLE pay (id int PRIMARY KEY, customer int, currency text, amount numeric, email text, at timestamptz);
CREATE TABLE login (id int PRIMARY KEY, who bigint, ok bool, at timestamptz);
CREATE TABLE rates (currency text, since timestamptz, usd numeric, secret text, PRIMARY KEY (currency, since));
CREATE TABLE chargebacks (payment int PRIMARY KEY);
CREATE INDEX ON pay (customer, at);
CREATE INDEX ON login (who, at);
INSERT INTO rates VALUES ('EUR', '2026-01-01', 2, 'a'), ('EUR', '2026-01-03', 3, 'b');
SELECT risk_alert.watch('pay', 'at', suppress => '0', name => 'jpay'), risk_alert.watch('login', 'at', name => 'jlogin');
SELECT risk_alert.create_reference('jpay', 'fx', 'rates', 'fx.currency = event.currency', valid_from => 'since');
SELECT risk_alert.create_reference('jpay', 'back', 'chargebacks', 'back.payment = id');
SELECT risk_alert.create_feature('jpay', 'total', 'customer', 'sum(amount * fx.usd)', '30 days');
SELECT risk_alert.create_feature('jpay', 'failed', 'who', 'count(*)', '1 day', 'NOT ok', lookup => 'customer', source => 'jlogin');
SELECT risk_alert.create_feature('jpay', 'again', 'lower(email)', 'lag(amount, 2)', '30 days');
SELECT risk_alert.create_feature('jpay', 'highest', 'customer', 'max(total - event.amount)', '30 days', last => 2);
SELECT risk_alert.create_rule('jpay', 'much', 'total > 40', reason => '{total} at a rate of {fx.usd}');
SELECT risk_alert.create_rule('jpay', 'guessed', 'failed > 0 AND highest > 0', decision => 'deny', priority => 2);
SELECT risk_alert.create_rule('jpay', 'later', 'again > 100', wait => '1 hour');
SELECT risk_alert.alter_stream('jpay', rescore => 'amount');
SELECT reference, table_name, match, valid_from FROM risk_alert.stream_references WHERE stream = 'jpay' ORDER BY 1;
SELECT feature, entity, aggregate, source, last, entity_sql FROM risk_alert.features WHERE stream = 'jpay' ORDER BY 1;
SELECT rule, points, decision, priority, wait FROM risk_alert.rules WHERE stream = 'jpay' ORDER BY 1;

-- claim: each payment has the rate of its own time: 10 * 2 + 10 * 3
INSERT INTO login VALUES (1, 2, false, '2026-01-03 23:00');
INSERT INTO pay VALUES (1, 1, 'EUR', 10, 'A@x', '2026-01-02'), (2, 1, 'EUR', 10, 'a@x', '2026-01-04'),
    (3, 2, 'EUR', 1, 'b@x', '2026-01-04');
SELECT risk_alert.drain();
SELECT event_key, decision, lead_rule, reasons, features FROM risk_alert.alerts WHERE stream = 'jpay' ORDER BY 1;
SELECT rule, condition, holds, "values" FROM risk_alert.explain_event('jpay', '2') WHERE rule = 'much';

-- claim: a backtest's label can come from a reference, and it counts what a decision overrode
INSERT INTO chargebacks VALUES (3);
SELECT rule, fired, true_positives, overrode FROM risk_alert.backtest('jpay', label => 'back.payment IS NOT NULL');

-- claim: a corrected rate changes the window: 10 * 5 + 10 * 3
UPDATE rates SET usd = 5 WHERE usd = 2;
SELECT risk_alert.drain();
SELECT skipped FROM risk_alert.stat_streams WHERE stream = 'jpay';
SELECT (risk_alert.risk_assess(pay)).features -> 'total' FROM pay WHERE id = 2;

-- claim: a table with one row can hold thresholds
CREATE TABLE limits AS SELECT 5 AS most;
SELECT risk_alert.create_reference('jpay', 'bank', 'limits', 'true');
SELECT risk_alert.create_reference('jpay', 'bank', 'limits', 'bank.most IS NOT NULL');
SELECT fired FROM risk_alert.rule_variants('jpay', ARRAY['amount > bank.most']);
SELECT risk_alert.drop_reference('jpay', 'bank');

-- What is refused
SELECT risk_alert.create_reference('jpay', 'fx', 'rates', 'true');
SELECT risk_alert.create_reference('jpay', 'event', 'rates', 'true');
SELECT risk_alert.create_reference('jpay', 'r', 'rates', 'r.since < now()');
SELECT risk_alert.create_reference('jpay', 'r', 'rates', 'true', valid_from => 'usd');
CREATE VIEW seen AS TABLE chargebacks;
SELECT risk_alert.create_reference('jpay', 'r', 'seen', 'true');
DROP VIEW seen;
SELECT risk_alert.create_feature('jpay', 'f', 'customer', 'count(*)', '1 day', source => 'jpay');
SELECT risk_alert.create_feature('jpay', 'f', 'customer', 'count(*)', '1 day', last => 10001);
SELECT risk_alert.create_feature('jpay', 'f', 'lower(email)', 'count(*)', '1 day', counts => 'all');
SELECT risk_alert.create_rule('jpay', 'r', 'true', decision => 'allow');
SELECT risk_alert.create_rule('jpay', 'r', 'true', priority => 1);
SELECT risk_alert.create_rule('jpay', 'r', 'true', wait => '1 month');
DO $$ BEGIN
    PERFORM risk_alert.create_reference('jpay', 'r' || i, 'chargebacks', format('r%s.payment = id', i))
       FROM generate_series(3, 33) i;
END $$;

-- claim: what is in use cannot be dropped or get another type
SELECT risk_alert.drop_reference('jpay', 'fx');
SELECT risk_alert.drop_feature('jpay', 'highest');
SELECT risk_alert.unwatch('jlogin');
DROP TABLE rates;
ALTER TABLE rates DROP COLUMN usd;
ALTER TABLE login DROP COLUMN ok;

-- claim: a column that a feature with "last" reads cannot get the name of a feature
ALTER TABLE pay RENAME amount TO total;

-- claim: renamed columns are followed
ALTER TABLE rates RENAME usd TO dollars;
ALTER TABLE rates RENAME since TO valid;
ALTER TABLE login RENAME ok TO passed;
ALTER TABLE pay RENAME email TO mail;
SELECT feature, aggregate, filter, entity_sql FROM risk_alert.features WHERE stream = 'jpay' ORDER BY 1;
SELECT id, risk_alert.risk_score(pay) FROM pay ORDER BY 1;

-- claim: an export rebuilds everything, and changes nothing where all is there
SELECT risk_alert.export_rules('jpay') AS exported, version FROM risk_alert.streams WHERE stream = 'jpay' \gset
\o /dev/null
:exported
\o
SELECT version = :version FROM risk_alert.streams WHERE stream = 'jpay';
SELECT risk_alert.import_rules('jpay', '{"features": [], "rules": []}') > 0;
SELECT count(*) FROM pg_trigger WHERE tgrelid = 'rates'::regclass;
\o /dev/null
SELECT risk_alert.import_rules('jpay', :'exported', overwrite => true);
\o
SELECT risk_alert.export_rules('jpay') = :'exported';

-- claim: an import can change a reference that is in use, and the earlier version comes back
SELECT replace(:'exported', 'fx.currency = event.currency', 'fx.currency <> event.currency') AS edited \gset
\o /dev/null
SELECT risk_alert.import_rules('jpay', :'edited', overwrite => true);
\o
SELECT kind, name, attribute, new FROM risk_alert.streams, risk_alert.rule_set_diff(stream, :version, version)
 WHERE stream = 'jpay';
SELECT id, risk_alert.risk_score(pay) FROM pay ORDER BY 1;
SELECT risk_alert.restore_rule_set('jpay', :version) > 0;
SELECT id, risk_alert.risk_score(pay) FROM pay ORDER BY 1;

-- claim: earlier versions follow a renamed table
ALTER TABLE rates RENAME TO exchange;
SELECT risk_alert.drop_rule('jpay', 'later');
SELECT count(*) FROM risk_alert.backtest_events('jpay', version => :version) WHERE score = 50;
SELECT risk_alert.restore_rule_set('jpay', :version) > 0;
ALTER TABLE exchange RENAME TO rates;

-- claim: options can be changed and removed
SELECT risk_alert.alter_feature('jpay', 'failed', within => '2 days'), risk_alert.alter_feature('jpay', 'highest', last => 5),
       risk_alert.alter_feature('jpay', 'total', aggregate => 'sum(amount * fx.dollars * 2)'),
       risk_alert.alter_rule('jpay', 'later', wait => '0'), risk_alert.alter_rule('jpay', 'guessed', decision => '');
SELECT feature, aggregate, within, source, last FROM risk_alert.features WHERE stream = 'jpay' ORDER BY 1;
SELECT rule, decision, priority, wait FROM risk_alert.rules WHERE stream = 'jpay' ORDER BY 1;

-- claim: a role cannot use what it may not read
CREATE ROLE regress_joined IN ROLE risk_alert_admin;
GRANT USAGE ON SCHEMA joined TO regress_joined;
GRANT SELECT ON pay TO regress_joined;
GRANT SELECT (currency, valid, dollars) ON rates TO regress_joined;
SET ROLE regress_joined;
SELECT risk_alert.create_rule('jpay', 'allowed', 'fx.dollars > 100');
SELECT risk_alert.create_rule('jpay', 'r', 'fx.secret = ''a''');
SELECT risk_alert.create_rule('jpay', 'r', 'true', reason => '{fx.secret}');
SELECT risk_alert.create_reference('jpay', 'r', 'chargebacks', 'r.payment = id');
SELECT risk_alert.create_feature('jpay', 'f', 'who', 'count(*)', '1 day', lookup => 'customer', source => 'jlogin');
RESET ROLE;
SELECT risk_alert.drop_rule('jpay', 'allowed');
CREATE TABLE private (id int PRIMARY KEY);
ALTER TABLE private ENABLE ROW LEVEL SECURITY;
GRANT ALL ON private TO regress_joined;
SET ROLE regress_joined;
SELECT risk_alert.create_reference('jpay', 'r', 'private', 'r.id = customer');
RESET ROLE;

-- claim: explain_event() withholds the values of a row that a policy hides from the caller
ALTER TABLE rates ENABLE ROW LEVEL SECURITY;
SELECT risk_alert.create_rule('jpay', 'dear', 'fx.dollars > 100');
SET ROLE regress_joined;
SELECT rule, "values" FROM risk_alert.explain_event('jpay', '2') WHERE rule = 'dear';
RESET ROLE;
ALTER TABLE rates DISABLE ROW LEVEL SECURITY;

-- claim: a timer reads its key with the rights of the table's owner, and loses no failed evaluation
CREATE FUNCTION unprivileged() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    IF current_user <> 'regress_joined' AND current_setting('application_name') NOT LIKE 'pg_regress%' THEN
        RAISE 'called as a superuser';
    END IF;
    RETURN true;
END $$;
CREATE DOMAIN guarded AS int CHECK (joined.unprivileged());
CREATE TABLE keyed (id guarded[] PRIMARY KEY, n int, at timestamptz);
ALTER TABLE keyed OWNER TO regress_joined;
SELECT risk_alert.watch('keyed', 'at', name => 'jkeyed');
SELECT risk_alert.create_rule('jkeyed', 'waits', 'true', wait => '1 second'), risk_alert.create_rule('jkeyed', 'fails', '1 / n > 0');
INSERT INTO keyed VALUES ('{1}', 0, '2026-01-01');
SELECT risk_alert.drain();
SELECT event_key, rules, wait = '1 second' FROM risk_alert.alert_events WHERE stream = 'jkeyed';
SELECT count(*) FROM risk_alert.failed_evaluations WHERE stream = 'jkeyed';

SELECT risk_alert.alter_rule('jkeyed', 'waits', wait => '1 hour');
INSERT INTO keyed VALUES ('{3}', 1, now());
SELECT risk_alert.drain();
SELECT risk_alert.alter_rule('jkeyed', 'waits', wait => '1 microsecond');
SELECT risk_alert.drain();
-- claim: an alert that is raised without a new event is counted
SELECT alerts FROM risk_alert.stat_streams WHERE stream = 'jkeyed';
DELETE FROM keyed;

-- claim: an alert keeps showing its denied event when a review with a higher score joins it
SELECT risk_alert.import_rules('jkeyed', '{"features": [], "rules": [
    {"name": "lead", "condition": "n > 0", "points": 10, "decision": "review"},
    {"name": "denies", "condition": "n = 1", "decision": "deny"},
    {"name": "adds", "condition": "n = 2", "points": 5}]}') > 0, risk_alert.alter_stream('jkeyed', rescore => 'n');
INSERT INTO keyed VALUES ('{2}', 1, '2026-02-01');
SELECT risk_alert.drain();
UPDATE keyed SET n = 2 WHERE n = 1;
SELECT risk_alert.drain();
SELECT decision, rules FROM risk_alert.alerts WHERE stream = 'jkeyed' AND event_key = '{2}';
SELECT risk_alert.unwatch('jkeyed');

-- claim: a rule cannot challenge if the screen's column has no room for that
CREATE TABLE hops (id int PRIMARY KEY, c int, a int, at timestamptz, decision varchar(7));
CREATE INDEX ON hops (c, at);
CREATE INDEX ON hops (a, at);
SELECT risk_alert.watch('hops', 'at', name => 'jhops'), risk_alert.add_screen('jhops', decision_column => 'decision');
SELECT risk_alert.create_rule('jhops', 'r', 'true', decision => 'challenge');
SELECT risk_alert.drop_screen('jhops');

-- claim: explain_event() leaves out later rows of equal time, also in the second hop
SELECT risk_alert.create_feature('jhops', 'n', 'c', 'count(*)', '1 hour');
SELECT risk_alert.create_feature('jhops', 'most', 'a', 'max(n)', '1 hour', last => 3);
SELECT risk_alert.create_rule('jhops', 'r', 'most = 0');
INSERT INTO hops VALUES (1, 1, 1, '2026-01-01 00:00');
INSERT INTO hops VALUES (2, 2, 1, '2026-01-01 00:10');
INSERT INTO hops VALUES (3, 1, 9, '2026-01-01 00:10');
SELECT "values" FROM risk_alert.explain_event('jhops', '2');

-- claim: the check of a window survives a feature with "last" that fails for one of its rows
SELECT risk_alert.create_feature('jhops', 'inverse', 'c', 'max(1 / (a - 9))', '1 hour', last => 3);
SELECT risk_alert.create_rule('jhops', 'inverse', 'inverse > 100 AND n > 0');
INSERT INTO hops VALUES (10, 1, 9, '2026-01-01 00:20');
SELECT risk_alert.drain();
SET client_min_messages = error;
SELECT count(*) > 0, bool_and(value = expected) FROM risk_alert.check_feature('jhops', 'n', all_compared => true);
RESET client_min_messages;
SELECT risk_alert.drop_rule('jhops', 'inverse');

-- claim: a column that was dropped leaves the list for rescoring
SELECT risk_alert.alter_stream('jhops', rescore => 'decision, a');
SET client_min_messages = error;
DROP TRIGGER risk_alert_capture ON hops;
ALTER TABLE hops DROP COLUMN decision;
SELECT risk_alert.alter_stream('jhops');
RESET client_min_messages;
SELECT rescore FROM risk_alert.streams WHERE stream = 'jhops';

-- claim: forget() erases an entity that a reference has supplied
CREATE TABLE holders AS SELECT 5 AS c, 'ann' AS name;
SELECT risk_alert.create_reference('jhops', 'holder', 'holders', 'holder.c = event.c');
SELECT risk_alert.create_feature('jhops', 'held', 'holder.name', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('jhops', 'held', 'held > 0');
INSERT INTO hops VALUES (4, 5, 5, '2026-01-02');
SELECT risk_alert.drain();
SELECT entity FROM risk_alert.alerts WHERE stream = 'jhops';
SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'inconclusive') FROM risk_alert.alerts WHERE stream = 'jhops';
SELECT count(*) > 0 FROM risk_alert.forget('jhops', 'c', '5');
SELECT entity IS NULL FROM risk_alert.alerts WHERE stream = 'jhops';
SELECT risk_alert.unwatch('jhops');

-- claim: forget() erases the referenced values in a person's alerts
DELETE FROM login;
SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'inconclusive') FROM risk_alert.alerts WHERE stream = 'jpay';
SELECT sum(removed) > 0 FROM risk_alert.forget('jpay', 'customer', '1') f (what, removed);
SELECT count(*) FROM risk_alert.alerts WHERE stream = 'jpay' AND concat(features, reasons) ~ 'rate of|fx[.]' AND event_key = '2';

-- claim: check_setup() reports a disabled trigger and a lost table, and its remedies work
ALTER TABLE rates DISABLE TRIGGER risk_alert_reference;
SET client_min_messages = error;
DROP TABLE chargebacks CASCADE;
SELECT * FROM risk_alert.check_setup() c WHERE c::text LIKE '(reference,%';
CREATE TABLE new_table (payment int PRIMARY KEY);
SELECT risk_alert.alter_reference('jpay', 'back', table_name => 'new_table'), risk_alert.alter_stream('jpay');
SELECT count(*) FROM risk_alert.check_setup() c WHERE c::text LIKE '(reference,%';

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('jpay'), risk_alert.unwatch('jlogin');
SELECT count(*) FROM pg_trigger WHERE tgname = 'risk_alert_reference' AND tgrelid IN ('rates'::regclass, 'new_table'::regclass);
DELETE FROM risk_alert.alert WHERE stream IN ('jpay', 'jkeyed', 'jhops');
DROP SCHEMA joined CASCADE;
DROP ROLE regress_joined;
