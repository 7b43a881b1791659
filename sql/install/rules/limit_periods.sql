-- The arguments since, zone and anchor of a limit, and the window that they describe.

-- Returns NULL for a condition, and for the form 'day in Europe/Berlin'.  A limit that has "within" has no period, so its
-- "since" can still be a boolean column with the name of one.
CREATE FUNCTION risk_alert_internal._limit_period(l jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN NOT l ? 'within' AND risk_alert_internal._calendar_length((l ->> 'since') || ' in UTC') IS NOT NULL
                THEN pg_catalog.lower(pg_catalog.btrim(l ->> 'since')) END;
COMMENT ON FUNCTION risk_alert_internal._limit_period(jsonb) IS 'internal: the "since" of a limit, if it is a word such as ''day''';

CREATE FUNCTION risk_alert_internal._is_zone_name(zone text) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN zone ~ '^(UTC|[A-Za-z]+(/[A-Za-z0-9_+-]+)+)$';
COMMENT ON FUNCTION risk_alert_internal._is_zone_name(text) IS 'internal: is the zone of a limit a name, and not an expression?';

-- Returns "since" and "within" for the feature of a limit.  "calendar" repeats "since" if that depends on the row.
CREATE FUNCTION risk_alert_internal._limit_window(l jsonb, OUT since text, OUT within text, OUT calendar text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    period CONSTANT text := risk_alert_internal._limit_period(l);
    zone CONSTANT text := COALESCE(l ->> 'zone', 'UTC');
    is_name CONSTANT bool := risk_alert_internal._is_zone_name(zone);
BEGIN
    IF period IS NOT NULL AND (l ? 'anchor' OR NOT is_name) THEN
        calendar := format('risk_alert.calendar(%L, %s, %s)', period, CASE WHEN is_name THEN quote_literal(zone) ELSE zone END,
                           COALESCE(l ->> 'anchor', '''2001-01-01''::date'));
    END IF;
    since := COALESCE(calendar, period || ' in ' || CASE WHEN is_name THEN zone END, l ->> 'since');
    within := COALESCE(l ->> 'within', risk_alert_internal._interval_text(
                           risk_alert_internal._calendar_length(COALESCE(period || ' in UTC', since))));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_window(jsonb) IS 'internal: the window of a limit''s feature';

-- Checks since, zone and anchor among the arguments of a limit, and returns the arguments with these in canonical form.
CREATE FUNCTION risk_alert_internal._checked_period(s risk_alert.stream, given jsonb, search_path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options CONSTANT jsonb := jsonb_build_object('name', quote_ident(given ->> 'name'), 'entity', given -> 'entity', 'within', '1 day');
    period text := risk_alert_internal._limit_period(given - 'within');
    zone text := given ->> 'zone';
    anchor risk_alert.feature;
BEGIN
    IF period IS NOT NULL AND given ? 'within' THEN
        IF risk_alert_internal._column_base_type(s.relation, period::name) = 'bool'::regtype THEN
            period := NULL;
        ELSIF (given ->> 'within')::interval <> risk_alert_internal._calendar_length(period || ' in UTC') THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('a limit with since => %L cannot have within', period), HINT = 'Leave out within.';
        END IF;
    END IF;
    IF given ?| '{zone,anchor}' AND (period NOT IN ('ever', 'payment')) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'zone and anchor need a period that repeats',
            DETAIL = 'That is one of the words hour, day, week, month, quarter and year as since.',
            HINT = 'Give such a word, or remove them with zone => '''', anchor => ''''.';
    ELSIF given ->> 'since' ~* E'^\\s*payment(\\s+in\\s.*)?\\s*$' AND NOT given ?| '{amount,within}' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'a limit on single payments needs an amount', HINT = 'Name it, as in amount => ''amount''.';
    ELSIF period IS NULL THEN
        RETURN given;
    END IF;

    IF NOT risk_alert_internal._is_zone_name(zone) THEN
        zone := (risk_alert_internal._checked_feature(s, options || jsonb_build_object(
                     'aggregate', format(E'first((%s\n)::text)', zone)), search_path, caller)).value;
    END IF;
    IF risk_alert_internal._is_zone_name(zone) IS NOT FALSE OR zone ~ '^''[^'']*''::text$' THEN
        zone := regexp_replace(zone, '^''(.*)''::text$', E'\\1');
        PERFORM risk_alert_internal._check_period(s, period, COALESCE(zone, 'UTC'));
    ELSE
        PERFORM risk_alert_internal._check_period(s, period, 'UTC');
    END IF;
    IF given ? 'anchor' THEN
        anchor := risk_alert_internal._checked_feature(s, options || jsonb_build_object('aggregate', format(E'first(%s\n)', regexp_replace(
                      given ->> 'anchor', '^[0-9]{4}-[0-9]{2}-[0-9]{2}( [0-9:]+)?$', E'''\\&''::timestamp'))), search_path, caller);
        IF anchor.result_type::regtype <> ALL ('{timestamptz,timestamp,date}'::regtype[]) THEN
            RAISE datatype_mismatch USING
                MESSAGE = 'anchor must be a timestamp or a date', DETAIL = format('It has type %s.', anchor.result_type::regtype),
                HINT = 'Name a column, or write a date as in anchor => ''2026-01-15''.';
        END IF;
    END IF;
    RETURN jsonb_strip_nulls(given || jsonb_build_object('since', period, 'within', NULL, 'zone', zone, 'anchor', anchor.value));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checked_period(risk_alert.stream, jsonb, text, regrole) IS
    'internal: the arguments of a limit, with a checked period';
