-- bank_peer.sql: the peer of bench/bank, a PL/pgSQL trigger that decides as bank_rules.sql does.
--
-- It is tuned as an expert would: covering and partial indexes, one query for all windows of a card, and the rare
-- queries behind IF.  A payment joins its card's open alert of the same first rule.  It keeps no features or reasons
-- for its alerts, and no record of refusals.  Its tables are copies that risk_alert does not watch; of the logins, it
-- has those of the last day.

SET maintenance_work_mem = '1GB';
CREATE SCHEMA peer;
SET search_path = peer, public;

CREATE TABLE peer.payments (LIKE public.payments INCLUDING DEFAULTS);
CREATE TABLE peer.logins (LIKE public.logins INCLUDING DEFAULTS INCLUDING IDENTITY);
CREATE TABLE peer.refunds (LIKE public.refunds INCLUDING DEFAULTS INCLUDING IDENTITY);
CREATE TABLE peer.alerts (id bigserial PRIMARY KEY, card bigint, rule text, at timestamptz, score int, events int DEFAULT 1,
                          is_open bool DEFAULT true);
CREATE UNIQUE INDEX ON peer.alerts (card, rule) WHERE is_open;
CREATE TABLE peer.alert_payments (alert bigint, payment bigint, rules text[], PRIMARY KEY (alert, payment));
INSERT INTO payments TABLE public.payments;
INSERT INTO logins (at, customer, ok) SELECT at, customer, ok FROM public.logins WHERE at > now() - interval '1 day';
INSERT INTO refunds (at, merchant, amount) SELECT at, merchant, amount FROM public.refunds;

ALTER TABLE payments ADD PRIMARY KEY (id);
ALTER TABLE logins ADD PRIMARY KEY (id);
ALTER TABLE refunds ADD PRIMARY KEY (id);
CREATE INDEX ON payments (at);
CREATE INDEX ON payments (bin, at);
CREATE INDEX ON payments (device, at);
CREATE INDEX ON payments (ip, at);
CREATE INDEX ON payments (card, at) INCLUDE (id, merchant, amount, currency, declined, customer, lat, lon);
CREATE INDEX ON payments (customer, at) INCLUDE (id, card, amount);
CREATE INDEX ON payments (merchant, at) INCLUDE (id, card, amount, declined, fraud);
CREATE INDEX ON payments (merchant, at) INCLUDE (amount, declined) WHERE fraud;
CREATE INDEX ON logins (customer, at);
CREATE INDEX ON refunds (merchant, at);
VACUUM (FREEZE, ANALYZE) payments, logins, refunds;

CREATE FUNCTION peer.decide() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    a numeric := NEW.amount;
    t timestamptz := NEW.at;
    c record;                   -- the card's windows
    o record;                   -- the references, and the other windows that every payment needs
    km float8;
    s int := 0;                 -- the score
    denials int;
    fired text[] := '{}';
