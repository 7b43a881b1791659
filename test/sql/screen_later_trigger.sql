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
SELECT FROM watch('lt', 'at', entity => 'card');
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

-- claim: the later rows of a statement do not count against the earlier ones
INSERT INTO lt (id, card, amount, ip) SELECT i, 3, 10, 'home' FROM generate_series(3, 5) i RETURNING id, decision;

-- claim: a row that the rules deny by now can still be lowered
SELECT FROM create_rule('lt', 'closed', $$country = 'FR' AND amount > 0$$, decision => 'deny');
UPDATE lt SET amount = 5 WHERE id = 2 RETURNING amount, decision;

-- claim: the same holds under a life cycle, which leaves void and forced rows alone
SELECT FROM set_lifecycle('lt', paid => $$status = 'paid'$$, void => $$status = 'failed'$$, forced => 'imported');
INSERT INTO lt (id, card, amount, ip, status) VALUES (6, 6, 10, 'far', 'paid');
INSERT INTO lt (id, card, amount, ip, status) VALUES (7, 7, 10, 'far', 'failed') RETURNING id;
INSERT INTO lt (id, card, amount, ip, status, imported) VALUES (8, 8, 10, 'far', 'paid', true) RETURNING id;
INSERT INTO lt (id, card, amount, ip, status) VALUES (9, 9, 10, 'home', 'paid') RETURNING decision;

SELECT FROM unwatch('lt', force => true);
SELECT FROM drop_list('lt_countries');
DELETE FROM risk_alert.alert WHERE stream = 'lt';
DELETE FROM risk_alert.rule_hour WHERE stream = 'lt';
DELETE FROM risk_alert.refused_event WHERE stream = 'lt';
DROP TABLE lt;
DROP FUNCTION lt_locate;
