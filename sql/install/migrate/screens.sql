-- Gives the screen of an earlier version today's defaults.  Its trigger's arguments leave the defaults out, so the trigger
-- only has to fire for UPDATE too, unless the user has a trigger of their own for that.
CREATE FUNCTION risk_alert_internal._migrate_screen(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    screen record;
    changes text[];
BEGIN
    FOR screen IN
        SELECT c.on_table, c.trigger, c.arguments, o.given, count(*) OVER () > 1 AS has_others,
               (c.on_table, c.trigger, g.tgtype, g.tgenabled) = (s.relation, 'risk_alert_screen', 7, 'O') AND g.tgqual IS NULL
               AND o.updates AS lacks_updates,
               o.on_deny = 'error' AND 'on_deny' <> ALL (o.given) AS refuses_now
          FROM risk_alert_internal._screens(s.relation) c
         CROSS JOIN risk_alert_internal._parse_screen(c.arguments) o
          JOIN pg_trigger g ON (g.tgrelid, g.tgname) = (c.on_table, c.trigger)
    LOOP
        changes := array_remove(ARRAY[
            CASE WHEN screen.refuses_now THEN 'on_deny => ''mark''' END,
            CASE WHEN 'concurrency' <> ALL (screen.given) THEN 'concurrency => ''committed''' END,
            CASE WHEN 'on_failure' <> ALL (screen.given) THEN 'on_failure => ''open''' END,
            CASE WHEN screen.lacks_updates AND NOT screen.has_others THEN 'updates => false' END], NULL);
        IF screen.lacks_updates THEN
            PERFORM risk_alert_internal._write_screen(s, array_remove(
                screen.arguments || ARRAY[CASE WHEN screen.refuses_now THEN 'on_deny=error' END,
                                          CASE WHEN screen.has_others THEN 'updates=false' END], NULL));
        END IF;
        IF changes <> '{}' THEN
            RAISE WARNING 'trigger "%" on table % has stricter defaults now', screen.trigger, screen.on_table
                USING DETAIL = format('Until now it had %s.', array_to_string(changes, ', ')),
                      HINT = 'The changelog of version 0.7 says what that changes.';
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_screen(risk_alert.stream) IS 'internal: converts the screens of an earlier version';
