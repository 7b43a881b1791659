-- The rules of a stream, their quality and their versions.

-- route: read rules(stream)
SELECT * FROM risk_alert.rules WHERE stream = $1
ORDER BY array_position('{active,shadow,draft,retired}', status), rule;

-- route: read features(stream)
SELECT * FROM risk_alert.features WHERE stream = $1 ORDER BY feature;

-- route: read rule_quality(stream, days)
SELECT * FROM risk_alert.rule_quality($1, from_time => current_date + 1 - $2::int);

-- route: read rule_firings(stream, days)
SELECT rule, hour::date AS day, sum(fired) AS fired FROM risk_alert.rule_firings
WHERE stream = $1 AND hour >= current_date + 1 - $2::int
GROUP BY 1, 2 ORDER BY 1, 2;

-- route: slow rule_overlap(stream, days)
SELECT * FROM risk_alert.rule_overlap($1, from_time => current_date + 1 - $2::int);

-- route: read alarms(stream)
SELECT * FROM risk_alert.alarms WHERE stream = $1 ORDER BY breached_at, rule, column_name, list;

-- route: read versions(stream)
SELECT version, made_at, made_at::date AS day, made_by, features, rules FROM risk_alert.rule_set_history
WHERE stream = $1 ORDER BY version DESC LIMIT 200;

-- route: read version_diff(stream, from_version, to_version)
SELECT * FROM risk_alert.rule_set_diff($1, $2, $3);

-- route: write restore_version(stream, version)
SELECT risk_alert.restore_rule_set($1, $2) AS version;

-- route: write propose_version(stream, version, note)
SELECT risk_alert.propose_changes($1::text,
         format('SELECT risk_alert.restore_rule_set(%L, %L)', $1::text, $2::bigint), $3) AS proposal_id;

-- route: write publish_rules(stream)
SELECT risk_alert.publish_cluster($1) AS epoch;
