-- install_pack(): adds a pack's rules to a stream, and backtests them with the caller's privileges.

CREATE FUNCTION risk_alert_internal._alert_volume(stream text, pack text, columns jsonb, prefix text, search_path text,
                                                  period interval)
    RETURNS TABLE (rule text, fired bigint, alerts bigint, days numeric)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_alert_volume';
COMMENT ON FUNCTION risk_alert_internal._alert_volume(text, text, jsonb, text, text, interval) IS
    'internal: for each rule of a pack, the past events that it fires for and the alerts that it alone would have raised';

-- Adds a pack, rolls that back, and returns the result.  Messages are suppressed, because the real installation
-- repeats them.
CREATE FUNCTION risk_alert_internal._add_pack_on_trial(stream_name text, pack text, columns jsonb, prefix text,
                                                       search_path text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
DECLARE
    added jsonb;
BEGIN
    added := risk_alert_internal._add_pack(stream_name, pack, columns, prefix, search_path, risk_alert_internal._ticket());
    RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the pack is tried, and rolled back';
EXCEPTION WHEN SQLSTATE 'RA002' THEN
    RETURN added;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack_on_trial(text, text, jsonb, text, text) IS
    'internal: the result of _add_pack(), without its changes and locks';

-- Returns the definition and the period for a pack's backtest.  The period ends with the latest event that is not in
-- the future, so a copy of old data can be tested too.  "days" is at least 1, so that a history of a few minutes is
-- not extrapolated to a whole day.
CREATE FUNCTION risk_alert_internal._try_pack(stream_name text, pack text, columns jsonb, prefix text, search_path text,
                                              period interval)
    RETURNS TABLE (definition jsonb, late text[], from_time timestamptz, to_time timestamptz, days numeric)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
DECLARE
    tick CONSTANT interval := '1 microsecond';
    added CONSTANT jsonb := risk_alert_internal._add_pack_on_trial(stream_name, pack, columns, prefix, search_path);
    s record;
    earliest timestamptz;
    latest timestamptz;
    by_date bool;
    covered interval;
    longest interval;
BEGIN
    definition := added -> 'definition';
    IF definition -> 'rules' = '[]' THEN
        RETURN;
    END IF;
    SELECT t.table_name, t.event_time INTO s FROM risk_alert.streams t WHERE t.stream = stream_name;
    EXECUTE format('SELECT min(%1$I), max(%1$I), pg_typeof(max(%1$I)) = ''date''::regtype FROM %2$s
                     WHERE %1$I > ''-infinity'' AND %1$I <= $1', s.event_time, s.table_name)
       INTO earliest, latest, by_date USING clock_timestamp();
    IF latest IS NULL THEN
        RAISE NOTICE 'table % has no past events to backtest the rules on', s.table_name;
        RETURN;
    END IF;
    covered := latest - earliest + CASE WHEN by_date THEN '1 day' ELSE tick END;
    days := extract(epoch FROM LEAST(latest - (latest - period), GREATEST(covered, '1 day'))) / 86400;
    IF by_date THEN
        days := ceil(days);
    END IF;

    SELECT max(f.within + COALESCE(f.delay, '0')) INTO longest
      FROM jsonb_to_recordset(definition -> 'features') f (within interval, delay interval);
    IF covered < period + COALESCE(longest, '0') THEN
        RAISE NOTICE USING
            MESSAGE = format('table %s has a short history, so the alerts per day are rough', s.table_name),
            DETAIL = format('It covers %s days. The backtest and the longest window need %s.',
                            trim_scale(round(extract(epoch FROM covered) / 86400, 1)),
                            trim_scale(round(extract(epoch FROM period + COALESCE(longest, '0')) / 86400, 1)));
    END IF;
    RETURN QUERY SELECT definition, ARRAY(SELECT jsonb_array_elements_text(added -> 'late')), latest - period + tick,
                        latest + tick, days;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_pack(text, text, jsonb, text, text, interval) IS
    'internal: the rules, late columns and period for the backtest of a pack; no row if there is nothing to test';

-- Suggests tune_rules() if the pack's rules fire for more than 2 % of the events, twice its default budget.
-- "fired" counts an event once for each rule.
CREATE FUNCTION risk_alert_internal._point_to_tuning(stream_name text, fired numeric, period interval) RETURNS void
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    events bigint;
BEGIN
    EXECUTE (SELECT format('SELECT count(*) FROM %2$s, (SELECT max(%1$I) FROM %2$s WHERE %1$I <= now()) risk_alert (latest) '
                           'WHERE %2$s.%1$I > risk_alert.latest - $1 AND %2$s.%1$I <= now()', s.event_time, s.table_name)
               FROM risk_alert.streams s WHERE s.stream = stream_name) INTO events USING period;
    IF events >= 1000 AND fired > 0.02 * events THEN
        RAISE NOTICE 'the pack''s rules fire % times for 1,000 events', round(1000 * fired / events)
            USING DETAIL = 'Their thresholds are made for other traffic, or another currency.',
                  HINT = format('SELECT * FROM risk_alert.tune_rules(%L, per_thousand => 10)', stream_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._point_to_tuning(text, numeric, interval) IS 'internal: says if a pack fires on too many events';

CREATE FUNCTION risk_alert_internal._install_pack(stream_name text, pack text, columns jsonb, backtest interval,
                                                  prefix text, search_path text)
    RETURNS TABLE (rule text, description text, status text, missing text[], alerts_per_day numeric,
                   events_per_day numeric, source text, added bool)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    rules jsonb;
    volumes jsonb;
    fired numeric;
    unknown text;
    n record;
BEGIN
    PERFORM risk_alert_internal._not_null('backtest', backtest::text);
    IF pg_is_in_recovery() THEN
        RAISE read_only_sql_transaction USING
            MESSAGE = 'a pack cannot be installed on a standby',
            DETAIL = 'install_pack() adds rules to the stream.',
            HINT = 'Install it on the primary with backtest => ''0'', and run risk_alert.backtest() here.';
    ELSIF backtest NOT BETWEEN '0' AND '3660 days' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'backtest must be between 0 and 3660 days',
            DETAIL = format('It is "%s".', backtest),
            HINT = 'Write backtest => ''7 days'', or backtest => ''0'' for none.';
    END IF;

    -- Backtest first, since adding the pack locks the stream's rules until the transaction ends
    BEGIN
        SELECT jsonb_agg(jsonb_build_object('rule', v.rule, 'events_per_day', round(v.fired / v.days, 2),
                                            'alerts_per_day', round(v.alerts / v.days, 2))), sum(v.fired) INTO volumes, fired
          FROM risk_alert_internal._alert_volume(stream_name, pack, columns, prefix, search_path, backtest) v
         WHERE backtest > '0';
    EXCEPTION WHEN configuration_limit_exceeded THEN
        unknown := SQLERRM;
    END;
    PERFORM risk_alert_internal._point_to_tuning(stream_name, fired, backtest);
    rules := risk_alert_internal._add_pack(stream_name, pack, columns, prefix, search_path,
                                           risk_alert_internal._ticket()) -> 'rules';

    SELECT count(*) AS rules,
           count(*) FILTER (WHERE r.missing <> '{}') AS lacking,
           string_agg(r.rule, ', ') FILTER (WHERE NOT r.added AND r.status <> 'left out') AS kept INTO n
      FROM jsonb_to_recordset(rules) r (rule text, status text, missing text[], added bool);
    IF n.lacking > 0 THEN
        RAISE NOTICE USING
            MESSAGE = format('left out %s of the pack''s %s rules', n.lacking, n.rules),
            DETAIL = format('They need: %s.', (SELECT string_agg(DISTINCT m COLLATE "C", ', ')
                                                 FROM jsonb_array_elements(rules) r,
                                                      jsonb_array_elements_text(r -> 'missing') m)),
            HINT = 'To add them, map more columns and call install_pack() again. For other needs, see doc/packs.md.';
    END IF;
    IF n.kept IS NOT NULL THEN
        RAISE NOTICE USING
            MESSAGE = format('stream "%s" has rules of the same names already, which stay as they are', stream_name),
            DETAIL = format('They are: %s.', n.kept),
            HINT = 'To get the pack''s version of these, drop them first, or pass another prefix.';
    END IF;

    IF unknown IS NOT NULL THEN
        RAISE WARNING USING
            MESSAGE = 'the rules are installed, but their alerts per day are not known',
            DETAIL = format('The reason is that %s.', unknown),
            HINT = 'Watch the shadow rules in risk_alert.stat_rules, or raise that setting and call install_pack() again.';
    END IF;
    RETURN QUERY
        SELECT r.rule, r.description, r.status, r.missing, v.alerts_per_day, v.events_per_day, r.source, r.added
          FROM ROWS FROM (jsonb_to_recordset(rules)
                          AS (rule text, description text, status text, missing text[], source text, added bool))
               WITH ORDINALITY r
          LEFT JOIN jsonb_to_recordset(volumes) v (rule text, events_per_day numeric, alerts_per_day numeric)
               USING (rule)
         ORDER BY r.ordinality;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._install_pack(text, text, jsonb, interval, text, text) IS
    'internal: see install_pack()';

CREATE FUNCTION risk_alert.install_pack(stream text, pack text, columns jsonb DEFAULT '{}',
                                        backtest interval DEFAULT '7 days', prefix text DEFAULT NULL)
    RETURNS TABLE (rule text, description text, status text, missing text[], alerts_per_day numeric,
                   events_per_day numeric, source text, added bool)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 20
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._install_pack(stream, pack, columns, backtest, prefix,
                                                    pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.install_pack(text, text, jsonb, interval, text) IS
    'adds the rules of a pack to a stream as shadow rules, and returns for each how many alerts a day it would raise. '
    '`pack` is a name from the view packs, or a text as export_rules() writes it. `columns` maps the pack''s columns '
    'to columns or expressions of the table. `backtest` is the length of the period to test on, and `prefix` begins '
    'the names of the new rules and features. See doc/packs.md';
REVOKE ALL ON FUNCTION risk_alert.install_pack(text, text, jsonb, interval, text) FROM PUBLIC;
