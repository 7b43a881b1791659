-- The overview, of one stream or with a NULL `stream` of all.  The rows without a day have the totals of the period.

-- route: slow figures(stream, from_time, to_time, by_day)
SELECT * FROM risk_alert.figures($1, $2, $3, by_day => $4);

-- route: read daily_alerts(stream, from_time, to_time)
SELECT day, sum(alerts) AS alerts, sum(unresolved) AS unresolved, sum(true_positives) AS true_positives,
       sum(false_positives) AS false_positives, sum(on_time) AS on_time, sum(late) AS late
FROM risk_alert.daily_alerts($1, $2, $3) GROUP BY ROLLUP (day) ORDER BY day NULLS FIRST;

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

-- route: read backlog(stream)
SELECT sum(open) AS open, sum(over_hour) AS over_hour, sum(over_day) AS over_day, max(oldest) AS oldest,
       sum(waiting) AS waiting
FROM risk_alert.on_all_nodes(format(
         $$SELECT * FROM (SELECT sum(open) AS open, sum(over_hour) AS over_hour, sum(over_day) AS over_day,
                                 max(oldest) AS oldest
                          FROM risk_alert.stat_alerts WHERE (stream = %1$L) IS NOT FALSE) a,
                         (SELECT count(*) AS waiting FROM risk_alert.reviews
                          WHERE (stream = %1$L) IS NOT FALSE AND state = 'waiting') w$$, $1::text)),
     jsonb_to_record(result) n (open bigint, over_hour bigint, over_day bigint, oldest interval, waiting bigint);
