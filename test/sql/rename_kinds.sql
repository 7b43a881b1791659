--
-- Rules follow every kind of renamed object, and other renames do not lock the watched table
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA rk;
CREATE SCHEMA rk_used;
CREATE SCHEMA rk_spare;
CREATE SCHEMA rk_target;
SET search_path = rk, rk_used;

CREATE EXTENSION citext SCHEMA rk_used;
CREATE EXTENSION cube SCHEMA rk_spare;
CREATE FUNCTION rk_used."it's ""big"""(int) RETURNS bool LANGUAGE sql IMMUTABLE RETURN $1 > 9;
CREATE FUNCTION rk_spare."it's ""big"""(int) RETURNS bool LANGUAGE sql IMMUTABLE RETURN $1 > 9;
CREATE FUNCTION rk_used.it(int) RETURNS int LANGUAGE sql IMMUTABLE RETURN $1;
CREATE FUNCTION amount(int) RETURNS int LANGUAGE sql IMMUTABLE RETURN $1;
CREATE FUNCTION half(int) RETURNS int LANGUAGE sql IMMUTABLE RETURN $1 / 2;
CREATE OPERATOR rk_used.### (function = int4eq, leftarg = int, rightarg = int);
CREATE COLLATION rk_used.bytes FROM "C";
CREATE TEXT SEARCH CONFIGURATION rk_used.words (COPY = simple);
CREATE DOMAIN rk_used.cents AS int;
CREATE TYPE state AS ENUM ('open', 'won''t pay', 'late');
CREATE TYPE ticket_state AS ENUM ('open');
CREATE TYPE review AS (state state, stars int);
CREATE TYPE payment AS (id int, amount int, shop text, mail citext, state state, review review, at date);
CREATE TABLE rk OF payment (PRIMARY KEY (id));
CREATE INDEX ON rk (shop, at);
SELECT FROM risk_alert.watch('rk', 'at');
SELECT FROM risk_alert.create_feature('rk', 'halves', 'shop', 'sum(half(amount))', '1 day');
SELECT count(risk_alert.create_rule('rk', name, condition)) FROM (VALUES
    ('function', $$"it's ""big"""(amount)$$), ('operator', 'amount ### 1'), ('domain', 'amount::cents > 1'),
    ('collation', $$shop COLLATE bytes > 'a'$$), ('search', $$to_tsvector('words', shop) @@ 'a'$$),
    ('extension', $$mail = 'a'$$), ('label', $$state = 'open'$$), ('attribute', '(review).stars > 1'),
    ('row', $$review = '("won''t pay",1)'::review$$)) r (name, condition);

CREATE VIEW texts AS
    SELECT condition FROM risk_alert.rules WHERE stream = 'rk'
    UNION ALL
    SELECT aggregate FROM risk_alert.features WHERE stream = 'rk';

-- Run a command.  Tell whether it has locked the table, and which texts it has changed.
CREATE FUNCTION run(command text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    before text[] := ARRAY(TABLE texts);
    locked bool;
BEGIN
    EXECUTE command;
    locked := EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND relation = 'rk'::regclass);
    RETURN concat_ws(': ', CASE WHEN locked THEN 'locked' ELSE 'not locked' END,
                     (SELECT string_agg(condition, '; ' ORDER BY condition COLLATE "C")
                        FROM texts WHERE condition <> ALL (before)));
END $$;

-- claim: objects that no rule uses are renamed without a lock, even if their names are similar
SELECT run('ALTER FUNCTION amount RENAME TO total');
SELECT run('ALTER FUNCTION it SET SCHEMA rk_target');
SELECT run($$ALTER FUNCTION rk_spare."it's ""big""" RENAME TO big$$);
SELECT run($$ALTER TYPE ticket_state RENAME VALUE 'open' TO 'new'$$);
SELECT run($$ALTER TYPE state RENAME VALUE 'late' TO 'overdue'$$);
SELECT run('ALTER TYPE ticket_state RENAME TO issue_state');
SELECT run('ALTER TYPE review RENAME ATTRIBUTE state TO outcome');
SELECT run('ALTER SCHEMA rk_spare RENAME TO rk_unused');
SELECT run('ALTER EXTENSION cube SET SCHEMA rk_target');

-- claim: those in use are followed
SELECT run($$ALTER ROUTINE "it's ""big""" RENAME TO big$$);
SELECT run('ALTER FUNCTION half RENAME TO halve');
SELECT run('ALTER OPERATOR ### (int, int) SET SCHEMA rk_target');
SELECT run('ALTER DOMAIN cents RENAME TO pence');
SELECT run('ALTER COLLATION bytes RENAME TO octets');
SELECT run('ALTER TEXT SEARCH CONFIGURATION words RENAME TO terms');
SELECT run('ALTER EXTENSION citext SET SCHEMA rk_target');
SELECT run($$ALTER TYPE state RENAME VALUE 'open' TO 'new'$$);
SELECT run($$ALTER TYPE state RENAME VALUE 'won''t pay' TO 'lost'$$);
SELECT run('ALTER TYPE state SET SCHEMA rk_target');
SELECT run('ALTER TYPE review RENAME ATTRIBUTE stars TO rating');
SELECT run('ALTER TYPE payment RENAME ATTRIBUTE mail TO address CASCADE');
SELECT run('ALTER SCHEMA rk_used RENAME TO rk_moved');

-- claim: a missing object gets the server's own error
ALTER FUNCTION nothing RENAME TO something;
ALTER TYPE nothing RENAME VALUE 'a' TO 'b';

SELECT FROM risk_alert.unwatch('rk');
DELETE FROM risk_alert.rule_set WHERE stream = 'rk';
DROP SCHEMA rk, rk_moved, rk_unused, rk_target CASCADE;
