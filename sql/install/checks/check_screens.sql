-- check_setup(): do a stream's screens and limits fit its features, rules and rows?

-- A trigger with screen() may name an entity whose features are gone: see src/screen/row/entities.c.
CREATE FUNCTION risk_alert_internal._check_screens(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    known bool;
BEGIN
    FOR r IN
        SELECT t.on_table, t.trigger, unnest(o.entities) AS entity
          FROM risk_alert_internal._screens(s.relation) t, risk_alert_internal._parse_screen(t.arguments) o
    LOOP
        BEGIN
            known := risk_alert_internal._is_entity(
                s.stream_id, risk_alert_internal._columns(s.relation, r.entity));
        EXCEPTION WHEN OTHERS THEN
            known := false;
        END;
        IF NOT known THEN
            RETURN NEXT ROW('screen', 'warning', s.name,
                'a trigger names an entity that no feature has',
                pg_catalog.format('Trigger "%s" on table %s has the option entity=%s. Rows that '
                                  'have it in common do not wait for each other.', r.trigger,
                                  risk_alert_internal._qualified(r.on_table), r.entity),
                'Make a feature of this entity, or make the trigger anew without the option.'
                )::risk_alert_internal._finding;
        END IF;
    END LOOP;

    FOR r IN
        SELECT pg_catalog.string_agg(f.name, ', ' ORDER BY f.name) AS features
          FROM risk_alert.feature f
         WHERE f.stream_id = s.stream_id AND f.counts IN ('refused', 'all')
           AND NOT EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                            WHERE (risk_alert_internal._parse_screen(t.arguments)).on_deny <> 'mark')
        HAVING pg_catalog.count(*) > 0
    LOOP
        RETURN NEXT ROW('screen', 'warning', s.name,
            'features count refused rows, and nothing refuses any',
            pg_catalog.format('Features: %s.', r.features),
            CASE WHEN EXISTS (SELECT FROM risk_alert_internal._screens(s.relation))
                 THEN 'Make the trigger with screen() anew, with the option on_deny=error or on_deny=skip.'
                 ELSE pg_catalog.format('SELECT risk_alert.add_screen(%L, on_deny => %L)', s.name, 'error')
            END)::risk_alert_internal._finding;
    END LOOP;

    RETURN QUERY
        SELECT (ROW('screen', 'warning', s.name,
                    'a backdated row can exceed a limit on these features',
                    format('Features: %s. A row is not checked against later rows that read its '
                           'window with a lookup or a delay.', string_agg(f.name, ', ' ORDER BY f.name)),
                    'Do not backdate rows, especially reversals.'
                   )::risk_alert_internal._finding).*
          FROM risk_alert.feature f
         WHERE f.stream_id = s.stream_id AND f.source_id IS NULL AND (f.lookup <> f.entity OR f.delay IS NOT NULL)
           AND f.function IN ('sum', 'count', 'count_distinct', 'count_same')
           AND EXISTS (SELECT FROM risk_alert.rule u
                        WHERE u.stream_id = s.stream_id AND u.status = 'active'
                          AND (GREATEST(u.points, u.former_points) >= s.deny_at OR u.decision = 'deny')
                          AND quote_ident(f.name) = ANY (risk_alert_internal._expression_names(u.condition, u.former_condition)))
           AND EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                        WHERE (risk_alert_internal._parse_screen(t.arguments)).concurrency <> 'committed')
        HAVING count(*) > 0;

    RETURN QUERY
        SELECT 'screen', 'warning', s.name, 'a backdated row can exceed a limit that depends on the time',
               format('Rules: %s. When a late row is checked against later rows, the event time and references '
                      'with valid_from are still its own.', string_agg(u.name, ', ' ORDER BY u.name)),
               'Move a condition on the time into the filter of the feature, or do not backdate rows.'
          FROM risk_alert.rule u, risk_alert_internal._expression_tokens(concat_ws(' ', u.condition, u.former_condition)) tokens
         WHERE u.stream_id = s.stream_id AND u.status = 'active' AND u.wait IS NULL AND u.kind IS DISTINCT FROM 'limit'
           AND (GREATEST(u.points, u.former_points) >= s.deny_at OR u.decision = 'deny')
           AND (tokens && ARRAY[quote_ident(s.event_time), 'event.' || quote_ident(s.event_time)]
                OR EXISTS (SELECT FROM risk_alert.reference t, unnest(tokens) token
                            WHERE t.stream_id = s.stream_id AND t.valid_from IS NOT NULL
                              AND starts_with(token, quote_ident(t.name) || '.')))
           AND tokens && ARRAY(SELECT quote_ident(f.name) FROM risk_alert.feature f
                                WHERE f.stream_id = s.stream_id AND f.source_id IS NULL
                                  AND f.function IN ('sum', 'count', 'count_distinct', 'count_same'))
           AND EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                        WHERE (risk_alert_internal._parse_screen(t.arguments)).concurrency <> 'committed')
        HAVING count(*) > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_screens(risk_alert.stream) IS
    'internal: findings about triggers that screen a stream';

CREATE FUNCTION risk_alert_internal._check_limit_indexes(s risk_alert.stream) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT 'index', 'warning', format('%s.%s', s.name, l.name), 'a limit lacks an index on a referenced table',
               'A payment whose entity is not in memory reads the whole table.', i.statement
          FROM risk_alert_internal._limits l, risk_alert_internal._limit_indexes(l.stream_id, l.name) i
         WHERE l.stream_id = s.stream_id AND l.status = 'active' AND i.relation <> s.relation;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_limit_indexes(risk_alert.stream) IS
    'internal: findings about limits whose entities cannot be found quickly in referenced tables';
