--
-- By default payments wait for the entities of those rules that can make the difference to a deny
--
\set SHOW_CONTEXT never
CREATE SCHEMA deny;
SET search_path = deny;
CREATE TABLE pay (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(),
    e0 int DEFAULT 0, e1 int DEFAULT 1, e2 int DEFAULT 2, e3 int DEFAULT 3, e4 int DEFAULT 4, e5 int DEFAULT 5);
SELECT format('CREATE INDEX ON pay (e%s, at)', i) FROM generate_series(0, 5) i \gexec
SELECT risk_alert.watch('pay', event_time => 'at', name => 'deny', deny_at => 80);

-- each rule has an entity of its own
SELECT count(risk_alert.create_feature('deny', 'n' || i, 'e' || i, 'count(*)', '1 day')) FROM generate_series(0, 5) i;
SELECT count(risk_alert.create_rule('deny', 'r' || i, format('n%s > 1000', i), points => 1)) FROM generate_series(0, 4) i;
SELECT risk_alert.add_screen('deny', concurrency => 'serial');

-- How many entities a payment locks if the rules have these points; a sixth number is that of a model
CREATE FUNCTION locked(points int[]) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    n bigint;
BEGIN
    PERFORM risk_alert.alter_rule('deny', 'r' || i, points => points[i + 1]) FROM generate_series(0, 4) i;
    IF points[6] > 0 THEN
        PERFORM risk_alert.load_model('deny', 'm', '{"features": ["n5"], "coef": {"n5": 1}, "intercept": -50}', points => points[6]);
    END IF;
    INSERT INTO pay DEFAULT VALUES;
    n := (SELECT count(*) FROM pg_locks WHERE objsubid = 21059 AND pid = pg_backend_pid());
    RAISE division_by_zero;
EXCEPTION WHEN division_by_zero THEN
    RETURN n;
END $$;

-- How many of the rules decide in some case: all cases are tried.  A model gives any part of its points.
CREATE FUNCTION deciding(points int[]) RETURNS bigint LANGUAGE sql AS $$
    WITH fired AS (SELECT bits, (SELECT coalesce(sum(points[i + 1]), 0) FROM generate_series(0, 4) i WHERE bits >> i & 1 = 1) AS total
                   FROM generate_series(0, 31) bits)
    SELECT (SELECT count(DISTINCT i) FROM fired, generate_series(0, points[6]) model, generate_series(0, 4) i
            WHERE bits >> i & 1 = 0 AND (total + model >= 80) <> (total + model + points[i + 1] >= 80))
        + (EXISTS (SELECT FROM fired WHERE total < 80 AND total + points[6] >= 80))::int
$$;

-- claim: without a model these are the rules that decide; with one, none of them is left out
CREATE TABLE tried AS
SELECT points, deciding(points), locked(points)
FROM generate_series(1, 120) g, LATERAL (
    SELECT array_agg(CASE WHEN i = 1 THEN 100 WHEN i = 6 AND g % 3 > 0 THEN 0 WHEN i = 6 THEN 1 + h % 30
                          ELSE (ARRAY[1, 5, 10, 10, 20, 35, 40, 40, 79, 80, 100, -5, -20, -40])[1 + h % 14] END ORDER BY i) AS points
    FROM generate_series(1, 6) i, get_byte(sha256(format('%s %s', g, i)::bytea), 0) h) p;
SELECT points[6] > 0 AS model, count(DISTINCT deciding) > 3 AS various,
       count(*) FILTER (WHERE locked < deciding) AS too_few, count(*) FILTER (WHERE locked > deciding AND points[6] = 0) AS too_many
FROM tried GROUP BY 1 ORDER BY 1;

-- claim: so it is among 500 other rules: beside sums of 40, only a rule of 40 matters, or two of 20
SELECT count(risk_alert.create_rule('deny', 'more' || g, format('n5 > %s', 1000 + g), points => 40)) FROM generate_series(1, 500) g;
SELECT locked('{1, 1, 1, 1, 35, 0}') AS one, locked('{0, 0, 0, 0, 40, 0}') AS two, locked('{1, 1, 1, 20, 20, 0}') AS three;

SELECT risk_alert.unwatch('deny');
RESET search_path;
SET client_min_messages = warning;
DROP SCHEMA deny CASCADE;
