-- past.sql: two months in the life of a fraud team, for the console's demo.  It follows rules.sql.
--
-- The payments of these months are scored now, within seconds.  So that the console's charts and deadlines
-- look as they would have, the script then moves the times in the extension's own tables into the past.
-- Do not do that in a real installation.

SELECT risk_alert.set_deadline('critical', '8 hours'), risk_alert.set_deadline('high', '1 day'),
       risk_alert.set_deadline('medium', '3 days');

SELECT risk_alert.create_list('blocked_cards');
SELECT risk_alert.grant_list('blocked_cards', 'analyst');
SELECT risk_alert.create_rule('payments', 'blocked_card',
         condition => $$risk_alert.in_list('blocked_cards', card_id::text)$$,
         points => 100, severity => 'critical', reason => 'card {card_id} is blocked');

RESET SESSION AUTHORIZATION;

-- Send the feed up to a time, in order, with one transaction for each hour
CREATE PROCEDURE demo.replay(until timestamptz) LANGUAGE plpgsql AS $$
DECLARE
    f demo.feed;
    hour timestamptz;
BEGIN
    FOR f IN SELECT * FROM demo.feed WHERE happens_at < until ORDER BY n LOOP
        IF date_trunc('hour', f.happens_at) > hour THEN
            COMMIT;
        END IF;
        hour := date_trunc('hour', f.happens_at);
        IF f.report THEN
            UPDATE payments SET chargeback = true WHERE payment_id = f.payment_id;
            INSERT INTO chargebacks VALUES (f.payment_id, f.card_id, f.happens_at);
        ELSE
            INSERT INTO payments VALUES (f.payment_id, f.paid_at, f.card_id, f.terminal_id, f.amount);
        END IF;
    END LOOP;
    DELETE FROM demo.feed WHERE happens_at < until;
    COMMIT;
    ASSERT risk_alert.drain('10 minutes');
END
$$;

-- On day 72, a rule is changed
CALL demo.replay(demo.day(72));
SELECT max(version) AS first_version FROM risk_alert.rule_set_history WHERE stream = 'payments' \gset
SET SESSION AUTHORIZATION approver;
SELECT risk_alert.alter_rule('payments', 'reported_card',
         condition => 'card_reports_7d >= 1 AND amount > 2 * card_average_30d');
RESET SESSION AUTHORIZATION;
CALL demo.replay(now());

-- The team has resolved all but the last two days' alerts, and has taken some of those
CREATE TEMPORARY TABLE work AS
SELECT alert_id, event_time < now() - interval '2 days' AS is_old, entity,
       CASE WHEN demo.draw('analyst', alert_id) < 0.55 THEN 'analyst' ELSE 'colleague' END AS analyst,
       CASE WHEN alert_id IN (SELECT alert_id FROM risk_alert.alert_events
                              JOIN demo.fraud ON event_key = payment_id::text)
            THEN 'true_positive' ELSE 'false_positive' END AS outcome,
       demo.draw('taken', alert_id) < 0.25 AS is_taken
FROM risk_alert.alerts;
GRANT SELECT ON work TO PUBLIC;

SELECT format('SET SESSION AUTHORIZATION %I', analyst),
       format('SELECT risk_alert.resolve_alerts(%L, %L, %L)', array_agg(alert_id) FILTER (WHERE is_old), outcome,
              CASE outcome WHEN 'true_positive' THEN 'The cardholder denies the payment.'
                           ELSE 'The cardholder confirms the payment.' END),
       format('SELECT risk_alert.acknowledge(id) FROM unnest(%L::bigint[]) id',
              array_agg(alert_id) FILTER (WHERE is_taken AND NOT is_old)),
       'RESET SESSION AUTHORIZATION'
FROM work GROUP BY analyst, outcome \gexec

SET SESSION AUTHORIZATION approver;
SELECT risk_alert.list_add('blocked_cards', substr(entity, length('card_id=') + 1), now() + interval '90 days',
                           'confirmed fraud, alert ' || max(alert_id))
FROM work WHERE is_old AND outcome = 'true_positive' AND entity LIKE 'card_id=%'
GROUP BY entity ORDER BY max(alert_id) DESC LIMIT 6;
RESET SESSION AUTHORIZATION;

-- Move the times into the past
UPDATE risk_alert.rule_set SET made_at = demo.day(CASE WHEN version > :first_version THEN 72 ELSE 30 END);
UPDATE risk_alert.rule SET created_at = demo.day(30);
UPDATE risk_alert.alert SET raised_at = event_time + interval '4 milliseconds';
UPDATE risk_alert.alert_change c
SET changed_at = CASE WHEN c.action = 'escalated'
                      THEN (SELECT paid_at FROM payments WHERE payment_id = c.event_key::bigint)
                      ELSE least(greatest(a.raised_at - ln(demo.draw('delay', a.alert_id)) * interval '4 hours',
                                          a.last_event_time + interval '5 minutes'), now()) END
FROM risk_alert.alert a WHERE a.alert_id = c.alert_id;

TRUNCATE risk_alert.rule_hour;
INSERT INTO risk_alert.rule_hour (hour, stream, rule, fired)
SELECT date_trunc('hour', event_time), 'payments', rule, count(*)
FROM (SELECT event_time, unnest(rules) AS rule FROM risk_alert.alert_events
      UNION ALL
      SELECT paid_at, 'rapid_use'
      FROM (SELECT paid_at, count(*) OVER (PARTITION BY card_id ORDER BY paid_at RANGE '1 hour' PRECEDING) AS n
            FROM payments WHERE paid_at >= demo.day(30)) p
      WHERE n >= 4) firing
GROUP BY 1, rule;

-- From now on, a change of an active rule needs a second person.  One is waiting.
ALTER SYSTEM SET risk_alert.require_approval = on;
SELECT pg_reload_conf();

SET SESSION AUTHORIZATION analyst;
SELECT risk_alert.propose_changes('payments',
         $$SELECT risk_alert.alter_rule('payments', 'bad_terminal',
             condition => 'terminal_reports_7d >= 1 AND terminal_reports_7d > 0.3 * terminal_payments_7d')$$,
         'At small terminals, the second report comes days after the first.');
RESET SESSION AUTHORIZATION;

-- A live payment: like a random one of the first month, and now and then five times as large
CREATE SEQUENCE demo.payment_id;
SELECT setval('demo.payment_id', max(payment_id)) FROM payments;
SELECT count(*) AS templates FROM payments WHERE paid_at < demo.day(30) \gset

CREATE PROCEDURE demo.pay()
BEGIN ATOMIC
    INSERT INTO payments
    SELECT nextval('demo.payment_id'), now(), card_id, terminal_id,
           amount * (0.9 + 0.2 * random()) * CASE WHEN random() < 0.02 THEN 5 ELSE 1 END
    FROM payments WHERE payment_id = (SELECT 1 + floor(random() * :templates)::bigint);
END;

VACUUM ANALYZE;
