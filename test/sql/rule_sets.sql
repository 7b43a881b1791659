-- Rule sets as text, for git and other databases

SET client_min_messages = error;
\set SHOW_CONTEXT never
\t on

CREATE TABLE rs (id int PRIMARY KEY, card int, "Odd col" text, amount numeric(10,2), at timestamptz NOT NULL);
CREATE INDEX ON rs (card, at);
SELECT risk_alert.watch('rs', event_time => 'at', review_at => 33, deny_at => 77, suppress => '90 minutes');
SELECT risk_alert.create_feature('rs', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_feature('rs', '"Odd one"', entity => '"Odd col", card', aggregate => 'sum(amount)',
         within => '1 month', filter => $$"Odd col" <> 'a''b\c"$rules$'$$, include_current => false, counts => 'all');
SELECT risk_alert.create_feature('rs', 'other', entity => 'card', lookup => 'id', aggregate => 'lag(at)', within => '1 day');
SELECT risk_alert.create_rule('rs', 'b "x" \ '' $rules$', $$in_list('l$rules$''x\', card)$$, points => -80,
         severity => 'low', reason => E'{card} is {{listed}}\n\u00fc\t$rules2$ :id :''id''');
SELECT risk_alert.create_rule('rs', 'C', 'n > 2 OR "Odd one" > 9 OR other IS NULL', status => 'shadow');
SELECT risk_alert.create_rule('rs', 'a', 'amount > 5');
SELECT risk_alert.set_breaker('rs', 'a', 10);
SELECT risk_alert.set_audit_sample('rs', 0.01);

-- claim: the text is a statement that stands for itself, in the same order on any database
SELECT risk_alert.export_rules('rs') AS text \gset
\pset format unaligned
SELECT :'text';
SELECT version, definition FROM risk_alert.rule_set_history WHERE stream = 'rs' ORDER BY made_at DESC LIMIT 1 \gset

-- claim: run where the rules are the same, it changes nothing
CREATE TEMP TABLE ids AS SELECT feature_id AS id FROM risk_alert.feature UNION ALL SELECT -rule_id FROM risk_alert.rule;
:text
SELECT version = :version FROM risk_alert.streams WHERE stream = 'rs';

-- claim: on a stream without any rules, whatever the session's settings, it makes the same rule set, as one version
SELECT risk_alert.unwatch('rs');
SELECT risk_alert.watch('rs', event_time => 'at');
SET search_path = pg_temp;
SELECT set_config('standard_conforming_strings', (current_setting('server_version_num')::int >= 190000)::text, false) \gset x_
SET intervalstyle = sql_standard;
:text
RESET search_path;
RESET standard_conforming_strings;
RESET intervalstyle;
SELECT version, definition = :'definition' AS same FROM risk_alert.rule_set_history WHERE stream = 'rs' ORDER BY made_at DESC LIMIT 1;
SELECT risk_alert.export_rules('rs') = :'text';

-- claim: what the text lacks is dropped, what it changes is changed, and all else stays what it was
TRUNCATE ids;
INSERT INTO ids SELECT feature_id FROM risk_alert.feature UNION ALL SELECT -rule_id FROM risk_alert.rule;
SELECT risk_alert.import_rules('rs', '{"deny_at": 90,
    "features": [{"name": "n", "entity": "card", "aggregate": "count( * )", "within": "60 minutes"},
                 {"name": "other", "entity": "card", "aggregate": "lag(at)", "within": "2 days"}],
    "rules": [{"name": "a", "condition": "amount > (5)::numeric", "points": 60},
              {"name": "new", "condition": "n > 3 AND in_list(''nobody'', card)", "reason": null}]}');
SELECT feature, f.entity, f.lookup, f.aggregate, f.within, f.include_current, f.counts, feature_id IN (TABLE ids) AS same
  FROM risk_alert.features f JOIN risk_alert.feature t ON t.name = f.feature WHERE stream = 'rs' ORDER BY feature;
SELECT rule, r.condition, r.points, r.severity, r.reason, r.status, r.breaker, -rule_id IN (TABLE ids) AS same
  FROM risk_alert.rules r JOIN risk_alert.rule t ON t.name = r.rule WHERE stream = 'rs' ORDER BY rule COLLATE "C";
SELECT review_at, deny_at, suppress FROM risk_alert.streams WHERE stream = 'rs';

-- claim: mistakes are named, and change nothing
SELECT risk_alert.import_rules('rs', NULL);
SELECT risk_alert.import_rules('nothing', '{}');
SELECT risk_alert.import_rules('rs', '[]');
SELECT risk_alert.import_rules('rs', '{"features": []}');
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [], "reviewat": 5}');
\echo :SQLSTATE
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [7]}');
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x"}]}');
\echo :SQLSTATE
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x", "condition": "true", "points": "5"}]}');
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x", "condition": "true", "points": 500}]}');
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x", "condition": "n > 5"}]}');
\echo :SQLSTATE
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x", "condition": "true"}, {"name": "x", "condition": "false"}]}');
\echo :SQLSTATE
SELECT risk_alert.import_rules('rs', '{"features": [], "rules": [{"name": "x", "condition": "true", "breaker": 0}]}');
SELECT risk_alert.import_rules('rs', '{"rules": [], "features": [{"name": "x", "entity": "nothing", "aggregate": "count(*)", "within": "1 day"}]}');
\echo :SQLSTATE
SELECT risk_alert.import_rules('rs', '{"rules": [], "features": [], "deny_at": 101}');
SELECT risk_alert.import_rules('rs', '{"rules": [], "features": [], "audit_share": 2}');
SELECT risk_alert.export_rules('nothing');
SELECT version, deny_at FROM risk_alert.streams WHERE stream = 'rs';

-- claim: analysts read rules; it takes an administrator to change them, who may read the table; what he changes becomes his
CREATE ROLE regress_rs;
GRANT risk_alert_analyst TO regress_rs;
SET ROLE regress_rs;
SELECT length(risk_alert.export_rules('rs')) > 100;
SELECT risk_alert.import_rules('rs', '{"rules": [], "features": []}');
RESET ROLE;
GRANT risk_alert_admin TO regress_rs;
SET ROLE regress_rs;
:text
RESET ROLE;
GRANT SELECT ON rs TO regress_rs;
SET ROLE regress_rs;
SELECT risk_alert.import_rules('rs', :'text', overwrite => true);
SELECT rule, owner = current_user AS his FROM risk_alert.rules WHERE stream = 'rs' ORDER BY rule COLLATE "C";
SELECT feature, owner = current_user AS his FROM risk_alert.features WHERE stream = 'rs' ORDER BY feature;
RESET ROLE;

SELECT risk_alert.unwatch('rs');
DROP TABLE rs;
DROP OWNED BY regress_rs;
DROP ROLE regress_rs;
