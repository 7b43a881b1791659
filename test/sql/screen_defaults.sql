-- The defaults of a screen: it refuses or marks, checks updates, and assumes that an unknown rule has fired
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;
CREATE TABLE sd_pay (id int PRIMARY KEY, card int, amount numeric, parts int DEFAULT 1, status text DEFAULT 'new', decision text,
                     at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON sd_pay (card, at);
CREATE FUNCTION sd_try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE statement || ' RETURNING COALESCE(decision, ''stored'')' INTO result;
    RETURN result;
EXCEPTION WHEN OTHERS THEN
    RETURN SQLSTATE;
END $$;
CREATE FUNCTION sd_put(id int, card int, amount numeric, parts int DEFAULT 1) RETURNS text LANGUAGE sql
    RETURN sd_try(format('INSERT INTO sd_pay VALUES (%s, %s, %s, %s)', id, card, amount, parts));
CREATE FUNCTION sd_set(id int, assignments text) RETURNS text LANGUAGE sql
    RETURN sd_try(format('UPDATE sd_pay SET %s WHERE id = %s', assignments, id));
INSERT INTO sd_pay VALUES (1, 1, 3000), (2, 2, 10);
\o /dev/null
SELECT risk_alert.watch('sd_pay', 'at');
SELECT risk_alert.create_feature('sd_pay', 'spent', 'card', 'sum(amount)', '1 day', filter => $$status <> 'cancelled'$$);
SELECT risk_alert.create_feature('sd_pay', 'tries', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('sd_pay', 'cap', 'spent > 1000', decision => 'deny');
SELECT risk_alert.create_rule('sd_pay', 'stolen', 'card = 2', decision => 'deny');
SELECT risk_alert.create_rule('sd_pay', 'instalment', 'amount / parts > 2000', decision => 'deny');
SELECT risk_alert.add_screen('sd_pay');
\o

-- Without a column, a denied row is refused, and so is one that a failed rule might have denied
SELECT sd_put(3, 3, 5), sd_put(4, 4, 5000), sd_put(5, 5, 5, 0);

-- An UPDATE is refused only if it makes things worse, also for a rule that does not read the amount
SELECT sd_set(3, 'amount = 9000'), sd_set(3, 'card = 1'), sd_set(3, 'amount = 900');
SELECT sd_set(1, 'amount = 2500'), sd_set(1, 'amount = 2600'), sd_set(1, $$status = 'sent'$$), sd_set(1, $$status = 'cancelled'$$);
SELECT sd_set(2, 'amount = 9'), sd_set(2, 'amount = 11');

-- A trigger of the user's own judges each UPDATE that it fires for like a new row
CREATE TRIGGER own BEFORE UPDATE ON sd_pay FOR EACH ROW WHEN (NEW.status = 'released') EXECUTE FUNCTION risk_alert.screen('', '');
SELECT sd_set(2, $$status = 'noted'$$), sd_set(2, $$status = 'released'$$), sd_set(3, $$status = 'released'$$);
DROP TRIGGER own ON sd_pay;

-- With a column, it is marked, and cancelling it does not approve it
SELECT FROM risk_alert.drop_screen('sd_pay');
SELECT FROM risk_alert.add_screen('sd_pay', decision_column => 'decision');
SELECT sd_put(6, 6, 1500), sd_set(6, $$status = 'cancelled'$$), sd_put(7, 7, 5, 0);

-- A sum leaves out denied rows, whether it is older or newer than the screen, and a count keeps them
SELECT FROM risk_alert.create_feature('sd_pay', 'weekly', 'card', 'sum(amount)', '7 days');
SELECT FROM risk_alert.create_feature('sd_pay', 'denied', 'card', 'sum(amount)', '7 days', filter => $$decision = 'deny'$$);
SELECT sd_put(8, 8, 1500), sd_put(9, 8, 5);
SELECT risk_alert.drain();
SELECT features FROM risk_alert.risk_assess('sd_pay', '{"id": 0, "card": 8, "amount": 1, "status": "new", "parts": 1}');

-- If the stream can hold a row, an unknown rule has it reviewed instead
SELECT FROM risk_alert.set_lifecycle('sd_pay', paid => $$status = 'sent'$$);
SELECT FROM risk_alert.alter_stream('sd_pay', review_within => '1 hour');
SELECT sd_put(10, 10, 5, 0), sd_put(11, 2, 5, 0), sd_set(10, $$status = 'sent'$$);
SELECT risk_alert.drain(), risk_alert.approve_event('sd_pay', '10'), sd_set(10, $$status = 'sent'$$);

SELECT risk_alert.drain();
DROP TABLE sd_pay CASCADE;
SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream = 'sd_pay';
DELETE FROM risk_alert.alert WHERE stream = 'sd_pay';
DELETE FROM risk_alert.refused_event WHERE stream = 'sd_pay';
DROP FUNCTION sd_put, sd_set, sd_try;
RESET client_min_messages;
