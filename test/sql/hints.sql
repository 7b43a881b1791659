--
-- Hints of errors and remediations of check_setup() are statements that work as they
-- are, or sentences.  Each statement is run here, and then the complaint is gone.
--
SET client_min_messages = error;
SET timezone = 'UTC';
CREATE SCHEMA hi;
SET search_path = hi;

-- What the hint of an error says
CREATE FUNCTION hint_of(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	hint text;
BEGIN
	EXECUTE statement;
	RETURN NULL;
EXCEPTION WHEN OTHERS THEN
	GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
	RETURN hint;
END $$;
-- Follow the hints of an error, and those of errors that come on the way, until the table is watched
CREATE FUNCTION followed(statement text) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
	hint text;
BEGIN
	FOR i IN 1 .. 5 LOOP
		hint := hi.hint_of(statement);
		EXIT WHEN EXISTS (SELECT FROM risk_alert.streams WHERE table_name LIKE 'hi.%');
		WHILE hint IS NOT NULL LOOP
			RETURN NEXT hint;
			-- a transaction has no CONCURRENTLY
			hint := hi.hint_of(replace(hint, ' CONCURRENTLY', ''));
		END LOOP;
		EXIT WHEN EXISTS (SELECT FROM risk_alert.streams WHERE table_name LIKE 'hi.%');
	END LOOP;
	RETURN QUERY SELECT 'watched: ' || table_name FROM risk_alert.streams WHERE table_name LIKE 'hi.%';
	PERFORM risk_alert.unwatch(stream) FROM risk_alert.streams WHERE table_name LIKE 'hi.%';
END $$;

-- claim: any column can be made an event time; of numbers and uuids the rows tell how
CREATE TABLE source (kind text, type text, example text);
INSERT INTO source VALUES
	('seconds', 'int', '1767261600'), ('seconds', 'numeric(12,2)', '1767261600.25'), ('milliseconds', 'bigint', '1767261600250'),
	('microseconds', 'bigint', '1767261600250000'), ('nanoseconds', 'numeric', '1767261600250000000'), ('seconds', 'float8', '1767261600.25'),
	('period', 'tstzrange', '[2026-01-01 10:00Z, 2026-01-02)'), ('period', 'tsrange', '[2026-01-01 10:00, 2026-01-02)'),
	('period', 'daterange', '[2026-01-01, 2026-01-02)'), ('periods', 'tstzmultirange', '{[2026-01-01 10:00Z, 2026-01-02)}'),
	('time', 'time', '10:00'), ('time', 'timetz', '10:00+00'), ('uuid, version 7', 'uuid', '019b78f4-447a-7000-8000-000000000000'),
	('uuid, version 4', 'uuid', 'c7b0e7de-31fd-4e0c-9a4b-000000000000'), ('string', 'text', '2026-01-01 10:00Z'), ('string', 'varchar(40)', 'Jan 1 2026 10:00 UTC'),
	('any string', 'text', 'x'), ('document', 'jsonb', '{}'), ('number of another kind', 'int4range', '[1,2)');
CREATE FUNCTION made_time(type text, example text, with_rows bool, others text DEFAULT '', OUT column_name text, OUT hint text, OUT event_time text) LANGUAGE plpgsql AS $$
DECLARE
	hint text;
BEGIN
	EXECUTE format('DROP TABLE IF EXISTS hi.t; CREATE TABLE hi.t (id int PRIMARY KEY, "When?" %s%s)', type, others);
	IF with_rows THEN
		EXECUTE format('INSERT INTO hi.t (id, "When?") VALUES (1, %L)', example);
	END IF;
	made_time.hint := hi.hint_of('SELECT risk_alert.watch(''hi.t'', ''"When?"'', review_at => 60)');
	EXECUTE made_time.hint;
	SELECT s.event_time INTO STRICT column_name FROM risk_alert.streams s WHERE s.table_name = 'hi.t' AND s.review_at = 60;
	EXECUTE format('SELECT CASE WHEN %I::timestamptz > now() - interval ''1 minute'' THEN ''now'' ELSE %1$I::text END FROM hi.t', column_name) INTO event_time;
	PERFORM risk_alert.unwatch('t');
END $$;
SELECT s.kind, s.type, m.column_name, m.event_time FROM source s, made_time(s.type, s.example, true) m;
SELECT count(*) AS empty_tables FROM source s, made_time(s.type, s.example, false) m;
SELECT * FROM made_time('int', '1767261600', true, ', event_time text, event_time_2 date');
SELECT * FROM made_time('time', '10:00', true, ', day date DEFAULT ''2026-01-01''');

-- claim: tables that can't be watched as they are can be after what the hint says
CREATE TABLE no_key (event_id text, at timestamptz);
SELECT followed('SELECT risk_alert.watch(''no_key'', ''at'')');
CREATE TABLE other_key (a int NOT NULL UNIQUE, at timestamptz);
SELECT followed('SELECT risk_alert.watch(''other_key'', ''at'', deny_at => 90, suppress => ''1 day'')');
CREATE TABLE no_index (a int NOT NULL, b int NOT NULL, at timestamptz);
SELECT followed('SELECT risk_alert.watch(''no_index'', ''at'', key => ''a, b'')');
CREATE TABLE part (id int NOT NULL, event_id int, at timestamptz NOT NULL) PARTITION BY RANGE (at);
CREATE TABLE part_1 PARTITION OF part DEFAULT;
INSERT INTO part VALUES (1, 1, '2026-01-01');
SELECT followed('SELECT risk_alert.watch(''part_1'', ''at'', key => ''id'', name => ''it''''s'')');
SELECT followed('SELECT risk_alert.watch(''part'', ''at'')');
DROP TABLE part;
CREATE TABLE part (id int NOT NULL, event_id int, at timestamptz NOT NULL) PARTITION BY RANGE (at);
INSERT INTO part SELECT 1, 1, '2026-01-01' WHERE false;
SELECT followed('SELECT risk_alert.watch(''part'', ''at'')');
CREATE TABLE by_expression (id int, at timestamptz) PARTITION BY LIST ((id % 2));
SELECT hint_of('SELECT risk_alert.watch(''by_expression'', ''at'')');
CREATE TABLE taken (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('taken', 'at', name => 'no_key');
SELECT hint_of('SELECT risk_alert.watch(''taken'', ''at'')');
SELECT hint_of('SELECT risk_alert.watch(''no_key'', ''at'', key => ''event_id_2'')') AS hint \gset
\echo :hint
:hint;
SELECT risk_alert.unwatch(stream) FROM risk_alert.streams WHERE table_name LIKE 'hi.%';
CREATE TABLE triggered (id int PRIMARY KEY, at timestamptz);
CREATE TRIGGER before BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();
SELECT followed('SELECT risk_alert.watch(''triggered'', ''at'')');

-- claim: foreign partitions can be detached
CREATE FOREIGN DATA WRAPPER hi_wrapper;
CREATE SERVER hi_server FOREIGN DATA WRAPPER hi_wrapper;
CREATE TABLE far (id int NOT NULL, at timestamptz NOT NULL) PARTITION BY RANGE (at);
CREATE TABLE far_1 PARTITION OF far FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
CREATE FOREIGN TABLE far_2 PARTITION OF far DEFAULT SERVER hi_server;
SELECT followed('SELECT risk_alert.watch(''far'', ''at'')');

-- claim: nor are tables watched whose rows another extension keeps elsewhere; its catalog is a copy here
CREATE SCHEMA _timescaledb_catalog CREATE TABLE hypertable (schema_name name, table_name name);
INSERT INTO pg_catalog.pg_extension (oid, extname, extowner, extnamespace, extrelocatable, extversion)
	SELECT pg_nextoid('pg_extension', 'oid', 'pg_extension_oid_index'), 'timescaledb', 10, 'pg_catalog'::regnamespace, false, '1';
ALTER EXTENSION timescaledb ADD TABLE _timescaledb_catalog.hypertable;
CREATE TABLE spread (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('spread', 'at');
INSERT INTO _timescaledb_catalog.hypertable VALUES ('hi', 'spread');
SELECT risk_alert.watch('spread', 'at');
SELECT level, name, description, remediation FROM risk_alert.check_setup() WHERE object = 'spread' AND name = 'trigger';
DROP EXTENSION timescaledb;
DROP SCHEMA _timescaledb_catalog;
SELECT risk_alert.unwatch('spread');

-- claim: what is only named like such a catalog is not read, since anybody could have made it
CREATE SCHEMA _timescaledb_catalog;
CREATE VIEW _timescaledb_catalog.hypertable AS SELECT (1 / (random() * 0)::int)::text AS schema_name, '' AS table_name;
SELECT risk_alert.watch('spread', 'at');
SELECT level, name, description FROM risk_alert.check_setup() WHERE object = 'spread' AND name = 'trigger';
SELECT risk_alert.unwatch('spread');
DROP SCHEMA _timescaledb_catalog CASCADE;

-- claim: what an error about rights says helps
CREATE ROLE hi_admin IN ROLE risk_alert_admin;
GRANT USAGE ON SCHEMA hi TO hi_admin;
CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, at timestamptz);
SET ROLE hi_admin;
SELECT risk_alert.watch('hi.pay', 'at');
RESET ROLE;
CREATE FUNCTION as_admin(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	hint text;
BEGIN
	SET LOCAL ROLE hi_admin;
	hint := hi.hint_of(statement);
	RESET ROLE;
	RETURN hint;
END $$;
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA hi TO hi_admin;
SELECT as_admin('SELECT risk_alert.watch(''hi.pay'', ''at'')') AS hint \gset
\echo :hint
:hint;
SELECT as_admin('SELECT risk_alert.watch(''hi.pay'', ''at'')');
REVOKE SELECT ON pay FROM hi_admin;
SELECT as_admin('SELECT risk_alert.create_rule(''pay'', ''large'', ''amount > 5'')') AS hint \gset
\echo :hint
:hint;
SELECT as_admin('SELECT risk_alert.create_rule(''pay'', ''large'', ''amount > 5'')');

-- claim: what check_setup() complains of is gone when its remediations have been run
CREATE VIEW complaint AS SELECT object, name, description, remediation FROM risk_alert.check_setup()
 WHERE (object LIKE 'bad%' OR object LIKE 'hi.%') AND level <> 'ok' AND name NOT IN ('activity', 'clock');
CREATE FUNCTION remedied() RETURNS TABLE (object text, name text, description text, remediation text) LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1 .. 10 LOOP
		SELECT c.* INTO object, name, description, remediation FROM hi.complaint c WHERE c.remediation ~ '^[A-Z]+ ' AND c.remediation !~ '[.]$' LIMIT 1;
		EXIT WHEN NOT FOUND;
		RETURN NEXT;
		EXECUTE replace(remediation, ' CONCURRENTLY', '');
	END LOOP;
END $$;
SELECT risk_alert.unwatch('pay');
SELECT risk_alert.watch('pay', 'at', name => 'bad', review_at => 70);
SELECT * FROM remedied();
SELECT * FROM complaint;
SELECT risk_alert.create_rule('bad', 'listed', 'in_list(''hi a'', card) OR in_list(''hi''''b'', card)', points => 60, status => 'draft');
SELECT risk_alert.create_rule('bad', 'it''s', 'true', points => 0, status => 'retired');
SELECT risk_alert.create_feature('bad', 'n', 'card', 'count(*)', '1 hour');
ALTER TABLE pay DROP CONSTRAINT pay_pkey;
DROP TRIGGER risk_alert_truncate ON pay;
ALTER TABLE pay DISABLE TRIGGER risk_alert_capture;
CREATE TRIGGER "Wrong" BEFORE INSERT ON pay FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();
CREATE TRIGGER partly AFTER INSERT ON pay FOR EACH ROW WHEN (NEW.amount > 0) EXECUTE FUNCTION risk_alert.capture();
CREATE TRIGGER lonely AFTER INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();
UPDATE risk_alert.rule SET suspended_at = now(), suspended_for = 'an error' WHERE name = 'listed';
SELECT * FROM remedied();
SELECT * FROM complaint;
SELECT risk_alert.drop_rule('bad', 'listed');
SELECT risk_alert.drop_list('hi a'), risk_alert.drop_list('hi''b');
DROP TABLE pay;
SELECT * FROM remedied();

-- claim: no text of a function has a gap that a reader must fill in
SELECT oid::regprocedure FROM pg_proc WHERE pronamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace) AND strpos(prosrc, '...') > 0;

SELECT risk_alert.unwatch(stream) FROM risk_alert.streams WHERE table_name LIKE 'hi.%';
DROP SCHEMA hi CASCADE;
DROP FOREIGN DATA WRAPPER hi_wrapper CASCADE;
DROP OWNED BY hi_admin;
DROP ROLE hi_admin;
