-- The overview.  Its period begins on `first_day`; the days from `before` to there are the period that it is
-- compared with.  The rows without a day have the totals of the two periods.

-- route: read daily_alerts(stream, before, first_day, to_time)
SELECT day >= $3::date AS current, day::date, sum(alerts) AS alerts, sum(unresolved) AS unresolved,
       sum(true_positives) AS true_positives, sum(false_positives) AS false_positives,
       sum(amount_confirmed) AS amount_confirmed, sum(on_time) AS on_time, sum(late) AS late
FROM risk_alert.daily_alerts($1, $2, $4)
GROUP BY 1, ROLLUP (2) ORDER BY 1, 2;

-- route: slow daily_frauds(stream, before, first_day, to_time)
SELECT day >= $3::date AS current, day::date, sum(frauds) AS frauds, sum(caught) AS caught,
       sum(amount_caught) AS amount_caught, sum(amount_missed) AS amount_missed
FROM risk_alert.daily_frauds($1, $2, $4)
GROUP BY 1, ROLLUP (2) ORDER BY 1, 2;

-- route: read analyst_activity(stream, from_time, to_time)
SELECT * FROM risk_alert.analyst_activity($1, $2, $3) ORDER BY resolved DESC, analyst;

-- The sum of all nodes, with Wilson's interval as in missed_estimate()
-- route: read missed_estimate(stream, from_time, to_time)
SELECT sampled, resolved, missed, round(missed / n, 6) AS share,
       round((missed + z * z / 2 - half) / (n + z * z), 6) AS at_least,
       round((missed + z * z / 2 + half) / (n + z * z), 6) AS at_most
FROM (SELECT sum(sampled) AS sampled, sum(resolved) AS resolved, sum(missed) AS missed,
             NULLIF(sum(resolved), 0) AS n, 1.959963984540054 AS z
      FROM risk_alert.on_all_nodes(format(
               'SELECT m.* FROM risk_alert.streams s, risk_alert.missed_estimate(s.stream, %L, %L) m
                WHERE s.stream = %L',
               to_jsonb($2::timestamptz) #>> '{}', to_jsonb($3::timestamptz) #>> '{}', $1::text)),
           jsonb_to_record(result) m (sampled bigint, resolved bigint, missed bigint)) t,
     LATERAL (SELECT z * sqrt(missed * (n - missed) / n + z * z / 4) AS half) h;

-- Refused attempts, and payments that were denied while they waited.  `unpriced` counts the attempts without an amount.
-- route: read stopped(stream, before, first_day, to_time)
SELECT p.current, NULL::date AS day,
       COALESCE(sum(refused), 0) AS refused, COALESCE(sum(unpriced), 0) AS unpriced,
       COALESCE(sum(amount_refused), 0) AS amount_refused,
       COALESCE(sum(denied), 0) AS denied, COALESCE(sum(amount_denied), 0) AS amount_denied
FROM risk_alert.on_all_nodes(format(
         $$SELECT at >= %3$L AS current, count(*) FILTER (WHERE refused) AS refused,
                  count(*) FILTER (WHERE refused AND amount IS NULL) AS unpriced,
                  sum(amount) FILTER (WHERE refused) AS amount_refused,
                  count(*) FILTER (WHERE NOT refused) AS denied, sum(amount) FILTER (WHERE NOT refused) AS amount_denied
           FROM (SELECT stream, r.refused_at, true, substring(r.event ->> s.amount, '^-?[0-9.]+(?:e[-+][0-9]+)?$')::numeric
                 FROM risk_alert.refused_events r JOIN risk_alert.streams s USING (stream)
                 UNION ALL
                 SELECT stream, decided_at, false, event_amount FROM risk_alert.reviews WHERE state = 'denied'
                ) e (stream, at, refused, amount)
           WHERE stream = %1$L AND at >= %2$L AND at < %4$L GROUP BY 1$$,
         $1::text, to_jsonb($2::timestamptz) #>> '{}', to_jsonb($3::timestamptz) #>> '{}',
         to_jsonb($4::timestamptz) #>> '{}'))
CROSS JOIN jsonb_to_record(result) n (current bool, refused bigint, unpriced bigint, amount_refused numeric,
                                      denied bigint, amount_denied numeric)
RIGHT JOIN (VALUES (false), (true)) p (current) USING (current)
GROUP BY 1 ORDER BY 1;

-- route: read backlog(stream)
SELECT sum(open) AS open, sum(over_hour) AS over_hour, sum(over_day) AS over_day, max(oldest) AS oldest,
       sum(waiting) AS waiting, sum(amount_waiting) AS amount_waiting
FROM risk_alert.on_all_nodes(format(
         $$SELECT * FROM (SELECT sum(open) AS open, sum(over_hour) AS over_hour, sum(over_day) AS over_day,
                                 max(oldest) AS oldest
                          FROM risk_alert.stat_alerts WHERE stream = %1$L) a,
                         (SELECT count(*) AS waiting, sum(event_amount) AS amount_waiting
                          FROM risk_alert.reviews WHERE stream = %1$L AND state = 'waiting') w$$, $1::text)),
     jsonb_to_record(result) n (open bigint, over_hour bigint, over_day bigint, oldest interval, waiting bigint,
                                amount_waiting numeric);
