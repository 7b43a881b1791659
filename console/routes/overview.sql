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

-- route: read missed_estimate(stream, from_time, to_time)
SELECT * FROM risk_alert.missed_estimate($1, $2, $3);
