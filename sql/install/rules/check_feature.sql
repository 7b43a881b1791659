-- Compares the cached windows with the table.  See src/features/compute/cache_check.c.

-- Returns a query that computes a feature from two relations that the caller provides: risk_alert_event has the
-- event, and risk_alert_rows the rows of the entity whose window it reads.  The query may return several values,
-- any of which is right, since the order of events with equal times is not known.
--
-- Doubles may differ by a tolerance, since their sums depend on the order of the rows.  The error of adding up n
-- numbers is at most n * 2^-53 times the sum of their absolute values; for squared deviations, it is a small
-- multiple of that with squares.
CREATE FUNCTION risk_alert_internal._feature_check(feature int) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f risk_alert.feature;
    s risk_alert.stream;
    has_order bool;
    value text;
    tolerance text := '0';
BEGIN
    SELECT * INTO f FROM risk_alert.feature t WHERE t.feature_id = feature;
    SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = f.stream_id;
    -- Skip features that cannot be checked.  These include windows that begin at an event, since it is not known
    -- which rows of the same time follow it.
    IF NOT FOUND OR f.counts <> 'stored' OR risk_alert_internal._is_joined(f)
       OR (f.since IS NOT NULL AND risk_alert_internal._calendar_length(f.since) IS NULL) THEN
        RETURN NULL;
    END IF;
    has_order := f.function IN ('lag', 'first');
    value := risk_alert_internal._feature_value(s, f);
    IF f.result_type = 'float8'::regtype THEN
        tolerance := CASE f.function
            WHEN 'sum' THEN '(1 + count(%1$s)) * sum(abs(%1$s)) * 2.3e-16'
            WHEN 'avg' THEN '2 * sum(abs(%1$s)) * 2.3e-16'
            WHEN 'variance' THEN '8 * (1 + count(%1$s)) * sum((%1$s) * (%1$s)) * 2.3e-16 / greatest(count(%1$s) - 1, 1)'
            WHEN 'stddev' THEN 'sqrt(8 * (1 + count(%1$s)) * sum((%1$s) * (%1$s)) * 2.3e-16 / greatest(count(%1$s) - 1, 1))'
            ELSE '0' END;
        tolerance := format(tolerance, '(' || f.value || ')::float8');
    END IF;
    RETURN format('SELECT r.value, r.tolerance FROM risk_alert_event AS event CROSS JOIN LATERAL ('
                  'SELECT (%s)::%s AS value, (%s)::float8 AS tolerance FROM risk_alert_rows WHERE %s%s) AS r',
                  value, f.result_type, tolerance, risk_alert_internal._feature_conditions(s, f, true),
                  CASE WHEN has_order
                       THEN format(' ORDER BY %I%s FETCH FIRST 1 ROW WITH TIES', s.event_time,
                                   CASE f.function WHEN 'lag' THEN ' DESC' ELSE '' END)
                       ELSE '' END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_check(int) IS
    'internal: the query that a feature''s window is compared with; NULL: there is none';

CREATE FUNCTION risk_alert.check_feature(stream text, feature text, sample int DEFAULT 100,
                                         all_compared bool DEFAULT false)
    RETURNS TABLE (entity text, event_key text, event_time timestamptz, value text, expected text)
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_feature_fn';
COMMENT ON FUNCTION risk_alert.check_feature(text, text, int, bool) IS
    'compares a feature''s cached windows with what SQL computes from the table, for a sample of recently active '
    'entities; returns the differences, or every comparison if `all_compared` is true';
REVOKE ALL ON FUNCTION risk_alert.check_feature(text, text, int, bool) FROM PUBLIC;
