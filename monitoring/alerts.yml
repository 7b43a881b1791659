# Alert rules for Prometheus, over the metrics of any of the exporters in this folder.
#
# severity is critical where fraud may go unnoticed, or payments may be held up; warning where
# somebody should look on the same day.  Adapt the limits: they are in the expressions.

groups:
  - name: risk_alert
    rules:
      - alert: RiskAlertProtectionOff
        expr: risk_alert_protection_off == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Rows of stream {{ $labels.stream }} are not scored, or not screened'
          description: >-
            SELECT * FROM risk_alert.protection says why, and what to do. See
            doc/monitoring.md#causes

      - alert: RiskAlertProtectionDegraded
        expr: risk_alert_protection_degraded == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Stream {{ $labels.stream }} is only partly protected'
          description: >-
            SELECT * FROM risk_alert.protection says why, and what to do. See
            doc/monitoring.md#causes

      - alert: RiskAlertWorkerDown
        expr: risk_alert_worker_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'No event of database {{ $labels.datname }} is scored'
          description: >-
            Its worker does not run; events wait, and none is lost. Run SELECT * FROM
            risk_alert.check_setup() there: it says why, and what to do. See
            doc/server.md#processes

      - alert: RiskAlertStreamStopped
        expr: risk_alert_stream_up == 0 and on (instance, datname) risk_alert_worker_up == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Events of stream {{ $labels.stream }} are not scored'
          description: >-
            The column state of risk_alert.stat_streams says what holds them up: a lock on the
            table, a right that its owner lacks, a disabled trigger. risk_alert.check_setup() has
            the statement that helps. See doc/monitoring.md#state-of-a-stream

      - alert: RiskAlertBehind
        expr: risk_alert_stream_lag_seconds > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Alerts of stream {{ $labels.stream }} are late by {{ $value | humanizeDuration }}
          description: >-
            Events arrive faster than they are scored. risk_alert.check_setup() tells of features
            without an index and of too little memory; total_time in risk_alert.stat_rules shows
            slow rules. See doc/monitoring.md#lag

      - alert: RiskAlertQueueGrowing
        expr: >-
          risk_alert_queue_size_bytes > 1e9
          and delta(risk_alert_queue_size_bytes[30m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The queue of database {{ $labels.datname }} has {{ $value | humanize1024 }}B and grows
          description: >-
            A transaction that stays open, or a stream that is held up, keeps it from being emptied.
            risk_alert.check_setup() names it. See doc/operations.md#the-event-queue

      - alert: RiskAlertEventsSkipped
        expr: increase(risk_alert_stream_skipped_events_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Events of stream {{ $labels.stream }} could not be scored'
          description: >-
            The column last_skip of risk_alert.stat_streams says why. They are not scored later:
            look at these rows yourself. See doc/server.md#processes

      - alert: RiskAlertRuleSuspended
        expr: risk_alert_rule_suspended == 1
        labels: {severity: critical}
        annotations:
          summary: 'Rule {{ $labels.rule }} of stream {{ $labels.stream }} is out of use'
          description: >-
            It failed again and again; risk_alert.stat_rules has the error. Correct the condition
            with risk_alert.alter_rule(), which puts the rule back into use. See
            doc/rules.md#mistakes

      - alert: RiskAlertRuleFails
        expr: increase(risk_alert_rule_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Rule {{ $labels.rule }} of stream {{ $labels.stream }} fails for some events'
          description: >-
            It does not fire for them. risk_alert.failed_evaluations has the events and the error.
            See doc/rules.md#mistakes

      - alert: RiskAlertScreeningFails
        expr: increase(risk_alert_screen_failed_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Rows of stream {{ $labels.stream }} could not be scored before they were stored'
          description: >-
            They have passed or were refused, as the trigger says. The column last_error of
            risk_alert.stat_screen says why. See doc/screening.md#when-a-row-cannot-be-scored

      - alert: RiskAlertDeniesMore
        expr: >-
          increase(risk_alert_screen_denied_total[15m]) > 50
          and increase(risk_alert_screen_denied_total[15m])
              / increase(risk_alert_screen_rows_total[15m])
              > 3 * increase(risk_alert_screen_denied_total[1d])
                / increase(risk_alert_screen_rows_total[1d])
        labels: {severity: critical}
        annotations:
          summary: >-
            Screening denies more than three times as many rows of stream {{ $labels.stream }} as
            usual
          description: >-
            It is an attack, or a rule that is wrong. risk_alert.refused_events shows which rules
            deny whom. See doc/screening.md#a-rule-that-denies-too-much

      - alert: RiskAlertOpenForADay
        expr: risk_alert_open_alerts_over_day{severity=~"critical|high"} > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} alerts of severity {{ $labels.severity }} are older than a day'
          description: >-
            Nobody has resolved these alerts of stream {{ $labels.stream }}: SELECT * FROM
            risk_alert.open_alerts. See doc/alerts.md#work-on-alerts

      - alert: RiskAlertTransactionInDoubt
        expr: risk_alert_global_transactions_oldest_seconds{state="in doubt"} > 300
        labels: {severity: critical}
        annotations:
          summary: 'A global transaction is undecided since {{ $value | humanizeDuration }}'
          description: >-
            Its rows stay locked in database {{ $labels.datname }}. risk_alert.global_transactions
            names its coordinator: bring that node back. Do not use ROLLBACK PREPARED. See
            doc/transactions.md#branches-that-stay-prepared

      - alert: RiskAlertNodeUnreachable
        expr: >-
          risk_alert_node_up == 0
          or (increase(risk_alert_node_errors_total[5m]) > 0
              and increase(risk_alert_node_errors_total[5m])
                  >= increase(risk_alert_node_requests_total[5m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node }} does not answer {{ $labels.instance }}'
          description: >-
            It has left the cluster, or each request to it fails. Run SELECT * FROM
            risk_alert.check_node('{{ $labels.node }}'). See doc/cluster.md#what-an-operator-does

      - alert: RiskAlertCoordinationLost
        expr: risk_alert_coordination_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no session at the coordination service'
          description: >-
            Its advisory locks end with their lease, and new ones wait. The column last_error of
            risk_alert.stat_coordination says why. See doc/cluster.md#what-an-operator-does

      - alert: RiskAlertFinding
        expr: risk_alert_findings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            check_setup() has {{ $value }} findings of level {{ $labels.level }} in database
            {{ $labels.datname }}
          description: >-
            SELECT * FROM risk_alert.check_setup() says what is wrong, and column remediation how to
            put it right. See doc/monitoring.md

      # all servers are silent, or one in a job whose other servers have our metrics
      - alert: RiskAlertNoMetrics
        expr: >-
          absent(risk_alert_worker_up)
          or ((up == 0 or pg_up == 0 or pg_exporter_last_scrape_error == 1)
              and on (job) risk_alert_worker_up)
          or sql_exporter_last_scrape_failed{sql_job=~"risk_alert.*"} == 1
          or increase(scrape_errors_total{collector=~"risk_alert.*"}[3m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'There are no figures of risk_alert from {{ or $labels.instance "any server" }}'
          description: >-
            Without them none of these alerts can fire. Does the server run, and the exporter? The
            exporter's log says why a query fails. See doc/monitoring.md#prometheus
