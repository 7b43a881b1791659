--
-- Among equal times, arrival decides which events count, and the key decides their order
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
SET jit = off;

-- 120 rows in order of arrival: 4 accounts, 4 days
CREATE TABLE et_rows AS
SELECT seq, seq % 4 AS account, seq * 7 / 3 % 4 AS payee, date '2026-01-01' + (seq - 1) / 30 AS day,
       seq * 37 % 101 AS amount, seq * 53 % 127 - 60 AS shuffled
  FROM generate_series(1, 120) seq;

CREATE TABLE et_results (key text, screened bool, events bigint, agree bigint);

-- Loads the rows into a table whose column k is this expression, and compares each event's features with plain SQL
CREATE PROCEDURE et_try(expression text, key text, screened bool) LANGUAGE plpgsql AS $$
DECLARE
    load text := format('INSERT INTO et SELECT *, %s FROM et_rows WHERE seq BETWEEN $1 AND $2 ORDER BY seq', expression);
BEGIN
    EXECUTE format('CREATE TABLE et AS SELECT *, %s AS k FROM et_rows WITH NO DATA', expression);
    EXECUTE format('ALTER TABLE et ADD PRIMARY KEY (%s)', key);
    CREATE INDEX et_account ON et (account, day);
    CREATE INDEX et_amount ON et (amount);
    PERFORM risk_alert.watch('et', 'day', suppress => '0');
    PERFORM risk_alert.create_feature('et', 'n', 'account', 'count(*)', '2 days');
    PERFORM risk_alert.create_feature('et', 'previous', 'account', 'lag(seq)', '2 days');
    PERFORM risk_alert.create_feature('et', 'earliest', 'account', 'first(seq)', '2 days');
    PERFORM risk_alert.create_feature('et', 'of_payee', 'account', 'lag(seq)', '2 days', lookup => 'payee');
    PERFORM risk_alert.create_feature('et', 'run', 'account', 'count(*)', '2 days', since => 'amount > 80');
    PERFORM risk_alert.create_rule('et', 'each', 'n + run > 0 OR previous + earliest + of_payee > 0', 60, reason => '{seq}');
    IF screened THEN
        PERFORM risk_alert.add_screen('et');
    END IF;
    COMMIT;

    -- several batches, which end in the middle of a day
    FOR i IN 0 .. 2 LOOP
        EXECUTE load USING 25 * i + 1, 25 * i + 25;
        COMMIT;
        PERFORM risk_alert.drain();
    END LOOP;

    -- rows change their places, and a new feature makes the windows be read from the table
    UPDATE et SET shuffled = shuffled WHERE seq % 3 = 0;
    CLUSTER et USING et_amount;
    PERFORM risk_alert.create_feature('et', 'unused', 'account', 'max(shuffled)', '2 days');
    COMMIT;
    FOR i IN 76 .. 80 LOOP
        EXECUTE load USING i, i;
        COMMIT;
    END LOOP;
    EXECUTE load USING 81, 120;
    COMMIT;
    PERFORM risk_alert.drain();

    EXECUTE format($query$
        WITH seen AS (SELECT e.seq AS event, r.seq, r.account, r.amount, r.place
                        FROM et e JOIN (SELECT *, row_number() OVER (ORDER BY day, %s) AS place FROM et) r
                          ON r.seq < e.seq AND r.day > e.day - 2 AND r.account IN (e.account, e.payee))
        INSERT INTO et_results
        SELECT $1, $2, count(*), count(*) FILTER (WHERE a.features - 'unused' = expected.features)
          FROM et e JOIN risk_alert.alerts a ON a.stream = 'et' AND a.reasons->0->>'text' = e.seq::text,
               LATERAL (SELECT max(place) FILTER (WHERE amount > 80) AS place FROM seen
                         WHERE event = e.seq AND account = e.account) reset,
               LATERAL (SELECT jsonb_build_object(
                          'n', 1 + count(*) FILTER (WHERE account = e.account),
                          'previous', (array_agg(seq ORDER BY s.place DESC) FILTER (WHERE account = e.account))[1],
                          'earliest', coalesce((array_agg(seq ORDER BY s.place) FILTER (WHERE account = e.account))[1], e.seq),
                          'of_payee', (array_agg(seq ORDER BY s.place DESC) FILTER (WHERE account = e.payee))[1],
                          'run', 1 + count(*) FILTER (WHERE account = e.account AND s.place > coalesce(reset.place, 0))) AS features
                          FROM seen s WHERE event = e.seq) expected$query$, key)
      USING expression || ': ' || key, screened;

    -- feature_sql() sorts as windows do
    EXECUTE format('CREATE TEMP TABLE et_sql AS SELECT * FROM (%s) a NATURAL JOIN (%s) b NATURAL JOIN (%s) c',
                   risk_alert.feature_sql('et', 'previous'), risk_alert.feature_sql('et', 'earliest'),
                   risk_alert.feature_sql('et', 'run'));
    INSERT INTO et_results
    SELECT '  feature_sql()', NULL, count(*),
           count(*) FILTER (WHERE a.features @> jsonb_build_object('previous', previous, 'earliest', earliest, 'run', run))
      FROM et NATURAL JOIN et_sql, risk_alert.risk_assess('et', to_jsonb(et)) a;
    PERFORM risk_alert.unwatch('et');
    DELETE FROM risk_alert.alert WHERE stream = 'et';
    DROP TABLE et, et_sql;
END $$;

-- claim: the worker and screen() give SQL's values for keys of all kinds, whether they grow or not
CALL et_try('seq', 'k', false);
CALL et_try('seq', 'k', true);
CALL et_try('shuffled', 'k', false);
CALL et_try('shuffled', 'k', true);
CALL et_try('shuffled * 10000000000', 'day, k', false);
CALL et_try('md5(seq::text)::uuid', 'k', false);
CALL et_try('md5(seq::text)::uuid', 'k', true);
CALL et_try('(''TX'' || shuffled) COLLATE "C"', 'k', false);
CALL et_try('shuffled * abs(shuffled) * 0.25', 'k', false);
CALL et_try('shuffled / 8::float8', 'k', false);
CALL et_try('repeat(''a'', seq % 3) COLLATE "C"', 'k, shuffled', false);
TABLE et_results;

DROP PROCEDURE et_try;
DROP TABLE et_rows, et_results;

-- claim: a nested feature does not count rows of the event's time that follow it in the batch
CREATE TABLE et (id int PRIMARY KEY, payer int, payee int, at timestamptz DEFAULT '2026-01-01 06:00');
CREATE INDEX ON et (payer, at);
CREATE INDEX ON et (payee, at);
SELECT FROM risk_alert.watch('et', 'at');
SELECT FROM risk_alert.create_feature('et', 'sent', 'payer', 'count(*)', '1 day');
SELECT FROM risk_alert.create_feature('et', 'most', 'payee', 'max(sent)', '1 day', last => 3);
SELECT FROM risk_alert.create_rule('et', 'second', 'id = 2 AND most > 0', points => 100);
INSERT INTO et VALUES (1, 1, 9, '2026-01-01 05:00');
SELECT FROM risk_alert.drain();
INSERT INTO et (id, payer, payee) VALUES (2, 2, 9), (3, 1, 8), (4, 1, 8);
SELECT FROM risk_alert.drain();
SELECT features ->> 'most' AS most FROM risk_alert.alerts WHERE stream = 'et';
SELECT FROM risk_alert.unwatch('et');
DELETE FROM risk_alert.alert WHERE stream = 'et';
DROP TABLE et;
