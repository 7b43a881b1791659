--
-- Published rules that need references, other streams, decisions, the last events or a wait.
-- The worker, screening and a backtest must each agree with plain SQL.
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
SET timezone = 'UTC';
CREATE SCHEMA world;
SET search_path = world;
DO $$ BEGIN PERFORM setseed(0.34); END $$;
CREATE FUNCTION pick(n int) RETURNS int LANGUAGE sql RETURN 1 + floor(random() * n)::int;
CREATE FUNCTION address() RETURNS inet LANGUAGE sql
    RETURN format('10.%s.%s.1', pick(3), pick(2))::inet;

CREATE TABLE networks (cidr cidr PRIMARY KEY, country text, city text);
INSERT INTO networks VALUES ('10.0.0.0/8', 'DE', 'Bonn'), ('10.1.0.0/16', 'FR', 'Lyon'),
    ('10.1.2.0/24', 'DE', 'Kiel'), ('10.2.1.0/24', 'US', 'Reno');
CREATE TABLE bins (low bigint PRIMARY KEY, high bigint, country text, prepaid bool);
INSERT INTO bins VALUES (4000, 4009, 'DE', false), (4010, 4019, 'FR', true), (4025, 4040, 'DE', true);
CREATE TABLE rates (currency text, since timestamptz, usd numeric, PRIMARY KEY (currency, since));
INSERT INTO rates
    SELECT c, timestamptz '2026-03-01' + h * interval '1 hour', round((0.5 + random())::numeric, 3)
      FROM unnest('{EUR,GBP}'::text[]) c, generate_series(1, 30, 3) h;
CREATE TABLE companies (id int PRIMARY KEY, city text);
INSERT INTO companies VALUES (1, 'Berlin'), (2, 'Ulm'), (3, NULL);

CREATE TABLE accounts (id int PRIMARY KEY, holder int, company int, born date, at timestamptz);
INSERT INTO accounts
    SELECT i, pick(25), pick(4), date '2008-02-27' + pick(5),
           timestamptz '2026-02-28' + pick(2000) * interval '1 minute'
      FROM generate_series(1, 28) i;
CREATE TABLE payments (id int PRIMARY KEY, payer int, payee int, card bigint, ip inet,
    amount numeric, currency text, lat float8, lon float8, cvc text, at timestamptz);
INSERT INTO payments
    SELECT i, pick(30), pick(12), 3999 + pick(35), address(),
           (ARRAY[5, 900, 950, 1000, 1900, 2500])[pick(6)], (ARRAY['EUR', 'GBP', 'XXX'])[pick(3)],
           50 + pick(8) * 0.04, 8 + pick(3) * 0.1, NULL,
           timestamptz '2026-03-01' + i * interval '90 seconds'
      FROM generate_series(1, 1200) i;
CREATE TABLE logins (id int PRIMARY KEY, user_id bigint, ip inet, ok bool, at timestamptz);
INSERT INTO logins
    SELECT i, pick(5), address(), pick(3) = 1, timestamptz '2026-03-01' + i * interval '30 seconds'
      FROM generate_series(1, 3000) i;
CREATE TABLE requests (id int PRIMARY KEY, ip inet, page text, at timestamptz);
INSERT INTO requests
    SELECT i, address(), (ARRAY['/pay', '/a', '/b', '/c', '/d', '/e'])[pick(6)],
           timestamptz '2026-03-01' + i * interval '60 seconds'
      FROM generate_series(1, 1500) i;
CREATE TABLE disputes (id int PRIMARY KEY, payment int, fraud bool, at timestamptz);
INSERT INTO disputes
    SELECT id, id, pick(2) = 1, at + interval '3 hours' FROM payments WHERE id % 40 = 0;

CREATE FUNCTION adds_up(amounts numeric[], amount numeric) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    total numeric := 0;
    next numeric;
BEGIN
    FOREACH next IN ARRAY COALESCE(amounts, '{}') LOOP
        total := total + next;
        IF abs(total - amount) <= 0.1 * amount THEN
            RETURN true;
        END IF;
    END LOOP;
    RETURN false;
END $$;

-- Copies of the tables as streams "<copy>.<table>", with the rules
CREATE PROCEDURE make(copy text) LANGUAGE plpgsql AS $$
DECLARE
    p text := copy || '.payments';
    l text := copy || '.logins';
    r text := copy || '.requests';
    d text := copy || '.disputes';
    a text := copy || '.accounts';
    t text;
