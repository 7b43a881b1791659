--
-- Columns get another type: constants, values and results that were stored with the
-- old one get the new one, and events that wait have either.
--
SET client_min_messages = error;
SET timezone = 'UTC';
CREATE SCHEMA ty;
SET search_path = ty;
CREATE TYPE state AS ENUM ('new', 'failed', 'void');
CREATE TABLE ord (id int PRIMARY KEY, c int, s state, device int, code text, r real, n int, at timestamp);
CREATE INDEX ON ord (c, at);
SELECT risk_alert.watch('ord', event_time => 'at', suppress => '0');
CREATE TABLE tried (nr int GENERATED ALWAYS AS IDENTITY, condition text, status text DEFAULT 'active');
INSERT INTO tried (condition) VALUES
	('s = ''failed'''),
	('s IN (''failed'', ''void'')'),
	('s <> ALL (''{failed,void}''::state[])'),
	('s IS DISTINCT FROM ''new'''),
	('CASE s WHEN ''new'' THEN code = ''7'' ELSE false END'),
	('device = 5'),
	('device IN (5, 6) OR device = -1'),
	('code = ''7'''),
	('code IN (''7'', ''8'')'),
	('r > 1.5'),
	('at > ''2026-01-01 10:02'''),
	('length(s::text) > 3');
INSERT INTO tried (condition, status) VALUES ('s = ''void''', 'draft');
SELECT count(risk_alert.create_rule('ord', nr::text, condition, points => 100, status => status)) FROM tried;
CREATE TABLE aggregated (feature text, aggregate text, filter text);
INSERT INTO aggregated VALUES ('last_state', 'max(s::text)', NULL), ('fails', 'count(*)', 's = ''failed'''), ('sum_r', 'sum(r)', NULL),
	('max_r', 'max(r)', NULL), ('sum_n', 'sum(n)', NULL), ('avg_n', 'avg(n)', 'code = ''7'''), ('codes', 'count(DISTINCT code)', 'device <> 5');
SELECT count(risk_alert.create_feature('ord', feature, 'c', aggregate, '1 day', filter => filter)) FROM aggregated WHERE feature <> 'last_state';
SELECT risk_alert.create_feature('ord', 'last_device', 'c', 'lag(device)', '1 day'), risk_alert.create_feature('ord', 'first_state', 'c', 'first(s)', '1 day');
SELECT risk_alert.create_rule('ord', 'device', 'device IS DISTINCT FROM last_device', points => 100);
SELECT risk_alert.create_rule('ord', 'state', 's <> first_state', points => 100);

