-- Columns that get their values after a row was scored, such as the outcome of a payment.

-- Warns if a rule reads a column that is set only after the row is scored.  A rule_name of NULL checks all rules.
-- Rescored columns cause no warning, because their UPDATE has the row scored again.
CREATE FUNCTION risk_alert_internal._warn_of_late_columns(of_stream int, rule_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    rescored CONSTANT name[] := COALESCE((SELECT r.columns FROM risk_alert.rescore r WHERE r.stream_id = of_stream), '{}');
    late name;
    rules text;
BEGIN
    FOR late IN SELECT DISTINCT c FROM risk_alert.stream_option o, unnest(o.set_later || o.late_in_packs) c
                 WHERE o.stream_id = of_stream AND c <> ALL (rescored) ORDER BY 1
    LOOP
        SELECT string_agg(r.name, ', ' ORDER BY r.name) INTO rules FROM risk_alert.rule r
         WHERE r.stream_id = of_stream AND r.name = COALESCE(rule_name, r.name) AND r.status <> 'retired'
           AND risk_alert_internal._uses_column(of_stream, late, r.condition, r.owner);
        CONTINUE WHEN rules IS NULL;
        RAISE WARNING USING
            MESSAGE = format('column "%s" is set later, so a rule does not see its value', late),
            DETAIL = format('These rules read it from the row that is scored: %s.', rules),
            HINT = format('To score a row again when the column is set, run: SELECT risk_alert.alter_stream(%L, rescore => %L);',
                          (SELECT s.name FROM risk_alert.stream s WHERE s.stream_id = of_stream),
                          risk_alert_internal._column_list(rescored || late));
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_late_columns(int, text) IS
    'internal: warns of rules that read a column of their own row before it is set';

-- Sets a stream's list of late columns.  It also clears the late columns that packs have assumed, so that the
-- user's list is complete, even if it is empty.
CREATE FUNCTION risk_alert_internal._change_set_later(s risk_alert.stream, list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
BEGIN
    PERFORM risk_alert_internal._check_length('set_later', list);
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.set_later := CASE WHEN btrim(list) <> '' THEN risk_alert_internal._columns(s.relation, list) END;
    o.late_in_packs := NULL;
    IF o.set_later && (s.key || s.event_time) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'the key and the event time of a stream cannot be set later',
            DETAIL = 'A row needs them in order to be scored.',
            HINT = 'Name only outcomes, as in set_later => ''declined''.';
    END IF;
    PERFORM risk_alert_internal._store_options(o);
    PERFORM risk_alert_internal._warn_of_late_columns(s.stream_id, NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_set_later(risk_alert.stream, text) IS
    'internal: sets the columns that get their values after a row was scored';
