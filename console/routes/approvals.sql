-- Proposals, and the decisions on them.

-- route: read proposals()
SELECT proposal_id, stream, note, proposed_by, proposed_at, status, decided_by FROM risk_alert.proposals
WHERE change <> ''
ORDER BY status <> 'open', proposal_id DESC LIMIT 200;

-- route: read open_proposals()
SELECT (SELECT count(*) FROM risk_alert.proposals WHERE status = 'open')
       + (SELECT count(*) FROM risk_alert.party_actions WHERE state = 'pending') AS proposals;

-- route: read proposal(proposal_id)
SELECT *, CASE WHEN isfinite(from_time) THEN from_time::date END AS first_day,
       CASE WHEN isfinite(to_time) THEN (to_time - interval '1 microsecond')::date END AS last_day
FROM risk_alert.proposals WHERE proposal_id = $1;

-- route: read proposal_diff(proposal_id)
SELECT * FROM risk_alert.proposal_diff($1);

-- route: slow backtest_proposal(proposal_id, from_time, to_time)
SELECT *, (SELECT s.version FROM risk_alert.proposals p JOIN risk_alert.streams s USING (stream)
           WHERE p.proposal_id = $1::bigint) AS version
FROM risk_alert.backtest_proposal($1::bigint, from_time => $2, to_time => $3);

-- route: write approve(proposal_id, if_version)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.approve_changes(%L, if_version => %L)',
                                       $1::bigint, $2::bigint)) AS version;

-- route: write reject(proposal_id, reason)
SELECT risk_alert.reject_changes($1, $2);
