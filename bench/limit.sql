-- The tables of one side of bench/limit, in a schema that is named after the side
SET client_min_messages = error;
CREATE SCHEMA :"side";
SET search_path = :"side", public;
SELECT setseed(0.5), :'side' = 'sum' AS sums, :'side' = 'counter' AS counts, :'side' = 'limit' AS limits \gset

-- The first cards have 3 payments in the window, the 200 from 100,001 have 100, and the 5 from 200,001 have 5,000.
-- Card 300,000 is at its limit.
CREATE TABLE payments (id bigserial PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), card bigint NOT NULL,
                       amount numeric(12, 2) NOT NULL);
INSERT INTO payments (at, card, amount)
SELECT now() - random() * interval '20 hours', card, 1 + random() * 50
  FROM (VALUES (0, :cards, 3), (100000, 200, 100), (200000, 5, 5000)) g (base, cards, each),
       generate_series(base + 1, base + cards) card, generate_series(1, each)
 ORDER BY 1;
INSERT INTO payments (card, amount) VALUES (300000, 10000000);
CREATE INDEX ON payments (card, at);

-- An order is open at first, and paid by an UPDATE.  A transfer names one of its owner's two accounts.
CREATE TABLE orders (id bigserial PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), card bigint NOT NULL,
                     amount numeric(12, 2) NOT NULL, status text NOT NULL DEFAULT 'open');
INSERT INTO orders (at, card, amount, status) SELECT at, card, amount, 'paid' FROM payments WHERE card <= :cards ORDER BY at;
CREATE INDEX ON orders (card, at);
CREATE TABLE accounts (id bigint PRIMARY KEY, owner bigint NOT NULL);
INSERT INTO accounts SELECT n, n / 2 FROM generate_series(0, 4 * :cards + 1) n;
CREATE INDEX ON accounts (owner);
CREATE TABLE transfers (id bigserial PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), account bigint NOT NULL,
                        amount numeric(12, 2) NOT NULL);
INSERT INTO transfers (at, account, amount) SELECT at, 2 * card + id % 2, amount FROM orders ORDER BY at;
CREATE INDEX ON transfers (account, at);
VACUUM ANALYZE payments, orders, accounts, transfers;

\if :sums
CREATE FUNCTION daily() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(NEW.card);
    IF NEW.amount + (SELECT coalesce(sum(amount), 0) FROM payments
                      WHERE card = NEW.card AND at > NEW.at - interval '1 day') > 10000000 THEN
        RAISE 'over the limit';
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER daily BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION daily();

-- An update is checked if it can take more room
CREATE FUNCTION daily_orders() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.status = 'void' OR (OLD.status <> 'void' AND NEW.card = OLD.card AND NEW.amount <= OLD.amount) THEN
        RETURN NEW;
    END IF;
    PERFORM pg_advisory_xact_lock(NEW.card);
    IF NEW.amount + (SELECT coalesce(sum(amount), 0) FROM orders
                      WHERE card = NEW.card AND at > NEW.at - interval '1 day' AND status <> 'void' AND id <> NEW.id)
       > 10000000 THEN
        RAISE 'over the limit';
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER daily BEFORE INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION daily_orders();

CREATE FUNCTION daily_transfers() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    payer CONSTANT bigint := (SELECT owner FROM accounts WHERE id = NEW.account);
BEGIN
    PERFORM pg_advisory_xact_lock(payer);
    IF NEW.amount + (SELECT coalesce(sum(amount), 0) FROM accounts a JOIN transfers t ON t.account = a.id
                      WHERE a.owner = payer AND t.at > NEW.at - interval '1 day') > 10000000 THEN
        RAISE 'over the limit';
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER daily BEFORE INSERT ON transfers FOR EACH ROW EXECUTE FUNCTION daily_transfers();
\endif

\if :counts
CREATE TABLE spent (card bigint, day date, total numeric CHECK (total <= 10000000), PRIMARY KEY (card, day));
INSERT INTO spent SELECT card, current_date, sum(amount) FROM payments GROUP BY 1;
CREATE FUNCTION daily() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO spent VALUES (NEW.card, NEW.at, NEW.amount)
        ON CONFLICT (card, day) DO UPDATE SET total = spent.total + NEW.amount;
    RETURN NEW;
END $$;
CREATE TRIGGER daily BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION daily();
\endif

\if :limits
CREATE EXTENSION risk_alert;
SELECT risk_alert.watch(name::regclass, 'at', name => name) FROM unnest('{payments,orders,transfers}'::text[]) name;
SELECT risk_alert.set_lifecycle('orders', paid => $$status = 'paid'$$, void => $$status = 'void'$$);
SELECT risk_alert.create_reference('transfers', 'payer', 'accounts', 'payer.id = event.account');
SELECT risk_alert.create_limit(stream, 'daily', entity, 'amount', '1 day', 10000000)
  FROM (VALUES ('payments', 'card'), ('orders', 'card'), ('transfers', 'payer.owner')) l (stream, entity);
\endif

-- Returns the microseconds of CPU time that the server's living processes have used
CREATE FUNCTION cpu() RETURNS float8 LANGUAGE sql AS $$
    SELECT sum(split_part(pg_read_file('/proc/' || pid || '/schedstat', 0, 100, true), ' ', 1)::float8) / 1000
      FROM pg_stat_activity
$$;
