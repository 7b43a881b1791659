-- past.sql: a month in the life of a fraud team, for the console's demo.  It follows pack.sql.
--
-- The payments of that month are screened within seconds.  So that the console's charts and deadlines
-- look as they would have, the script then moves the times in the extension's own tables into the past.
-- Do not do that in a real installation.

SELECT risk_alert.create_list('risky_merchants');
SELECT risk_alert.grant_list('risky_merchants', 'analyst');
SELECT risk_alert.create_rule('payments', 'risky_merchant',
         $$risk_alert.in_list('risky_merchants', merchant_id::text)$$,
         decision => 'review', severity => 'high', reason => 'merchant {merchant_id} has had a fraud');
RESET SESSION AUTHORIZATION;

CALL demo.send(60, 89);

-- The team has reviewed all held payments but the latest ten
SELECT CASE WHEN demo.draw('analyst', alert_id) < 0.55 THEN 'SET SESSION AUTHORIZATION analyst'
            ELSE 'SET SESSION AUTHORIZATION colleague' END,
       format('SELECT demo.review(%s)', event_key), 'RESET SESSION AUTHORIZATION'
FROM risk_alert.reviews WHERE state = 'waiting' ORDER BY event_time DESC OFFSET 10 \gexec
CALL demo.pay_out(demo.day(60));
SELECT least(min(event_time), demo.day(88)) AS known FROM risk_alert.reviews WHERE state = 'waiting' \gset
CALL demo.report_frauds(:'known');

-- and has resolved the alerts of the limit, except those of the last week
SET SESSION AUTHORIZATION colleague;
SELECT risk_alert.resolve(alert_id, CASE WHEN bool_or(disputed) THEN 'true_positive' ELSE 'false_positive' END)
FROM risk_alert.open_alerts JOIN payments ON event_key = payment_id::text
WHERE alert_id NOT IN (SELECT alert_id FROM risk_alert.reviews WHERE state = 'waiting') AND created_at < demo.day(83)
GROUP BY alert_id;

SET SESSION AUTHORIZATION approver;
SELECT risk_alert.list_add('risky_merchants', merchant_id::text, now() + interval '90 days', 'confirmed fraud')
FROM payments WHERE disputed GROUP BY merchant_id ORDER BY max(created_at) DESC LIMIT 3;
RESET SESSION AUTHORIZATION;
REVOKE SELECT ON demo.traffic FROM analyst, colleague;

-- Move the times into the past
UPDATE risk_alert.rule_set SET made_at = demo.day(60);
UPDATE risk_alert.rule SET created_at = demo.day(60);
UPDATE risk_alert.alert SET raised_at = event_time + interval '4 milliseconds';
UPDATE risk_alert.alert_change c
SET changed_at = least(a.last_event_time - ln(demo.draw('delay', a.alert_id)) * interval '2 hours', now())
FROM risk_alert.alert a WHERE a.alert_id = c.alert_id;
UPDATE risk_alert.review r
SET waiting_since = event_time, deadline = event_time + interval '1 day', decided_at = changed_at
FROM risk_alert.alert_change c WHERE c.change_id = r.change_id AND r.state <> 'waiting';

TRUNCATE risk_alert.rule_hour;
INSERT INTO risk_alert.rule_hour (hour, stream, rule, fired)
SELECT date_trunc('hour', event_time), 'payments', rule, count(*)
FROM risk_alert.alert_events, unnest(rules) rule WHERE stream = 'payments' GROUP BY 1, rule;

-- From here on, a change of an active rule needs a second person.  One is waiting.
ALTER SYSTEM SET risk_alert.require_approval = on;
SELECT pg_reload_conf();

SET SESSION AUTHORIZATION analyst;
SELECT risk_alert.propose_changes('payments',
         $$SELECT risk_alert.alter_rule('payments', 'cards_test_then_take', 'cards_tiny_1h >= 1 AND amount >= 20',
                                        status => 'active')$$,
         'After testing a card, thieves also take small amounts.');
RESET SESSION AUTHORIZATION;

-- A live payment: like a random one of the first 60 days, and now and then five times as large
CREATE SEQUENCE demo.payment_id;
SELECT setval('demo.payment_id', max(payment_id)) FROM payments;
SELECT count(*) AS templates FROM payments WHERE created_at < demo.day(60) \gset

CREATE PROCEDURE demo.pay()
BEGIN ATOMIC
    INSERT INTO payments
    SELECT nextval('demo.payment_id'), now(), card_id, merchant_id,
           amount * (0.9 + 0.2 * random()) * CASE WHEN random() < 0.02 THEN 5 ELSE 1 END
    FROM payments WHERE payment_id = (SELECT 1 + floor(random() * :templates)::bigint);
END;

VACUUM ANALYZE;
