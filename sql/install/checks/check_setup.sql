-- check_setup(): all findings, the worst first

-- Entries that cannot match, and ambiguous dates.  Loading rejects them, but only once a rule tells
-- the list's type.
-- A list that is compared in several ways is skipped, since each entry may be meant for one.
CREATE FUNCTION risk_alert_internal._check_lists(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    l record;
    entries text[];
    unmatched text[];
    ambiguous text[];
    shown text;
    sees_values bool := risk_alert_internal._sees_values(0, reader);
BEGIN
    FOR l IN
        SELECT s.list_id, s.name, u.column_name, u.type, t.typcategory = 'S' AS is_string
          FROM (SELECT c.list, min(c.column_name) AS column_name, min(c.type) AS type
                  FROM risk_alert_internal._list_calls() c
                 GROUP BY c.list HAVING count(c.type) = count(*) AND count(DISTINCT c.type) = 1) u
          JOIN risk_alert.list s ON s.name = u.list
          JOIN pg_type t ON t.oid = u.type
         ORDER BY s.name
    LOOP
        IF l.is_string THEN
            unmatched := ARRAY(SELECT e.value FROM risk_alert.list_entry e
                                WHERE e.list_id = l.list_id AND e.value LIKE '%/%'
                                  AND e.value ~ '^([0-9]+([.][0-9]+){3}|[0-9a-f:]+::)/[0-9]+$');
        ELSE
            entries := ARRAY(SELECT e.value FROM risk_alert.list_entry e
                              WHERE e.list_id = l.list_id);
            unmatched := risk_alert_internal._invalid_texts(entries, l.type);
            ambiguous := ARRAY(SELECT unnest(risk_alert_internal._ambiguous_dates(entries, l.type))
                               EXCEPT SELECT unnest(unmatched) ORDER BY 1);
            IF ambiguous <> '{}' THEN
                SELECT string_agg(quote_literal(v), ', ') INTO shown FROM unnest(ambiguous[:10]) v;
                RETURN NEXT ROW('list', 'warning', l.name, 'a list has ambiguous dates',
                    format('Rules read the month first. Entries concerned: %s',
                           cardinality(ambiguous))
                        || CASE WHEN sees_values THEN format(' (%s).', shown) ELSE '.' END,
                    'Write them as 2027-03-04 in risk_alert.list_entries.'
                    )::risk_alert_internal._finding;
            END IF;
        END IF;
        CONTINUE WHEN unmatched = '{}';

        SELECT string_agg(quote_literal(f.value), ', ' ORDER BY f.value) INTO shown
          FROM (SELECT u.value FROM unnest(unmatched) u (value) ORDER BY 1 LIMIT 10) f;
        RETURN NEXT ROW('list', 'warning', l.name,
            CASE WHEN l.is_string THEN 'a list has networks, but rules compare it with text'
                 ELSE 'a list has entries that can never match' END,
            format('%s "%s" has type %s. Entries concerned: %s',
                   CASE WHEN starts_with(l.column_name, '(') THEN 'Expression' ELSE 'Column' END, l.column_name,
                   format_type(l.type, NULL), cardinality(unmatched))
                || CASE WHEN sees_values THEN format(' (%s).', shown) ELSE '.' END,
            CASE WHEN l.is_string AND starts_with(l.column_name, '(')
                 THEN 'Cast the value to inet in the rules.'
                 WHEN l.is_string
                 THEN format('Write in_list(%L, %I::inet) in the rules.', l.name, l.column_name)
                 WHEN sees_values
                 THEN format('DELETE FROM risk_alert.list_entries WHERE list = %L AND value IN (%s)'
                             ' -- and add them again, corrected', l.name, shown)
                 ELSE 'Correct the entries in risk_alert.list_entries.' END
            )::risk_alert_internal._finding;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_lists(name) IS 'internal: see check_setup()';

-- Destinations that fail, and those that no sender serves while alerts wait.  A standby reports nothing: it cannot
-- read the feed, it may lag behind the sender's heartbeat, and the remedies write.
CREATE FUNCTION risk_alert_internal._check_deliveries()
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    horizon CONSTANT int := 1000;   -- with this many unread events, some are assumed to be for the destination
    s record;
    retry text;
BEGIN
    IF pg_is_in_recovery() THEN
        RETURN;
    END IF;
    FOR s IN
        SELECT v.*, d AS stored
          FROM risk_alert.stat_deliveries v JOIN risk_alert.destination d ON d.name = v.destination
         ORDER BY v.destination
    LOOP
        retry := format('SELECT risk_alert.retry_deliveries(%L)', s.destination);
        IF s.sender_seen_at < clock_timestamp() - interval '2 minutes'
           AND (s.pending > 0 OR s.failed > 0
                OR (SELECT bool_or(f.is_routed) OR count(*) = horizon
                      FROM risk_alert_internal._destination_feed(s.stored, horizon) f)) THEN
            RETURN NEXT ROW('delivery', 'error', s.destination, 'alerts wait, but no sender serves their destination',
                format('A sender last served it at %s.', date_trunc('second', s.sender_seen_at)),
                format('Start "risk-alert-console deliver". If the destination was removed from its file, run: '
                       'SELECT risk_alert.drop_destination(%L)', s.destination))::risk_alert_internal._finding;
        ELSIF s.state = 'disabled' THEN
            RETURN NEXT ROW('delivery', 'error', s.destination, 'a destination is disabled',
                format('Its receiver answered 410 Gone. Deliveries that wait: %s.', s.pending),
                retry || ' -- after correcting its url and restarting the sender')::risk_alert_internal._finding;
        ELSIF s.state = 'failing' OR s.failed > 0 THEN
            RETURN NEXT ROW('delivery', 'warning', s.destination,
                CASE s.state WHEN 'failing' THEN 'deliveries to a destination fail'
                             ELSE 'deliveries to a destination were given up' END,
                format('Last error, at %s: %s. Deliveries that wait: %s; given up: %s.',
                       date_trunc('second', s.last_error_at), s.last_error, s.pending, s.failed),
                retry || ' -- once the receiver works')::risk_alert_internal._finding;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_deliveries() IS 'internal: see check_setup()';

-- The problems of view protection as findings.  _check_deliveries() reports a destination once, not for each stream.
-- _check_key_columns() reports the loss of a stream's own key.
CREATE FUNCTION risk_alert_internal._check_protection(reader name) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT p.name, CASE WHEN p.accepted_by IS NULL THEN p.level ELSE 'info' END, concat_ws('.', s.name, p.object),
           p.description, concat_ws(' ', p.detail, 'Accepted by ' || p.accepted_by || '.'),
           CASE WHEN p.accepted_by IS NULL THEN p.remedy END
      FROM risk_alert_internal._problems(reader) WITH ORDINALITY p JOIN risk_alert.stream s USING (stream_id)
     WHERE p.name <> 'delivery'
       AND NOT (p.name = 'lost_key' AND p.object IS NOT DISTINCT FROM risk_alert_internal._qualified(s.relation)
                AND risk_alert_internal._key_index(s.relation, s.key) IS NULL)
     ORDER BY s.name, p.ordinality
$$;
COMMENT ON FUNCTION risk_alert_internal._check_protection(name) IS 'internal: see check_setup()';

-- The checks of view protection must be cheap.  Of workers, rules, columns, owners and skipped events, the functions here
-- find out more, such as who holds a lock or which privilege is missing.  Where they do, their finding is shown instead.
CREATE FUNCTION risk_alert_internal._check_setup(ticket bigint)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    reader name := pg_catalog.pg_get_userbyid(risk_alert_internal._caller(ticket));
    protection CONSTANT numeric := 2.5;     -- its part: after the server and the cluster, before the streams
BEGIN
    RETURN QUERY
        WITH checked AS MATERIALIZED (
                SELECT 1 AS part, a.*
                  FROM risk_alert_internal._check_server(reader) WITH ORDINALITY a
                 UNION ALL
                SELECT 1.5, e.* FROM risk_alert_internal._check_files() WITH ORDINALITY e
                 UNION ALL
                SELECT 2, b.* FROM risk_alert_internal._check_cluster() WITH ORDINALITY b
                 UNION ALL
                SELECT 2, p.* FROM risk_alert_internal._check_parts() WITH ORDINALITY p
                 UNION ALL
                SELECT protection, q.* FROM risk_alert_internal._check_protection(reader) WITH ORDINALITY q
                 UNION ALL
                SELECT 3, c.* FROM risk_alert_internal._check_streams(reader) WITH ORDINALITY c
                 UNION ALL
                SELECT 3, x.* FROM (SELECT s FROM risk_alert.stream s WHERE risk_alert_internal._is_spread(s) OFFSET 0) t,
                                   risk_alert_internal._check_scale(t.s) WITH ORDINALITY x
                 UNION ALL
                SELECT 3, y.* FROM risk_alert_internal._check_citus() WITH ORDINALITY y
                 UNION ALL
                SELECT 3, z.* FROM risk_alert_internal._check_citus_nodes() WITH ORDINALITY z
                 UNION ALL
                SELECT 4, l.* FROM risk_alert_internal._check_lists(reader) WITH ORDINALITY l
                 UNION ALL
                SELECT 4, o.* FROM risk_alert_internal._check_deliveries() WITH ORDINALITY o
                 UNION ALL
                SELECT 5, d.* FROM risk_alert_internal._check_elsewhere() WITH ORDINALITY d),
             finding AS MATERIALIZED (
                SELECT * FROM checked
                 UNION ALL
                SELECT 6, t.* FROM risk_alert_internal._check_tuning(ARRAY(
                                   SELECT ROW(c.name, c.level, c.object, c.description, c.detail,
                                              c.remediation)::risk_alert_internal._finding FROM checked c)) WITH ORDINALITY t)
        SELECT f.name, f.level, f.object, f.description, f.detail, f.remediation
          FROM finding f
         WHERE f.name NOT IN ('worker', 'rule', 'rules', 'columns', 'table_owner', 'skipped', 'unpublished', 'unpublished_list')
            OR NOT EXISTS (SELECT FROM finding o
                            WHERE o.name = f.name
                               AND (o.object = f.object OR f.name = 'worker'
                                    OR (f.name = 'unpublished_list' AND pg_catalog.split_part(f.object, '.', -1) = o.object))
                              AND CASE WHEN f.part = protection THEN o.part <> protection AND o.level IN ('error', 'warning')
                                       ELSE o.part = protection AND f.level IN ('info', 'ok') END)
         ORDER BY pg_catalog.array_position('{error,warning,info,ok}'::text[], f.level),
                  f.part, f.ordinality;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_setup(bigint) IS 'internal: see check_setup()';

CREATE FUNCTION risk_alert.check_setup(
        OUT name text, OUT level text, OUT object text, OUT description text, OUT detail text,
        OUT remediation text)
    RETURNS SETOF record
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._check_setup(risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.check_setup() IS
    'diagnoses the installation and returns findings and their remedies, worst first; run it first when something '
    'does not work';
REVOKE ALL ON FUNCTION risk_alert.check_setup() FROM PUBLIC;