BEGIN
    PERFORM pg_advisory_xact_lock(NEW.card);
    SELECT count(*) FILTER (WHERE at > t - interval '1 hour' AND amount > 0) AS n1,
           count(*) FILTER (WHERE at > t - interval '24 hours' AND amount > 0) AS n24,
           coalesce(sum(amount) FILTER (WHERE at > t - interval '24 hours'), 0) AS sum24,
           count(*) FILTER (WHERE amount > 0 AND declined IS NOT TRUE) AS n30,
           avg(amount) FILTER (WHERE amount > 0 AND declined IS NOT TRUE) AS avg30,
           count(*) FILTER (WHERE at > t - interval '1 hour' AND amount > 0 AND amount <= 1) AS tiny,
           count(DISTINCT customer) FILTER (WHERE customer <> NEW.customer AND amount >= 0) AS others,
           sum(amount * (SELECT eur FROM rates r WHERE r.currency = p.currency AND since <= p.at
                          ORDER BY since DESC LIMIT 1))
               FILTER (WHERE at > t - interval '24 hours' AND declined IS NOT TRUE) AS spent,
           max(at) FILTER (WHERE at > t - interval '23 hours' AND amount >= 0 AND declined IS NOT TRUE) AS seen
      INTO c FROM peer.payments p WHERE card = NEW.card AND at > t - interval '720 hours' AND at <= t;
    SELECT h.daily_limit, h.blocked,
           (SELECT country FROM (SELECT * FROM ip_ranges WHERE low <= NEW.ip ORDER BY low DESC LIMIT 1) r
             WHERE high >= NEW.ip) AS country,
           (SELECT eur FROM rates WHERE currency = NEW.currency AND since <= t ORDER BY since DESC LIMIT 1) AS eur,
           (SELECT count(*) FROM peer.logins
             WHERE customer = NEW.customer AND at > t - interval '1 hour' AND at <= t AND NOT ok) AS failed,
           (SELECT count(*) FROM peer.payments
             WHERE ip = NEW.ip AND at > t - interval '90 minutes' AND at <= t AND amount > 0) AS ip,
           (SELECT count(DISTINCT card) FROM peer.payments
             WHERE device = NEW.device AND at > t - interval '24 hours' AND at <= t
               AND amount >= 0 AND card <> NEW.card) AS device,
           (SELECT count(DISTINCT card) FROM peer.payments
             WHERE customer = NEW.customer AND at > t - interval '720 hours' AND at <= t
               AND amount >= 0 AND card <> NEW.card) AS cards,
           (SELECT count(*) FROM peer.payments
             WHERE merchant = NEW.merchant AND fraud AND at > t - interval '336 hours' AND at <= t - interval '168 hours'
               AND amount > 0 AND declined IS NOT TRUE) AS frauds
      INTO o FROM (SELECT) one LEFT JOIN customers h ON h.id = NEW.customer;

    IF a > 0 THEN
        IF c.n1 >= 3 THEN s := s + 10; fired := fired || '{hourly_velocity}'; END IF;
        IF c.n24 >= 10 THEN s := s + 10; fired := fired || '{daily_velocity}'; END IF;
        IF c.sum24 + a > 2000 THEN s := s + 20; fired := fired || '{high_spend}'; END IF;
        IF a <= 1 AND c.tiny >= 2 THEN s := s + 20; fired := fired || '{tiny_payments}'; END IF;
        IF o.ip >= 5 THEN s := s + 10; fired := fired || '{ip_velocity}'; END IF;
    END IF;
    IF c.n30 >= 5 AND a > 5 * c.avg30 THEN s := s + 30; fired := fired || '{above_average}'; END IF;
    IF c.n30 >= 10 AND a >= 1.5 * c.avg30 THEN
        IF a > c.avg30 + 4 * (SELECT stddev(amount) FROM peer.payments
                               WHERE card = NEW.card AND at > t - interval '720 hours' AND at <= t
                                 AND amount > 0 AND declined IS NOT TRUE)
        THEN s := s + 20; fired := fired || '{outlier}'; END IF;
    END IF;
    IF c.n30 >= 5 AND a >= 500 THEN
        IF NOT EXISTS (SELECT FROM peer.payments
                        WHERE card = NEW.card AND at > t - interval '720 hours' AND at <= t
                          AND merchant = NEW.merchant AND amount > 0 AND declined IS NOT TRUE)
        THEN s := s + 10; fired := fired || '{new_merchant}'; END IF;
    END IF;
    IF c.tiny >= 1 AND a >= 100 THEN s := s + 30; fired := fired || '{test_then_take}'; END IF;
    IF NEW.declined AND a >= 0 THEN
        IF (SELECT count(*) FROM peer.payments
             WHERE card = NEW.card AND declined AND amount >= 0 AND at <= t
               AND at > greatest(t - interval '168 hours',
                                 (SELECT max(at) FROM peer.payments
                                   WHERE card = NEW.card AND NOT declined AND amount >= 0 AND at <= t))) >= 3
        THEN s := s + 20; fired := fired || '{declines_in_a_row}'; END IF;
        IF (SELECT count(*) >= 19 AND 2 * count(*) FILTER (WHERE declined) + 1 > count(*) FROM peer.payments
             WHERE merchant = NEW.merchant AND at > t - interval '10 minutes' AND at <= t AND amount >= 0)
        THEN s := s + 30; fired := fired || '{merchant_declines}'; END IF;
        IF (SELECT count(DISTINCT card) FROM peer.payments
             WHERE bin = NEW.bin AND at > t - interval '10 minutes' AND at <= t
               AND declined AND amount >= 0 AND card <> NEW.card) >= 9
        THEN s := s + 30; fired := fired || '{bin_attack}'; END IF;
    END IF;
    IF a BETWEEN 0 AND 1 THEN
        IF (SELECT count(DISTINCT card) FROM peer.payments
             WHERE merchant = NEW.merchant AND at > t - interval '10 minutes' AND at <= t
               AND amount BETWEEN 0 AND 1 AND card <> NEW.card) >= 9
        THEN s := s + 30; fired := fired || '{merchant_testing}'; END IF;
    END IF;
    IF a >= 0 THEN
        IF o.device >= 3 THEN s := s + 30; fired := fired || '{many_on_device}'; END IF;
        IF o.cards >= 2 THEN s := s + 10; fired := fired || '{many_of_customer}'; END IF;
        IF c.others >= 2 THEN s := s + 20; fired := fired || '{shared_card}'; END IF;
        IF upper(NEW.card_country) <> upper(NEW.ip_country)
        THEN s := s + 10; fired := fired || '{country_mismatch}'; END IF;
        IF NEW.cvc_failed THEN s := s + 20; fired := fired || '{wrong_cvc}'; END IF;
        IF c.seen IS NOT NULL THEN
            SELECT 12742 * asin(sqrt(sind((lat - NEW.lat) / 2) ^ 2
                                     + cosd(lat) * cosd(NEW.lat) * sind((lon - NEW.lon) / 2) ^ 2))
              INTO km FROM peer.payments WHERE card = NEW.card AND at = c.seen;
            IF km > 500 AND km > 900 * extract(epoch FROM t - c.seen) / 3600
            THEN s := s + 30; fired := fired || '{impossible_travel}'; END IF;
        END IF;
    END IF;
    IF o.frauds >= 3 AND a > 0 THEN
        IF 2 * o.frauds > (SELECT count(*)
                             FROM (SELECT FROM peer.payments
                                    WHERE merchant = NEW.merchant AND at > t - interval '336 hours'
                                      AND at <= t - interval '168 hours' AND amount > 0 AND declined IS NOT TRUE
                                    ORDER BY at LIMIT 2 * o.frauds) known)
        THEN s := s + 30; fired := fired || '{compromised_merchant}'; END IF;
    END IF;
    IF a > 1000 AND NEW.prepaid THEN s := s + 20; fired := fired || '{large_prepaid}'; END IF;
    IF a > 200 THEN
        IF (SELECT sum(amount) FROM peer.refunds
             WHERE merchant = NEW.merchant AND at > t - interval '720 hours' AND at <= t) > 50000
        THEN s := s + 5; fired := fired || '{many_refunds}'; END IF;
    END IF;

    denials := (coalesce(c.spent, 0) + CASE WHEN NEW.declined THEN 0 ELSE a * o.eur END > o.daily_limit)::int
        + o.blocked::int + (o.country IS NOT DISTINCT FROM 'XX')::int + (o.failed >= 3)::int;
    IF denials > 0 OR s >= 80 THEN
        RAISE 'denied' USING ERRCODE = 'RA001';
    END IF;
    NEW.score := s;
    NEW.decision := CASE WHEN s > 0 THEN 'review' ELSE 'approve' END;
    IF s > 0 THEN
        WITH alert AS (
            INSERT INTO peer.alerts AS x (card, rule, at, score) VALUES (NEW.card, fired[1], t, s)
                ON CONFLICT (card, rule) WHERE is_open DO UPDATE SET events = x.events + 1, score = greatest(x.score, s)
            RETURNING id)
        INSERT INTO peer.alert_payments SELECT id, NEW.id, fired FROM alert;
    END IF;
    RETURN NEW;
END
$$;

CREATE TRIGGER decide BEFORE INSERT ON peer.payments FOR EACH ROW EXECUTE FUNCTION peer.decide();
