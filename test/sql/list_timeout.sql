--
-- A list that takes longer to read than a screen's timeout is still read to the end
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE lo_pay (id serial PRIMARY KEY, card numeric, score int, at timestamptz DEFAULT now());
SELECT FROM risk_alert.watch('lo_pay', 'at');
SELECT FROM risk_alert.create_list('lo_cards');
SELECT added FROM risk_alert.replace_list('lo_cards', ARRAY(SELECT generate_series(1, 40000)::text));
SELECT FROM risk_alert.create_rule('lo_pay', 'listed', $$in_list('lo_cards', card)$$, 10);
SELECT FROM risk_alert.add_screen('lo_pay', score_column => 'score', timeout => '10ms');

-- claim: each row continues the reading, and changes made in between are not missed
\c
SET client_min_messages = error;
INSERT INTO lo_pay (card) VALUES (1), (1), (1);
SELECT FROM risk_alert.list_remove('lo_cards', '1');
SELECT FROM risk_alert.list_add('lo_cards', '0.50');
DO $$
DECLARE
    points int;
BEGIN
    FOR attempt IN 1 .. 30000 LOOP
        INSERT INTO lo_pay (card) VALUES (9999.0) RETURNING score INTO points;
        EXIT WHEN points = 10;
    END LOOP;
END $$;
SELECT score FROM lo_pay ORDER BY id DESC LIMIT 1;
SELECT count(*), min(n), max(n) FROM generate_series(0.0, 40001) n WHERE risk_alert.in_list('lo_cards', n);
SELECT risk_alert.in_list('lo_cards', 0.5);

SELECT FROM risk_alert.unwatch('lo_pay');
DROP TABLE lo_pay;
SELECT FROM risk_alert.drop_list('lo_cards');
DELETE FROM risk_alert.list_past WHERE list = 'lo_cards';
