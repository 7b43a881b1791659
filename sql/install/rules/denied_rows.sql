-- Under on_deny => 'mark', a denied row is stored but moves no money.  So sums leave it out, as limits do.  Counts keep it,
-- since it is an attempt.

-- Adds the test for denied rows to the filter of one sum, as a step in changing the stream.
-- For a sum over a source, the source's screen says which rows are denied.
-- A filter that reads the decision says itself which rows count, and stays as it is.
CREATE FUNCTION risk_alert_internal._leave_out_denied(s risk_alert.stream, only_name name, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f risk_alert.feature;
BEGIN
    FOR f IN SELECT * FROM risk_alert_internal._sums_with_denied(s) t WHERE t.name = only_name LOOP
        SELECT concat('(' || f.filter || ') AND ', '(', (risk_alert_internal._denial_marks(t)).decision, ') IS DISTINCT FROM ''deny''')
          INTO f.filter FROM risk_alert.stream t WHERE t.stream_id = COALESCE(f.source_id, f.stream_id);
        UPDATE risk_alert.feature t
           SET filter = (risk_alert_internal._checked_feature(
                   s, risk_alert_internal._portable_feature(risk_alert_internal._feature_definition(f)), 'pg_catalog, pg_temp', caller)).filter
         WHERE t.feature_id = f.feature_id;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._leave_out_denied(risk_alert.stream, name, regrole) IS
    'internal: has sums leave out the rows that the screen marks as denied';

-- After a stream has got a screen: does the same for all sums over its table, each as a change of the sum's stream
CREATE FUNCTION risk_alert_internal._leave_out_marked(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    reader record;
BEGIN
    FOR reader IN
        SELECT t.stream_id, t.name, array_agg(f.name) AS sums FROM risk_alert.stream t, risk_alert_internal._sums_with_denied(t) f
         WHERE COALESCE(f.source_id, f.stream_id) = s.stream_id
           AND t.stream_id IN (SELECT s.stream_id UNION SELECT o.stream_id FROM risk_alert.feature o WHERE o.source_id = s.stream_id)
         GROUP BY 1, 2 ORDER BY 1
    LOOP
        PERFORM risk_alert_internal._leave_out_denied(risk_alert_internal._begin_change(reader.name, caller), n, caller) FROM unnest(reader.sums) n;
        PERFORM risk_alert_internal._end_change(reader.stream_id);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._leave_out_marked(risk_alert.stream, regrole) IS
    'internal: has the sums of all streams leave out the rows that this stream''s screen marks as denied';

CREATE FUNCTION risk_alert_internal._sums_with_denied(s risk_alert.stream) RETURNS SETOF risk_alert.feature
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT f.* FROM risk_alert.stream t, risk_alert_internal._denial_marks(t) m, risk_alert.feature f
         WHERE t.stream_id = COALESCE(f.source_id, f.stream_id) AND (f.stream_id, f.function, f.counts) = (s.stream_id, 'sum', 'stored')
           AND CASE WHEN m.columns <> '{}' THEN risk_alert_internal._screen_options(t) ->> 'on_deny' = 'mark' END
           AND (risk_alert_internal._expression_names(f.filter, f.value) && m.columns) IS NOT TRUE
           AND NOT EXISTS (SELECT FROM risk_alert_internal._limits l WHERE (l.stream_id, l.name) = (f.stream_id, f.name::text));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sums_with_denied(risk_alert.stream) IS
    'internal: the sums that count the rows which the screen of their table marks as denied';
