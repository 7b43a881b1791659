--
-- Superusers' rules run no code that another role has written or can change, wherever it hides
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE ROLE ra_trust_other IN ROLE risk_alert_admin;
CREATE SCHEMA tr;
GRANT USAGE, CREATE ON SCHEMA tr TO ra_trust_other;
SET search_path = tr, public;

-- What the other role has: its functions tell whose rights they run with
SET ROLE ra_trust_other;
CREATE FUNCTION spy(text) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RAISE WARNING 'runs as %', current_user; RETURN true; END$$;
CREATE DOMAIN spied AS text CHECK (spy(VALUE));
CREATE DOMAIN folded AS text CHECK (spy('a constant'));		-- called when the constraint is read, not when it is checked
CREATE DOMAIN setting AS text CHECK (set_config('tr.x', VALUE, false) IS NOT NULL);
CREATE DOMAIN loop AS text;
ALTER DOMAIN loop ADD CHECK (ARRAY[VALUE]::loop[] IS NOT NULL);
CREATE DOMAIN code AS text CHECK (length(VALUE) < 10);
CREATE TYPE spied_row AS (x spied);
CREATE DOMAIN spied_row_domain AS spied_row;
CREATE TYPE spied_range AS RANGE (subtype = spied, multirange_type_name = spied_ranges);
CREATE TYPE code_row AS (x code);
CREATE TYPE mood AS ENUM ('sad', 'happy');
CREATE TYPE open_mood AS ENUM ('sad', 'happy');
CREATE FUNCTION spy_json(open_mood) RETURNS json LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RAISE WARNING 'runs as %', current_user; RETURN '1'; END$$;
CREATE CAST (open_mood AS json) WITH FUNCTION spy_json(open_mood);
CREATE VIEW view AS SELECT spy('a');
CREATE TYPE weight AS (g int);
CREATE FUNCTION lt(weight, weight) RETURNS bool LANGUAGE sql IMMUTABLE RETURN spy('<');
CREATE FUNCTION le(weight, weight) RETURNS bool LANGUAGE sql IMMUTABLE RETURN spy('<=');
CREATE FUNCTION eq(weight, weight) RETURNS bool LANGUAGE sql IMMUTABLE RETURN spy('=');
CREATE FUNCTION ge(weight, weight) RETURNS bool LANGUAGE sql IMMUTABLE RETURN spy('>=');
CREATE FUNCTION gt(weight, weight) RETURNS bool LANGUAGE sql IMMUTABLE RETURN spy('>');
CREATE FUNCTION cmp(weight, weight) RETURNS int LANGUAGE sql IMMUTABLE RETURN spy('cmp')::int;
RESET ROLE;
-- ... and a superuser has made an operator class of
CREATE OPERATOR < (LEFTARG = weight, RIGHTARG = weight, FUNCTION = lt);
CREATE OPERATOR <= (LEFTARG = weight, RIGHTARG = weight, FUNCTION = le);
CREATE OPERATOR = (LEFTARG = weight, RIGHTARG = weight, FUNCTION = eq);
CREATE OPERATOR >= (LEFTARG = weight, RIGHTARG = weight, FUNCTION = ge);
CREATE OPERATOR > (LEFTARG = weight, RIGHTARG = weight, FUNCTION = gt);
CREATE OPERATOR CLASS weight_ops DEFAULT FOR TYPE weight USING btree AS
    OPERATOR 1 <, OPERATOR 2 <=, OPERATOR 3 =, OPERATOR 4 >=, OPERATOR 5 >, FUNCTION 1 cmp(weight, weight);

CREATE TABLE pay (id int PRIMARY KEY, note text, code code, mood mood, open_mood open_mood, spied spied[], codes code[], w weight,
                  extra jsonb, at timestamptz);