BEGIN
    EXECUTE format('CREATE SCHEMA %s', copy);
    FOREACH t IN ARRAY '{payments,logins,requests,disputes,accounts}'::text[] LOOP
        EXECUTE format('CREATE TABLE %s.%s (LIKE %2$s INCLUDING ALL, score int, decision text)', copy, t);
        PERFORM risk_alert.watch(copy || '.' || t, 'at', review_at => 1, suppress => '0',
                                 name => copy || '.' || t);
    END LOOP;
    FOREACH t IN ARRAY ARRAY['payments (card, at)', 'payments (ip, at)', 'payments (payer, at)',
        'payments (payee, at)', 'payments (payer, card, at)', 'logins (user_id, at)', 'logins (ip, at)',
        'requests (ip, at)', 'accounts (holder, at)', 'disputes (payment)']
    LOOP
        EXECUTE format('CREATE INDEX ON %s.%s', copy, t);
    END LOOP;

    PERFORM risk_alert.create_reference(s, 'net', 'networks', 'event.ip <<= net.cidr', 'masklen(net.cidr) DESC')
       FROM unnest(ARRAY[p, l]) s;
    PERFORM risk_alert.create_reference(p, 'bin', 'bins', 'event.card BETWEEN bin.low AND bin.high');
    PERFORM risk_alert.create_reference(p, 'fx', 'rates', 'fx.currency = event.currency', valid_from => 'since');
    PERFORM risk_alert.create_reference(p, 'account', a, 'account.id = event.payer');
    PERFORM risk_alert.create_reference(p, 'company', 'companies', 'company.id = account.company');
    PERFORM risk_alert.create_reference(d, 'paid', p, 'paid.id = event.payment');

    PERFORM risk_alert.create_feature(l, 'cities', 'user_id', 'count(DISTINCT net.city)', '5 minutes');
    PERFORM risk_alert.create_feature(p, 'card_usd', 'card', 'sum(amount * fx.usd)', '5 years');
    PERFORM risk_alert.create_feature(p, 'orders', 'ip', 'count(*)', '30 minutes');
    PERFORM risk_alert.create_feature(p, 'pay_pages', 'ip', 'count(*)', '30 minutes', 'page = ''/pay''', source => r);
    PERFORM risk_alert.create_feature(l, 'tries', 'ip', 'count(*)', '30 minutes');
    PERFORM risk_alert.create_feature(l, 'pages', 'ip', 'count(DISTINCT page)', '30 minutes', source => r);
    PERFORM risk_alert.create_feature(p, 'failed', 'user_id', 'count(*)', '10 minutes', 'NOT ok',
                                      lookup => 'payer', source => l);
    PERFORM risk_alert.create_feature(p, 'disputed', 'paid.card', 'count(*)', '1 year', 'fraud',
                                      lookup => 'card', source => d);
    PERFORM risk_alert.create_feature(p, 'held', 'holder', 'count(*)', '10 years',
                                      lookup => 'account.holder', source => a);
    PERFORM risk_alert.create_feature(p, 'card_is_new', 'payer', 'is_new(card)', '1 year');
    PERFORM risk_alert.create_feature(p, 'alike', 'payer', 'sum((abs(amount - event.amount) <= 0.1 * event.amount)::int)',
                                      '1 year', include_current => false, last => 3);
    PERFORM risk_alert.create_feature(p, 'got_alike', 'payee', 'count(*)', '24 hours',
                                      'abs(amount - event.amount) <= 0.1 * event.amount', false, last => 1000);
    PERFORM risk_alert.create_feature(p, 'receipts', 'payee', 'array_agg(amount)', '24 hours',
                                      include_current => false, lookup => 'payer', last => 100);
    PERFORM risk_alert.create_feature(p, 'nearest', 'payer', 'min(risk_alert.distance_km(lat, lon, event.lat, event.lon))',
                                      '10 years', include_current => false, last => 10000);
    PERFORM risk_alert.create_feature(p, 'payees', 'payer', 'count(DISTINCT payee)', '24 hours');
    PERFORM risk_alert.create_feature(p, 'spread', 'payee', 'max(payees)', '24 hours', lookup => 'payer', last => 1000);
    PERFORM risk_alert.create_feature(r, 'pages_b', 'ip', 'count(*)', '5 minutes', 'page = ''/b''');

    PERFORM risk_alert.create_rule(s, n, c, 1) FROM (VALUES
        (p, '01', 'bin.country <> net.country'),
        (p, '02', 'bin.prepaid AND amount * fx.usd > 1000'),
        (p, '03', 'amount > 1000 AND company.city = ''Berlin'''),
        (l, '04', 'cities > 2'),
        (p, '05', 'account.born + interval ''18 years'' > (at AT TIME ZONE ''UTC'')::date'),
        (p, '06', 'card_usd > 10000'),
        (p, '07', 'orders > 4 AND pay_pages = 0'),
        (l, '08', 'tries > 5 AND pages <= 4'),
        (p, '09', 'failed > 3'),
        (p, '10', 'disputed >= 1'),
        (p, '11', 'held >= 2'),
        (p, '14', 'alike = 3'),
        (p, '15', 'got_alike >= 4'),
        (p, '16', 'adds_up(receipts, amount)'),
        (p, '17', 'COALESCE(nearest > 5, true)'),
        (p, '18', 'spread >= 3')) v (s, n, c);
    PERFORM risk_alert.create_rule(r, '20', 'page = ''/a'' AND pages_b = 0', 1, wait => '5 minutes');
