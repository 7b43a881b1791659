-- bank_check.sql: what bench/bank has measured, and the comparison of its decisions with plain SQL.
--
-- A card belongs to one client, which waits for each answer, so most features have one right value.  Those of a
-- merchant, BIN or address also depend on other clients.  They must lie between the value over the rows whose commit
-- was acknowledged before the payment was sent, and the value over all rows with an earlier time.

CREATE SCHEMA bank;

-- A phase lasts until the next one begins.  "acted" is when the disturbance's command had returned.
CREATE TABLE bank.phase (name text, began timestamptz DEFAULT clock_timestamp(), acted timestamptz);

-- The output of bank_client.c
CREATE TABLE bank.log (id bigint PRIMARY KEY, result text, sent timestamptz, answered timestamptz,
                       settled timestamptz, cpu_ms float8);

CREATE VIEW bank.attempts AS
SELECT l.*, p.name AS phase, p.began, 1000 * extract(epoch FROM l.answered - l.sent) AS ms, r.score, r.features, r.event,
       l.result = 'unscored' OR r.error IS NOT NULL AS unscored
  FROM bank.log l
 CROSS JOIN LATERAL (SELECT * FROM bank.phase WHERE began <= l.sent ORDER BY began DESC LIMIT 1) p
  LEFT JOIN risk_alert.refused_events r ON r.event_key = l.id::text
 WHERE l.result <> 'disconnected';

-- The payment itself, and the earlier ones that it can have seen.  With "certain", only what it must have seen.
CREATE FUNCTION bank.seen(p payments, sent timestamptz, certain bool) RETURNS SETOF payments LANGUAGE sql STABLE AS $$
    SELECT q.id, q.at, q.card, q.merchant, q.amount, q.currency,
           CASE WHEN certain AND l.settled > seen.sent THEN NULL ELSE q.declined END,
           q.customer, q.ip, q.device, q.bin, q.card_country, q.ip_country, q.lat, q.lon, q.prepaid, q.cvc_failed,
           q.fraud, q.score, q.decision
      FROM payments q LEFT JOIN bank.log l USING (id)
     WHERE q.at <= p.at AND q.id <> p.id AND (certain AND l.answered > seen.sent) IS NOT TRUE
     UNION ALL
    SELECT p.*
$$;

CREATE TYPE bank.features AS (
    cards_count_1h bigint, cards_count_24h bigint, cards_sum_24h numeric, cards_count_30d bigint,
    cards_amounts_30d bigint,
    cards_avg_30d numeric, cards_stddev_30d numeric, cards_tiny_1h bigint, cards_merchant_is_new bool,
    cards_declined_7d bigint, cards_customers_30d bigint, cards_last_lat float8, cards_last_lon float8,
    cards_last_seen timestamptz, cards_merchant_count_10m bigint, cards_merchant_declined_10m bigint,
    cards_merchant_tested_10m bigint, cards_merchant_known_7d bigint, cards_merchant_frauds_7d bigint,
    cards_bin_declined_10m bigint, cards_ip_count_90m bigint, cards_device_cards_24h bigint,
    cards_customer_cards_30d bigint, spent_24h numeric, failed_logins_1h bigint, refunded_30d numeric,
    largest_7d numeric);

-- The features of the card pack and of bank_rules.sql, and the one that bench/bank adds under load
CREATE FUNCTION bank.features_of(p payments, sent timestamptz, certain bool) RETURNS bank.features
    LANGUAGE sql STABLE SET jit = off
AS $$
    WITH card AS (
        SELECT q.*, p.at - q.at AS age, q.id <> p.id AND q.declined IS NOT TRUE AS passed,
               (SELECT eur FROM rates WHERE currency = q.currency AND since <= q.at ORDER BY since DESC LIMIT 1)
          FROM bank.seen(p, sent, certain) q WHERE q.card = p.card AND q.at > p.at - interval '30 days'
    ), latest AS (
        SELECT * FROM card WHERE passed AND age < '23 hours' ORDER BY at DESC LIMIT 1
    )
    SELECT (SELECT count(*) FROM card WHERE age < '1 hour'),
           (SELECT count(*) FROM card WHERE age < '24 hours'),
           (SELECT sum(amount) FROM card WHERE age < '24 hours'),
           (SELECT count(*) FROM card WHERE passed),
           (SELECT count(amount) FROM card WHERE passed),
           (SELECT avg(amount) FROM card WHERE passed),
           (SELECT stddev(amount) FROM card WHERE passed),
           (SELECT count(*) FROM card WHERE age < '1 hour' AND amount <= 1),
           NOT EXISTS (SELECT FROM card WHERE passed AND merchant = p.merchant),
           (SELECT count(*) FROM card WHERE declined AND age < '7 days'
               AND at > ALL (SELECT at FROM card WHERE NOT declined)),
           (SELECT count(DISTINCT customer) FROM card),
           (SELECT lat FROM latest), (SELECT lon FROM latest), (SELECT at FROM latest),
           recent.*, delayed.*,
           (SELECT count(DISTINCT card) FROM bank.seen(p, sent, certain)
             WHERE bin = p.bin AND at > p.at - interval '10 minutes' AND declined),
           (SELECT count(*) FROM bank.seen(p, sent, certain) WHERE ip = p.ip AND at > p.at - interval '90 minutes'),
           (SELECT count(DISTINCT card) FROM bank.seen(p, sent, certain)
             WHERE device = p.device AND at > p.at - interval '24 hours'),
           (SELECT count(DISTINCT card) FROM bank.seen(p, sent, certain)
             WHERE customer = p.customer AND at > p.at - interval '30 days'),
           (SELECT sum(amount * eur) FROM card WHERE age < '24 hours' AND declined IS NOT TRUE),
           (SELECT count(*) FROM logins
             WHERE customer = p.customer AND at > p.at - interval '1 hour' AND at <= p.at AND NOT ok),
           (SELECT sum(amount) FROM refunds
             WHERE merchant = p.merchant AND at > p.at - interval '30 days'
               AND at <= CASE WHEN certain THEN sent - interval '2 seconds' ELSE p.at END),
           (SELECT max(amount) FROM card WHERE age < '7 days')
      FROM (SELECT count(*), count(*) FILTER (WHERE declined), count(DISTINCT card) FILTER (WHERE amount <= 1)
              FROM bank.seen(p, sent, certain)
             WHERE merchant = p.merchant AND at > p.at - interval '10 minutes') recent (n, declined, tested),
           (SELECT count(*), count(*) FILTER (WHERE fraud) FROM payments
             WHERE merchant = p.merchant AND at > p.at - interval '14 days' AND at <= p.at - interval '7 days'
               AND declined IS NOT TRUE) delayed (n, frauds)
