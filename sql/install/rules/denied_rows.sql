-- Under on_deny => 'mark', a denied row is stored but moves no money.  So sums leave it out, as limits do.  Counts keep it,
-- since it is an attempt.

-- Adds the test for denied rows to the filter of one sum, or of all if "only_name" is NULL, as a step in changing the stream.
-- A filter that reads the decision says itself which rows count, and stays as it is.
CREATE FUNCTION risk_alert_internal._leave_out_denied(s risk_alert.stream, only_name name, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f risk_alert.feature;
BEGIN
    FOR f IN SELECT * FROM risk_alert_internal._sums_with_denied(s) t WHERE (t.name = only_name) IS NOT FALSE LOOP
        f.filter := concat('(' || f.filter || ') AND ', '(', (risk_alert_internal._denial_marks(s)).decision, ') IS DISTINCT FROM ''deny''');
        UPDATE risk_alert.feature t
           SET filter = (risk_alert_internal._checked_feature(
                   s, risk_alert_internal._portable_feature(risk_alert_internal._feature_definition(f)), 'pg_catalog, pg_temp', caller)).filter
         WHERE t.feature_id = f.feature_id;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._leave_out_denied(risk_alert.stream, name, regrole) IS
    'internal: has sums leave out the rows that the screen marks as denied';

CREATE FUNCTION risk_alert_internal._sums_with_denied(s risk_alert.stream) RETURNS SETOF risk_alert.feature
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    marks CONSTANT text[] := (risk_alert_internal._denial_marks(s)).columns;
BEGIN
    IF marks <> '{}' AND risk_alert_internal._screen_options(s) ->> 'on_deny' = 'mark' THEN
        RETURN QUERY
            SELECT * FROM risk_alert.feature f
             WHERE (f.stream_id, f.function, f.counts) = (s.stream_id, 'sum', 'stored') AND f.source_id IS NULL
               AND (risk_alert_internal._expression_names(f.filter, f.value) && marks) IS NOT TRUE
               AND NOT EXISTS (SELECT FROM risk_alert_internal._limits l WHERE (l.stream_id, l.name) = (f.stream_id, f.name::text));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sums_with_denied(risk_alert.stream) IS
    'internal: the sums that count the rows which the stream''s screen marks as denied';
