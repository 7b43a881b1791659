--
-- explain_event() shows nothing of a row that row-level security hides
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE TABLE ep_pay (id int PRIMARY KEY, branch text, card int, amount int, at timestamptz);
CREATE INDEX ON ep_pay (card, at);
SELECT FROM risk_alert.watch('ep_pay', 'at');
SELECT FROM risk_alert.create_feature('ep_pay', 'prior', 'card', 'lag(amount)', '1 day');
SELECT FROM risk_alert.create_rule('ep_pay', 'rise', 'amount > 10 AND amount > prior', 1);
INSERT INTO ep_pay VALUES (1, 'north', 1, 11, '2026-01-01 01:00Z'), (2, 'north', 1, 22, '2026-01-01 02:00Z'),
                          (3, 'south', 2, 33, '2026-01-01 03:00Z'), (4, 'north', 2, 44, '2026-01-01 04:00Z');
SELECT risk_alert.drain();
CREATE ROLE regress_ep_north IN ROLE risk_alert_analyst;
GRANT SELECT ON ep_pay TO regress_ep_north;
ALTER TABLE ep_pay ENABLE ROW LEVEL SECURITY;
CREATE POLICY north ON ep_pay USING (branch = 'north');
SET ROLE regress_ep_north;

-- claim: a hidden row cannot be told from a missing one
SELECT * FROM risk_alert.explain_event('ep_pay', '3');
SELECT * FROM risk_alert.explain_event('ep_pay', '5');
-- claim: a visible row is explained, with its features if all rows of its entities are visible
SELECT part, holds, "values", error FROM risk_alert.explain_event('ep_pay', '2');
SELECT * FROM risk_alert.explain_event('ep_pay', '4');
RESET ROLE;

-- claim: a refused attempt counts as hidden, since no policy can be applied to what is kept of it
SELECT FROM risk_alert.create_feature('ep_pay', 'tried', 'card', 'max(amount)', '1 day', counts => 'refused');
SELECT FROM risk_alert.create_rule('ep_pay', 'large', 'amount > 900 OR tried > 9000', 100);
SELECT FROM risk_alert.add_screen('ep_pay', on_deny => 'skip');
INSERT INTO ep_pay VALUES (6, 'south', 3, 987, '2026-01-01 05:00Z');
SELECT risk_alert.drain();
INSERT INTO ep_pay VALUES (7, 'north', 3, 55, '2026-01-01 06:00Z');
SELECT "values" FROM risk_alert.explain_event('ep_pay', '7') WHERE rule = 'large' AND part = '2';
SET ROLE regress_ep_north;
SELECT k, "values", error FROM unnest('{2,7}'::text[]) k, risk_alert.explain_event('ep_pay', k)
 WHERE rule = 'large' AND part = '2';
RESET ROLE;
SELECT FROM risk_alert.drop_screen('ep_pay');
SELECT FROM risk_alert.drop_rule('ep_pay', 'large');
DELETE FROM risk_alert.refused_event WHERE stream = 'ep_pay';

-- claim: a policy that is forced on the table's owner counts too
ALTER TABLE ep_pay OWNER TO regress_ep_north, FORCE ROW LEVEL SECURITY;
SET ROLE regress_ep_north;
SELECT * FROM risk_alert.explain_event('ep_pay', '3');
RESET ROLE;
SELECT part, "values" FROM risk_alert.explain_event('ep_pay', '4') WHERE part = '';

SELECT FROM risk_alert.unwatch('ep_pay');
DROP TABLE ep_pay;
DROP ROLE regress_ep_north;
