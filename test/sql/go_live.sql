--
-- go_live(): the checklist
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
SELECT risk_alert.drain();
CREATE TEMPORARY VIEW open_items AS SELECT item, findings FROM risk_alert.go_live() WHERE NOT ticked;
CREATE TEMPORARY VIEW reach AS
    SELECT d.findings, c.findings AS without_delivery
      FROM risk_alert.go_live() d JOIN risk_alert.go_live(without_delivery => true) c USING (item)
     WHERE item = 'alerts reach a person';

-- claim: an empty database is not ready
SELECT * FROM risk_alert.go_live();

CREATE TABLE gl_pay (id int PRIMARY KEY, amount int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('gl_pay', event_time => 'at');
SELECT * FROM open_items;
SELECT risk_alert.create_rule('gl_pay', 'large', 'amount > 1000', points => 100, severity => 'medium');

-- claim: an analyst counts only if the role can log in, and is enough only if the caller says so
CREATE ROLE gl_team IN ROLE risk_alert_analyst;
CREATE ROLE gl_ann IN ROLE gl_team;
TABLE reach;
ALTER ROLE gl_ann LOGIN VALID UNTIL '2020-01-01';
TABLE reach;
ALTER ROLE gl_ann VALID UNTIL 'infinity' CONNECTION LIMIT 0;
TABLE reach;
ALTER ROLE gl_ann CONNECTION LIMIT -1;
TABLE reach;

-- claim: a destination counts once it has delivered an alert
SELECT risk_alert.declare_destinations('[{"name": "gl", "kind": "webhook"}]');
SELECT cause, remedy FROM risk_alert.go_live() WHERE NOT ticked;
INSERT INTO gl_pay VALUES (1, 2000);
SELECT risk_alert.drain();
SELECT risk_alert.queue_deliveries('gl');
SELECT risk_alert.finish_deliveries('gl', jsonb_agg(jsonb_build_object('lease', lease, 'outcome', 'delivered')))
  FROM risk_alert.lease_deliveries('gl', 10, '1 minute');
SELECT bool_and(ticked) FROM risk_alert.go_live();

-- claim: but not while it is disabled, fails or has no sender, nor if its route leaves out alerts
CREATE FUNCTION pg_temp.reach_with(change text) RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    result text[];
BEGIN
    EXECUTE 'UPDATE risk_alert.destination SET ' || change;
    result := (SELECT findings FROM reach);
    RAISE no_data_found;
EXCEPTION WHEN no_data_found THEN
    RETURN result;
END $$;
SELECT change, pg_temp.reach_with(change)
  FROM unnest(ARRAY['disabled = true', 'recipient_refused = true', $$sender_seen_at = now() - interval '1 hour'$$,
                    $$streams = '{other}'$$, $$streams = '{gl_pay}'$$, $$events = '{resolved}'$$,
                    $$rules = '{large}'$$, $$rules = '{large,protection}'$$,
                    $$severities = '{high,critical}'$$, $$severities = '{medium,high,critical}'$$]) change;

-- claim: a locked table keeps an item open, and the call does not wait for it
BEGIN;
LOCK TABLE gl_pay;
PREPARE TRANSACTION 'gl';
SET statement_timeout = '20s';
SELECT * FROM open_items;
ROLLBACK PREPARED 'gl';

-- claim: nor for a watched table that another stream reads
CREATE TABLE gl_login (id int PRIMARY KEY, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON gl_login (id, at);
SELECT risk_alert.watch('gl_login', event_time => 'at');
SELECT risk_alert.create_feature('gl_pay', 'logins', source => 'gl_login', entity => 'id', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_reference('gl_pay', 'login', 'gl_login', 'login.id = event.id');
SELECT risk_alert.create_list('gl_ids');
SELECT risk_alert.create_rule('gl_pay', 'often', $$logins > 3 AND risk_alert.in_list('gl_ids', login.id)$$, points => 10);
SELECT risk_alert.drain();
BEGIN;
LOCK TABLE gl_login;
PREPARE TRANSACTION 'gl';
SELECT * FROM open_items;
ROLLBACK PREPARED 'gl';
RESET statement_timeout;

-- claim: causes of protection keep their item open, and a finding that no item names keeps the last one open
ALTER TABLE gl_pay DISABLE TRIGGER risk_alert_capture;
SELECT item, findings, remedy FROM risk_alert.go_live() WHERE NOT ticked;
ALTER TABLE gl_pay ENABLE TRIGGER risk_alert_capture;

-- claim: monitoring roles may call it, and others may not
CREATE ROLE gl_other;
SET ROLE gl_other;
SELECT count(*) FROM risk_alert.go_live();
SET ROLE risk_alert_monitor;
SELECT count(*) FROM risk_alert.go_live();
RESET ROLE;

SELECT risk_alert.drop_destination('gl');
SELECT risk_alert.unwatch('gl_pay');
SELECT risk_alert.unwatch('gl_login');
SELECT risk_alert.drop_list('gl_ids');
DROP TABLE gl_pay, gl_login;
DROP ROLE gl_ann, gl_team, gl_other;
