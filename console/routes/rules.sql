-- The rules of a stream, their quality and their versions.

-- route: read rules(stream)
SELECT r.*, s.version FROM risk_alert.rules r JOIN risk_alert.streams s USING (stream) WHERE stream = $1
ORDER BY array_position('{active,shadow,draft,retired}', status), rule;

-- route: read features(stream)
SELECT * FROM risk_alert.features WHERE stream = $1 ORDER BY feature;

-- Other nodes need not have the stream, so these take its name from their view.
-- route: read rule_quality(stream, days)
SELECT rule, (array_agg(status ORDER BY n.ordinality))[1] AS status, sum(fired) AS fired, sum(alerts) AS alerts,
       sum(true_positives) AS true_positives, sum(false_positives) AS false_positives,
       sum(inconclusive) AS inconclusive, sum(open) AS open,
       round(sum(true_positives) / NULLIF(sum(true_positives + false_positives), 0), 4) AS precision,
       sum(amount_caught) AS amount_caught
FROM risk_alert.on_all_nodes(format(
         'SELECT q.* FROM risk_alert.streams s, risk_alert.rule_quality(s.stream, %L) q WHERE s.stream = %L',
         to_jsonb((current_date + 1 - $2::int)::timestamptz) #>> '{}', $1::text)) WITH ORDINALITY n,
     jsonb_to_record(result) q (rule text, status text, fired bigint, alerts bigint, true_positives bigint,
                                false_positives bigint, inconclusive bigint, open bigint, amount_caught numeric)
GROUP BY rule ORDER BY rule;

-- route: read rule_firings(stream, days)
SELECT rule, hour::date AS day, sum(fired) AS fired
FROM risk_alert.on_all_nodes(format('SELECT * FROM risk_alert_internal._rule_firings WHERE stream = %L AND hour >= %L',
                                    $1::text, to_jsonb((current_date + 1 - $2::int)::timestamptz) #>> '{}')),
     jsonb_populate_record(NULL::risk_alert_internal._rule_firings, result)
GROUP BY 1, 2 ORDER BY 1, 2;

-- route: slow rule_overlap(stream, days)
WITH part AS (
    SELECT node, o.*
    FROM risk_alert.on_all_nodes(format(
             'SELECT o.*, q.alerts AS total FROM risk_alert.streams s, risk_alert.rule_overlap(s.stream, %1$L) o
              JOIN risk_alert.rule_quality(s.stream, %1$L) q USING (rule) WHERE s.stream = %2$L',
             to_jsonb((current_date + 1 - $2::int)::timestamptz) #>> '{}', $1::text)),
         jsonb_to_record(result) o (rule text, other_rule text, alerts bigint, total bigint))
SELECT rule, other_rule, sum(alerts) AS alerts,
       round(sum(alerts) / (SELECT sum(total) FROM part t WHERE t.rule = p.rule AND t.other_rule IS NULL), 4) AS share
FROM part p GROUP BY 1, 2 ORDER BY 1, 2 NULLS FIRST;

-- route: read alarms(stream)
SELECT * FROM risk_alert.alarms WHERE stream = $1 ORDER BY breached_at, rule, column_name, list;

-- route: read versions(stream)
SELECT version, made_at, made_at::date AS day, made_by, features, rules FROM risk_alert.rule_set_history
WHERE stream = $1 ORDER BY version DESC LIMIT 200;

-- route: read version_diff(stream, from_version, to_version)
SELECT * FROM risk_alert.rule_set_diff($1, $2, $3);

-- route: slow plan_restore(stream, version)
SELECT p.*, s.version AS seen
FROM risk_alert.streams s, risk_alert_internal._plan_rules(s.stream, NULL, current_setting('search_path'), $2::bigint) p
WHERE s.stream = $1;

-- The dialog has shown the differences from version "seen", so this route and the next may remove a limit or a sanctions check.
-- route: write restore_version(stream, version, seen)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.restore_rule_set(%L, %L, seen => %L)',
                                       $1::text, $2::bigint, $3::bigint)) AS version;

-- route: write propose_version(stream, version, note, seen)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.propose_changes(%L, %L, %L)', $1::text,
         format('SELECT risk_alert.restore_rule_set(%L, %L, seen => %L)', $1::text, $2::bigint, $4::bigint),
         $3::text)) AS proposal_id;

-- route: write publish_rules(stream)
SELECT risk_alert.publish_cluster($1) AS epoch;
