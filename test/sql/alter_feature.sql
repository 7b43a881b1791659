-- A feature's definition is changed under the rules that use it

SET client_min_messages = warning;
\set SHOW_CONTEXT never

CREATE TABLE af (id int PRIMARY KEY, card int, payee int, amount numeric(10,2), at timestamptz NOT NULL);
CREATE INDEX ON af (card, at);
SELECT risk_alert.watch('af', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('af', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour', filter => 'amount > 1');
SELECT risk_alert.create_feature('af', 'other', entity => 'card', aggregate => 'sum(amount)', within => '1 hour');
SELECT risk_alert.create_rule('af', 'many', 'n > 1', reason => '{n} of {other}', points => 60);
SELECT risk_alert.create_rule('af', 'share', 'n / nullif(other, 0) > 1000', status => 'draft');
INSERT INTO af VALUES (1, 7, 1, 5, '2026-01-01 10:00Z'), (2, 7, 1, 1, '2026-01-01 10:01Z'), (3, 7, 1, 5, '2026-01-01 13:00Z');
SELECT risk_alert.drain();
CREATE TEMP TABLE before AS SELECT version FROM risk_alert.streams WHERE stream = 'af';
CREATE TEMP TABLE ids AS SELECT rule_id FROM risk_alert.rule;

-- claim: what is given changes, in one version, and the rules stay
SET intervalstyle = sql_standard;
SELECT risk_alert.alter_feature('af', 'n', within => '4 hours');
RESET intervalstyle;
SELECT s.version - b.version AS versions FROM risk_alert.streams s, before b WHERE stream = 'af';
SELECT * FROM before b, risk_alert.rule_set_diff('af', b.version, b.version + 1);
SELECT count(*) FROM risk_alert.rule JOIN ids USING (rule_id);
SELECT id, risk_alert.risk_score(r) FROM af r ORDER BY id;
SELECT risk_alert.alter_feature('af', 'n', filter => '');
SELECT id, risk_alert.risk_score(r) FROM af r ORDER BY id;
INSERT INTO af VALUES (4, 7, 1, 1, '2026-01-01 13:01Z');
SELECT risk_alert.drain();
SELECT event_key, reasons -> 0 ->> 'text' AS reason FROM risk_alert.alerts WHERE stream = 'af';

-- claim: all attributes can be changed; a lookup follows the entity unless it was another one
SELECT risk_alert.alter_feature('af', 'n', entity => 'payee', aggregate => 'count(card)', filter => 'amount > 2', include_current => false, counts => 'all');
SELECT entity, lookup, aggregate, filter, within, include_current, counts FROM risk_alert.features WHERE stream = 'af' AND feature = 'n';
SELECT risk_alert.alter_feature('af', 'n', lookup => 'card');
SELECT risk_alert.alter_feature('af', 'n', entity => 'id', counts => 'stored');
SELECT entity, lookup, aggregate, filter, within, include_current, counts FROM risk_alert.features WHERE stream = 'af' AND feature = 'n';

SELECT risk_alert.alter_feature('af', 'n', aggregate => 'count(payee) FILTER (WHERE amount > 3)');
SELECT aggregate, filter FROM risk_alert.features WHERE stream = 'af' AND feature = 'n';

-- claim: a rule that could no longer be evaluated is named, also a draft; nothing has changed then
\set VERBOSITY terse
SELECT risk_alert.alter_feature('af', 'n', aggregate => 'lag(at)');
\set VERBOSITY default
\echo :SQLSTATE
\set VERBOSITY terse
SELECT risk_alert.alter_feature('af', 'other', aggregate => 'max(at)');
\set VERBOSITY default
SELECT aggregate FROM risk_alert.features WHERE stream = 'af' ORDER BY feature;

-- claim: so are other mistakes
SELECT risk_alert.alter_feature('af', 'nn', within => '1 day');
SELECT risk_alert.alter_feature('af', 'n', within => '1 ms');
SELECT risk_alert.alter_feature('af', 'n', entity => 'nothing');
SELECT risk_alert.alter_feature('af', 'n', aggregate => 'many(*)');
SELECT risk_alert.alter_feature('af', 'n', counts => 'none');
SELECT risk_alert.alter_feature('af', NULL);
SELECT risk_alert.create_feature('af', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');

-- claim: it takes an administrator who may read the table; the feature becomes his, and no other
CREATE ROLE regress_af;
GRANT risk_alert_analyst TO regress_af;
SET ROLE regress_af;
SELECT risk_alert.alter_feature('af', 'n', within => '1 day');
RESET ROLE;
GRANT risk_alert_admin TO regress_af;
SET ROLE regress_af;
SELECT risk_alert.alter_feature('af', 'n', within => '1 day');
RESET ROLE;
GRANT SELECT ON af TO regress_af;
SET ROLE regress_af;
SELECT risk_alert.alter_feature('af', 'n', within => '1 day');
RESET ROLE;
SELECT feature, owner = 'regress_af' AS his FROM risk_alert.features WHERE stream = 'af' ORDER BY feature;
SELECT rule, owner = 'regress_af' AS his FROM risk_alert.rules WHERE stream = 'af' ORDER BY rule;

SELECT risk_alert.unwatch('af');
DROP TABLE af;
DROP OWNED BY regress_af;
DROP ROLE regress_af;
