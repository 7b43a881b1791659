# Configuration of sql_exporter (github.com/burningalchemist/sql_exporter); doc/monitoring.md says how to set it up.
#
# It serves the same metrics as ../postgres-exporter.yml.  Each query sets its own lock_timeout, so that a migration's
# lock does not hold up the others, whatever the connection string is.  That needs the driver "postgres", not "pgx".

global:
  max_connections: 3

target:
  data_source_name: 'postgres://prometheus@/run/postgresql:5432/postgres'    # user, socket directory, port, database
  collectors: [risk_alert, risk_alert_slow]

collectors:
  - collector_name: risk_alert
    metrics:
      - {metric_name: risk_alert_worker_up, type: gauge, query_ref: risk_alert_worker,
         key_labels: [datname], values: ["up"], help: "1 if the worker runs"}
      - {metric_name: risk_alert_worker_batches_total, type: counter, query_ref: risk_alert_worker,
         key_labels: [datname], values: ["batches_total"], help: "Transactions that the worker has committed"}
      - {metric_name: risk_alert_worker_events_total, type: counter, query_ref: risk_alert_worker,
         key_labels: [datname], values: ["events_total"], help: "Events that the worker has processed"}
      - {metric_name: risk_alert_stream_up, type: gauge, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["up"], help: "1 if events of the stream are processed"}
      - {metric_name: risk_alert_stream_waiting_events, type: gauge, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["waiting_events"], help: "Committed events that are not processed yet"}
      - {metric_name: risk_alert_stream_lag_seconds, type: gauge, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["lag_seconds"], help: "How long the oldest of them has waited"}
      - {metric_name: risk_alert_stream_events_total, type: counter, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["events_total"], help: "Events processed"}
      - {metric_name: risk_alert_stream_alerts_total, type: counter, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["alerts_total"], help: "Alerts raised"}
      - {metric_name: risk_alert_stream_folded_events_total, type: counter, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["folded_events_total"], help: "Events folded into an open alert"}
      - {metric_name: risk_alert_stream_skipped_events_total, type: counter, query_ref: risk_alert_stream,
         key_labels: [datname, stream], values: ["skipped_events_total"], help: "Events that could not be scored"}
      - {metric_name: risk_alert_protection_degraded, type: gauge, query_ref: risk_alert_protection,
         key_labels: [datname, stream], values: ["degraded"], help: "1 if the stream is only partly protected"}
      - {metric_name: risk_alert_protection_off, type: gauge, query_ref: risk_alert_protection,
         key_labels: [datname, stream], values: ["off"], help: "1 if its rows are not scored, or not screened"}
      - {metric_name: risk_alert_delivery_failing, type: gauge, query_ref: risk_alert_delivery,
         key_labels: [datname, destination], values: ["failing"], help: "1 if the destination is failing or disabled"}
      - {metric_name: risk_alert_delivery_pending, type: gauge, query_ref: risk_alert_delivery,
         key_labels: [datname, destination], values: ["pending"], help: "Deliveries that wait in the outbox"}
      - {metric_name: risk_alert_delivery_failed, type: gauge, query_ref: risk_alert_delivery,
         key_labels: [datname, destination], values: ["failed"], help: "Deliveries given up in the last 30 days"}
      - {metric_name: risk_alert_delivery_delivered_total, type: counter, query_ref: risk_alert_delivery,
         key_labels: [datname, destination], values: ["delivered_total"], help: "Deliveries that have succeeded"}
      - {metric_name: risk_alert_delivery_oldest_seconds, type: gauge, query_ref: risk_alert_delivery,
         key_labels: [datname, destination], values: ["oldest_seconds"], help: "Age of the oldest pending delivery"}
      - {metric_name: risk_alert_screen_rows_total, type: counter, query_ref: risk_alert_screen,
         key_labels: [datname, stream], values: ["rows_total"], help: "Rows that were scored before they were stored"}
      - {metric_name: risk_alert_screen_denied_total, type: counter, query_ref: risk_alert_screen,
         key_labels: [datname, stream], values: ["denied_total"], help: "Those of them that were denied"}
      - {metric_name: risk_alert_screen_failed_total, type: counter, query_ref: risk_alert_screen,
         key_labels: [datname, stream], values: ["failed_total"], help: "Those that could not be scored"}
      - {metric_name: risk_alert_screen_seconds_total, type: counter, query_ref: risk_alert_screen,
         key_labels: [datname, stream], values: ["seconds_total"], help: "Time that they took, waiting included"}
      - {metric_name: risk_alert_rule_evaluations_total, type: counter, query_ref: risk_alert_rule,
         key_labels: [datname, stream, rule], values: ["evaluations_total"], help: "Events that it was evaluated for"}
      - {metric_name: risk_alert_rule_fired_total, type: counter, query_ref: risk_alert_rule,
         key_labels: [datname, stream, rule], values: ["fired_total"], help: "Events for which it was true"}
      - {metric_name: risk_alert_rule_errors_total, type: counter, query_ref: risk_alert_rule,
         key_labels: [datname, stream, rule], values: ["errors_total"], help: "Events for which it failed"}
      - {metric_name: risk_alert_rule_seconds_total, type: counter, query_ref: risk_alert_rule,
         key_labels: [datname, stream, rule], values: ["seconds_total"], help: "Time spent on the condition"}
      - {metric_name: risk_alert_rule_suspended, type: gauge, query_ref: risk_alert_rule,
         key_labels: [datname, stream, rule], values: ["suspended"], help: "1 if repeated errors took the rule out of use"}
      - {metric_name: risk_alert_queue_size_bytes, type: gauge, query_ref: risk_alert_queue,
         key_labels: [datname], values: ["size_bytes"], help: "Disk space of the queue"}
      - {metric_name: risk_alert_windows_memory_bytes, type: gauge, query_ref: risk_alert_windows,
         key_labels: [datname, stream], values: ["memory_bytes"], help: "Shared memory that windows take"}
      - {metric_name: risk_alert_windows_rebuilds_total, type: counter, query_ref: risk_alert_windows,
         key_labels: [datname, stream], values: ["rebuilds_total"], help: "Windows read from the table"}
      - {metric_name: risk_alert_windows_evictions_total, type: counter, query_ref: risk_alert_windows,
         key_labels: [datname, stream], values: ["evictions_total"], help: "Windows removed to make room"}
      - {metric_name: risk_alert_coordination_connected, type: gauge, query_ref: risk_alert_coordination,
         key_labels: [], values: ["connected"], help: "0 if there is no session at the coordination service"}
      - {metric_name: risk_alert_coordination_losses_total, type: counter, query_ref: risk_alert_coordination,
         key_labels: [], values: ["losses_total"], help: "Sessions lost, and all locks with them"}
      - {metric_name: risk_alert_advisory_locks, type: gauge, query_ref: risk_alert_advisory,
         key_labels: [state], values: ["locks"], help: "Advisory locks of sessions of this server"}
      - {metric_name: risk_alert_global_transactions, type: gauge, query_ref: risk_alert_global,
         key_labels: [datname, state], values: ["transactions"], help: "Global transactions that are not finished"}
      - {metric_name: risk_alert_global_transactions_oldest_seconds, type: gauge, query_ref: risk_alert_global,
         key_labels: [datname, state], values: ["transactions_oldest_seconds"], help: "Age of the oldest of them"}
      - {metric_name: risk_alert_node_up, type: gauge, query_ref: risk_alert_node,
         key_labels: [datname, node], values: ["up"], help: "0 if the node is known to be away"}
      - {metric_name: risk_alert_node_requests_total, type: counter, query_ref: risk_alert_node,
         key_labels: [datname, node], values: ["requests_total"], help: "Requests to the node that have ended"}
      - {metric_name: risk_alert_node_errors_total, type: counter, query_ref: risk_alert_node,
         key_labels: [datname, node], values: ["errors_total"], help: "Those of them that ended with an error"}
    queries:
      - query_name: risk_alert_worker
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname,
                 count(*) FILTER (WHERE state IN ('running', 'rebuilding')) AS up,
                 COALESCE(sum(batches), 0) AS batches_total,
                 COALESCE(sum(events), 0) AS events_total
            FROM risk_alert.stat_workers WHERE database = current_database()
          HAVING NOT pg_is_in_recovery()
      - query_name: risk_alert_stream
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream,
                 (state IN ('running', 'rebuilding'))::int AS up,
                 queued AS waiting_events,
                 extract(epoch FROM lag) AS lag_seconds,
                 processed AS events_total,
                 alerts AS alerts_total,
                 folded AS folded_events_total,
                 skipped AS skipped_events_total
            FROM risk_alert.stat_streams WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert_protection
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream,
                 (state = 'degraded')::int AS degraded,
                 (state = 'off')::int AS off
            FROM risk_alert.protection WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert_delivery
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, destination,
                 (state <> 'ok')::int AS failing,
                 pending, failed,
                 delivered AS delivered_total,
                 COALESCE(extract(epoch FROM now() - oldest_pending), 0) AS oldest_seconds
            FROM risk_alert.stat_deliveries WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert_screen
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream,
                 screened AS rows_total,
                 denied AS denied_total,
                 failed AS failed_total,
                 mean_time * screened / 1000 AS seconds_total
            FROM risk_alert.stat_screen WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert_rule
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream, rule,
                 evaluated AS evaluations_total,
                 fired AS fired_total,
                 errors AS errors_total,
                 total_time / 1000 AS seconds_total,
                 (suspended_at IS NOT NULL)::int AS suspended
            FROM risk_alert.stat_rules WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert_queue
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname,
                 sum(pg_total_relation_size(oid)) AS size_bytes
            FROM pg_class
           WHERE relnamespace = 'risk_alert'::regnamespace AND relname ~ '^queue_[0-2]$'
          HAVING NOT pg_is_in_recovery()
      - query_name: risk_alert_windows
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream,
                 sum(memory) AS memory_bytes,
                 sum(rebuilds) AS rebuilds_total,
                 sum(evictions) AS evictions_total
            FROM risk_alert.stat_features WHERE NOT pg_is_in_recovery() GROUP BY stream
      - query_name: risk_alert_coordination
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT (state IN ('connected', 'none'))::int AS connected,
                 losses AS losses_total
            FROM risk_alert.stat_coordination
      - query_name: risk_alert_advisory
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT s.state, count(l.key) AS locks
            FROM (VALUES ('held'), ('waiting')) s (state)
            LEFT JOIN risk_alert.advisory_locks l
                   ON l.pid IS NOT NULL AND l.granted = (s.state = 'held')
           GROUP BY s.state
      - query_name: risk_alert_global
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, s.state, count(t.gid) AS transactions,
                 COALESCE(extract(epoch FROM max(t.age)), 0) AS transactions_oldest_seconds
            FROM (VALUES ('in doubt'), ('in progress'), ('committed')) s (state)
            LEFT JOIN risk_alert.global_transactions t USING (state)
           WHERE NOT pg_is_in_recovery()
           GROUP BY s.state
      - query_name: risk_alert_node
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, n.name AS node,
                 (n.live OR c.state <> 'connected')::int AS up,
                 COALESCE(s.requests, 0) AS requests_total,
                 COALESCE(s.errors, 0) AS errors_total
            FROM risk_alert.nodes n
           CROSS JOIN risk_alert.stat_coordination c
            LEFT JOIN risk_alert.stat_nodes s USING (name)
           WHERE NOT pg_is_in_recovery()

  - collector_name: risk_alert_slow
    min_interval: 1m
    metrics:
      - {metric_name: risk_alert_open_alerts, type: gauge, query_ref: risk_alert_open,
         key_labels: [datname, stream, severity], values: ["alerts"], help: "Alerts that are not resolved"}
      - {metric_name: risk_alert_open_alerts_over_hour, type: gauge, query_ref: risk_alert_open,
         key_labels: [datname, stream, severity], values: ["alerts_over_hour"], help: "Those of them that are older than an hour"}
      - {metric_name: risk_alert_open_alerts_over_day, type: gauge, query_ref: risk_alert_open,
         key_labels: [datname, stream, severity], values: ["alerts_over_day"], help: "Those of them that are older than a day"}
      - {metric_name: risk_alert_open_alerts_oldest_seconds, type: gauge, query_ref: risk_alert_open,
         key_labels: [datname, stream, severity], values: ["alerts_oldest_seconds"], help: "Age of the oldest of them"}
      - {metric_name: risk_alert_findings, type: gauge, query_ref: risk_alert,
         key_labels: [datname, level], values: ["findings"], help: "Findings of check_setup()"}
    queries:
      - query_name: risk_alert_open
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, stream, severity,
                 open AS alerts,
                 over_hour AS alerts_over_hour,
                 over_day AS alerts_over_day,
                 extract(epoch FROM oldest) AS alerts_oldest_seconds
            FROM risk_alert.stat_alerts WHERE NOT pg_is_in_recovery()
      - query_name: risk_alert
        no_prepared_statement: true
        query: |
          SET LOCAL lock_timeout = '1s';
          SELECT current_database() AS datname, l.level, count(f.name) AS findings
            FROM (VALUES ('error'), ('warning')) l (level)
            LEFT JOIN risk_alert.check_setup() f USING (level)
           GROUP BY l.level
