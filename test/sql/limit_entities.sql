--
-- override_limit() raises a limit whatever its entity is, or fails
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA limit_entities;
SET search_path = limit_entities, risk_alert;
SET client_min_messages = error;
CREATE TABLE le_accounts (id int PRIMARY KEY, owner text);
CREATE INDEX ON le_accounts (owner);
CREATE INDEX ON le_accounts (lower(owner));
INSERT INTO le_accounts VALUES (1, 'Ann'), (2, 'Bea');
CREATE TABLE le_pay (id serial PRIMARY KEY, account int, email text, amount numeric, at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON le_pay (account, at);
SELECT FROM watch('le_pay', 'at', name => 'le_pay', entity => 'account', amount => 'amount');
SELECT FROM create_reference('le_pay', 'a', 'le_accounts', 'a.id = event.account');
CREATE FUNCTION pays(account int, email text, amount numeric) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO le_pay (account, email, amount) VALUES ($1, $2, $3);
    RETURN true;
EXCEPTION WHEN OTHERS THEN
    RETURN false;
END $$;

-- Raises a limit of 100 to 300 after a payment of 90.  Without "given", the entity is that of party_limits().
CREATE FUNCTION try(entity text, given jsonb DEFAULT NULL, before numeric DEFAULT 90) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    PERFORM create_limit('le_pay', 'daily', entity, 'amount', '1 day', 100), pays(1, 'Ann@Example.org', before);
    given := COALESCE(given, (SELECT l.entity FROM party_limits('account', '1') l));
    PERFORM override_limit('le_pay', 'daily', given, 300, note => 'a kitchen');
    RAISE '% by %: raised %, still a limit %, for another %, shown %, exceeded %', entity, given, pays(1, 'Ann@Example.org', 200),
        NOT pays(1, 'Ann@Example.org', 101), pays(2, 'Bea@other.org', 101),
        (limit_status('le_pay', 'daily', '{"account": 1, "email": "Ann@Example.org"}')).maximum, (SELECT count(*) FROM check_limits('le_pay'));
EXCEPTION WHEN OTHERS THEN
    RETURN SQLERRM;
END $$;

-- claim: the entity of party_limits() raises the limit, also if nothing has been paid in the window
SELECT try(e, before => b) FROM unnest('{"email, account", "account, email", "account, lower(email)", "lower(email), account",
                                         "a.owner", "lower(a.owner)", "account / 2", "email, a.owner"}'::text[]) e, unnest('{90,0}'::int[]) b;

-- claim: so do the columns of a payment, and a value that is known to occur
SELECT try('lower(email)', '{"email": "ANN@example.org"}');
SELECT try('lower(email)', '"ann@example.org"', 0);
SELECT try('lower(a.owner)', '{"account": 1}', 0);
SELECT try('concat(lower(btrim(''a text that makes the name of this part too long for PostgreSQL'')), email)', '{"email": "Ann@Example.org"}', 0);
SELECT try('split_part(email, ''@'', 2)', '"Example.org"');

-- claim: a value that might never occur is refused
SELECT try('lower(email)', '"Ann@Example.org"');
SELECT try('left(email, 3)', '"Ann@Example.org"');
SELECT try('account / 2', '"one"');
SELECT try('COALESCE(email, '''')', '{"mail": "x"}');

-- claim: a limit on all rows together is raised for all, and only by the empty entity
SELECT try('', '{}');
SELECT try('', '{"account": 1}');

SELECT FROM unwatch('le_pay');
DROP SCHEMA limit_entities CASCADE;