END $$;

-- The oracle
CREATE TABLE enriched AS
    SELECT p.*, net.country, bin.country AS card_country, bin.prepaid, fx.usd, a.holder, a.born, c.city
      FROM payments p
      LEFT JOIN LATERAL (SELECT * FROM networks WHERE p.ip <<= cidr ORDER BY masklen(cidr) DESC LIMIT 1) net ON true
      LEFT JOIN bins bin ON card BETWEEN low AND high
      LEFT JOIN LATERAL (SELECT * FROM rates WHERE currency = p.currency AND since <= p.at
                          ORDER BY since DESC LIMIT 1) fx ON true
      LEFT JOIN accounts a ON a.id = payer
      LEFT JOIN companies c ON c.id = a.company;
CREATE INDEX ON enriched (payer, at);
CREATE INDEX ON enriched (payee, at);
CREATE INDEX ON logins (at);
CREATE INDEX ON requests (at);
CREATE FUNCTION within(at timestamptz, until timestamptz, span interval) RETURNS bool LANGUAGE sql STABLE
    RETURN at > until - span AND at <= until;
CREATE TABLE oracle AS
    SELECT rule, e.id FROM enriched e, LATERAL (VALUES
        ('01', card_country <> country),
        ('02', prepaid AND amount * usd > 1000),
        ('03', amount > 1000 AND city = 'Berlin'),
        ('05', extract(year FROM age(at::date, born)) < 18),
        ('06', (SELECT sum(amount * usd) FROM enriched WHERE card = e.card AND at <= e.at) > 10000),
        ('07', (SELECT count(*) FROM payments WHERE ip = e.ip AND within(at, e.at, '30 min')) > 4
               AND NOT EXISTS (SELECT FROM requests WHERE ip = e.ip AND page = '/pay' AND within(at, e.at, '30 min'))),
        ('09', (SELECT count(*) FROM logins WHERE user_id = e.payer AND NOT ok AND within(at, e.at, '10 min')) > 3),
        ('10', EXISTS (SELECT FROM disputes d JOIN payments p ON p.id = d.payment
                        WHERE p.card = e.card AND fraud AND d.at <= e.at)),
        ('11', (SELECT count(*) FROM accounts WHERE holder = e.holder AND at <= e.at) >= 2),
        ('14', (SELECT count(*) FROM (SELECT amount FROM enriched WHERE payer = e.payer AND at < e.at
                                       ORDER BY at DESC LIMIT 3) w
                 WHERE amount BETWEEN 0.9 * e.amount AND 1.1 * e.amount) = 3),
        ('15', (SELECT count(*) FROM enriched WHERE payee = e.payee AND id <> e.id AND within(at, e.at, '24 h')
                   AND amount BETWEEN 0.9 * e.amount AND 1.1 * e.amount) >= 4),
        ('16', EXISTS (SELECT FROM (SELECT sum(amount) OVER (ORDER BY at DESC) FROM enriched
                                     WHERE payee = e.payer AND id <> e.id AND within(at, e.at, '24 h')) w
                        WHERE sum BETWEEN 0.9 * e.amount AND 1.1 * e.amount)),
        ('17', NOT EXISTS (SELECT FROM enriched WHERE payer = e.payer AND at < e.at
                              AND risk_alert.distance_km(lat, lon, e.lat, e.lon) <= 5)),
        ('18', EXISTS (SELECT FROM enriched w WHERE payee = e.payer AND within(at, e.at, '24 h')
                          AND (SELECT count(DISTINCT payee) FROM enriched
                                WHERE payer = w.payer AND within(at, e.at, '24 h')) >= 3))) v (rule, holds)
     WHERE holds
    UNION ALL
    SELECT '04', id FROM logins e
     WHERE (SELECT count(DISTINCT (SELECT city FROM networks WHERE l.ip <<= cidr ORDER BY masklen(cidr) DESC LIMIT 1))
              FROM logins l WHERE user_id = e.user_id AND within(at, e.at, '5 min')) > 2
    UNION ALL
    SELECT '08', id FROM logins e
     WHERE (SELECT count(*) FROM logins WHERE ip = e.ip AND within(at, e.at, '30 min')) > 5
       AND (SELECT count(DISTINCT page) FROM requests WHERE ip = e.ip AND within(at, e.at, '30 min')) <= 4
    UNION ALL
    SELECT '20', id FROM requests e
     WHERE page = '/a' AND NOT EXISTS (SELECT FROM requests WHERE ip = e.ip AND page = '/b'
                                          AND at > e.at AND at <= e.at + interval '5 minutes');

