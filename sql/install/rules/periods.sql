-- Periods, with which the windows of features and limits can begin.  See src/features/define/calendar.c.

CREATE FUNCTION risk_alert.period_start(period text, at anyelement, zone text, anchor anycompatible) RETURNS anyelement
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_period_start';
COMMENT ON FUNCTION risk_alert.period_start(text, anyelement, text, anycompatible) IS
    'returns the start of the hour, day, week, month, quarter or year that contains `at`, if such periods repeat from '
    '`anchor` by the clocks of `zone`. Both are timestamps or dates. Returns NULL if the zone is not a place or UTC';
REVOKE ALL ON FUNCTION risk_alert.period_start(text, anyelement, text, anycompatible) FROM PUBLIC;

-- The body is a string, since an argument is polymorphic.  A SET clause would prevent inlining.
CREATE FUNCTION risk_alert.calendar(period text, zone text, anchor anyelement) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
AS $$
    SELECT risk_alert.period_start($1, '2001-01-01'::pg_catalog.date, $2, $3) IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert.calendar(text, text, anyelement) IS
    'the `since` of the feature of a limit with an `anchor` or a computed `zone`, as create_limit() writes it. Anywhere '
    'else, it is true if period_start() accepts these arguments';
REVOKE ALL ON FUNCTION risk_alert.calendar(text, text, anyelement) FROM PUBLIC;

-- Returns NULL for a condition.  The lengths of 'ever' and 'payment' are only stored, and have no meaning.
CREATE FUNCTION risk_alert_internal._calendar_length(since text) RETURNS interval
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE u WHEN 'quarter' THEN '3 months' WHEN 'ever' THEN '10 years' WHEN 'payment' THEN '1 second' ELSE '1 ' || u END::interval
      FROM lower((regexp_match(since, E'^\\s*(hour|day|week|month|quarter|year|ever|payment)\\s+in\\s+[^\\s()'']+\\s*$', 'i'))[1]) u
$$;
COMMENT ON FUNCTION risk_alert_internal._calendar_length(text) IS 'internal: the length of a window such as ''day in Europe/Berlin''';

CREATE FUNCTION risk_alert_internal._calendar_arguments(since text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT c.arguments FROM risk_alert_internal._expression_terms(since) c
     WHERE c.written = since AND (c.qualifier, c.name) = ('risk_alert', 'calendar') AND '' = ALL (c.parameters)
$$;
COMMENT ON FUNCTION risk_alert_internal._calendar_arguments(text) IS
    'internal: the period, zone and anchor if `since` is a call of calendar(), or else NULL';

CREATE FUNCTION risk_alert_internal._restart_condition(since text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN risk_alert_internal._calendar_length(since) IS NULL AND risk_alert_internal._calendar_arguments(since) IS NULL
                THEN since END;
COMMENT ON FUNCTION risk_alert_internal._restart_condition(text) IS 'internal: a feature''s `since`, unless it is a period';

CREATE FUNCTION risk_alert_internal._check_period(s risk_alert.stream, period text, zone text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF zone !~ '/' AND zone <> 'UTC' THEN
        -- "CET" means one thing as an abbreviation and another one as a name
        RAISE invalid_parameter_value USING
            MESSAGE = format('"%s" is not a time zone with a calendar', zone),
            HINT = 'Write a place, such as Europe/Berlin, or UTC.';
    ELSIF period = 'hour' AND risk_alert_internal._column_base_type(s.relation, s.event_time) = 'date'::regtype THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('stream "%s" has no hours', s.name),
            DETAIL = format('Its event time "%s" is a date.', s.event_time),
            HINT = 'Use a day or a longer period.';
    END IF;
    PERFORM now() AT TIME ZONE zone;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_period(risk_alert.stream, text, text) IS
    'internal: refuses a period that a stream cannot have, or an unknown zone';
