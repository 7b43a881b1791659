-- team.sql: the roles of the console's demo.  The approver goes on to write the rules (rules.sql).
--
-- psql variables: analyst_password, approver_password.

SET client_min_messages = error;
CREATE EXTENSION risk_alert;

CREATE ROLE analyst LOGIN PASSWORD :'analyst_password' IN ROLE risk_alert_analyst;
CREATE ROLE approver LOGIN PASSWORD :'approver_password' IN ROLE risk_alert_admin;
CREATE ROLE colleague IN ROLE risk_alert_analyst;

GRANT SELECT ON payments, demo.traffic TO analyst, colleague;
GRANT USAGE ON SCHEMA demo TO analyst, approver, colleague;
ALTER TABLE payments OWNER TO approver;

SET SESSION AUTHORIZATION approver;
