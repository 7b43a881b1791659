--
-- A trigger that fires after the screen cannot give a row a value that the rules deny
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET search_path = public, risk_alert;
CREATE TABLE lt (id int PRIMARY KEY, card int, amount int, ip text, country text, status text DEFAULT 'new', imported bool DEFAULT false,
                 decision text, at timestamptz DEFAULT now());
CREATE INDEX ON lt (card, at);
CREATE FUNCTION lt_locate() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.country := CASE NEW.ip WHEN 'far' THEN 'XX' WHEN 'near' THEN 'FR' ELSE 'DE' END;
    RETURN NEW;
END $$;
CREATE TRIGGER set_country BEFORE INSERT OR UPDATE ON lt FOR EACH ROW EXECUTE FUNCTION lt_locate();
SELECT FROM watch('lt', 'at', entity => 'card'), alter_stream('lt', parties => '{"card": "card"}');
SELECT FROM create_list('lt_countries');
SELECT FROM list_add('lt_countries', 'XX');
SELECT FROM create_rule('lt', 'embargo', $$in_list('lt_countries', country)$$, decision => 'deny', reason => 'from {country}');
SELECT FROM create_feature('lt', 'n', 'card', 'count(*)', '1 hour');
SELECT FROM create_rule('lt', 'third', 'n >= 3', decision => 'deny');
SELECT FROM add_screen('lt', decision_column => 'decision');

-- claim: an INSERT or an UPDATE fails, since it is too late to mark the row, and the refusal raises its alert
INSERT INTO lt (id, card, amount, ip) VALUES (1, 1, 10, 'far');
INSERT INTO lt (id, card, amount, ip) VALUES (2, 2, 10, 'home') RETURNING country, decision;
UPDATE lt SET ip = 'far' WHERE id = 2;
UPDATE lt SET ip = 'near' WHERE id = 2 RETURNING country, decision;
SELECT FROM drain();
SELECT entity, reason FROM open_alerts WHERE stream = 'lt' ORDER BY 1;

-- claim: a pass lifts that refusal
SELECT pass_once('lt', '1', note => 'a diplomat');
INSERT INTO lt (id, card, amount, ip) VALUES (1, 1, 10, 'far') RETURNING country;

-- claim: the later rows of a statement do not count against the earlier ones
INSERT INTO lt (id, card, amount, ip) SELECT i, 3, 10, 'home' FROM generate_series(3, 5) i RETURNING id, decision;

-- claim: a row that the rules deny by now can still be lowered
SELECT FROM create_rule('lt', 'closed', $$country = 'FR' AND amount > 0$$, decision => 'deny');
UPDATE lt SET amount = 5 WHERE id = 2 RETURNING amount, decision;

-- claim: a row that is deleted and put back is not judged again
BEGIN;
DELETE FROM lt WHERE id = 2 RETURNING at \gset
INSERT INTO lt (id, card, amount, ip, country, at) VALUES (2, 2, 5, 'near', 'FR', :'at') RETURNING decision;
COMMIT;

-- claim: a rule whose columns the trigger has left alone does not see the payment's own effects
CREATE TABLE lt_accounts AS SELECT 20 AS card, 100 AS balance;
ALTER TABLE lt_accounts ADD PRIMARY KEY (card);
CREATE FUNCTION lt_debit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE lt_accounts SET balance = balance - NEW.amount WHERE card = NEW.card;
    RETURN NULL;
END $$;
CREATE TRIGGER debit AFTER INSERT ON lt FOR EACH ROW EXECUTE FUNCTION lt_debit();
SELECT FROM create_reference('lt', 'account', 'lt_accounts', 'account.card = event.card');
SELECT FROM create_rule('lt', 'funds', 'amount > account.balance', decision => 'deny');
INSERT INTO lt (id, card, amount, ip) VALUES (20, 20, 60, 'home') RETURNING decision;

-- claim: nor does it if a rule on the changed column adds a few points; but enough points deny the row
SELECT FROM create_rule('lt', 'abroad', $$country <> 'DE'$$, points => 5);
UPDATE lt_accounts SET balance = 100;
SELECT FROM drop_rule('lt', 'closed');
INSERT INTO lt (id, card, amount, ip) VALUES (21, 20, 60, 'near') RETURNING decision;
SELECT FROM create_rule('lt', 'odd', 'amount = 13', points => 75);
INSERT INTO lt (id, card, amount, ip) VALUES (22, 22, 13, 'near');
SELECT FROM drop_rule('lt', 'abroad');

