-- go_live(): the findings of check_setup() as a checklist.  See doc/go-live.md.

-- Checks that alerts can reach a person.  An analyst's role alone notifies nobody, so it is enough only with
-- without_delivery.  A destination counts once it has delivered something, since nothing else shows that its address
-- is right.
CREATE FUNCTION risk_alert_internal._check_reach(without_delivery bool) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'no_analyst', 'warning', NULL, 'no analyst can log in', NULL,
           'CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst -- for each analyst, with a password'
     WHERE NOT EXISTS (SELECT FROM pg_roles r
                        WHERE pg_has_role(r.oid, to_regrole('risk_alert_analyst'), 'USAGE') AND NOT r.rolsuper
                          AND r.rolcanlogin AND r.rolconnlimit <> 0 AND COALESCE(r.rolvaliduntil > now(), true)
                          AND has_database_privilege(r.oid, current_database(), 'CONNECT'))
     UNION ALL
    SELECT 'no_destination', 'warning', string_agg(DISTINCT a.stream, ', '), 'alerts have no working destination', NULL,
           CASE WHEN EXISTS (SELECT FROM risk_alert.destination)
                THEN 'Run the sender with a destination that takes these alerts, and raise one to prove it.'
                ELSE 'Set up "risk-alert-console deliver".' END
           || ' If analysts watch the console or LISTEN instead, pass without_delivery => true.'
      FROM (SELECT s.name, r.name, r.severity FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
             WHERE r.status = 'active' AND COALESCE(r.decision <> 'approve', r.points > 0)
             UNION ALL
            SELECT s.name, 'protection', severity
              FROM unnest('{high,critical}'::text[]) severity LEFT JOIN risk_alert.stream s ON true
           ) a (stream, rule, severity)
     WHERE without_delivery IS NOT TRUE
       AND NOT EXISTS (SELECT FROM risk_alert.destination d JOIN risk_alert.stat_deliveries v ON v.destination = d.name
                        WHERE v.state = 'ok' AND d.delivered > 0
                          AND d.sender_seen_at > clock_timestamp() - interval '2 minutes'
                          AND (d.events IS NULL OR 'raised' = ANY (d.events))
                          AND (d.streams IS NULL OR a.stream = ANY (d.streams))
                          AND (d.rules IS NULL OR a.rule = ANY (d.rules))
                          AND (d.severities IS NULL OR a.severity = ANY (d.severities)))
    HAVING count(*) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._check_reach(bool) IS 'internal: why alerts would not reach a person';

-- Groups the findings into the items of the checklist.  The last item takes the findings that no other one names.
-- test/tap/project/009_documents.pl checks the names.
CREATE FUNCTION risk_alert_internal._go_live(without_delivery bool, ticket bigint)
    RETURNS TABLE (item text, ticked bool, findings text[], cause text, remedy text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH item (n, item, names) AS (VALUES
        (1, 'the library and its workers run', '{preload, version, worker, workers, worker_slots, backlog}'::text[]),
        (2, 'every row is captured',
            '{streams, table, table_name, table_lock, columns, key, trigger, truncate_trigger, partition, inheritance,
              replication_role, missed_rows, subscription, feed, feed_dropped, feed_filter, feed_gap, feed_partition,
              feed_rows, feed_trigger, feed_unchecked}'),
        (3, 'active rules work',
            '{rules, rule, feature, model, thresholds, table_owner, null_input, column_name, source, feed_label}'),
        (4, 'limits and screens are enforced',
            '{refuses_all, negative_amounts, uncounted, late_rows, screen, screen_failure, feed_screen, stall, passed,
              override, hidden_challenge, reviews}'),
        (5, 'event times are right', '{clock, local_time, event_order, equal_times, feed_time, skipped, wait}'),
        (6, 'indexes and memory suffice', '{index, feature_memory, large_reads, numbers}'),
        (7, 'lists and references have data',
            '{list, empty_list, reference, missing_rows, unmatched, lost_key, valid_from, customers, empty_sanctions,
              stale_sanctions, partial_sanctions, hidden_sanctions}'),
        (8, 'alerts reach a person',
            '{no_analyst, no_destination, roles, delivery, refusal_alerts, overdue_reviews, write_back}'),
        (9, 'nothing else is wrong', NULL)
    ), finding AS (
        SELECT f.*, (SELECT min(i.n) FROM item i WHERE f.name = ANY (i.names) OR i.names IS NULL) AS n
          FROM (SELECT false AS last, * FROM risk_alert_internal._check_setup(ticket) WITH ORDINALITY
                 UNION ALL
                SELECT true, * FROM risk_alert_internal._check_reach(without_delivery) WITH ORDINALITY) f
         WHERE f.level IN ('error', 'warning') OR f.name IN ('streams', 'table_lock')    -- these two mean that some checks did not run
    )
    SELECT DISTINCT ON (n) i.item, f.name IS NULL,
           ARRAY(SELECT DISTINCT o.name FROM finding o WHERE o.n = i.n ORDER BY 1),
           risk_alert_internal._cause(f.description, f.object, f.detail), f.remediation
      FROM item i LEFT JOIN finding f USING (n)
     ORDER BY n, f.last, f.ordinality
$$;
COMMENT ON FUNCTION risk_alert_internal._go_live(bool, bigint) IS 'internal: see go_live()';

CREATE FUNCTION risk_alert.go_live(without_delivery bool DEFAULT false)
    RETURNS TABLE (item text, ticked bool, findings text[], cause text, remedy text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._go_live(without_delivery, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.go_live(bool) IS
    'returns the checklist for going live: each item with the findings that keep it open, and the remedy of the '
    'worst; `without_delivery` says that analysts watch the console or LISTEN, and need no delivery';
REVOKE ALL ON FUNCTION risk_alert.go_live(bool) FROM PUBLIC;