CREATE INDEX ON oracle (id);

CALL make('live');
CALL make('screened');
SELECT count(risk_alert.add_screen('screened.' || t, 'score', 'decision'))
  FROM unnest('{payments,logins,requests}'::text[]) t;
SELECT format('INSERT INTO %s.%s SELECT * FROM %2$s ORDER BY at', c, t)
  FROM unnest('{live,screened}'::text[]) c, unnest('{accounts,requests,logins,disputes,payments}'::text[]) t
 ORDER BY c, array_position('{accounts,requests,logins,disputes,payments}', t) \gexec
SELECT risk_alert.drain('5 minutes');

SET client_min_messages = error;    -- backtests warn of references without valid_from
CREATE TABLE found AS
    SELECT split_part(stream, '.', 1) AS path, unnest(rules) AS rule, event_key::int AS id
      FROM risk_alert.alert_events WHERE stream ~ '^(live|screened)[.]'
    UNION ALL
    SELECT 'backtest', unnest(b.rules), b.event_key::int
      FROM unnest('{payments,logins,requests}'::text[]) t, risk_alert.backtest_events('live.' || t) b;
SET client_min_messages = warning;
CREATE FUNCTION wrong(of_path text, of_rule text) RETURNS bigint LANGUAGE sql
    RETURN (SELECT count(*) FROM (SELECT id FROM found WHERE path = of_path AND rule = of_rule) f
              FULL JOIN (SELECT id FROM oracle WHERE rule = of_rule) o ON f.id = o.id
             WHERE f.id IS NULL OR o.id IS NULL);
SELECT rule, count(*) > 5 AS fires, wrong('live', rule) AS worker, wrong('screened', rule) AS screened,
       wrong('backtest', rule) AS backtest
  FROM oracle GROUP BY rule ORDER BY rule;

-- The scores that the screen wrote, and those of risk_score()
SELECT count(*) FILTER (WHERE p.score <> o.n) AS screen, count(*) FILTER (WHERE risk_alert.risk_score(p) <> o.n) AS risk_score
  FROM screened.payments p,
       LATERAL (SELECT count(*) FROM oracle WHERE id = p.id AND rule NOT IN ('04', '08', '20')) o (n);
SELECT count(*) AS screen FROM screened.logins l
 WHERE score IS DISTINCT FROM (SELECT count(*) FROM oracle WHERE id = l.id AND rule IN ('04', '08'));

-- feature_sql() gives what a backtest computes
CREATE FUNCTION differing(of_stream text, name text, type regtype) RETURNS bigint LANGUAGE plpgsql
SET client_min_messages = error AS $$
DECLARE
    n bigint;
BEGIN
    EXECUTE format('SELECT count(*) FROM (SELECT * FROM (%s) q WHERE id %% 10 = 0) q
                      JOIN replayed b ON b.stream = $1 AND b.event_key::int = q.id
                     WHERE (b.features ->> $2)::%s IS DISTINCT FROM q.%I',
                   risk_alert.feature_sql(of_stream, name), type, name) INTO n USING of_stream, name;
    RETURN n;
