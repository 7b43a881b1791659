-- A check of view protection: does each active limit count the rows that it is meant for, and let any pass?

-- Reports limits that do not count the rows that they should.  The worker keeps the counts in input_stat, under the
-- keys FILTER_OF_LIMIT, LATE_FOR_LIMIT and AMOUNTS_OF_LIMIT of src/worker/stats/inputs.c.  A filter that used to match
-- is reported only after an hour, since a batch of other rows makes a long run of misses too.
CREATE FUNCTION risk_alert_internal._limit_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, c.name, c.object::text, c.state, 'warning', c.description, c.detail,
               format('SELECT amount, filter FROM risk_alert.limits WHERE (stream, name) = (%L, %L) -- then %s; '
                      'or, if this is intended: %s', s.name, r.name, c.remedy, risk_alert_internal._accept_call(s.name, c.name, r.name))
          FROM risk_alert.input_stat t JOIN risk_alert.stream s USING (stream_id)
          JOIN risk_alert.rule r ON r.stream_id = s.stream_id AND r.status = 'active'
                                AND r.rule_id = CASE WHEN t.reference_id < 0 THEN t.attnum WHEN t.reference_id = 0 THEN -100 - t.attnum END
          JOIN LATERAL
               (VALUES (0, 'negative_amounts', r.name, 'degraded', 'a limit takes most payments for refunds',
                        'Their amounts are negative, so it never refuses them.', 'have alter_limit() negate the amount'),
                       (-1, 'uncounted', r.name, 'degraded', 'a limit counts no rows',
                        'Its filter leaves out all of them, so it never refuses one.', 'correct the filter with alter_limit()'),
                       (-2, 'late_rows', r.name, 'degraded', 'rows begin to count for a limit after their window has passed',
                        'An UPDATE lets them pass its filter, as when old drafts are sent. They take no room from present payments.',
                        'say what the states mean with set_lifecycle(), and remove the filter')
               ) c (reference_id, name, object, state, description, detail, remedy) ON c.reference_id = t.reference_id
         WHERE CASE WHEN t.reference_id = -1
                    THEN t.misses_in_row >= 100
                         AND (t.hits = 0 OR (t.missing_at < clock_timestamp() - interval '1 hour'
                                             AND t.misses_in_row * ln((t.misses + 1) / (t.hits + t.misses + 2)::float8) < ln(1e-9)))
                    ELSE t.missing_at > clock_timestamp() - interval '1 day'
                         AND t.missing_at > (SELECT v.made_at FROM risk_alert.rule_set v
                                              WHERE v.stream_id = s.stream_id AND v.version = s.version) END;

    -- Report a limit that has refused 20 entities since it last let a row pass.  One entity's many attempts do not
    -- count, since refusing those is what the limit is for.  Rows without an entity each count as another.
    RETURN QUERY
        SELECT s.stream_id, 'refuses_all', r.name, 'degraded', 'error', 'a limit refuses nearly every payment',
               'That happens if its entity or amount is set only after the INSERT, or if its maximum is too low.',
               format('SELECT reasons FROM risk_alert.refused_events WHERE stream = %L ORDER BY refused_at DESC LIMIT 10 -- then '
                      'correct the limit, or declare unfinished rows as draft with set_lifecycle(); or, if this is intended: %s',
                      s.name, risk_alert_internal._accept_call(s.name, 'refuses_all', r.name))
          FROM (SELECT x.stream_id, x.refused_at, x.rule_set_version, x.rules, x.entity, x.reasons FROM risk_alert.refused_event x
                 WHERE x.refused_at > now() - interval '1 hour' ORDER BY x.refused_at DESC LIMIT 200) e
          JOIN risk_alert.stream s ON (s.stream_id, s.version) = (e.stream_id, e.rule_set_version)
          JOIN risk_alert.rule r ON (r.stream_id, r.kind) = (s.stream_id, 'limit') AND r.name = ANY (e.rules)
          LEFT JOIN risk_alert.input_stat t ON (t.stream_id, t.reference_id, t.attnum) = (s.stream_id, -1, r.rule_id)
         WHERE e.refused_at > COALESCE(t.missing_at, '-infinity')
         GROUP BY s.stream_id, r.name
        HAVING count(DISTINCT e.entity) + count(*) FILTER (WHERE e.reasons @? '$[*] ? (@.text like_regex " is null$")') >= 20;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_problems() IS
    'internal: limits that leave out all rows, take most for refunds, count them too late, or refuse all';
