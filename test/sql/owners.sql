--
-- Owners that are gone, lack a right, or may not see all rows: what is said, and what
-- it says mends it
--
SET client_min_messages = error;
CREATE ROLE ow_writer IN ROLE risk_alert_admin;
CREATE ROLE ow_heir IN ROLE risk_alert_admin;
CREATE ROLE ow_keeper;
CREATE SCHEMA ow;
GRANT ALL ON SCHEMA ow TO PUBLIC;
SET search_path = ow;
CREATE TABLE ow_pay (id int PRIMARY KEY, card int, "Of whom?" int, amount int, at timestamptz);
CREATE INDEX ON ow_pay (card, at);
CREATE INDEX ON ow_pay ("Of whom?", at);
CREATE FUNCTION large(int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT $1 > 1000';
REVOKE EXECUTE ON FUNCTION large FROM PUBLIC;
GRANT EXECUTE ON FUNCTION large TO ow_writer, ow_heir;
GRANT SELECT, TRIGGER ON ow_pay TO ow_writer, ow_heir;
SET ROLE ow_writer;
SELECT risk_alert.watch('ow_pay', 'at', suppress => '0');
SELECT risk_alert.create_feature('ow_pay', 'n', 'card', 'count(*)', '90 minutes',
	filter => 'large(amount)', include_current => false);
SELECT risk_alert.create_feature('ow_pay', '"It''s"', '"Of whom?"', 'sum(amount)', '1 day',
	lookup => 'card');
SELECT risk_alert.create_rule('ow_pay', 'it''s large', 'large(amount) AND n < 5', 60,
	reason => '{"It''s"}');
RESET ROLE;
CREATE VIEW finding AS
SELECT level, name, object, description, detail, remediation FROM risk_alert.check_setup()
WHERE object ~ '^ow_pay' AND level <> 'ok' AND name NOT IN ('activity', 'thresholds', 'clock');
CREATE VIEW raised AS
SELECT event_key, features, reasons->0->>'text' AS reason FROM risk_alert.alerts
WHERE stream = 'ow_pay' ORDER BY event_key;
-- Run the remediations of what check_setup() finds, as somebody, until nothing is left
CREATE FUNCTION remedied(somebody text) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
	statement text;
BEGIN
	FOR i IN 1 .. 10 LOOP
		SELECT remediation INTO statement FROM ow.finding
		WHERE level IN ('error', 'warning') AND remediation ~ '^[A-Z]+ '
		ORDER BY name, object LIMIT 1;
		EXIT WHEN NOT FOUND;
		RETURN NEXT statement;
		EXECUTE format('SET LOCAL ROLE %I', somebody);
		EXECUTE statement;
		RESET ROLE;
	END LOOP;
END $$;
INSERT INTO ow_pay VALUES (1, 1, 1, 2000, '2026-01-01 10:00Z');
SELECT risk_alert.drain();
SELECT * FROM raised;

-- claim: the owner of a rule or a feature needs no SELECT any more; a lost EXECUTE is named with what gives it back
REVOKE EXECUTE ON FUNCTION large FROM ow_writer;
REVOKE SELECT ON ow_pay FROM ow_writer;
SELECT * FROM finding ORDER BY name, object;
SELECT remedied(current_user);

-- claim: a role is not dropped while a rule calls a function as it; REASSIGN OWNED needs an heir who may call that
\set SHOW_CONTEXT never
DROP ROLE ow_writer;
REASSIGN OWNED BY ow_writer TO ow_keeper;
REASSIGN OWNED BY ow_writer TO ow_heir;
DROP OWNED BY ow_writer;
DROP ROLE ow_writer;
SELECT count(*) FROM finding;
SELECT rule, owner FROM risk_alert.rules WHERE stream = 'ow_pay';

-- claim: without an owner, as after an update from 0.3, only what calls a function stops, until somebody writes it again
UPDATE risk_alert.rule SET owner = 4294967295::oid WHERE owner = 'ow_heir'::regrole;
UPDATE risk_alert.feature SET owner = 4294967295::oid WHERE owner = 'ow_heir'::regrole;
SELECT risk_alert.alter_stream('ow_pay');
SELECT * FROM finding ORDER BY name, object;
SELECT risk_alert.create_feature('ow_pay', 'n', 'card', 'count(*)', '1 hour');
SELECT remedied('ow_heir');
SELECT feature, owner FROM risk_alert.features WHERE stream = 'ow_pay' AND feature = 'n';
SELECT rule, owner FROM risk_alert.rules WHERE stream = 'ow_pay';
INSERT INTO ow_pay VALUES (2, 1, 1, 2000, '2026-01-01 11:00Z');
SELECT risk_alert.drain();
SELECT * FROM raised;

-- claim: a match whose operator has a user's negator never runs as the owner of the referenced table
CREATE TABLE ow_rate (id int PRIMARY KEY);
INSERT INTO ow_rate VALUES (1);
GRANT SELECT, TRIGGER ON ow_rate TO ow_heir;
SET ROLE ow_heir;
CREATE FUNCTION is_me(int, int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN current_user = 'ow_heir'; END $$;
CREATE OPERATOR === (FUNCTION = is_me, LEFTARG = int, RIGHTARG = int);
CREATE OPERATOR !== (FUNCTION = int4ne, LEFTARG = int, RIGHTARG = int, NEGATOR = ===);
SELECT risk_alert.create_reference('ow_pay', 'r', 'ow_rate', 'r.id = event.card AND NOT (r.id !== event.card)');
SELECT risk_alert.create_rule('ow_pay', 'rated', 'r.id = 1', 1);
RESET ROLE;
SELECT features -> 'r.id' AS found FROM risk_alert.risk_assess('ow_pay', '{"card": 1}');
REVOKE SELECT ON ow_rate FROM ow_heir;
SELECT features -> '_unknown_rules' AS unknown FROM risk_alert.risk_assess('ow_pay', '{"card": 1}');
SELECT risk_alert.drop_rule('ow_pay', 'rated'), risk_alert.drop_reference('ow_pay', 'r');

-- claim: if catalogs are damaged so that the owner of the table is gone, it is the same
SET allow_system_table_mods = on;
UPDATE pg_class SET relowner = 4000000000 WHERE oid = 'ow_pay'::regclass;
SELECT * FROM finding WHERE name = 'table_owner';
INSERT INTO ow_pay VALUES (3, 3, 3, 2000, '2026-01-01 12:00Z');
SELECT risk_alert.drain('1 s');
SELECT risk_alert.risk_score('ow_pay', '{"id": 4, "card": 4, "amount": 2000}');
SELECT remedied(current_user);
RESET allow_system_table_mods;
SELECT risk_alert.drain();
SELECT * FROM raised;

-- claim: row-level security that is switched on later changes neither alerts nor who sees them
ALTER TABLE ow_pay OWNER TO ow_keeper;
ALTER TABLE ow_pay ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
SELECT * FROM finding;
SELECT risk_alert.alter_stream('ow_pay');		-- has the windows read anew
INSERT INTO ow_pay VALUES (5, 1, 1, 2000, '2026-01-01 11:10Z');
SELECT risk_alert.drain();
SET ROLE ow_heir;
SELECT count(*) FROM ow_pay;
SELECT event_key, features FROM risk_alert.alerts WHERE stream = 'ow_pay' AND event_key = '5';
SELECT score, features FROM risk_alert.risk_assess('ow_pay',
	'{"id": 6, "card": 1, "amount": 2000, "at": "2026-01-01 11:20Z"}');
RESET ROLE;
ALTER ROLE ow_heir BYPASSRLS;
SELECT * FROM finding;

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('ow_pay');
DROP SCHEMA ow CASCADE;
DROP OWNED BY ow_heir, ow_keeper;
DROP ROLE ow_heir, ow_keeper;
