--
-- explain_event() counts the rows that the event counted
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET timezone = 'UTC';
CREATE TABLE rv_pay (id int PRIMARY KEY, card int, payee int, amount numeric, at date,
                     risk int, decision text);
CREATE INDEX ON rv_pay (card, at);
SELECT risk_alert.watch('rv_pay', event_time => 'at', review_at => 1, suppress => '0'),
       risk_alert.create_feature('rv_pay', 'spent', 'card', 'sum(amount)', '7 days'),
       risk_alert.create_feature('rv_pay', 'payee_n', 'card', 'count(*)', '7 days', lookup => 'payee'),
       risk_alert.create_rule('rv_pay', 'seen', 'spent > 0 AND payee_n >= 0', 10) \g /dev/null
CREATE VIEW re_event AS
    SELECT a.event_key, a.features AS live, a.features = b.features AS as_backtest,
           a.features = e."values" AS as_explained
      FROM risk_alert.alerts a
      JOIN risk_alert.backtest_events('rv_pay') b USING (event_key)
      JOIN LATERAL risk_alert.explain_event('rv_pay', a.event_key) e ON e.part = ''
     WHERE a.stream = 'rv_pay' ORDER BY a.event_key::int;

-- claim: later rows of the same time do not count: of one statement, with lower keys, in the window
-- of another entity, and with amounts that fit no window
INSERT INTO rv_pay VALUES (1, 1, 2, 10, '2026-05-01'), (2, 1, 2, 20, '2026-05-01');
SELECT risk_alert.drain();
INSERT INTO rv_pay VALUES (4, 2, 1, 1, '2026-05-01');
SELECT risk_alert.drain();
INSERT INTO rv_pay VALUES (3, 2, NULL, 2, '2026-05-01');
INSERT INTO rv_pay VALUES (5, 3, 9, 1e-30, '2026-05-01'), (6, 3, 9, 1e30, '2026-05-01');
SELECT risk_alert.drain();
SELECT * FROM re_event;

-- claim: where one statement's keys were not in order, explain_event() follows the rows on the page
INSERT INTO rv_pay VALUES (9, 4, 9, 1, '2026-05-01'), (8, 4, 9, 2, '2026-05-01');
SELECT risk_alert.drain();
SELECT "values" FROM risk_alert.explain_event('rv_pay', '8') WHERE part = '';

-- claim: an attempt of the same time that was refused later does not count
SELECT risk_alert.create_feature('rv_pay', 'tries', 'card', 'count(*)', '7 days', counts => 'refused'),
       risk_alert.create_rule('rv_pay', 'huge', 'amount = 999', 100),
       risk_alert.create_rule('rv_pay', 'tried', 'tries > 0', 1) \g /dev/null
CREATE TRIGGER screen BEFORE INSERT ON rv_pay
    FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('risk', 'decision', 'on_deny=skip');
INSERT INTO rv_pay VALUES (10, 5, 9, 1, '2026-05-01');
INSERT INTO rv_pay VALUES (11, 5, 9, 999, '2026-05-01');
SELECT risk_alert.drain();
INSERT INTO rv_pay VALUES (12, 5, 9, 1, '2026-05-01');
SELECT risk_alert.drain();
SELECT k, e."values" FROM unnest('{10,12}'::text[]) k, risk_alert.explain_event('rv_pay', k) e
 WHERE e.rule = 'tried' ORDER BY k;
SELECT risk_alert.unwatch('rv_pay') \g /dev/null
DROP VIEW re_event;
DROP TABLE rv_pay;
