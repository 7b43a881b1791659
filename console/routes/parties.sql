-- The search, the page of a party, and what analysts do about parties and single payments.

-- route: read search(words)
SELECT * FROM risk_alert.search($1);

-- route: read party_payments(kind, value, max_rows)
SELECT * FROM risk_alert.party_payments($1, $2, max_rows => $3);

-- route: read party_limits(kind, value)
SELECT * FROM risk_alert.party_limits($1, $2);

-- The actions about the party, and the overrides of the limits that party_limits() has found for it
-- route: read party_actions(kind, value, limits)
SELECT * FROM risk_alert.party_actions WHERE stream IS NULL AND name = $1::text AND value = $2::text
UNION ALL
SELECT a.* FROM jsonb_to_recordset($3) l (stream text, name text, parts text[])
JOIN risk_alert.party_actions a ON (a.action, a.stream, a.name) = ('limit', l.stream, l.name) AND a.parts @> l.parts AND a.parts <@ l.parts
ORDER BY made_at DESC LIMIT 100;

-- route: read payment_actions(stream, event_key)
SELECT * FROM risk_alert.party_actions WHERE action IN ('pass', 'fraud', 'no fraud') AND stream = $1 AND value = $2
ORDER BY made_at DESC;

-- route: read payment_fate(stream, event_key)
SELECT * FROM risk_alert.payment_fates($1, event_keys => ARRAY[$2::text]);

-- route: read pending_actions()
SELECT * FROM risk_alert.party_actions WHERE state = 'pending' ORDER BY made_at LIMIT 200;

-- route: write override_limit(stream, name, entity, maximum, duration, note)
SELECT risk_alert.override_limit($1, $2, $3, maximum => $4, until => now() + $5::interval, note => $6) AS state;

-- route: write block_party(kind, value, duration, note)
SELECT risk_alert.block_party($1, $2::text, until => now() + $3::interval, note => $4) AS state;

-- route: write trust_party(kind, value, duration, note)
SELECT risk_alert.trust_party($1, $2::text, until => now() + $3::interval, note => $4) AS state;

-- route: write unblock_party(kind, value, note)
SELECT risk_alert.unblock_party($1, $2::text, note => $3) AS state;

-- route: write add_party_note(kind, value, note)
SELECT risk_alert.add_party_note($1, $2::text, $3);

-- route: write pass_once(stream, event_key, duration, note)
SELECT risk_alert.pass_once($1, $2, until => now() + $3::interval, note => $4) AS state;

-- route: write report_fraud(stream, event_key, note, withdraw)
SELECT risk_alert.report_fraud($1, $2, $3, withdraw => $4) AS changed;

-- route: write approve_action(action_id)
SELECT risk_alert.approve_action($1);

-- route: write reject_action(action_id)
SELECT risk_alert.reject_action($1);
