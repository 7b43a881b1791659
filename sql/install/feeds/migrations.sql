-- Applies the migrations of a source to its followed tables.  See "Migrations at the source" in doc/exact/feeds.md.
--
-- Replication finds tables and columns by the names that they had when a row was written.  So a name must change here
-- neither before nor long after the feed reaches the migration.  It changes when the feed stops for the new name, or has
-- passed the position at which a check first saw that name.  decide() cannot wait for either, and uses aliases.

-- Not included in dumps, since a restore changes OIDs and column numbers.
CREATE TABLE risk_alert.source_table (
    relation     oid PRIMARY KEY,
    subscription oid NOT NULL,
    source_oid   oid NOT NULL,
    attnums      int2[] NOT NULL,
    former_names text[] NOT NULL,
    shape        jsonb NOT NULL,
    shape_lsn    pg_lsn NOT NULL,
    migrating    bool NOT NULL,
    replaced     bool NOT NULL
);
COMMENT ON TABLE risk_alert.source_table IS 'the identity of each followed table at its source';
COMMENT ON COLUMN risk_alert.source_table.relation IS 'the table here';
COMMENT ON COLUMN risk_alert.source_table.subscription IS 'the subscription that feeds it';
COMMENT ON COLUMN risk_alert.source_table.source_oid IS 'the table at the source';
COMMENT ON COLUMN risk_alert.source_table.attnums IS 'for each column number at the source, the number here';
COMMENT ON COLUMN risk_alert.source_table.former_names IS
    'schema and name, in turn, before each rename since risk-alert-console follow last ran';
COMMENT ON COLUMN risk_alert.source_table.shape IS 'the OID and the names that the latest check has seen at the source';
COMMENT ON COLUMN risk_alert.source_table.shape_lsn IS 'the position in the source''s WAL from which these apply at the latest';
COMMENT ON COLUMN risk_alert.source_table.migrating IS 'a rename has yet to be applied here';
COMMENT ON COLUMN risk_alert.source_table.replaced IS 'another table has taken its place there, and has not been compared yet';

-- Not included in dumps, since a restore changes OIDs.  src/capture/bypass/migrations.c reads this table and
-- source_table.
CREATE TABLE risk_alert.column_alias (
    relation oid,
    alias    name,
    attnum   int2 NOT NULL,
    PRIMARY KEY (relation, alias)
);
COMMENT ON TABLE risk_alert.column_alias IS 'other names under which events can have the columns of followed tables';
COMMENT ON COLUMN risk_alert.column_alias.relation IS 'the table';
COMMENT ON COLUMN risk_alert.column_alias.alias IS 'a present or former name at the source';
COMMENT ON COLUMN risk_alert.column_alias.attnum IS 'the column here; 0 for a new one that could not be added yet';

CREATE FUNCTION risk_alert_internal._name_parts(of_table regclass) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY[n.nspname, c.relname]::text[] FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = of_table
$$;
COMMENT ON FUNCTION risk_alert_internal._name_parts(regclass) IS 'internal: the schema and the name of a table';

-- May a followed table be renamed to this schema and name?  The source chooses the name, so it must be unused, and
-- not in a schema of the system or of an extension.
CREATE FUNCTION risk_alert_internal._is_free_name(parts text[]) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT parts[1] !~ '^(pg_|information_schema$|risk_alert$|risk_alert_internal$)'
       AND to_regclass(format('%I.%I', parts[1], parts[2])) IS NULL
       AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_namespace'::regclass AND d.deptype = 'e'
                          AND d.objid = to_regnamespace(quote_ident(parts[1])))
$$;
COMMENT ON FUNCTION risk_alert_internal._is_free_name(text[]) IS 'internal: may a followed table get this schema and name?';

