-- check_setup(): runs the checks of each stream, and hides what the caller may not see.

CREATE FUNCTION risk_alert_internal._check_streams(reader name, only_id int DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    r record;
    activity risk_alert.stat_streams;
    sees_values bool;
    locked risk_alert_internal._finding;
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.stream) THEN
        RETURN NEXT ROW('streams', 'info', pg_catalog.current_database(), 'no table is watched', NULL,
                        'Watch one with risk_alert.watch().')::risk_alert_internal._finding;
    END IF;
    -- join stat_streams once rather than query it for each stream, since it reads the whole queue
    FOR r IN
        SELECT t AS stream, v AS activity
          FROM risk_alert.stream t JOIN risk_alert.stat_streams v ON v.stream = t.name
         WHERE only_id IS NULL OR t.stream_id = only_id
         ORDER BY t.name
    LOOP
        s := r.stream;
        CONTINUE WHEN risk_alert_internal._qualified(s.relation) IS NULL;
        activity := r.activity;
        sees_values := risk_alert_internal._sees_values(s.relation, reader);
        locked := risk_alert_internal._check_lock(s, activity);
        IF locked.name IS NOT NULL THEN
            RETURN NEXT locked;
        ELSE
            RETURN QUERY SELECT * FROM risk_alert_internal._check_row_security(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_capture(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_screens(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_limit_indexes(s) WHERE sees_values;
            RETURN QUERY SELECT 'reviews', 'warning', s.name, h.* FROM risk_alert_internal._check_holds(s) h;
            RETURN QUERY SELECT * FROM risk_alert_internal._check_event_order(s);
            RETURN QUERY
                SELECT f.name, f.level, f.object, f.description,
                       CASE WHEN sees_values OR f.name NOT IN ('rules', 'thresholds')
                            THEN f.detail END,
                       CASE WHEN sees_values OR f.name = 'index' THEN f.remediation END
                  FROM risk_alert_internal._check_rules(s, sees_values) f;
            IF NOT sees_values THEN
                s.review_at := NULL;
                activity.last_skip := (SELECT t.last_skip_plain FROM risk_alert.stream_stat t
                                        WHERE t.stream_id = s.stream_id);
            END IF;
            IF activity.state <> 'permission denied' THEN
                RETURN QUERY SELECT * FROM risk_alert_internal._check_activity(s, activity);
            END IF;
        END IF;
    END LOOP;
    IF only_id IS NOT NULL THEN
        RETURN;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_numbers(reader);
    RETURN QUERY
        SELECT 'trigger', CASE WHEN t.screens THEN 'error' ELSE 'warning' END, t.table_name, t.description, t.detail, t.remedy
          FROM risk_alert_internal._triggers_without_stream() t;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_streams(name, int) IS
    'internal: findings about all streams, or about one';