END $$;
SELECT risk_alert.create_rule('live.payments', '13', 'card_is_new', decision => 'challenge');
SET client_min_messages = error;
CREATE TABLE replayed AS
    SELECT stream, b.* FROM unnest('{live.payments,live.logins}'::text[]) stream, risk_alert.backtest_events(stream) b;
SELECT feature, differing(stream, feature, result_type) FROM risk_alert.features
 WHERE stream IN ('live.payments', 'live.logins') ORDER BY feature;

-- Rules 12 and 13 decide.  An approval overrides two denials, but not that of a listed payee.
CREATE PROCEDURE decide(p text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('TRUNCATE %s', p);
    PERFORM risk_alert.drop_rule(p, rule) FROM risk_alert.rules WHERE stream = p;
    PERFORM risk_alert.create_rule(p, 'foreign', 'bin.country <> net.country', 100);
    PERFORM risk_alert.create_rule(p, 'prepaid', 'bin.prepaid', decision => 'deny');
    PERFORM risk_alert.create_rule(p, '12', 'amount * fx.usd < 10', decision => 'approve', priority => 1);
    PERFORM risk_alert.create_rule(p, 'listed', 'payee = 7', decision => 'deny', priority => 2);
    PERFORM risk_alert.create_rule(p, '13', 'card_is_new', decision => 'challenge');
    EXECUTE format('INSERT INTO %s SELECT id + 5000, payer, payee, card, ip, amount, currency, lat, lon, cvc, at
                      FROM payments ORDER BY at', p);
END $$;
CALL decide('live.payments');
CALL decide('screened.payments');
SELECT risk_alert.drain('5 minutes');
CREATE TABLE decided AS
    SELECT id + 5000 AS id,
           CASE WHEN payee = 7 THEN 'deny' WHEN amount * usd < 10 THEN 'approve'
                WHEN card_country <> country OR prepaid THEN 'deny'
                WHEN NOT EXISTS (SELECT FROM enriched WHERE payer = e.payer AND card = e.card AND at < e.at)
                THEN 'challenge' ELSE 'approve' END AS decision
      FROM enriched e;
SELECT d.decision, count(*) > 5 AS occurs, count(*) FILTER (WHERE s.decision IS DISTINCT FROM d.decision) AS screened,
       count(*) FILTER (WHERE b.decision IS DISTINCT FROM d.decision) AS backtest,
       count(*) FILTER (WHERE a.decision IS DISTINCT FROM CASE d.decision WHEN 'deny' THEN 'deny' END) AS worker
  FROM decided d
  LEFT JOIN screened.payments s USING (id)
  LEFT JOIN risk_alert.backtest_events('live.payments') b ON b.event_key::int = id
  LEFT JOIN risk_alert.alerts a ON a.stream = 'live.payments' AND a.event_key::int = id
 GROUP BY 1 ORDER BY 1;

-- Rule 21: a failed CVC check arrives by UPDATE
SELECT risk_alert.alter_stream('live.payments', rescore => 'cvc');
SELECT risk_alert.create_rule('live.payments', '21', 'cvc = ''fail''', decision => 'review', priority => 1);
UPDATE live.payments SET cvc = CASE WHEN id % 2 = 0 THEN 'fail' ELSE 'pass' END;
SELECT risk_alert.drain('5 minutes');
SELECT count(*) FILTER (WHERE d.decision <> 'deny' AND id % 2 = 0) > 5 AS occurs,
       count(*) FILTER (WHERE a.decision IS DISTINCT FROM
                              CASE WHEN d.decision = 'deny' THEN 'deny' WHEN id % 2 = 0 THEN 'review' END) AS wrong
  FROM decided d LEFT JOIN risk_alert.alerts a ON a.stream = 'live.payments' AND a.event_key::int = id;

SELECT count(*) AS errors FROM risk_alert.failed_evaluations WHERE stream ~ '^(live|screened)[.]';

SELECT risk_alert.drain() AS drained \gset
SELECT count(risk_alert.unwatch(c || '.' || t))
  FROM unnest('{payments,logins,requests,disputes,accounts}'::text[]) t, unnest('{live,screened}'::text[]) c;
DELETE FROM risk_alert.alert WHERE stream ~ '^(live|screened)[.]';
DROP SCHEMA world, live, screened CASCADE;
