-- The definitions of screens, with which view protection detects a dropped screen and recreates it.
--
-- A template is a screen's CREATE TRIGGER statement as a string for format(), with %s for the table.

CREATE FUNCTION risk_alert_internal._trigger_definition(trigger oid, relation regclass) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_trigger_definition';
COMMENT ON FUNCTION risk_alert_internal._trigger_definition(oid, regclass) IS
    'internal: the statement that creates a trigger; NULL if its table is locked';

-- Returns the templates of a table's screens.  The table's name, which becomes %s, is what follows the first ON
-- outside quotes.
CREATE FUNCTION risk_alert_internal._screen_templates(relation regclass) RETURNS text[]
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT array_agg(regexp_replace(replace(definition, '%', '%%'),
                                            '^((?:"[^"]*"|[^"])*?) ON (?:"[^"]*"|[^" ])+ FOR ', E'\\1 ON %s FOR ')
                             ORDER BY g.tgname)
              FROM pg_trigger g, risk_alert_internal._trigger_definition(g.oid, relation) definition
             WHERE g.tgrelid = relation AND g.tgfoid = 'risk_alert.screen()'::regprocedure
            HAVING every(definition IS NOT NULL));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_templates(regclass) IS
    'internal: the templates of a table''s own screens; NULL if it has none, or is locked';

-- Has a table lost its screens?  It has if none remains, or if the last one for INSERT is gone.  Dropping another
-- one counts as intended.
CREATE FUNCTION risk_alert_internal._screens_lost(relation regclass, templates text[]) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    screen CONSTANT regprocedure := 'risk_alert.screen()';
    for_insert CONSTANT int := 4;       -- in tgtype
    had_insert bool;
BEGIN
    -- fast path: the table itself has a screen for INSERT, so the partitions need not be read
    IF EXISTS (SELECT FROM pg_trigger g WHERE g.tgrelid = relation AND g.tgfoid = screen AND g.tgtype & for_insert <> 0) THEN
        RETURN false;
    END IF;
    had_insert := EXISTS (SELECT FROM unnest(templates) t WHERE t ~ '^CREATE TRIGGER (?:"[^"]*"|[^" ])+ BEFORE INSERT');
    RETURN risk_alert_internal._table_exists(relation)
       AND NOT EXISTS (SELECT FROM risk_alert_internal._partitions(relation) p JOIN pg_trigger g ON g.tgrelid = p.relid
                        WHERE g.tgfoid = screen AND (g.tgtype & for_insert <> 0 OR NOT had_insert));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screens_lost(regclass, text[]) IS
    'internal: is a table that had these screens unscreened now?';

CREATE FUNCTION risk_alert_internal._recreate_screens(relation regclass, templates text[]) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET quote_all_identifiers = off
AS $$
    SELECT string_agg(format(t, risk_alert_internal._qualified(relation)), '; ') FROM unnest(templates) t
     WHERE NOT EXISTS (SELECT FROM pg_trigger g
                        WHERE g.tgrelid = relation AND g.tgfoid = 'risk_alert.screen()'::regprocedure
                          AND starts_with(format(t, ''),
                                          format('CREATE TRIGGER %I BEFORE %s', g.tgname,
                                                 CASE WHEN g.tgtype & 4 = 0 THEN 'UPDATE' END)))
$$;
COMMENT ON FUNCTION risk_alert_internal._recreate_screens(regclass, text[]) IS
    'internal: the statements that create those of these screens that a table lacks';
