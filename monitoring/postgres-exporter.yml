# Queries for Debian's prometheus-postgres-exporter; doc/monitoring.md says how to set it up.
#
# A metric has the name of its query and of its column.  A standby serves few of them: what concerns
# the server itself.  The queries of sql-exporter.yml are the same.

risk_alert_worker:
  query: |
    SELECT current_database() AS datname,
           count(*) FILTER (WHERE state IN ('running', 'rebuilding')) AS up,
           COALESCE(sum(batches), 0) AS batches_total,
           COALESCE(sum(events), 0) AS events_total
      FROM risk_alert.stat_workers WHERE database = current_database()
    HAVING NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - up: {usage: GAUGE, description: "1 if the worker runs"}
    - batches_total: {usage: COUNTER, description: "Transactions that the worker has committed"}
    - events_total: {usage: COUNTER, description: "Events that the worker has processed"}

risk_alert_stream:
  query: |
    SELECT current_database() AS datname, stream,
           (state IN ('running', 'rebuilding'))::int AS up,
           queued AS waiting_events,
           extract(epoch FROM lag) AS lag_seconds,
           processed AS events_total,
           alerts AS alerts_total,
           folded AS folded_events_total,
           skipped AS skipped_events_total
      FROM risk_alert.stat_streams WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - up: {usage: GAUGE, description: "1 if events of the stream are processed"}
    - waiting_events: {usage: GAUGE, description: "Committed events that are not processed yet"}
    - lag_seconds: {usage: GAUGE, description: "How long the oldest of them has waited"}
    - events_total: {usage: COUNTER, description: "Events processed"}
    - alerts_total: {usage: COUNTER, description: "Alerts raised"}
    - folded_events_total: {usage: COUNTER, description: "Events folded into an open alert"}
    - skipped_events_total: {usage: COUNTER, description: "Events that could not be scored"}

risk_alert_protection:
  query: |
    SELECT current_database() AS datname, stream,
           (state = 'degraded')::int AS degraded,
           (state = 'off')::int AS off
      FROM risk_alert.protection WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - degraded: {usage: GAUGE, description: "1 if the stream is only partly protected"}
    - "off": {usage: GAUGE, description: "1 if its rows are not scored, or not screened"}

risk_alert_delivery:
  query: |
    SELECT current_database() AS datname, destination,
           (state <> 'ok')::int AS failing,
           pending, failed,
           delivered AS delivered_total,
           COALESCE(extract(epoch FROM now() - oldest_pending), 0) AS oldest_seconds
      FROM risk_alert.stat_deliveries WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - destination: {usage: LABEL, description: "Destination"}
    - failing: {usage: GAUGE, description: "1 if the destination is failing or disabled"}
    - pending: {usage: GAUGE, description: "Deliveries that wait in the outbox"}
    - failed: {usage: GAUGE, description: "Deliveries given up in the last 30 days"}
    - delivered_total: {usage: COUNTER, description: "Deliveries that have succeeded"}
    - oldest_seconds: {usage: GAUGE, description: "Age of the oldest pending delivery"}

risk_alert_screen:
  query: |
    SELECT current_database() AS datname, stream,
           screened AS rows_total,
           denied AS denied_total,
           failed AS failed_total,
           mean_time * screened / 1000 AS seconds_total
      FROM risk_alert.stat_screen WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - rows_total: {usage: COUNTER, description: "Rows that were scored before they were stored"}
    - denied_total: {usage: COUNTER, description: "Those of them that were denied"}
    - failed_total: {usage: COUNTER, description: "Those that could not be scored"}
    - seconds_total: {usage: COUNTER, description: "Time that they took, waiting included"}

risk_alert_rule:
  query: |
    SELECT current_database() AS datname, stream, rule,
           evaluated AS evaluations_total,
           fired AS fired_total,
           errors AS errors_total,
           total_time / 1000 AS seconds_total,
           (suspended_at IS NOT NULL)::int AS suspended
      FROM risk_alert.stat_rules WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - rule: {usage: LABEL, description: "Rule"}
    - evaluations_total: {usage: COUNTER, description: "Events that it was evaluated for"}
    - fired_total: {usage: COUNTER, description: "Events for which it was true"}
    - errors_total: {usage: COUNTER, description: "Events for which it failed"}
    - seconds_total: {usage: COUNTER, description: "Time spent on the condition"}
    - suspended: {usage: GAUGE, description: "1 if repeated errors took the rule out of use"}