-- Renames a followed table.  If that needs a new schema, the roles that can use the old one get USAGE on it, so
-- that they can go on calling decide().
CREATE FUNCTION risk_alert_internal._rename_followed_table(of_table regclass, parts text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present CONSTANT text[] := risk_alert_internal._name_parts(of_table);
    grantee text;
BEGIN
    IF to_regnamespace(quote_ident(parts[1])) IS NULL THEN
        EXECUTE format('CREATE SCHEMA %I', parts[1]);
        FOR grantee IN
            SELECT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
              FROM pg_namespace n, aclexplode(COALESCE(n.nspacl, acldefault('n', n.nspowner))) a
             WHERE n.nspname = present[1] AND a.privilege_type = 'USAGE'
        LOOP
            EXECUTE format('GRANT USAGE ON SCHEMA %I TO %s', parts[1], grantee);
        END LOOP;
    END IF;
    IF parts[2] <> present[2] THEN
        EXECUTE format('ALTER TABLE %I.%I RENAME TO %I', present[1], present[2], parts[2]);
    END IF;
    IF parts[1] <> present[1] THEN
        EXECUTE format('ALTER TABLE %I.%I SET SCHEMA %I', present[1], parts[2], parts[1]);
    END IF;
    RAISE LOG 'renamed table %.% to %, as its source has', present[1], present[2], of_table;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rename_followed_table(regclass, text[]) IS 'internal: gives a table its schema and name at the source';

-- Renames a column of a followed table.  Rules, features and trigger arguments are updated automatically, as after
-- any RENAME COLUMN.
CREATE FUNCTION risk_alert_internal._rename_followed_column(of_table regclass, old_name name, new_name name) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    EXECUTE format('ALTER TABLE %s RENAME %I TO %I', risk_alert_internal._qualified(of_table), old_name, new_name);
    UPDATE risk_alert.followed f SET write_back = new_name WHERE (f.relation, f.write_back) = (of_table, old_name);
    RAISE LOG 'renamed column "%" of table % to "%", as its source has', old_name, of_table, new_name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rename_followed_column(regclass, name, name) IS 'internal: gives a column its name at the source';

-- Finds our column for each of the source's.  "names" has the source's columns by their numbers there, and "attnums" is
-- the previous pairing.  A matching name wins over the previous pairing, since a migration that replaces a column by a
-- new one of the same name intends rules to read the new one.
CREATE FUNCTION risk_alert_internal._pair_columns(of_table regclass, names name[], attnums int2[])
    RETURNS TABLE (source_attnum bigint, source_name name, attnum int2, attname name)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.n, s.name, a.attnum, a.attname FROM unnest(names) WITH ORDINALITY s (name, n)
      LEFT JOIN LATERAL (SELECT a.attnum, a.attname FROM pg_attribute a
                          WHERE a.attrelid = of_table AND NOT a.attisdropped AND s.name IS NOT NULL
                            AND (a.attname = s.name OR a.attnum = attnums[s.n] AND array_position(names, a.attname) IS NULL)
                          ORDER BY a.attname <> s.name LIMIT 1) a ON true
$$;
COMMENT ON FUNCTION risk_alert_internal._pair_columns(regclass, name[], int2[]) IS 'internal: our column for each column of the source';

-- Applies the source's renames of a table and its columns.  "answer" is the table's part of the answer to
-- _publication_query(), and "asked" has the names in the feed's error.  Returns the answer without the faults that
-- are only renames.
--
-- One transaction can write rows under both names of a column.  The feed then stops for the former name, which
-- _add_source_columns() adds as a temporary column.  That is dropped here once the feed has passed the transaction.
CREATE FUNCTION risk_alert_internal._follow_renames(subid oid, of_table regclass, answer jsonb, asked text[]) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    seen CONSTANT jsonb := answer -> 'shape';
    names CONSTANT name[] := ARRAY(SELECT jsonb_array_elements_text(seen -> 'columns'));
    final CONSTANT text[] := ARRAY(SELECT jsonb_array_elements_text(seen -> 'name'));
    known CONSTANT text[] := ARRAY(SELECT jsonb_array_elements_text(NULLIF(answer -> 'known_name', 'null')));
    present CONSTANT text[] := risk_alert_internal._name_parts(of_table);
    usable CONSTANT bool := NOT (answer -> 'unpublished')::bool AND (final = present OR risk_alert_internal._is_free_name(final));
    t risk_alert.source_table;
    same bool;
    reached bool;
    wanted text[];
    c record;
BEGIN
    INSERT INTO risk_alert.source_table VALUES (of_table, subid, (seen ->> 'oid')::oid, '{}', '{}', '{}', '0/0', false, false)
        ON CONFLICT DO NOTHING;
    SELECT * INTO t FROM risk_alert.source_table x WHERE x.relation = of_table;
    same := t.source_oid = (seen ->> 'oid')::oid;
    IF t.shape <> seen THEN
        UPDATE risk_alert.followed f
           SET left_out = ARRAY(SELECT COALESCE((SELECT names[o.n] FROM jsonb_array_elements_text(t.shape -> 'columns')
                                                   WITH ORDINALITY o (name, n) WHERE o.name = l), l) FROM unnest(f.left_out) l)
         WHERE f.relation = of_table AND same AND t.shape ->> 'oid' = seen ->> 'oid' AND NOT f.left_out <@ names;
        t.shape := seen;
        -- Subtract 40 bytes, since the source's position can lie just after a WAL page header, which a feed never
        -- reaches.  The result is still inside the migration's commit record, which is longer than that.
        t.shape_lsn := (answer ->> 'lsn')::pg_lsn - 40;
    END IF;
    reached := risk_alert_internal._await_feed(subid, t.shape_lsn, '0');
    wanted := CASE WHEN usable AND (reached OR asked[1] = array_to_string(final, '.')) THEN final
                   WHEN asked[1] = array_to_string(known, '.') THEN known END;

    -- both names are aliases from now on, whether or not the column can be renamed yet
    INSERT INTO risk_alert.column_alias AS x
        SELECT of_table, n, p.attnum FROM risk_alert_internal._pair_columns(of_table, names, t.attnums) p,
               unnest(ARRAY[p.source_name, p.attname]) n WHERE same AND p.source_name <> p.attname
        ON CONFLICT (relation, alias) DO UPDATE SET attnum = excluded.attnum WHERE x.attnum <> excluded.attnum;
    t.migrating := usable;
    BEGIN
        IF wanted <> present AND risk_alert_internal._is_free_name(wanted) THEN
            PERFORM risk_alert_internal._rename_followed_table(of_table, wanted);
        END IF;
        PERFORM risk_alert_internal._rename_followed_column(of_table, p.attname, p.source_name)
           FROM risk_alert_internal._pair_columns(of_table, names, t.attnums) p
          WHERE same AND p.source_name <> p.attname AND (reached OR p.source_name = ANY (asked[2:]));
        FOR c IN SELECT a.attname FROM risk_alert.column_alias x JOIN pg_attribute a ON (a.attrelid, a.attname) = (x.relation, x.alias)
                  WHERE x.relation = of_table AND x.attnum NOT IN (0, a.attnum) AND reached AND array_position(names, x.alias) IS NULL
                    AND col_description(a.attrelid, a.attnum) = 'added by risk_alert'
        LOOP
            EXECUTE format('ALTER TABLE %s DROP %I', risk_alert_internal._qualified(of_table), c.attname);
        END LOOP;
        IF NOT same AND wanted = final AND usable THEN
            UPDATE risk_alert.followed f SET differs_in = subid WHERE f.relation = of_table;
            t.source_oid := seen ->> 'oid';
            t.attnums := '{}';
            t.replaced := true;
            same := true;
        END IF;
        t.migrating := usable AND (NOT same OR final <> risk_alert_internal._name_parts(of_table) OR EXISTS (
            SELECT FROM risk_alert_internal._pair_columns(of_table, names, t.attnums) p WHERE p.source_name <> p.attname));
    EXCEPTION WHEN OTHERS THEN
        RAISE WARNING 'could not apply a rename at the source to table %: %', of_table, SQLERRM
            USING ERRCODE = SQLSTATE, DETAIL = 'It is tried again at the next check.';
    END;
    IF present <> risk_alert_internal._name_parts(of_table) THEN
        t.former_names := t.former_names || present;
    END IF;
    IF same THEN
        t.attnums := ARRAY(SELECT p.attnum FROM risk_alert_internal._pair_columns(of_table, names, t.attnums) p ORDER BY p.source_attnum);
    END IF;
    DELETE FROM risk_alert.column_alias x USING risk_alert_internal._pair_columns(of_table, names, t.attnums) p
     WHERE (x.relation, x.alias) = (of_table, p.source_name) AND x.attnum <> 0 AND same AND p.attname <> p.source_name IS NOT TRUE;
    UPDATE risk_alert.source_table x
       SET (source_oid, attnums, former_names, shape, shape_lsn, migrating, replaced)
         = (t.source_oid, t.attnums, t.former_names, t.shape, t.shape_lsn, t.migrating, t.replaced)
     WHERE x.relation = of_table AND x <> t;
    RETURN answer || jsonb_build_object('unpublished', NOT usable, 'unlisted', (answer -> 'unlisted') - ARRAY(
        SELECT x.alias::text FROM risk_alert.column_alias x WHERE x.relation = of_table AND x.attnum = ANY (t.attnums)));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._follow_renames(oid, regclass, jsonb, text[]) IS
    'internal: renames a followed table and its columns as the source has, once the feed has got there';

-- Adds the source's new columns to a followed table.  "types" has pairs of a source column and its type.  A column that
-- a migration has added and dropped again is only in "asked", after the table's name.  If it is or may be another name
-- of a column, its values do not reach that column.
--
-- Nothing is added while the source lacks a column that a stream reads.  A new column may have replaced it, and the
-- feed must then wait, since its rows would be scored without the value.  For the same reason, decide() is not told to
-- ignore the new field.
CREATE FUNCTION risk_alert_internal._add_source_columns(subid oid, f risk_alert.followed, types jsonb, asked text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    t CONSTANT risk_alert.source_table := (SELECT x FROM risk_alert.source_table x WHERE x.relation = f.relation);
    aliases name[];
    locked bool := false;
    c record;
BEGIN
    DELETE FROM risk_alert.column_alias x WHERE x.relation = f.relation AND x.attnum = 0;
    IF EXISTS (SELECT FROM risk_alert_internal._filtered_feeds() x, unnest(x.omitted) o
                WHERE x.relation = f.relation AND NOT x.accepted AND o LIKE 'column %') THEN
        RETURN;
    END IF;
    aliases := ARRAY(SELECT x.alias FROM risk_alert.column_alias x WHERE x.relation = f.relation);
    FOR c IN
        SELECT w.name, min(w.type) IS NULL AS gone, COALESCE(
                   (SELECT format_type(min(y.oid), -1) FROM pg_type y
                     WHERE y.typname = min(w.type) AND y.typtype IN ('b', 'r', 'm') AND y.typname !~ '^_?reg'
                       AND (y.typnamespace = 'pg_catalog'::regnamespace OR (y.typtype, y.typelem) = ('b', 0))),
                   CASE WHEN starts_with(min(w.type), '_') THEN 'text[]' ELSE 'text' END) AS type
          FROM (SELECT p ->> 0, p ->> 1, n FROM jsonb_array_elements(types) WITH ORDINALITY e (p, n)
                 UNION ALL
                SELECT unnest(asked[2:]), NULL, NULL WHERE asked[1] = array_to_string(risk_alert_internal._name_parts(f.relation), '.')
               ) w (name, type, n)
         WHERE w.name <> ALL (COALESCE(f.left_out, '{}'))
           AND NOT EXISTS (SELECT FROM pg_attribute a WHERE (a.attrelid, a.attname) = (f.relation, w.name))
         GROUP BY w.name HAVING w.name <> ALL (aliases) OR min(w.type) IS NULL ORDER BY min(w.n)
    LOOP
        BEGIN
            IF NOT locked THEN
                EXECUTE format('ALTER TABLE %1$s ADD %2$I %3$s; COMMENT ON COLUMN %1$s.%2$I IS ''added by risk_alert''',
                               risk_alert_internal._qualified(f.relation), c.name, c.type);
                RAISE LOG 'added column "%" to table %, since its source has it', c.name, f.relation;
                UPDATE risk_alert.source_table x
                   SET attnums = ARRAY(SELECT p.attnum FROM risk_alert_internal._pair_columns(f.relation,
                                           ARRAY(SELECT jsonb_array_elements_text(x.shape -> 'columns')), x.attnums) p
                                        ORDER BY p.source_attnum)
                 WHERE x.relation = f.relation AND x.source_oid = (x.shape ->> 'oid')::oid;
                UPDATE risk_alert.followed x SET differs_in = subid
                 WHERE x.relation = f.relation AND c.gone AND (t.migrating OR c.name = ANY (aliases));
            END IF;
        EXCEPTION WHEN lock_not_available THEN
            RAISE LOG 'could not lock table % to add the new columns of its source; this is tried again', f.relation;
            locked := true;
        END;
        INSERT INTO risk_alert.column_alias SELECT f.relation, c.name, 0 WHERE locked AND NOT c.gone;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_source_columns(oid, risk_alert.followed, jsonb, text[]) IS
    'internal: gives a followed table the columns without which its feed cannot go on';

-- Changes a column to a wider type.  The capture trigger depends on the columns that rules read, so it is dropped and
-- created again.  The table is locked meanwhile, so no row is missed.
CREATE FUNCTION risk_alert_internal._widen_column(of_table regclass, column_name name, new_type regtype) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname CONSTANT text := risk_alert_internal._qualified(of_table);
    captured CONSTANT bool := EXISTS (SELECT FROM pg_trigger g WHERE (g.tgrelid, g.tgname) = (of_table, 'risk_alert_capture'));
BEGIN
    IF captured THEN
        EXECUTE format('DROP TRIGGER risk_alert_capture ON %s', fullname);
    END IF;
    EXECUTE format('ALTER TABLE %s ALTER %I TYPE %s', fullname, column_name, new_type);
    IF captured THEN
        PERFORM risk_alert.alter_stream(s.name) FROM risk_alert.stream s WHERE s.relation = of_table;
        EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_capture', fullname);
    END IF;
    RAISE LOG 'changed column "%" of table % to type %, as its source has', column_name, of_table, new_type;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._widen_column(regclass, name, regtype) IS 'internal: gives a column of numbers a wider type';

-- Widens the numeric columns that the source has widened.  This rewrites the table while decide() waits, and runs the
-- functions of its constraints as a superuser.  So large tables, and those of other roles, are left to
-- "risk-alert-console follow".  The order of the types must match console/follow/columns.c.
CREATE FUNCTION risk_alert_internal._widen_source_columns(of_table regclass, types jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    widths CONSTANT text[] := '{int2,int4,int8,float4,float8,numeric}';
    c record;
BEGIN
    FOR c IN SELECT a.attname, p ->> 1 AS type FROM jsonb_array_elements(types) p
               JOIN pg_attribute a ON (a.attrelid, a.attname) = (of_table, p ->> 0)
              WHERE array_position(widths::regtype[], a.atttypid::regtype) < array_position(widths, p ->> 1)
    LOOP
        IF (SELECT sum(pg_total_relation_size(p.relid)) FROM risk_alert_internal._partitions(of_table) p) > pg_size_bytes('128 MB')
           OR NOT (SELECT r.rolsuper FROM pg_class t JOIN pg_roles r ON r.oid = t.relowner WHERE t.oid = of_table) THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = 'it is larger than 128 MB, or its owner is no superuser';
        END IF;
        PERFORM risk_alert_internal._widen_column(of_table, c.attname, c.type::regtype);
    END LOOP;
EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'could not give table % the wider types of its source: %', of_table, SQLERRM
        USING ERRCODE = SQLSTATE, DETAIL = 'The feed stops at the first value that does not fit.',
              HINT = 'Run risk-alert-console follow again.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._widen_source_columns(regclass, jsonb) IS
    'internal: widens the numbers of a followed table as the source has';