-- claim: a value does not pass because another column or a denied row has it
CREATE TABLE lt_fill (id int PRIMARY KEY, country text, ip_country text, amount int, usd int, decision text, at timestamptz DEFAULT now());
CREATE FUNCTION lt_fill() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.country := COALESCE(NEW.country, NEW.ip_country);
    NEW.usd := 2 * NEW.amount;
    RETURN NEW;
END $$;
CREATE TRIGGER set_rest BEFORE INSERT OR UPDATE ON lt_fill FOR EACH ROW EXECUTE FUNCTION lt_fill();
SELECT FROM watch('lt_fill', 'at'), add_screen('lt_fill', decision_column => 'decision');
SELECT FROM create_rule('lt_fill', 'embargo', $$country = 'XX'$$, decision => 'deny');
SELECT FROM create_rule('lt_fill', 'roaming', $$ip_country = 'FR'$$, points => 5);
INSERT INTO lt_fill (id, ip_country) VALUES (1, 'XX');
INSERT INTO lt_fill (id, country, ip_country) VALUES (1, NULL, 'XX'), (2, 'XX', 'DE');
INSERT INTO lt_fill (id, country, ip_country) VALUES (1, NULL, 'DE'), (2, 'XX', 'DE') RETURNING country, decision;

-- claim: a computed amount that the rules deny by now can be lowered, but not raised
INSERT INTO lt_fill (id, country, amount) VALUES (3, 'DE', 5000);
SELECT FROM create_rule('lt_fill', 'large', 'usd > 1000', decision => 'deny');
UPDATE lt_fill SET amount = 4000 WHERE id = 3 RETURNING usd, decision;
UPDATE lt_fill SET amount = 4500 WHERE id = 3;
UPDATE lt_fill SET amount = 3000, country = NULL, ip_country = 'XX' WHERE id = 3;

-- claim: a life cycle checks changed rows too, but leaves void and forced rows alone
SELECT FROM set_lifecycle('lt', paid => $$status = 'paid'$$, void => $$status = 'failed'$$, forced => 'imported');
INSERT INTO lt (id, card, amount, ip, status) VALUES (6, 6, 10, 'far', 'paid');
INSERT INTO lt (id, card, amount, ip, status) VALUES (7, 7, 10, 'far', 'failed') RETURNING id;
INSERT INTO lt (id, card, amount, ip, status, imported) VALUES (8, 8, 10, 'far', 'paid', true) RETURNING id;
INSERT INTO lt (id, card, amount, ip, status) VALUES (9, 9, 10, 'home', 'paid') RETURNING decision;

-- claim: a paid row keeps its decision
UPDATE lt SET ip = 'far' WHERE id = 9 RETURNING country, decision;

-- claim: a draft is judged when it is released, even if the trigger only restores its old value
ALTER TABLE lt ALTER at DROP DEFAULT;
SELECT FROM set_lifecycle('lt', draft => $$status = 'draft'$$);
INSERT INTO lt (id, card, amount, ip, status) VALUES (10, 10, 10, 'far', 'draft');
UPDATE lt SET status = 'new', country = NULL WHERE id = 10;

-- claim: so is a row that moves to another partition
CREATE TABLE lt_parts (id int, part int, ip text, country text, at timestamptz DEFAULT now(), PRIMARY KEY (id, part)) PARTITION BY LIST (part);
CREATE TABLE lt_one PARTITION OF lt_parts FOR VALUES IN (1);
CREATE TABLE lt_two PARTITION OF lt_parts FOR VALUES IN (2);
CREATE TRIGGER set_country BEFORE INSERT OR UPDATE ON lt_parts FOR EACH ROW EXECUTE FUNCTION lt_locate();
SELECT FROM watch('lt_parts', 'at'), add_screen('lt_parts');
INSERT INTO lt_parts VALUES (1, 1, 'home'), (2, 1, 'far');
SELECT FROM create_rule('lt_parts', 'embargo', $$country = 'XX'$$, decision => 'deny');
UPDATE lt_parts SET part = 2, ip = 'far' WHERE id = 1;
UPDATE lt_parts SET part = 2 RETURNING id, country;

SELECT FROM unwatch('lt_parts', force => true);
SELECT FROM unwatch('lt_fill', force => true);
SELECT FROM unwatch('lt', force => true);
SELECT FROM drop_list('lt_countries');
DELETE FROM risk_alert.alert WHERE stream IN ('lt', 'lt_fill', 'lt_parts');
DELETE FROM risk_alert.rule_hour WHERE stream IN ('lt', 'lt_fill', 'lt_parts');
DELETE FROM risk_alert.refused_event WHERE stream IN ('lt', 'lt_fill', 'lt_parts');
DELETE FROM risk_alert.party_action;
DROP TABLE lt, lt_accounts, lt_fill, lt_parts;
DROP FUNCTION lt_locate, lt_debit, lt_fill;
