# Jobs for Debian's prometheus-sql-exporter; doc/monitoring.md says how to set it up.
#
# The queries are those of postgres-exporter.yml.  This exporter puts the name of the column into a
# label; relabelling in Prometheus makes the same metrics of it.

jobs:
  - name: risk_alert
    interval: 15s
    connections: &connections ['postgres:///postgres']    # the database
    queries:
      - name: risk_alert_worker
        help: worker of the database
        labels: [datname]
        values: [up, batches_total, events_total]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname,
                 count(*) FILTER (WHERE state IN ('running', 'rebuilding')) AS up,
                 COALESCE(sum(batches), 0) AS batches_total,
                 COALESCE(sum(events), 0) AS events_total
            FROM risk_alert.stat_workers WHERE database = current_database()
          HAVING NOT pg_is_in_recovery()
      - name: risk_alert_stream
        help: streams
        labels: [datname, stream]
        values: [up, waiting_events, lag_seconds, events_total, alerts_total,
                 folded_events_total, skipped_events_total]
        allow_zero_rows: true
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
      - name: risk_alert_protection
        help: protection of streams
        labels: [datname, stream]
        values: [degraded, "off"]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, stream,
                 (state = 'degraded')::int AS degraded,
                 (state = 'off')::int AS off
            FROM risk_alert.protection WHERE NOT pg_is_in_recovery()
      - name: risk_alert_delivery
        help: delivery of alerts
        labels: [datname, destination]
        values: [failing, pending, failed, delivered_total, oldest_seconds]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, destination,
                 (state <> 'ok')::int AS failing,
                 pending, failed,
                 delivered AS delivered_total,
                 COALESCE(extract(epoch FROM now() - oldest_pending), 0) AS oldest_seconds
            FROM risk_alert.stat_deliveries WHERE NOT pg_is_in_recovery()
      - name: risk_alert_screen
        help: screening
        labels: [datname, stream]
        values: [rows_total, denied_total, failed_total, seconds_total]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, stream,
                 screened AS rows_total,
                 denied AS denied_total,
                 failed AS failed_total,
                 mean_time * screened / 1000 AS seconds_total
            FROM risk_alert.stat_screen WHERE NOT pg_is_in_recovery()
      - name: risk_alert_rule
        help: rules
        labels: [datname, stream, rule]
        values: [evaluations_total, fired_total, errors_total, seconds_total, suspended]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, stream, rule,
                 evaluated AS evaluations_total,
                 fired AS fired_total,
                 errors AS errors_total,
                 total_time / 1000 AS seconds_total,
                 (suspended_at IS NOT NULL)::int AS suspended
            FROM risk_alert.stat_rules WHERE NOT pg_is_in_recovery()
      - name: risk_alert_queue
        help: queue of events
        labels: [datname]
        values: [size_bytes]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname,
                 sum(pg_total_relation_size(oid)) AS size_bytes
            FROM pg_class
           WHERE relnamespace = 'risk_alert'::regnamespace AND relname ~ '^queue_[0-2]$'
          HAVING NOT pg_is_in_recovery()
      - name: risk_alert_windows
        help: windows of features in memory
        labels: [datname, stream]
        values: [memory_bytes, rebuilds_total, evictions_total]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, stream,
                 sum(memory) AS memory_bytes,
                 sum(rebuilds) AS rebuilds_total,
                 sum(evictions) AS evictions_total
            FROM risk_alert.stat_features WHERE NOT pg_is_in_recovery() GROUP BY stream
      - name: risk_alert_coordination
        help: session at the coordination service
        labels: []
        values: [connected, losses_total]
        allow_zero_rows: true
        query: |
          SELECT (state IN ('connected', 'none'))::int AS connected,
                 losses AS losses_total
            FROM risk_alert.stat_coordination
      - name: risk_alert_advisory
        help: advisory locks
        labels: [state]
        values: [locks]
        allow_zero_rows: true
        query: |
          SELECT s.state, count(l.key) AS locks
            FROM (VALUES ('held'), ('waiting')) s (state)
            LEFT JOIN risk_alert.advisory_locks l
                   ON l.pid IS NOT NULL AND l.granted = (s.state = 'held')
           GROUP BY s.state
      - name: risk_alert_global
        help: global transactions
        labels: [datname, state]
        values: [transactions, transactions_oldest_seconds]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, s.state, count(t.gid) AS transactions,
                 COALESCE(extract(epoch FROM max(t.age)), 0) AS transactions_oldest_seconds
            FROM (VALUES ('in doubt'), ('in progress'), ('committed')) s (state)
            LEFT JOIN risk_alert.global_transactions t USING (state)
           WHERE NOT pg_is_in_recovery()
           GROUP BY s.state
      - name: risk_alert_node
        help: nodes of the cluster
        labels: [datname, node]
        values: [up, requests_total, errors_total]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, n.name AS node,
                 (n.live OR c.state <> 'connected')::int AS up,
                 COALESCE(s.requests, 0) AS requests_total,
                 COALESCE(s.errors, 0) AS errors_total
            FROM risk_alert.nodes n
           CROSS JOIN risk_alert.stat_coordination c
            LEFT JOIN risk_alert.stat_nodes s USING (name)
           WHERE NOT pg_is_in_recovery()

  # what takes longer: once a minute
  - name: risk_alert_slow
    interval: 1m
    connections: *connections
    queries:
      - name: risk_alert_open
        help: alerts that are not resolved
        labels: [datname, stream, severity]
        values: [alerts, alerts_over_hour, alerts_over_day, alerts_oldest_seconds]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, stream, severity,
                 open AS alerts,
                 over_hour AS alerts_over_hour,
                 over_day AS alerts_over_day,
                 extract(epoch FROM oldest) AS alerts_oldest_seconds
            FROM risk_alert.stat_alerts WHERE NOT pg_is_in_recovery()
      - name: risk_alert
        help: findings of check_setup()
        labels: [datname, level]
        values: [findings]
        allow_zero_rows: true
        query: |
          SELECT current_database() AS datname, l.level, count(f.name) AS findings
            FROM (VALUES ('error'), ('warning')) l (level)
            LEFT JOIN risk_alert.check_setup() f USING (level)
           GROUP BY l.level
