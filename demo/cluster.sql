-- cluster.sql: the rule, the payments and the final check of demo/cluster.  It runs on one node.

SET client_min_messages = warning;      -- no reminders to publish

-- Deduplication is off, so that it cannot hide a doubled alert
SELECT risk_alert.watch('payments', event_time => 'paid_at', scope => 'cluster', suppress => '0');
SELECT risk_alert.create_feature('payments', 'card_tx_1h', 'card_id', 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('payments', 'velocity', 'card_tx_1h > 5', points => 60,
         reason => 'card {card_id} paid {card_tx_1h} times in an hour');
SELECT risk_alert.publish_cluster('payments');

-- Commits each payment on the node that pick_node chooses.  The last 6 of every 100 use a stolen card.
-- A crashed node remains a member until its ZooKeeper session expires, so the caller has to skip it.
CREATE PROCEDURE pay(first_id int, last_id int, down text DEFAULT NULL) LANGUAGE plpgsql AS $$
DECLARE
    node text;
BEGIN
    FOR id IN first_id .. last_id LOOP
        node := risk_alert.pick_node('round_robin');
        IF node = down THEN
            node := risk_alert.pick_node('round_robin');
        END IF;
        PERFORM FROM risk_alert.on_node(node, format('INSERT INTO public.payments VALUES (%s, %s, %L)', id,
                    CASE WHEN (id - 1) % 100 >= 94 THEN 9001 + (id - 1) / 100 ELSE id % 101 END,
                    timestamptz '2025-06-01 08:00Z' + id * interval '13 seconds')) AS t (result text);
    END LOOP;
END
$$;

CREATE VIEW all_payments AS
    SELECT name AS node, p.*
    FROM risk_alert.nodes,
         risk_alert.on_node(name, 'TABLE public.payments') AS p (payment_id int, card_id int, paid_at timestamptz);

-- Unlike cluster_alerts, this waits for a slow node instead of leaving it out.  If the crash lasts long enough, the other
-- nodes also raise an alert about it, which has no event.
CREATE VIEW all_alerts AS
    SELECT name AS node, a.*
    FROM risk_alert.nodes,
         risk_alert.on_node(name, $$SELECT event_key::int, (features ->> 'card_tx_1h')::bigint, reason
                                    FROM risk_alert.open_alerts WHERE event_key IS NOT NULL$$)
             AS a (payment_id int, card_tx_1h bigint, reason text);

CREATE VIEW comparison AS
    WITH counted AS (
        SELECT payment_id, count(*) OVER (PARTITION BY card_id ORDER BY paid_at RANGE '1 hour' PRECEDING) AS card_tx_1h
        FROM all_payments),
    expected AS (SELECT * FROM counted WHERE card_tx_1h > 5),
    raised AS (SELECT payment_id, card_tx_1h FROM all_alerts)
    SELECT (SELECT count(*) FROM counted) AS payments,
           (SELECT count(*) FROM expected) AS expected,
           (SELECT count(*) FROM raised) AS raised,
           (SELECT count(*) FROM (TABLE expected EXCEPT ALL TABLE raised) d) AS lost,
           (SELECT count(*) FROM (TABLE raised EXCEPT ALL TABLE expected) d) AS extra;