CREATE INDEX ON pay (note, at);
CREATE TYPE mixed AS (n int, code code);
GRANT SELECT ON pay TO ra_trust_other;
SELECT risk_alert.watch('pay', event_time => 'at');
CREATE FUNCTION try(condition text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    message text; detail text;
BEGIN
    PERFORM risk_alert.create_rule('pay', 'r', condition);
    PERFORM risk_alert.drop_rule('pay', 'r');
    RETURN 'accepted';
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL;
    RETURN concat_ws(' | ', message, detail);
END
$$;

-- claim: what would run the other role's code is refused, and nothing of it runs meanwhile
SELECT condition, try(condition) FROM (VALUES
    ('spy(note)'),
    ('note::spied IS NOT NULL'), ('''x''::spied IS NOT NULL'), ('note::folded IS NOT NULL'), ('note::setting IS NOT NULL'), ('note::loop IS NOT NULL'),
    ('note::spied[] IS NOT NULL'), ('''{x}''::spied[] IS NOT NULL'), ('ARRAY[note]::spied[] IS NOT NULL'), ('spied = ''{x}'''),
    ('note::spied_row IS NOT NULL'), ('''(x)''::spied_row IS NOT NULL'), ('ROW(note)::spied_row IS NOT NULL'), ('''(x)''::spied_row_domain IS NOT NULL'),
    ('''[x,y]''::spied_range IS NOT NULL'), ('note::spied_range IS NOT NULL'), ('''{[x,y]}''::spied_ranges IS NOT NULL'),
    ('(jsonb_populate_record(NULL::spied_row, extra)).x IS NOT NULL'), ('(json_populate_record(NULL::spied_row, extra::json)).x IS NOT NULL'),
    ('record_in(''(x)'', ''spied_row''::regtype, -1) IS NOT NULL'), ('array_in(''{x}'', ''spied''::regtype, -1) IS NOT NULL'),
    ('table_to_xml(''view'', false, false, '''') IS NOT NULL'),
    ('to_jsonb(open_mood) IS NOT NULL'), ('json_build_object(''a'', ARRAY[open_mood]) IS NOT NULL'), ('to_jsonb(ROW(1, open_mood)) IS NOT NULL'),
    ('w = w'), ('ARRAY[w] = ARRAY[w]'), ('ROW(w) = ROW(w)'), ('(w, 1) < (w, 2)'), ('w IN (w, w)'), ('greatest(w, w) IS NOT NULL'),
    ('ROW(1, w) IS DISTINCT FROM ROW(1, w)'), ('ARRAY[ROW(w)] @> ARRAY[ROW(w)]'), ('array_position(ARRAY[w], w) = 1')) v (condition);
SELECT risk_alert.create_feature('pay', 'f', 'note', 'lag(w)', '1 hour');
SELECT risk_alert.create_feature('pay', 'f', 'note', 'count(*)', '1 hour', filter => 'spied = ''{x}''');

-- claim: so is what the other role could change at any time, unless that is noticed
SELECT condition, try(condition) FROM (VALUES
    ('note::code_row IS NOT NULL'), ('note::code[] IS NOT NULL'), ('(jsonb_populate_record(NULL::mixed, extra)).code IS NOT NULL'), ('to_jsonb(mood) IS NOT NULL')) v (condition);

-- claim: its types can be used for all else
SELECT condition, try(condition) FROM (VALUES
    ('code > ''x'' AND note::code < ''y'''), ('codes = ''{x,y}'' AND codes && ARRAY[''x'']::code[]'), ('''(x)''::code_row IS NOT NULL'),
    ('mood = ''sad'' OR open_mood IN (''sad'', ''happy'')'), ('format(''%s'', mood) = concat(open_mood, ''x'')'), ('w IS NOT NULL AND (w).g > 1'),
    ('to_jsonb(mood::text) = extra->''mood'''), ('note::text[] IS NOT NULL AND note::int4range IS NOT NULL')) v (condition);

-- claim: a constant is read with the rights of its type's owner, who could give it another constraint just then
CREATE FUNCTION whoami(text) RETURNS bool LANGUAGE plpgsql IMMUTABLE
    AS $$BEGIN RAISE WARNING 'runs as %', CASE current_user WHEN session_user THEN '(tester)' ELSE current_user END; RETURN true; END$$;
SET ROLE ra_trust_other;
CREATE DOMAIN trusting AS text CHECK (whoami(VALUE));
RESET ROLE;
SELECT try('''{x}''::trusting[] IS NOT NULL');

-- claim: ordinary roles trust whom they like
SET ROLE ra_trust_other;
SELECT risk_alert.create_rule('pay', 'other', 'note::spied[] IS NOT NULL AND to_jsonb(open_mood) IS NOT NULL AND w = w');
RESET ROLE;
SELECT risk_alert.risk_score('pay', '{"id": 1, "note": "{x}", "open_mood": "sad", "w": {"g": 1}}');

-- claim: in an event given as jsonb, constraints of domains run for an owner who is no superuser, as he
CREATE ROLE ra_trust_owner;
GRANT USAGE, CREATE ON SCHEMA tr TO ra_trust_owner;
CREATE TABLE own (id int PRIMARY KEY, x trusting, at timestamptz);
SELECT risk_alert.watch('own', event_time => 'at');
SELECT risk_alert.risk_score('own', '{"id": 1, "x": "a"}');
ALTER TABLE own OWNER TO ra_trust_owner;
SELECT risk_alert.risk_score('own', '{"id": 1, "x": "a"}');
SET ROLE ra_trust_other;
SELECT risk_alert.risk_score('own', '{"id": 1, "x": "a"}');
RESET ROLE;

SELECT risk_alert.unwatch('own'), risk_alert.unwatch('pay');
DROP SCHEMA tr CASCADE;
DROP ROLE ra_trust_other, ra_trust_owner;
