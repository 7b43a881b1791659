-- Alarms: detect a rule that has stopped firing, a column that has lost its values, and a list that
-- is no longer maintained.
--
-- The worker calls _judge_alarms() about once a minute (worker/jobs/periodic.c).  A breach raises one
-- alert.  Its end is recorded in the alert's history, and the next breach raises a new alert.
--
-- Random variation must not raise an alarm.  So a rule that is compared with its baseline must
-- deviate by 20 events beyond its factor, and a column by three standard deviations.  The baseline
-- is established once it has 1,000 events and 20 hits.  After that, recent hits are merged into it
-- whenever 100 of them are expected.  The baseline has a half-life of one week.

CREATE FUNCTION risk_alert_internal._set_alarm(wanted risk_alert.alarm, stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
BEGIN
    -- lock the stream, so that concurrent calls for the same alarm run one after the other
    PERFORM FROM risk_alert.stream t WHERE t.stream_id = s.stream_id FOR UPDATE;
    PERFORM risk_alert_internal._check_snapshot('the alarm', $query$
        SELECT sum(a.alarm_id) FROM risk_alert.alarm a
         WHERE a.stream_id = $1
           AND (a.rule, a.column_name, a.list) IS NOT DISTINCT FROM ($2, $3, $4)
        $query$, s.stream_id, wanted.rule, wanted.column_name, wanted.list);
    WITH gone AS (
        DELETE FROM risk_alert.alarm a
         WHERE a.stream_id = s.stream_id
           AND (a.rule, a.column_name, a.list) IS NOT DISTINCT FROM (wanted.rule, wanted.column_name, wanted.list)
        RETURNING a.alarm_id)
    DELETE FROM risk_alert.alarm_state t USING gone g WHERE t.alarm_id = g.alarm_id;
    IF pg_catalog.num_nonnulls(wanted.factor, wanted.at_least, wanted.at_most, wanted.within, wanted.null_share) > 0 THEN
        INSERT INTO risk_alert.alarm (stream_id, rule, column_name, list, factor, at_least, at_most, within, null_share)
            VALUES (s.stream_id, wanted.rule, wanted.column_name, wanted.list, wanted.factor, wanted.at_least,
                    wanted.at_most, wanted.within, wanted.null_share);
    END IF;
    PERFORM risk_alert_internal._audit_setting(
        format('alarm on %s of %s', COALESCE('rule ' || wanted.rule, 'column ' || wanted.column_name, 'list ' || wanted.list), s.name),
        NULLIF(concat_ws(', ', 'a factor of ' || wanted.factor, 'at least ' || wanted.at_least, 'at most ' || wanted.at_most,
                         'within ' || risk_alert_internal._interval_words(wanted.within),
                         'empty in at most ' || 100 * wanted.null_share::numeric || '%'), ''));
    PERFORM risk_alert_internal._invalidate_rules(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_alarm(risk_alert.alarm, text) IS
    'internal: replaces the alarm of a rule, a column or a list; without any limit it is taken off';

CREATE FUNCTION risk_alert.set_rule_alarm(stream text, rule text, factor float8 DEFAULT NULL, at_least bigint DEFAULT NULL,
                                          at_most bigint DEFAULT NULL, within interval DEFAULT '1 day')
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    wanted risk_alert.alarm;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,rule', stream, rule);
    s := risk_alert_internal._find_stream(stream);
    -- require the rule only for a new alarm, so that an alarm can still be removed after its rule was dropped
    IF NOT EXISTS (SELECT FROM risk_alert.alarm a WHERE a.stream_id = s.stream_id AND a.rule = set_rule_alarm.rule) THEN
        PERFORM risk_alert_internal._find_rule(s, rule);
    END IF;
    IF factor IS NOT NULL AND pg_catalog.num_nonnulls(at_least, at_most) > 0 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'factor cannot be combined with at_least and at_most',
            HINT = 'With factor, the rule is compared with what is usual for it; with the others, with these numbers.';
    ELSIF factor NOT BETWEEN 2 AND 1000000 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'factor must be between 2 and 1000000',
            DETAIL = pg_catalog.format('It is %s.', factor),
            HINT = 'With 5, there is an alert when the rule fires for a fifth, or for five times, its usual share of events.';
    ELSIF at_least < 1 OR at_most < COALESCE(at_least, 0) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'at_least must be above 0, and at_most not below it',
            DETAIL = pg_catalog.format('at_least is %s, at_most is %s.', COALESCE(at_least::text, 'NULL'), COALESCE(at_most::text, 'NULL'));
    ELSIF pg_catalog.num_nonnulls(at_least, at_most) > 0 THEN
        PERFORM risk_alert_internal._not_null('within', within::text);
        IF within < '1 minute' THEN
            RAISE invalid_parameter_value USING
                MESSAGE = 'within must be a minute or more',
                DETAIL = pg_catalog.format('It is %s.', within);
        END IF;
        wanted.within := within;
    END IF;
    wanted.rule := rule;
    wanted.factor := factor;
    wanted.at_least := at_least;
    wanted.at_most := at_most;
    PERFORM risk_alert_internal._set_alarm(wanted, stream);
END
$$;
COMMENT ON FUNCTION risk_alert.set_rule_alarm(text, text, float8, bigint, bigint, interval) IS
    'sets an alarm that raises an alert when a rule fires `factor` times more or less often than usual, or fewer than '
    '`at_least` or more than `at_most` times within the period; without `factor` and bounds, it removes the alarm';
REVOKE ALL ON FUNCTION risk_alert.set_rule_alarm(text, text, float8, bigint, bigint, interval) FROM PUBLIC;

CREATE FUNCTION risk_alert.set_null_alarm(stream text, column_name text, share float8) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    wanted risk_alert.alarm;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,column_name', stream, column_name);
    s := risk_alert_internal._find_stream(stream);
    IF NOT (share >= 0 AND share < 1) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'share must be 0 or more, and below 1',
            DETAIL = pg_catalog.format('It is %s.', share),
            HINT = 'With 0.5, there is an alert when the column is NULL in more than half of the events.';
    ELSIF share IS NOT NULL AND NOT EXISTS (
        SELECT FROM risk_alert.capture_layout l
          JOIN pg_catalog.pg_attribute a ON a.attrelid = s.relation AND a.attnum = ANY (l.attnums)
         WHERE l.layout_id = s.layout_id AND a.attname = set_null_alarm.column_name) THEN
        RAISE undefined_column USING
            MESSAGE = pg_catalog.format('no rule or feature of stream "%s" uses a column "%s"', s.name, column_name);
    END IF;
    wanted.column_name := column_name;
    wanted.null_share := share;
    PERFORM risk_alert_internal._set_alarm(wanted, stream);
END
$$;
COMMENT ON FUNCTION risk_alert.set_null_alarm(text, text, float8) IS
    'sets an alarm that raises an alert when a column is NULL in more than the given share of recent events; NULL '
    'removes the alarm';
REVOKE ALL ON FUNCTION risk_alert.set_null_alarm(text, text, float8) FROM PUBLIC;

CREATE FUNCTION risk_alert.set_list_alarm(stream text, list text, unchanged_for interval) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    wanted risk_alert.alarm;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,list', stream, list);
    s := risk_alert_internal._find_stream(stream);
    IF NOT EXISTS (SELECT FROM risk_alert.alarm a WHERE a.stream_id = s.stream_id AND a.list = set_list_alarm.list) THEN
        PERFORM risk_alert_internal._find_list(list);
    END IF;
    IF unchanged_for < '1 minute' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'unchanged_for must be a minute or more',
            DETAIL = pg_catalog.format('It is %s.', unchanged_for);
    END IF;
    wanted.list := list;
    wanted.within := unchanged_for;
    PERFORM risk_alert_internal._set_alarm(wanted, stream);
END
$$;
COMMENT ON FUNCTION risk_alert.set_list_alarm(text, text, interval) IS
    'sets an alarm that raises an alert for the stream when a list has not changed for the given time; NULL removes '
    'the alarm';
REVOKE ALL ON FUNCTION risk_alert.set_list_alarm(text, text, interval) FROM PUBLIC;

-- _judge_rule(), _judge_column() and _judge_list() each check one alarm.  They return whether it is breached (NULL:
-- no change) and why, and reset the counts in "st" once they have seen enough events.

CREATE FUNCTION risk_alert_internal._judge_rule(a risk_alert.alarm, this_moment timestamptz,
                                                INOUT st risk_alert.alarm_state, OUT breached bool, OUT explanation text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
DECLARE
    r record;
    latest bigint;
    fired bigint;
    expected float8;                -- NULL: what is usual is not known
    kept float8;
BEGIN
    SELECT COALESCE(c.evaluated, 0) AS evaluated, COALESCE(c.fired, 0) AS fired,
           pg_catalog.md5(u.rule_id || u.condition) AS about INTO r
      FROM risk_alert.rule u LEFT JOIN risk_alert.rule_stat c USING (rule_id)
     WHERE u.stream_id = a.stream_id AND u.name = a.rule AND u.status IN ('shadow', 'active');
    IF NOT FOUND THEN
        RETURN;
    ELSIF st.about IS DISTINCT FROM r.about OR r.evaluated < st.events THEN
        st.usual_events := 0;
        st.usual_hits := 0;
        st.about := r.about;
        st.began_at := this_moment;
        st.events := r.evaluated;
        st.hits := r.fired;
        RETURN;
    END IF;
    latest := r.evaluated - st.events;
    fired := r.fired - st.hits;

    IF a.factor IS NULL THEN
        IF fired > a.at_most THEN
            breached := true;
        ELSIF this_moment >= st.began_at + a.within THEN
            breached := fired < COALESCE(a.at_least, 0);
        END IF;
        explanation := pg_catalog.format('rule "%s" fired for %s events within %s, and should for %s', a.rule, fired, a.within,
            pg_catalog.concat_ws(' and ', a.at_least || ' at least', a.at_most || ' at most'));
        IF this_moment < st.began_at + a.within THEN
            RETURN;
        END IF;
    ELSE
        IF latest = 0 THEN
            RETURN;
        ELSIF st.usual_events >= 1000 AND st.usual_hits >= 20 THEN
            expected := st.usual_hits / st.usual_events * latest;
        END IF;
        IF st.breached_at IS NOT NULL THEN
            breached := CASE WHEN expected >= 20 AND fired BETWEEN expected / a.factor AND expected * a.factor THEN false END;
        ELSIF expected >= fired * a.factor + 20 OR (latest >= 100 AND fired > expected * a.factor + 20) THEN
            breached := true;
        END IF;
        explanation := pg_catalog.format('rule "%s" fired for %s %% of the latest %s events, and usually for %s %%', a.rule,
            pg_catalog.round((100.0 * fired / latest)::numeric, 2), latest,
            pg_catalog.round((100 * st.usual_hits / NULLIF(st.usual_events, 0))::numeric, 2));
        IF breached IS NULL AND expected < 100 THEN
            RETURN;
        ELSIF breached IS NULL AND (st.breached_at IS NULL OR expected IS NULL) THEN
            kept := pg_catalog.power(0.5::float8, LEAST(
                EXTRACT(epoch FROM this_moment - st.began_at)::float8 / 604800, 1000));
            st.usual_events := st.usual_events * kept + latest;
            st.usual_hits := st.usual_hits * kept + fired;
        END IF;
    END IF;
    st.began_at := this_moment;
    st.events := r.evaluated;
    st.hits := r.fired;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_rule(risk_alert.alarm, timestamptz, risk_alert.alarm_state) IS
    'internal: does a rule fire as often as it should?';

CREATE FUNCTION risk_alert_internal._judge_column(a risk_alert.alarm, this_moment timestamptz,
                                                  INOUT st risk_alert.alarm_state, OUT breached bool, OUT explanation text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    expected float8 := a.null_share * st.events;
BEGIN
    IF st.events < 100 THEN
        RETURN;
    ELSIF st.hits > expected + 3 * pg_catalog.sqrt(expected * (1 - a.null_share)) THEN
        breached := true;
    ELSIF st.hits <= expected THEN
        breached := false;
    END IF;
    explanation := pg_catalog.format('column "%s" is NULL in %s %% of the latest %s events, and should be in %s %% at most',
        a.column_name, pg_catalog.round(100.0 * st.hits / st.events, 2), st.events,
        pg_catalog.round((100 * a.null_share)::numeric, 2));
    IF breached = (st.breached_at IS NULL) OR st.events >= GREATEST(1000, 20 / (1 - a.null_share)) THEN
        st.began_at := this_moment;
        st.events := 0;
        st.hits := 0;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_column(risk_alert.alarm, timestamptz, risk_alert.alarm_state) IS
    'internal: is a column NULL too often?';

-- Checks the alarm on a list.  To avoid reading a long list, it uses table list_change, except when that has no
-- answer: at the first check, and after it was emptied.
CREATE FUNCTION risk_alert_internal._judge_list(a risk_alert.alarm, this_moment timestamptz,
                                                INOUT st risk_alert.alarm_state, OUT breached bool, OUT explanation text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
DECLARE
    l risk_alert.list;
    change record;
BEGIN
    SELECT * INTO l FROM risk_alert.list u WHERE u.name = a.list;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    SELECT pg_catalog.count(*) > 0 AS noted, pg_catalog.bool_or(c.list_id = l.list_id) AS ours INTO change
      FROM risk_alert.list_change c
     WHERE c.list_id IN (0, l.list_id) AND NOT pg_catalog.pg_visible_in_snapshot(c.xid, st.seen);
    IF change.ours THEN
        st.changed_at := this_moment;
    ELSIF change.noted OR st.seen IS NULL THEN
        st.changed_at := (SELECT GREATEST(st.changed_at, l.created_at, pg_catalog.max(e.added_at))
                            FROM risk_alert.list_entry e WHERE e.list_id = l.list_id);
    END IF;
    IF change.noted OR st.seen IS NULL THEN
        st.seen := pg_catalog.pg_current_snapshot();
    END IF;
    breached := this_moment >= st.changed_at + a.within;
    explanation := pg_catalog.format('list "%s" has not changed since %s UTC, and should within %s', a.list,
        pg_catalog.to_char(st.changed_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI'), a.within);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_list(risk_alert.alarm, timestamptz, risk_alert.alarm_state) IS
    'internal: has a list not changed for too long?';

-- Starts the counts of new breakers and alarms at once, rather than at the next periodic check.  The worker calls
-- this after a change of the configuration, before it writes the rules' counters.
CREATE FUNCTION risk_alert_internal._start_counting(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    this_moment timestamptz := pg_catalog.clock_timestamp();
    a risk_alert.alarm;
    st risk_alert.alarm_state;
    judged record;
BEGIN
    -- Start only breakers that have no baseline yet.  One whose baseline was reset starts at the next check,
    -- because its unwritten counters come from the old condition, or from the burst that tripped it.
    INSERT INTO risk_alert.rule_stat AS c (rule_id, usual_since, usual_evaluated, usual_fired,
                                           judged_at, judged_evaluated, judged_fired)
        SELECT u.rule_id, u.usual_since, 0, 0, this_moment, 0, 0
          FROM risk_alert.rule u LEFT JOIN risk_alert.rule_stat t USING (rule_id)
         WHERE u.stream_id = of_stream AND u.breaker IS NOT NULL
           AND u.status IN ('shadow', 'active') AND u.tripped_at IS NULL
           AND t.usual_since IS NULL
        ON CONFLICT (rule_id) DO UPDATE
           SET usual_since = EXCLUDED.usual_since, usual_evaluated = 0, usual_fired = 0,
               judged_at = this_moment, judged_evaluated = c.evaluated, judged_fired = c.fired;

    FOR a IN SELECT * FROM risk_alert.alarm l WHERE l.stream_id = of_stream LOOP
        IF NOT EXISTS (SELECT FROM risk_alert.alarm_state t WHERE t.alarm_id = a.alarm_id) THEN
            INSERT INTO risk_alert.alarm_state (alarm_id, began_at) VALUES (a.alarm_id, this_moment)
                ON CONFLICT DO NOTHING;
        END IF;
        CONTINUE WHEN a.rule IS NULL;
        SELECT * INTO st FROM risk_alert.alarm_state t WHERE t.alarm_id = a.alarm_id
           FOR NO KEY UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        judged := risk_alert_internal._judge_rule(a, this_moment, st);
        CONTINUE WHEN (judged.st).about IS NOT DISTINCT FROM st.about;
        st := judged.st;
        UPDATE risk_alert.alarm_state t
           SET began_at = st.began_at, events = st.events, hits = st.hits, usual_events = 0,
               usual_hits = 0, about = st.about
         WHERE t.alarm_id = a.alarm_id;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._start_counting(int) IS
    'internal: starts the counts of a stream''s new breakers and alarms';

CREATE FUNCTION risk_alert_internal._judge_alarms() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    this_moment timestamptz := pg_catalog.clock_timestamp();
    a risk_alert.alarm;
    s risk_alert.stream;
    before risk_alert.alarm_state;
    judged record;
    st risk_alert.alarm_state;
BEGIN
    FOR a IN SELECT * FROM risk_alert.alarm LOOP
        IF NOT EXISTS (SELECT FROM risk_alert.alarm_state t WHERE t.alarm_id = a.alarm_id) THEN
            INSERT INTO risk_alert.alarm_state (alarm_id, began_at) VALUES (a.alarm_id, this_moment)
                ON CONFLICT DO NOTHING;
        END IF;
        -- skip an alarm that somebody is changing, so that the worker never waits
        SELECT * INTO before FROM risk_alert.alarm_state t WHERE t.alarm_id = a.alarm_id
           FOR NO KEY UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        IF a.rule IS NOT NULL THEN
            judged := risk_alert_internal._judge_rule(a, this_moment, before);
        ELSIF a.column_name IS NOT NULL THEN
            judged := risk_alert_internal._judge_column(a, this_moment, before);
        ELSE
            judged := risk_alert_internal._judge_list(a, this_moment, before);
        END IF;
        st := judged.st;
        IF judged.breached = (before.breached_at IS NULL) THEN
            st.breached_at := CASE WHEN judged.breached THEN this_moment END;
        END IF;
        CONTINUE WHEN st::text = before::text;      -- pg_snapshot has no operators

        UPDATE risk_alert.alarm_state t
           SET began_at = st.began_at, events = st.events, hits = st.hits, usual_events = st.usual_events,
               usual_hits = st.usual_hits, about = st.about, changed_at = st.changed_at, seen = st.seen,
               breached_at = st.breached_at
         WHERE t.alarm_id = a.alarm_id;
        CONTINUE WHEN (st.breached_at IS NULL) = (before.breached_at IS NULL);

        IF judged.breached THEN
            SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = a.stream_id;
            UPDATE risk_alert.alarm_state t
               SET alert_id = risk_alert_internal._raise_alert(s, COALESCE(a.rule, a.column_name, a.list), '{}', 0,
                                                               judged.explanation)
             WHERE t.alarm_id = a.alarm_id;
        ELSE
            INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, note, old_status, new_status)
                SELECT u.alert_id, 'risk_alert worker', 'noted', 'it is over', u.status, u.status
                  FROM risk_alert.alert u WHERE u.alert_id = before.alert_id;
        END IF;
    END LOOP;
    RETURN EXISTS (SELECT FROM risk_alert.alarm);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_alarms() IS
    'internal: sees whether rules, columns and lists are as expected; is there any alarm?';

CREATE VIEW risk_alert.alarms AS
    SELECT s.name AS stream, a.rule, a.column_name, a.list, a.factor, a.at_least, a.at_most, a.within, a.null_share,
           t.breached_at, t.alert_id
      FROM risk_alert.alarm a JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.alarm_state t USING (alarm_id);
COMMENT ON VIEW risk_alert.alarms IS 'the alarms on rules, columns and lists, and whether they are breached';
COMMENT ON COLUMN risk_alert.alarms.stream IS 'stream that receives the alerts';
COMMENT ON COLUMN risk_alert.alarms.rule IS 'monitored rule, for a rule alarm';
COMMENT ON COLUMN risk_alert.alarms.column_name IS 'monitored column, for a NULL alarm';
COMMENT ON COLUMN risk_alert.alarms.list IS 'monitored list, for a list alarm';
COMMENT ON COLUMN risk_alert.alarms.factor IS
    'factor by which the rule''s share of events may lie above or below its usual share';
COMMENT ON COLUMN risk_alert.alarms.at_least IS
    'lowest expected number of events for which the rule fires within the period';
COMMENT ON COLUMN risk_alert.alarms.at_most IS
    'highest expected number of events for which the rule fires within the period';
COMMENT ON COLUMN risk_alert.alarms.within IS 'length of the period; for a list, how long it may stay unchanged';
COMMENT ON COLUMN risk_alert.alarms.null_share IS 'highest allowed share of events in which the column is NULL';
COMMENT ON COLUMN risk_alert.alarms.breached_at IS 'when the current breach began; NULL if there is none';
COMMENT ON COLUMN risk_alert.alarms.alert_id IS 'latest alert that the alarm raised';
