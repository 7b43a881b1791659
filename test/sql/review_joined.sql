-- An approval covers the values that a limit groups by in a referenced table, such as an account's currency
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;

-- Returns the decision that a statement leaves, or its SQLSTATE
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE statement || ' RETURNING decision' INTO result;
    RETURN result;
EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
    RETURN SQLSTATE;
END $$;
CREATE FUNCTION approve() RETURNS bigint LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT count(risk_alert.approve_event(stream, event_key)) FROM risk_alert.reviews WHERE (stream, state) = ('wires', 'waiting') $$;
CREATE FUNCTION wire(journal int, status text) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO wires (payee, journal, amount, status) VALUES (7, %s, 900, %L)', journal, status));
CREATE FUNCTION move(journal int, status text) RETURNS text LANGUAGE sql
    RETURN try(format('UPDATE wires SET status = %L WHERE journal = %s', status, journal));

CREATE TABLE journals (id int PRIMARY KEY, currency text, name text);
CREATE TABLE wires (id serial PRIMARY KEY, payee int, journal int, amount numeric, status text, decision text, at timestamptz);
CREATE INDEX ON journals (currency);
CREATE INDEX ON wires (journal, at);
CREATE INDEX ON wires (payee, at);
INSERT INTO journals SELECT i, 'USD', 'bank' FROM generate_series(1, 20) i;
\o /dev/null
SELECT risk_alert.watch('wires', 'at', entity => 'payee', amount => 'amount');
SELECT risk_alert.set_lifecycle('wires', draft => $$status = 'draft'$$, paid => $$status = 'paid'$$, void => $$status = 'failed'$$);
SELECT risk_alert.create_reference('wires', 'j', 'journals', 'j.id = event.journal');
SELECT risk_alert.create_rule('wires', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.alter_screen('wires', decision_column => 'decision');
SELECT risk_alert.alter_stream('wires', parties => '{"payee": "customer", "journal": "journal"}');
\o

-- An approval outlasts the creation of such a limit
SELECT wire(7, 'paid'), wire(8, 'open'), approve();
SELECT FROM risk_alert.create_limit('wires', 'daily', 'payee, j.currency', 'amount', '1 day', 100000);
SELECT wire(7, 'paid'), move(8, 'paid');

-- A held INSERT, a held draft and an open row pass after their approvals, although the journal has been renamed
SELECT wire(1, 'paid'), wire(2, 'draft'), wire(3, 'open');
SELECT move(2, 'paid'), approve();
UPDATE journals SET name = 'savings bank';
SELECT wire(1, 'paid'), move(2, 'paid'), move(3, 'paid');

-- With another currency, each needs a new review, and passes after it
SELECT wire(4, 'paid'), wire(5, 'draft'), wire(6, 'open');
SELECT move(5, 'paid'), approve();
UPDATE journals SET currency = 'EUR' WHERE id IN (4, 5, 6);
SELECT wire(4, 'paid'), move(5, 'paid'), move(6, 'paid');
SELECT approve();
SELECT wire(4, 'paid'), move(5, 'paid'), move(6, 'paid');

-- A failed payment is retried under its approval only in the same currency
SELECT move(3, 'failed'), move(6, 'failed');
UPDATE journals SET currency = 'GBP' WHERE id = 6;
SELECT move(3, 'paid'), move(6, 'paid');

-- The same holds if the approved attempt is stored as open, and paid later
SELECT wire(10, 'paid'), wire(11, 'paid'), wire(12, 'draft');
SELECT move(12, 'paid'), approve();
SELECT wire(10, 'open'), wire(11, 'open'), move(12, 'open');
UPDATE journals SET currency = 'EUR' WHERE id IN (11, 12);
SELECT move(10, 'paid'), move(11, 'paid'), move(12, 'paid');
SELECT approve();
SELECT move(11, 'paid'), move(12, 'paid');

-- An UPDATE of a waiting row keeps the currency that the analyst sees
SELECT wire(13, 'open'), wire(14, 'open');
UPDATE journals SET currency = 'EUR' WHERE id = 14;
UPDATE wires SET amount = 800 WHERE journal IN (13, 14);
SELECT approve();
SELECT move(13, 'paid'), move(14, 'paid');
SELECT approve();

-- An approval outlasts the creation and the removal of a further limit
SELECT wire(15, 'open'), approve();
SELECT FROM risk_alert.create_limit('wires', 'by_bank', 'j.name, j.currency', 'amount', '1 day', 100000);
SELECT move(15, 'paid'), wire(16, 'open'), approve();
SELECT FROM risk_alert.drop_limit('wires', 'by_bank');
SELECT move(16, 'paid');

SELECT FROM risk_alert.drain();
SELECT FROM risk_alert.unwatch('wires', force => true);
DROP TABLE wires, journals;
DELETE FROM risk_alert.alert WHERE stream = 'wires';
DELETE FROM risk_alert.refused_event WHERE stream = 'wires';
DROP FUNCTION wire, move, approve, try;
RESET client_min_messages;
