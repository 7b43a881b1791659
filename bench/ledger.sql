-- Tables for bench/ledger.  An owner has two accounts in each of two currencies, and ten transfers in the last day.
SET client_min_messages = warning;
SET search_path = public, risk_alert;

CREATE TABLE holders AS SELECT n AS id, n AS owner FROM generate_series(0, :rows / 10) n;
CREATE TABLE accounts AS SELECT n AS id, n / 4 AS owner, (ARRAY['EUR', 'USD'])[1 + n % 2] AS currency
                           FROM generate_series(0, :rows / 10 * 4 - 1) n;
ALTER TABLE holders ADD PRIMARY KEY (id);
ALTER TABLE accounts ADD PRIMARY KEY (id);
CREATE INDEX ON holders (owner);
CREATE INDEX ON accounts (owner);

SELECT format($$
    CREATE TABLE %1$I (id bigserial PRIMARY KEY, account int, owner int, currency text, amount numeric, at timestamptz DEFAULT now());
    INSERT INTO %1$I (account, owner, currency, amount, at)
        SELECT a.id, a.owner, a.currency, 1, now() - n * interval '20 hours' / %3$s
          FROM generate_series(%3$s, 1, -1) n JOIN accounts a ON a.id = n::bigint * 7919 %% (%3$s / 10 * 4) ORDER BY n DESC;
    CREATE INDEX ON %1$I (%2$s, at);
    SELECT watch(%1$L, 'at')$$, name, indexed, :rows)
  FROM (VALUES ('by_column', 'owner, currency'), ('by_join', 'account'), ('by_two_joins', 'account')) t (name, indexed) \gexec
VACUUM ANALYZE;

SELECT create_reference(stream, 'a', 'accounts', 'a.id = event.account') FROM unnest('{by_join,by_two_joins}'::text[]) stream;
SELECT create_reference('by_two_joins', 'h', 'holders', 'h.id = a.owner');
SELECT create_limit('by_column', 'daily', 'owner, currency', 'amount', '1 day', 1000);
SELECT create_limit('by_join', 'daily', 'a.owner, a.currency', 'amount', '1 day', 1000);
SELECT create_limit('by_two_joins', 'daily', 'h.owner, a.currency', 'amount', '1 day', 1000);

-- Makes one payment for each of some owners, each in a transaction.  The first loads the rules, and is not timed.
CREATE PROCEDURE pay(of_table text, first_owner int, owners int, INOUT microseconds numeric) LANGUAGE plpgsql AS $$
DECLARE
    began timestamptz;
BEGIN
    SET synchronous_commit = off;
    FOR n IN first_owner - 1 .. first_owner + owners - 1 LOOP
        began := CASE WHEN n = first_owner THEN clock_timestamp() ELSE began END;
        EXECUTE format('INSERT INTO %I (account, owner, currency, amount) VALUES ($1 * 4, $1, ''EUR'', 1)', of_table) USING n;
        COMMIT;
    END LOOP;
    microseconds := round(extract(epoch FROM clock_timestamp() - began) * 1e6 / owners, 1);
END
$$;
