-- team.sql: the roles of the console's demo.  The approver goes on to write the rules (rules.sql).
--
-- psql variables: analyst_password, approver_password.

CREATE EXTENSION risk_alert;

CREATE ROLE analyst LOGIN PASSWORD :'analyst_password' IN ROLE risk_alert_analyst;
CREATE ROLE approver LOGIN PASSWORD :'approver_password' IN ROLE risk_alert_admin;
CREATE ROLE colleague IN ROLE risk_alert_analyst;

-- A bank does not know which payments are frauds, so the truth moves to a table that the team cannot read
CREATE TABLE demo.fraud AS SELECT payment_id FROM demo.feed WHERE fraud_scenario > 0 AND NOT report;
ALTER TABLE payments DROP COLUMN is_fraud, DROP COLUMN fraud_scenario;
DROP PROCEDURE demo.play();
CREATE INDEX ON payments (paid_at);

GRANT SELECT ON payments, chargebacks, terminals TO analyst, approver, colleague;
GRANT TRIGGER ON payments, chargebacks, terminals TO approver;

SET SESSION AUTHORIZATION approver;