$$;

-- The result of the rules that were active at a time: PostgreSQL evaluates their conditions as they are written
CREATE FUNCTION bank.decide(p payments, f bank.features, active timestamptz, OUT score int, OUT decision text)
    LANGUAGE plpgsql STABLE SET jit = off
AS $$
BEGIN
    EXECUTE format($query$
        SELECT least(coalesce(sum(r.points), 0), 100),
               CASE WHEN sum(r.points) >= 80 OR bool_or(r.decides = 'deny') THEN 'deny'
                    WHEN count(*) > 0 THEN 'review' ELSE 'approve' END
          FROM (SELECT ($1).*, ($2).*) event
          LEFT JOIN LATERAL (SELECT daily_limit, coalesce(blocked_at <= event.at, false) AS blocked
                               FROM customers WHERE id = event.customer) holder ON true
          LEFT JOIN LATERAL (SELECT country FROM (SELECT * FROM ip_ranges WHERE low <= event.ip
                                                   ORDER BY low DESC LIMIT 1) below WHERE high >= event.ip) net ON true
         CROSS JOIN LATERAL (VALUES %s) r (fires, points, decides)
         WHERE r.fires$query$,
        (SELECT string_agg(format('(%s, %s, %L)', r.condition, r.points, r.decision), ', ')
           FROM risk_alert.rules r WHERE r.stream = 'payments' AND r.status = 'active' AND r.created_at <= active))
       INTO score, decision USING p, f;
END
$$;

-- Is a recorded value one of two expected ones, or a number between them?  A sum of no rows is null.
CREATE FUNCTION bank.agrees(recorded jsonb, low jsonb, high jsonb) RETURNS bool LANGUAGE sql IMMUTABLE
    RETURN recorded IN (low, high) OR
           CASE WHEN jsonb_typeof(recorded) = 'number' AND jsonb_typeof(high) = 'number'
                THEN recorded::numeric BETWEEN coalesce((low #>> '{}')::numeric, 0) - 0.0001 AND high::numeric + 0.0001
                ELSE false END;

-- Compares up to n stored and n refused payments of each phase.  Only refused ones have recorded their features.
CREATE FUNCTION bank.compare(n int) RETURNS TABLE (phase text, id bigint, differences text)
    LANGUAGE plpgsql SET timezone = 'UTC'
AS $$
DECLARE
    a record;
    p payments;
    low bank.features;
    high bank.features;
    mildest record;
    strictest record;
BEGIN
    FOR a IN SELECT * FROM (SELECT t.*, row_number() OVER (PARTITION BY t.phase, t.result ORDER BY md5(t.id::text))
                              FROM bank.attempts t WHERE t.result = 'stored' OR (t.event IS NOT NULL AND NOT t.unscored)) s
              WHERE row_number <= n
    LOOP
        SELECT * INTO p FROM payments q WHERE q.id = a.id;
        IF a.result = 'refused' THEN
            p := jsonb_populate_record(NULL::payments,
                                       a.event || jsonb_build_object('id', a.id, 'score', a.score, 'decision', 'deny'));
        END IF;
        p.declined := NULL;
        low := bank.features_of(p, a.sent, true);
        high := bank.features_of(p, a.sent, false);

        -- a rule need not count until the command that creates it has returned
        mildest := bank.decide(p, low, (SELECT coalesce(min(h.began), a.sent) FROM bank.phase h
                                         WHERE a.sent BETWEEN h.began AND h.acted));
        strictest := bank.decide(p, high, a.answered);
        phase := a.phase;
        id := a.id;
        SELECT string_agg(format('%s is %s, not %s to %s', v.name, v.recorded, v.low, v.high), '; ') INTO differences
          FROM (SELECT key, value, to_jsonb(low) -> key, to_jsonb(high) -> key FROM jsonb_each(a.features)
                 WHERE to_jsonb(low) ? key
                 UNION ALL
                VALUES ('score', to_jsonb(p.score), to_jsonb(mildest.score), to_jsonb(strictest.score)),
                       ('decision', to_jsonb(p.decision), to_jsonb(mildest.decision), to_jsonb(strictest.decision))
               ) v (name, recorded, low, high)
         WHERE bank.agrees(v.recorded, v.low, v.high) IS NOT TRUE;
        RETURN NEXT;
    END LOOP;
END
$$;
