\echo Each statement that test/sqllint must find has "fault" on its first line. \quit
SELECT now();							-- fault: no search_path yet
CREATE SCHEMA fine;
/* CREATE OR REPLACE FUNCTION f() ... ; /* nested */ IF NOT EXISTS */
CREATE TABLE IF NOT EXISTS fine.t ();	-- fault
CREATE OR REPLACE VIEW fine.v AS SELECT 'a;b', E'\'IF NOT EXISTS;', "odd;name" FROM fine.t;	-- fault
CREATE FUNCTION fine.pinned() RETURNS int LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$ BEGIN CREATE TEMPORARY TABLE IF NOT EXISTS x (); RETURN 1; END $$;
CREATE FUNCTION fine.parsed(a int) RETURNS int LANGUAGE sql RETURN a + 1;
CREATE FUNCTION fine.in_c() RETURNS int LANGUAGE c AS 'MODULE_PATHNAME', 'x';
CREATE FUNCTION fine.loose() RETURNS int	-- fault
    LANGUAGE plpgsql AS $body$ BEGIN /* SET search_path = pg_catalog, pg_temp */ RETURN 1; END $body$;
CREATE FUNCTION fine.wrong_path() RETURNS int	-- fault
    LANGUAGE sql SET search_path = public, pg_catalog, pg_temp AS 'SELECT 1';
CREATE FUNCTION fine.definer() RETURNS int	-- fault
    LANGUAGE sql SECURITY DEFINER RETURN 1;
CREATE PROCEDURE fine.definer_in_c() SECURITY DEFINER LANGUAGE c AS 'MODULE_PATHNAME', 'y';	-- fault
ALTER FUNCTION fine.parsed(int) SECURITY DEFINER;	-- fault
SET search_path TO public;				-- fault
SELECT pg_catalog.set_config('search_path', '', false);	-- fault
DO $$ BEGIN CREATE ROLE r; EXECUTE 'CREATE OR REPLACE FUNCTION fine.f() ...'; END $$;	-- fault
COMMENT ON SCHEMA fine IS 'the search_path; IF NOT EXISTS';
CREATE FUNCTION fine.too_long() RETURNS int	-- fault
    LANGUAGE sql
BEGIN ATOMIC
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
    SELECT 1;
END;
