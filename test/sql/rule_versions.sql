-- Versions of rule sets: what differs between them, and back to an earlier one

SET client_min_messages = error;
\set SHOW_CONTEXT never

CREATE TABLE rv (id int PRIMARY KEY, card int, shop int, amount numeric(10,2), at timestamptz NOT NULL);
CREATE INDEX ON rv (card, at);
SELECT risk_alert.watch('rv', event_time => 'at', suppress => '0');                                          -- 1
SELECT risk_alert.create_feature('rv', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');  -- 2
SELECT risk_alert.create_list('rv list');
SELECT risk_alert.create_rule('rv', 'many', 'n > 2');                                                        -- 3
SELECT risk_alert.create_rule('rv', 'listed', 'in_list(''rv list'', card)', points => 30);                   -- 4
BEGIN;                                                                                                       -- 5
SELECT risk_alert.create_feature('rv', 'per_shop', entity => 'card, shop', aggregate => 'count(*)', within => '1 hour', filter => 'amount > 1');
SELECT risk_alert.alter_rule('rv', 'many', 'n > 3 AND per_shop > 1', reason => '{n}');
SELECT risk_alert.alter_rule('rv', 'listed', status => 'shadow', points => 31);
SELECT risk_alert.alter_stream('rv', review_at => 40, suppress => '1 hour');
-- claim: the version under way can be compared, too
SELECT kind, name, attribute, new FROM risk_alert.rule_set_diff('rv', 4, 5) WHERE kind = 'setting';
COMMIT;
SELECT risk_alert.drop_rule('rv', 'listed');                                                                 -- 6

-- claim: one row for each attribute that differs
SELECT kind, name, attribute, old,
       CASE WHEN attribute = 'owner' AND new = session_user THEN '(tester)' ELSE new END AS new
  FROM risk_alert.rule_set_diff('rv', 4, 5);
SELECT * FROM risk_alert.rule_set_diff('rv', 6, 5) WHERE attribute <> 'owner';
SELECT * FROM risk_alert.rule_set_diff('rv', 5, 5);

-- claim: what was the same in that version keeps its number, and with it its statistics
INSERT INTO rv VALUES (1, 7, 1, 5, '2026-01-01 10:00Z'), (2, 7, 1, 5, '2026-01-01 10:01Z'), (3, 7, 1, 5, '2026-01-01 10:02Z');
SELECT risk_alert.drain();
CREATE TEMP TABLE ids AS SELECT name::text, feature_id AS id FROM risk_alert.feature UNION ALL SELECT name, rule_id FROM risk_alert.rule;
SELECT risk_alert.restore_rule_set('rv', 4);
SELECT * FROM risk_alert.rule_set_diff('rv', 4, 7);
SELECT n.name, n.id = i.id AS same
  FROM (SELECT name::text, feature_id AS id FROM risk_alert.feature UNION ALL SELECT name, rule_id FROM risk_alert.rule) n
  LEFT JOIN ids i USING (name) ORDER BY n.name;
SELECT rule, evaluated FROM risk_alert.stat_rules WHERE stream = 'rv' ORDER BY rule;

-- claim: it is what counts from then on
INSERT INTO rv VALUES (4, 7, 2, 5, '2026-01-01 10:03Z');
SELECT risk_alert.drain();
SELECT event_key, lead_rule, rule_set_version FROM risk_alert.alerts WHERE stream = 'rv';

-- claim: there is no new version if nothing differs
SELECT risk_alert.restore_rule_set('rv', 4);

-- claim: errors name what is gone, and leave all as it is
SELECT risk_alert.restore_rule_set('rv', 3);
SELECT risk_alert.drop_list('rv list');
SELECT risk_alert.restore_rule_set('rv', 4);
\echo :SQLSTATE
SELECT risk_alert.create_list('rv list');
ALTER TABLE rv DROP COLUMN shop;
SELECT risk_alert.restore_rule_set('rv', 5);
\echo :SQLSTATE
SELECT risk_alert.restore_rule_set('rv', 99);
\echo :SQLSTATE
SELECT risk_alert.restore_rule_set('rv', NULL);
\echo :SQLSTATE
SELECT * FROM risk_alert.rule_set_diff('rv', 1, 99);
SELECT * FROM risk_alert.rule_set_diff('rv', NULL, 1);
SELECT * FROM risk_alert.rule_set_diff('nothing', 1, 1);
SELECT version FROM risk_alert.streams WHERE stream = 'rv';

-- claim: analysts may compare versions, and administrators restore them
CREATE ROLE regress_rv;
GRANT risk_alert_analyst TO regress_rv;
SET ROLE regress_rv;
SELECT count(*) FROM risk_alert.rule_set_diff('rv', 1, 2);
SELECT risk_alert.restore_rule_set('rv', 1);
RESET ROLE;

-- claim: versions are those of the present stream, not of an earlier one of that name
SELECT risk_alert.unwatch('rv');
SELECT * FROM risk_alert.rule_set_diff('rv', 1, 2);
SELECT risk_alert.watch('rv', event_time => 'at');
SELECT risk_alert.restore_rule_set('rv', 2);

SELECT risk_alert.unwatch('rv');
SELECT risk_alert.drop_list('rv list');
DROP TABLE rv;
DROP OWNED BY regress_rv;
DROP ROLE regress_rv;
