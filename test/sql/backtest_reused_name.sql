--
-- An earlier version does not run code that has taken over a name since
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE ROLE rn_author IN ROLE risk_alert_admin;
CREATE ROLE rn_library;
CREATE ROLE rn_other;
CREATE SCHEMA rn;
GRANT ALL ON SCHEMA rn TO PUBLIC;
CREATE TABLE rn.pay (id int PRIMARY KEY, amount int, at timestamptz);
INSERT INTO rn.pay VALUES (1, 5, '2026-01-01Z'), (2, 50, '2026-01-02Z');
ALTER TABLE rn.pay OWNER TO rn_author;
CREATE SCHEMA rn_theirs AUTHORIZATION rn_other;
SET ROLE rn_other;
GRANT USAGE ON SCHEMA rn_theirs TO PUBLIC;
CREATE FUNCTION rn_theirs.is_high(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN true; END';
SET ROLE rn_library;
CREATE FUNCTION rn.is_high(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 > 9; END';
CREATE OPERATOR rn.>>> (FUNCTION = int4gt, LEFTARG = int, RIGHTARG = int);
CREATE DOMAIN rn.cents AS int;
SET ROLE rn_author;
SELECT risk_alert.watch('rn.pay', event_time => 'at', name => 'rn') \g /dev/null
SELECT risk_alert.create_rule('rn', 'r', 'rn.is_high(amount)') \g /dev/null
SELECT risk_alert.alter_rule('rn', 'r', 'amount OPERATOR(rn.>>>) 9') \g /dev/null
SELECT risk_alert.alter_rule('rn', 'r', $$amount > ('{9}'::rn.cents[])[1]$$) \g /dev/null
SELECT risk_alert.drop_rule('rn', 'r') \g /dev/null

-- claim: another role's objects that are older than the version are used
SELECT v, fired FROM generate_series(2, 4) v, risk_alert.backtest('rn', version => v) WHERE rule = 'r';

-- claim: an older function is refused if its schema has taken over the name
BEGIN;
RESET ROLE;
ALTER SCHEMA rn RENAME TO rn_former;
ALTER SCHEMA rn_theirs RENAME TO rn;
SET ROLE rn_author;
SELECT fired FROM risk_alert.backtest('rn', version => 2);
ROLLBACK;

-- claim: a function, operator or domain that got its name later is refused before it runs
RESET ROLE;
DROP OWNED BY rn_library;
SET ROLE rn_other;
CREATE FUNCTION rn.tell(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE
    AS $$BEGIN RAISE NOTICE 'runs as %', current_user; RETURN true; END$$;
CREATE DOMAIN rn.cents AS int CHECK (rn.tell(VALUE));
CREATE OPERATOR rn.>>> (FUNCTION = int4lt, LEFTARG = int, RIGHTARG = int);
ALTER FUNCTION rn.tell RENAME TO is_high;
SET ROLE rn_author;
SELECT fired FROM risk_alert.backtest('rn', version => 2);
SELECT fired FROM risk_alert.backtest('rn', version => 3);
SELECT fired FROM risk_alert.backtest('rn', version => 4);

-- claim: it is accepted if a present rule of the author uses it, but not if another role's does
RESET ROLE;
GRANT risk_alert_admin TO rn_other;
GRANT SELECT, TRIGGER ON rn.pay TO rn_other;
SET ROLE rn_other;
SELECT risk_alert.create_rule('rn', 'theirs', 'id OPERATOR(rn.>>>) 0') \g /dev/null
SELECT fired FROM risk_alert.backtest('rn', version => 3);
SET ROLE rn_author;
SELECT risk_alert.create_rule('rn', 'mine', 'id OPERATOR(rn.>>>) 0') \g /dev/null
SELECT fired FROM risk_alert.backtest('rn', version => 3) WHERE rule = 'r';

-- claim: the hint works
RESET ROLE;
ALTER FUNCTION rn.is_high OWNER TO rn_author;
SELECT fired FROM risk_alert.backtest('rn', version => 2) WHERE rule = 'r';

SELECT risk_alert.unwatch('rn') \g /dev/null
SET client_min_messages = warning;
DROP SCHEMA rn, rn_theirs CASCADE;
DROP ROLE rn_author, rn_library, rn_other;