risk_alert_open:
  cache_seconds: 60
  query: |
    SELECT current_database() AS datname, stream, severity,
           open AS alerts,
           over_hour AS alerts_over_hour,
           over_day AS alerts_over_day,
           extract(epoch FROM oldest) AS alerts_oldest_seconds
      FROM risk_alert.stat_alerts WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - severity: {usage: LABEL, description: "low, medium, high or critical"}
    - alerts: {usage: GAUGE, description: "Alerts that are not resolved"}
    - alerts_over_hour: {usage: GAUGE, description: "Those of them that are older than an hour"}
    - alerts_over_day: {usage: GAUGE, description: "Those of them that are older than a day"}
    - alerts_oldest_seconds: {usage: GAUGE, description: "Age of the oldest of them"}

risk_alert_queue:
  query: |
    SELECT current_database() AS datname,
           sum(pg_total_relation_size(oid)) AS size_bytes
      FROM pg_class
     WHERE relnamespace = 'risk_alert'::regnamespace AND relname ~ '^queue_[0-2]$'
    HAVING NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - size_bytes: {usage: GAUGE, description: "Disk space of the queue"}

risk_alert_windows:
  query: |
    SELECT current_database() AS datname, stream,
           sum(memory) AS memory_bytes,
           sum(rebuilds) AS rebuilds_total,
           sum(evictions) AS evictions_total
      FROM risk_alert.stat_features WHERE NOT pg_is_in_recovery() GROUP BY stream
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - stream: {usage: LABEL, description: "Stream"}
    - memory_bytes: {usage: GAUGE, description: "Shared memory that windows take"}
    - rebuilds_total: {usage: COUNTER, description: "Windows read from the table"}
    - evictions_total: {usage: COUNTER, description: "Windows removed to make room"}

risk_alert_coordination:
  query: |
    SELECT (state IN ('connected', 'none'))::int AS connected,
           losses AS losses_total
      FROM risk_alert.stat_coordination
  metrics:
    - connected: {usage: GAUGE, description: "0 if there is no session at the coordination service"}
    - losses_total: {usage: COUNTER, description: "Sessions lost, and all locks with them"}

risk_alert_advisory:
  query: |
    SELECT s.state, count(l.key) AS locks
      FROM (VALUES ('held'), ('waiting')) s (state)
      LEFT JOIN risk_alert.advisory_locks l
             ON l.pid IS NOT NULL AND l.granted = (s.state = 'held')
     GROUP BY s.state
  metrics:
    - state: {usage: LABEL, description: "held or waiting"}
    - locks: {usage: GAUGE, description: "Advisory locks of sessions of this server"}

risk_alert_global:
  query: |
    SELECT current_database() AS datname, s.state, count(t.gid) AS transactions,
           COALESCE(extract(epoch FROM max(t.age)), 0) AS transactions_oldest_seconds
      FROM (VALUES ('in doubt'), ('in progress'), ('committed')) s (state)
      LEFT JOIN risk_alert.global_transactions t USING (state)
     WHERE NOT pg_is_in_recovery()
     GROUP BY s.state
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - state: {usage: LABEL, description: "in doubt, in progress or committed"}
    - transactions: {usage: GAUGE, description: "Global transactions that are not finished"}
    - transactions_oldest_seconds: {usage: GAUGE, description: "Age of the oldest of them"}

risk_alert_node:
  query: |
    SELECT current_database() AS datname, n.name AS node,
           (n.live OR c.state <> 'connected')::int AS up,
           COALESCE(s.requests, 0) AS requests_total,
           COALESCE(s.errors, 0) AS errors_total
      FROM risk_alert.nodes n
     CROSS JOIN risk_alert.stat_coordination c
      LEFT JOIN risk_alert.stat_nodes s USING (name)
     WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - node: {usage: LABEL, description: "Node"}
    - up: {usage: GAUGE, description: "0 if the node is known to be away"}
    - requests_total: {usage: COUNTER, description: "Requests to the node that have ended"}
    - errors_total: {usage: COUNTER, description: "Those of them that ended with an error"}

risk_alert:
  cache_seconds: 60
  query: |
    SELECT current_database() AS datname, l.level, count(f.name) AS findings
      FROM (VALUES ('error'), ('warning')) l (level)
      LEFT JOIN risk_alert.check_setup() f USING (level)
     GROUP BY l.level
  metrics:
    - datname: {usage: LABEL, description: "Database"}
    - level: {usage: LABEL, description: "error or warning"}
    - findings: {usage: GAUGE, description: "Findings of check_setup()"}
