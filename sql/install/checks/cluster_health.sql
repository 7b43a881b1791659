-- cluster_health: check_setup() of all nodes, plus the problems that only a comparison reveals.
--
-- Each node gets one query and answers in JSON.  Intervals are sent as seconds, since their text
-- form depends on settings.  Nodes that answer get further queries, about lists and destinations,
-- so that an error there leaves the other findings.
--
-- A queried node must not query others in turn, or the recursion would never end.  So the query
-- names the asking node in a transaction-local setting, which check_setup() respects
-- (checks/check_elsewhere.sql).

CREATE VIEW risk_alert.cluster_health AS
    WITH own AS (
        SELECT COALESCE(current_setting('risk_alert.node_name', true), '') AS name,
               current_setting('risk_alert.lock_provider', true) AS provider
    ), node AS MATERIALIZED (
        SELECT COALESCE(n.name, o.name) AS name, o.name IS NOT NULL AS self, COALESCE(n.live, false) AS live,
               COALESCE(n.leader, false) AS leader
          FROM risk_alert.nodes n FULL JOIN own o ON o.name = n.name
    ), asked AS MATERIALIZED (
        SELECT a.node, a.error, a.hint, a.denied, a.asked_at, a.answered_at, a.answer::jsonb AS said
          FROM risk_alert_internal._ask_nodes((SELECT array_agg(n.name ORDER BY n.name) FROM node n), $question$
SELECT pg_catalog.jsonb_build_object(
    'began', pg_catalog.clock_timestamp(),
    'asked_by', asked.by,
    'postgres', pg_catalog.current_setting('server_version'),
    'extension', (SELECT e.extversion FROM pg_catalog.pg_extension e WHERE e.extname OPERATOR(pg_catalog.=) 'risk_alert'),
    'settings', (SELECT pg_catalog.jsonb_object_agg(s.name, s.setting) FROM pg_catalog.pg_settings s
                  WHERE s.name OPERATOR(pg_catalog.=) ANY ('{risk_alert.cluster_name,risk_alert.lock_provider,risk_alert.commit_register,risk_alert.paxos_acceptors,risk_alert.decision_retention,risk_alert.register_retention}'::pg_catalog.text[])),
    'servers', (SELECT pg_catalog.jsonb_agg(v.srvname ORDER BY v.srvname)
                  FROM pg_catalog.pg_foreign_server v
                  JOIN pg_catalog.pg_foreign_data_wrapper w ON w.oid OPERATOR(pg_catalog.=) v.srvfdw
                 WHERE w.fdwname OPERATOR(pg_catalog.=) 'risk_alert_node'),
    'findings', (SELECT pg_catalog.jsonb_agg(pg_catalog.to_jsonb(c)) FROM risk_alert.check_setup() c),
    'in_doubt', (SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
                            'gid', g.gid, 'age', pg_catalog.date_part('epoch', g.age)))
                   FROM risk_alert.global_transactions g WHERE g.state OPERATOR(pg_catalog.=) 'in doubt'),
    'rule_sets', (SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object('stream', s.stream, 'epoch', s.epoch,
                             'scope', s.scope, 'screens', (
                      SELECT pg_catalog.array_agg(pg_catalog.concat(g.tgtype, pg_catalog.md5(g.tgargs)) ORDER BY g.tgname)
                        FROM pg_catalog.pg_trigger g
                       WHERE g.tgfoid OPERATOR(pg_catalog.=) pg_catalog.to_regprocedure('risk_alert.screen()')
                         AND (pg_catalog.pg_identify_object('pg_catalog.pg_class'::pg_catalog.regclass, g.tgrelid, 0)).identity
                             OPERATOR(pg_catalog.=) s.table_name)))
                    FROM risk_alert.streams s),
    'queues', (SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
                          'stream', s.stream, 'queued', s.queued, 'lag', pg_catalog.date_part('epoch', s.lag)))
                 FROM risk_alert.stat_streams s),
    'ended', pg_catalog.clock_timestamp())
  FROM (SELECT pg_catalog.set_config('risk_alert_asked.by', 'cluster_health', true)) asked (by)$question$, 3000, 5000) a
    ), answer AS MATERIALIZED (
        SELECT a.node, n.self, a.said, a.said ->> 'extension' AS extension, a.said ->> 'postgres' AS postgres,
               a.said -> 'settings' AS settings,
               -- Lower bounds, in seconds, on how far that node's clock is ahead or behind.  If both are negative,
               -- the difference is too small to measure.
               date_part('epoch', (a.said ->> 'ended')::timestamptz - a.answered_at) AS ahead,
               date_part('epoch', a.asked_at - (a.said ->> 'began')::timestamptz) AS behind
          FROM asked a JOIN node n ON n.name = a.node
         WHERE a.said IS NOT NULL
    ), here AS (
        SELECT a.* FROM answer a WHERE a.self
    ), members_known AS (
        SELECT o.provider <> 'local' AND COALESCE((SELECT n.live FROM node n WHERE n.self), false) AS known FROM own o
    ), citus AS (
        -- Is Citus in use?  Then a published stream may rightly be missing on other nodes, since Citus removes a table
        -- from them when it is undistributed or dropped.
        SELECT EXISTS (SELECT FROM pg_foreign_server s WHERE 'citus_group=0' = ANY (s.srvoptions)) AS used
    ), epoch AS (
        SELECT a.node, r ->> 'stream' AS stream, COALESCE((r ->> 'epoch')::bigint, 0) AS epoch,
               r ->> 'scope' AS scope, r ->> 'screens' AS screens
          FROM answer a CROSS JOIN LATERAL jsonb_array_elements(NULLIF(a.said -> 'rule_sets', 'null')) r
    ), latest AS (
        SELECT DISTINCT ON (e.stream) e.stream, e.epoch, e.node FROM epoch e ORDER BY e.stream, e.epoch DESC, e.node
    ), list_answer AS MATERIALIZED (
        SELECT a.node, a.answer::jsonb AS lists
          FROM risk_alert_internal._ask_nodes(
                   (SELECT array_agg(w.node) FROM answer w),
                   'SELECT COALESCE(pg_catalog.jsonb_agg(l), ''[]'') FROM risk_alert.stat_lists l') a
         WHERE a.answer IS NOT NULL
    ), list AS (
        SELECT a.node, l.list, COALESCE(l.epoch, 0) AS epoch, l.modified, l.shared, l.checksum
          FROM list_answer a,
               jsonb_to_recordset(a.lists) l (list text, epoch bigint, modified bool, shared bool, checksum numeric)
    ), sender_answer AS MATERIALIZED (
        SELECT a.node, a.answer::text[] AS served
          FROM risk_alert_internal._ask_nodes((SELECT array_agg(w.node) FROM answer w), $question$
SELECT ARRAY(SELECT d.destination FROM risk_alert.stat_deliveries d
              WHERE pg_catalog.age(pg_catalog.now(), d.sender_seen_at) OPERATOR(pg_catalog.<) '2 minutes')$question$) a
         WHERE a.answer IS NOT NULL
    ), action_answer AS MATERIALIZED (
        SELECT a.node, a.answer::jsonb AS actions
          FROM risk_alert_internal._ask_nodes((SELECT array_agg(w.node) FROM answer w WHERE EXISTS (SELECT FROM epoch e WHERE e.scope = 'cluster')),
                                              'SELECT risk_alert_internal._shared_actions()') a
         WHERE a.answer IS NOT NULL
    ), finding (node, part, number, name, level, object, description, detail, remediation) AS (
        -- nodes that do not answer
        SELECT a.node, 1, 1, 'connection', CASE WHEN a.denied IS NULL THEN 'error' ELSE 'warning' END, a.node,
               CASE WHEN a.denied IS NULL THEN 'the node cannot be asked'
                    ELSE 'the node answers, but does not tell you how it is' END,
               CASE WHEN a.denied IS NULL THEN a.error
                    ELSE format('The user mapping names role %I: %s.', a.denied, a.error) END,
               CASE WHEN a.denied IS NULL THEN a.hint
                    ELSE format('GRANT risk_alert_monitor TO %I -- on that server', a.denied) END
          FROM asked a WHERE a.said IS NULL
         UNION ALL
        -- each node's membership at the coordination service, whether or not it answers
        SELECT n.name, 1, 2, 'member'::text, CASE WHEN n.live THEN 'ok' ELSE 'warning' END, n.name,
               CASE WHEN n.leader THEN 'the node leads the cluster' WHEN n.live THEN 'the node is a live member of the cluster'
                    ELSE 'the node is no live member of the cluster' END,
               CASE WHEN NOT n.live THEN 'It has no session at the coordination service.' END, NULL::text
          FROM node n CROSS JOIN members_known m WHERE m.known
         UNION ALL
        SELECT a.node, 1, f.number, f.name, f.level, a.node, f.description, f.detail, f.remediation
          FROM answer a LEFT JOIN here h ON true
         CROSS JOIN LATERAL (VALUES
            (3, 'connection', 'ok', 'the node answers',
             format('It took %s ms.', round(1000 * date_part('epoch', (a.said ->> 'ended')::timestamptz - (a.said ->> 'began')::timestamptz))), NULL),
            (5, 'clock', CASE WHEN GREATEST(a.ahead, a.behind) > 0.5 THEN 'warning' ELSE 'ok' END,
             CASE WHEN GREATEST(a.ahead, a.behind) > 0.5 THEN 'the clocks differ' ELSE 'the clocks agree' END,
             CASE WHEN GREATEST(a.ahead, a.behind) > 0.5
                  THEN format('The clock there is at least %s s %s.', round(GREATEST(a.ahead, a.behind)::numeric, 1),
                              CASE WHEN a.ahead > a.behind THEN 'ahead' ELSE 'behind' END) END,
             CASE WHEN GREATEST(a.ahead, a.behind) > 0.5 THEN 'Synchronise the clocks of all nodes, by NTP for example.' END),
            (6, 'extension', CASE WHEN a.extension <> h.extension THEN 'warning' ELSE 'ok' END,
             format('risk_alert %s', a.extension),
             CASE WHEN a.extension <> h.extension THEN format('This server has %s.', h.extension) END,
             CASE WHEN a.extension <> h.extension THEN 'Update the older one.' END),
            (7, 'postgres', CASE WHEN split_part(a.postgres, '.', 1) <> split_part(h.postgres, '.', 1) THEN 'info' ELSE 'ok' END,
             format('PostgreSQL %s', a.postgres),
             CASE WHEN a.postgres <> h.postgres THEN format('This server has %s.', h.postgres) END, NULL),
            (8, 'in_doubt', CASE WHEN jsonb_typeof(a.said -> 'in_doubt') = 'array' THEN 'info' ELSE 'ok' END,
             CASE WHEN jsonb_typeof(a.said -> 'in_doubt') = 'array' THEN 'global transactions are in doubt'
                  ELSE 'no global transaction is in doubt' END,
             (SELECT format('%s, the oldest for %s: %s.', count(*), make_interval(secs => round(max((g ->> 'age')::float8))),
                            (array_agg(g ->> 'gid' ORDER BY (g ->> 'age')::float8 DESC))[1])
                FROM jsonb_array_elements(NULLIF(a.said -> 'in_doubt', 'null')) g HAVING count(*) > 0), NULL),
            (9, 'queue', 'ok',
             (SELECT format('%s events wait', COALESCE(sum((q ->> 'queued')::bigint), 0))
                FROM jsonb_array_elements(NULLIF(a.said -> 'queues', 'null')) q),
             (SELECT format('Stream "%s" is the last, %s behind.', q ->> 'stream', make_interval(secs => round((q ->> 'lag')::float8)))
                FROM jsonb_array_elements(NULLIF(a.said -> 'queues', 'null')) q
               WHERE (q ->> 'queued')::bigint > 0 ORDER BY (q ->> 'lag')::float8 DESC LIMIT 1), NULL)
            ) f (number, name, level, description, detail, remediation)
         UNION ALL
        -- settings that must be the same
        SELECT a.node, 2, 1, 'setting'::text, CASE WHEN s.key IN ('risk_alert.cluster_name', 'risk_alert.lock_provider') THEN 'error' ELSE 'warning' END,
               s.key, 'a setting differs between nodes'::text,
               format('It is "%s" there, and "%s" here.', s.value, h.settings ->> s.key),
               format('Set %s to the same value on all nodes.', s.key)
          FROM answer a CROSS JOIN here h CROSS JOIN LATERAL jsonb_each_text(a.settings) s
         WHERE s.value <> h.settings ->> s.key AND s.key <> 'risk_alert.paxos_acceptors'
         UNION ALL
        -- whether each node knows the same Paxos acceptors
        SELECT a.node, 2, 2, 'acceptors'::text, CASE WHEN k.acceptors = k.of_here THEN 'ok' ELSE 'error' END, a.node,
               CASE WHEN k.acceptors = k.of_here THEN 'the node knows the same acceptors of the Paxos register'
                    ELSE 'the node knows other acceptors of the Paxos register' END,
               format(CASE WHEN k.acceptors = k.of_here THEN '%s.' ELSE '%s there, and %s here.' END, k.acceptors, k.of_here),
               CASE WHEN k.acceptors <> k.of_here THEN 'Set risk_alert.paxos_acceptors to the same value on all nodes.' END
          FROM answer a CROSS JOIN here h
         CROSS JOIN LATERAL (
                SELECT max(v.names) FILTER (WHERE v.there), max(v.names) FILTER (WHERE NOT v.there)
                  FROM (SELECT x.there, string_agg(btrim(u), ', ' ORDER BY btrim(u)) AS names
                          FROM (VALUES (true, a.said), (false, h.said)) x (there, said)
                         CROSS JOIN LATERAL (
                                SELECT regexp_split_to_table(x.said -> 'settings' ->> 'risk_alert.paxos_acceptors', ',')
                                 WHERE x.said -> 'settings' ->> 'risk_alert.paxos_acceptors' <> ''
                                 UNION ALL
                                SELECT jsonb_array_elements_text(NULLIF(x.said -> 'servers', 'null'))
                                 WHERE x.said -> 'settings' ->> 'risk_alert.paxos_acceptors' = '') t (u)
                         GROUP BY x.there) v) k (acceptors, of_here)
         WHERE 'paxos' IN (a.settings ->> 'risk_alert.commit_register', h.settings ->> 'risk_alert.commit_register')
         UNION ALL
        -- nodes that lack a foreign server for another node
        SELECT a.node, 2, 3, 'servers'::text, 'info'::text, a.node, 'the node has no server for others'::text,
               format('There is none for %s.', string_agg(format('%I', n.name), ', ' ORDER BY n.name)),
               'Make one there with CREATE SERVER, as doc/exact/clusters.md shows.'::text
          FROM answer a JOIN node n ON n.name <> a.node AND NOT COALESCE(a.said -> 'servers' ? n.name, false)
         GROUP BY a.node
         UNION ALL
        -- whether each node has the latest published rule sets
        SELECT e.node, 3, 1, 'rule_set'::text, CASE WHEN e.epoch < l.epoch THEN 'warning' ELSE 'ok' END, e.stream,
               CASE WHEN e.epoch < l.epoch THEN 'the node lacks what was published last' ELSE 'the node has what was published last' END,
               format(CASE WHEN e.epoch < l.epoch THEN 'It has publication %s, and node %s has %s.' ELSE 'It is publication %s.' END,
                      e.epoch, l.node, l.epoch),
               CASE WHEN e.epoch < l.epoch THEN format('SELECT risk_alert.pull_cluster(%L, %L) -- on that server', e.stream, l.node) END
          FROM epoch e JOIN latest l ON l.stream = e.stream WHERE l.epoch > 0
         UNION ALL
        -- streams that should be on all nodes
        SELECT DISTINCT ON (a.node, e.stream) a.node, 3, 2, 'stream'::text,
               CASE e.scope WHEN 'cluster' THEN 'error' ELSE 'warning' END, e.stream, 'the node lacks a stream'::text,
               format('Its rows are not scored there. Node %s has the stream.', l.node),
               format('SELECT risk_alert.publish_cluster(%L) -- on node %s', e.stream, l.node)
          FROM answer a CROSS JOIN epoch e JOIN latest l ON l.stream = e.stream
         WHERE (e.scope = 'cluster' OR e.epoch > 0 AND NOT (SELECT c.used FROM citus c))
           AND NOT EXISTS (SELECT FROM epoch o WHERE o.node = a.node AND o.stream = e.stream)
         UNION ALL
        SELECT e.node, 3, 3, 'screen'::text, 'warning'::text, e.stream,
               CASE WHEN e.screens IS NULL THEN 'the node does not screen the stream'
                    ELSE 'the node screens the stream with other options' END,
               format('Compare it with node %s.', o.node),
               CASE WHEN e.screens IS NULL OR e.scope = 'cluster'
                    THEN format('SELECT risk_alert.publish_cluster(%L) -- on node %s; it needs TRIGGER on the table',
                                e.stream, o.node)
                    ELSE format('SELECT risk_alert.drop_screen(%L) -- then publish on node %s', e.stream, o.node) END
          FROM epoch e
          JOIN (SELECT DISTINCT ON (s.stream) s.* FROM epoch s WHERE s.screens IS NOT NULL
                 ORDER BY s.stream, s.node <> (SELECT o.name FROM own o), s.node) o ON o.stream = e.stream
         WHERE e.screens IS DISTINCT FROM o.screens
           AND (o.scope = 'cluster' OR o.epoch > 0 AND NOT (SELECT c.used FROM citus c))
         UNION ALL
        -- nodes that lack the latest state of a published list; check_setup() reports local changes of the shared
        -- ones
        SELECT a.node, 3, 4, 'list'::text, 'warning'::text, n.list,
               CASE WHEN l.list IS NULL THEN 'the node lacks a published list'
                    WHEN l.epoch < n.epoch THEN 'the node lacks the latest changes of a list'
                    WHEN l.modified THEN 'a list was changed on this node alone'
                    ELSE 'a list has other entries on this node' END,
               CASE WHEN l.modified AND l.epoch = n.epoch THEN 'It has changes that were not published.'
                    WHEN l.epoch = n.epoch THEN format('Compare it with node %s.', n.node)
                    ELSE format('Node %s has epoch %s of it.', n.node, n.epoch) END,
               format('SELECT risk_alert.publish_list(%L) -- on %s', n.list,
                      CASE WHEN l.list IS NULL THEN format('node %s, unless the list was dropped on purpose', n.node)
                           ELSE 'the node whose copy is right' END)
          FROM list_answer a
         CROSS JOIN (SELECT DISTINCT ON (o.list) o.* FROM list o WHERE o.epoch > 0
                      ORDER BY o.list, o.epoch DESC, o.modified, o.node) n
          LEFT JOIN list l ON l.node = a.node AND l.list = n.list
         WHERE l.list IS NULL OR l.epoch < n.epoch OR CASE WHEN l.modified THEN NOT l.shared ELSE l.checksum <> n.checksum END
         UNION ALL
        -- blocks, trust and overrides that have missed a node, or were rolled back on one
        SELECT a.node, 3, 6, 'party_actions'::text, 'error'::text, a.node, 'the node has other blocks, trust or overrides'::text,
               format('It has %s in force, and this server %s.', a.actions -> 'count', h.actions -> 'count'),
               'SELECT * FROM risk_alert.party_actions WHERE state = ''active'' -- compare the nodes, and repeat the call that is right'::text
          FROM action_answer a, action_answer h JOIN own o ON o.name = h.node WHERE a.actions <> h.actions
         UNION ALL
        -- destinations that get the alerts of some nodes only
        SELECT a.node, 3, 5, 'unserved'::text,
               CASE WHEN EXISTS (SELECT FROM epoch e WHERE e.scope = 'cluster' OR e.epoch > 0)
                    THEN 'warning' ELSE 'info' END,
               d.name, 'no sender delivers the alerts of this node to a destination'::text,
               format('It gets those of node %s.', min(o.node)),
               'Run "risk-alert-console deliver" with --check, which says why it does not serve the node.'::text
          FROM sender_answer a, sender_answer o, unnest(o.served) d (name)
         WHERE d.name <> ALL (a.served) GROUP BY a.node, d.name
         UNION ALL
        -- the findings of each node's own check_setup()
        SELECT a.node, 4, c.ordinality, c.finding ->> 'name', c.finding ->> 'level', c.finding ->> 'object',
               c.finding ->> 'description', c.finding ->> 'detail', c.finding ->> 'remediation'
          FROM answer a CROSS JOIN LATERAL jsonb_array_elements(NULLIF(a.said -> 'findings', 'null')) WITH ORDINALITY c (finding)
    )
    SELECT NULLIF(f.node, '') AS node, f.name, f.level, f.object, f.description, f.detail, f.remediation
      FROM finding f
     ORDER BY array_position('{error,warning,info,ok}'::text[], f.level), f.node, f.part, f.number;
COMMENT ON VIEW risk_alert.cluster_health IS
    'the findings of check_setup() on all nodes, and those that only a comparison of the nodes reveals, worst first; '
    'queries the nodes through the caller''s user mappings, and has a row with the reason for each node that does not '
    'answer';
COMMENT ON COLUMN risk_alert.cluster_health.node IS
    'node that the finding is about; NULL for this server if it has no node name';
COMMENT ON COLUMN risk_alert.cluster_health.name IS 'identifier of the finding, for programs';
COMMENT ON COLUMN risk_alert.cluster_health.level IS
    'error (something cannot work), warning (it is degraded), info or ok';
COMMENT ON COLUMN risk_alert.cluster_health.object IS
    'what the finding concerns, such as a node, a setting or a stream';
COMMENT ON COLUMN risk_alert.cluster_health.description IS 'what was found';
COMMENT ON COLUMN risk_alert.cluster_health.detail IS 'further information';
COMMENT ON COLUMN risk_alert.cluster_health.remediation IS 'what to do, on that node unless the text says otherwise';
