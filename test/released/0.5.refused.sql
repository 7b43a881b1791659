-- Rows that are refused while no worker runs.  Their alerts wait in the files of VERSION.refusals/.
SET SESSION AUTHORIZATION bank;
INSERT INTO spendings (id, card, amount, shop) VALUES (7, 5, 30, 'casino');
INSERT INTO wires (id, customer, payee) VALUES (50, 50, 'Fendrel Yarrowick');