CREATE FUNCTION fill(first int) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format('INSERT INTO ty.ord SELECT %s + i, i %% 4, (''{new,failed,void}''::text[])[i %% 3 + 1]::ty.state, 4 + i %% 3, 6 + i %% 3, i %% 5 * 0.5, i,
		timestamp ''2026-01-01 10:00'' + i * interval ''1 minute'' FROM generate_series(1, 12) i', first);
END $$;
-- what plain SQL says about rows from this one on
CREATE FUNCTION differing(first int, OUT condition text, OUT expected int[], OUT alerted int[]) RETURNS SETOF record LANGUAGE plpgsql AS $$
DECLARE
	t record;
BEGIN
	FOR t IN SELECT * FROM ty.tried WHERE status = 'active' LOOP
		condition := t.condition;
		EXECUTE format('SELECT array_agg(id::int ORDER BY id::int) FROM ty.ord WHERE id::int > %s AND (%s)', first, t.condition) INTO expected;
		SELECT array_agg(event_key::int ORDER BY event_key::int) INTO alerted
		  FROM risk_alert.alerts a WHERE stream = 'ord' AND t.nr::text = ANY (a.rules) AND event_key::int > first;
		IF expected IS DISTINCT FROM alerted THEN
			RETURN NEXT;
		END IF;
	END LOOP;
END $$;
CREATE FUNCTION differing_types(OUT feature text, OUT expected text, OUT stored text) RETURNS SETOF record LANGUAGE plpgsql AS $$
BEGIN
	FOR feature, stored IN SELECT f.feature, f.result_type FROM risk_alert.features f JOIN ty.aggregated USING (feature) WHERE stream = 'ord' LOOP
		EXECUTE (SELECT format('SELECT pg_typeof(%s) FROM ty.ord', aggregate) FROM ty.aggregated a WHERE a.feature = differing_types.feature) INTO expected;
		-- real is kept as double precision
		IF replace(expected, 'real', 'double precision') <> stored THEN
			RETURN NEXT;
		END IF;
	END LOOP;
END $$;
SELECT fill(0);
SELECT risk_alert.drain();
SELECT * FROM differing(0);
SELECT * FROM differing_types();

-- claim: while the capture trigger depends on them, types stay
DO $$
DECLARE
    hint text;
BEGIN
    ALTER TABLE ord ALTER device TYPE text;
EXCEPTION WHEN feature_not_supported THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    RAISE INFO '%', SQLERRM USING HINT = hint;
END $$;

-- claim: an enum is replaced: renamed, made anew, and the old one dropped before the stream is put right
BEGIN;
DROP TRIGGER risk_alert_capture ON ord;
ALTER TYPE state RENAME TO state_old;
CREATE TYPE state AS ENUM ('new', 'failed', 'void', 'refunded');
ALTER TABLE ord ALTER s TYPE state USING s::text::state;
DROP TYPE state_old;
SELECT risk_alert.alter_stream('ord');
COMMIT;
SELECT fill(100);
SELECT risk_alert.drain();
SELECT * FROM differing(100);

-- claim: or made under another name first; a trigger of one's own captures meanwhile
DROP TRIGGER risk_alert_capture ON ord;
CREATE TRIGGER capture AFTER INSERT OR UPDATE OR DELETE ON ord FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();
CREATE TYPE state_new AS ENUM ('failed', 'void', 'new');
ALTER TABLE ord ALTER s TYPE state_new USING s::text::state_new;
ALTER TYPE state RENAME TO state_old;
ALTER TYPE state_new RENAME TO state;
SELECT fill(200);
SELECT risk_alert.drain();
SELECT * FROM differing(200);
DROP TYPE state_old;

-- claim: numbers become strings, strings numbers, real numeric, integer real, the time one with a zone, the key longer
DROP TRIGGER capture ON ord;
CREATE TRIGGER capture AFTER INSERT OR UPDATE OR DELETE ON ord FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();
ALTER TABLE ord ALTER device TYPE text, ALTER code TYPE int USING code::int, ALTER r TYPE numeric, ALTER n TYPE real, ALTER at TYPE timestamptz, ALTER id TYPE bigint;
UPDATE tried SET condition = replace(replace(condition, '5', '''5'''), '6', '''6''') WHERE condition LIKE 'device%';
UPDATE tried SET condition = replace(condition, '-1', '''-1''') WHERE condition LIKE 'device%';
CREATE OR REPLACE FUNCTION fill(first int) RETURNS void LANGUAGE sql AS $$
	INSERT INTO ty.ord SELECT first + i, i % 4, ('{new,failed,void}'::text[])[i % 3 + 1]::ty.state, 4 + i % 3, 6 + i % 3, i % 5 * 0.5, i,
		timestamptz '2026-01-01 10:00' + i * interval '1 minute' FROM generate_series(1, 12) i $$;
SELECT fill(300);
SELECT risk_alert.drain();
SELECT * FROM differing(300);
SELECT * FROM differing_types();
SELECT feature, aggregate, filter, result_type FROM risk_alert.features WHERE stream = 'ord' ORDER BY 1;
SELECT rule, condition FROM risk_alert.rules WHERE stream = 'ord' ORDER BY length(rule), 1;
SELECT level, name, object, detail FROM risk_alert.check_setup() WHERE object LIKE 'ord%' AND level IN ('error', 'warning');

-- claim: features over them are those of plain SQL
SELECT count(*), count(*) FILTER (WHERE (f->>'sum_r')::numeric = w.sum_r AND (f->>'sum_n')::real = w.sum_n AND (f->>'fails')::int = w.fails AND f->>'last_device' IS NOT DISTINCT FROM w.last_device) AS same
  FROM (SELECT id, (risk_alert.risk_assess(o)).features AS f FROM ord o WHERE id > 300) e
  JOIN (SELECT id, sum(r) OVER w AS sum_r, sum(n) OVER w AS sum_n, count(*) FILTER (WHERE s = 'failed') OVER w AS fails,
			   lag(device) OVER (PARTITION BY c ORDER BY at, id) AS last_device
		  FROM ord WINDOW w AS (PARTITION BY c ORDER BY at)) w USING (id);

-- claim: a number that becomes a string is compared with strings where they are equal or not; strings have another order
CREATE TABLE txt (id int PRIMARY KEY, v int, at timestamptz);
SELECT risk_alert.watch('txt', event_time => 'at');
SELECT count(risk_alert.create_rule('txt', condition, condition, points => 100))
  FROM unnest('{v = 9,v <> -9,"v IN (8, 9)","v IS DISTINCT FROM 8","CASE v WHEN 9 THEN true ELSE false END","NOT COALESCE(v, 0) = 8",v > 9,v >= -1,"v BETWEEN 5 AND 10","v > ANY (''{5,6}''::int[])"}'::text[]) condition;
DROP TRIGGER risk_alert_capture ON txt;
ALTER TABLE txt ALTER v TYPE text;
SELECT risk_alert.alter_stream('txt');
SELECT rule, condition FROM risk_alert.rules WHERE stream = 'txt' ORDER BY rule COLLATE "C";
SELECT name, detail FROM risk_alert.check_setup() WHERE object LIKE 'txt%' AND level = 'error' ORDER BY detail COLLATE "C";
INSERT INTO txt VALUES (1, '9', '2026-01-01Z');
SELECT risk_alert.drain();
SELECT rules FROM risk_alert.alerts WHERE stream = 'txt';
SELECT risk_alert.unwatch('txt');
DELETE FROM risk_alert.alert WHERE stream = 'txt';

SELECT risk_alert.unwatch('ord');
DELETE FROM risk_alert.alert WHERE stream = 'ord';
DROP SCHEMA ty CASCADE;
