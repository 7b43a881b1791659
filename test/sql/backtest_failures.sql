--
-- Backtests warn of rules and features that fail, of changed lists, and of a source's label
--
SET client_min_messages = warning;
\set SHOW_CONTEXT never
CREATE TABLE bf_pay (id int PRIMARY KEY, at timestamptz, card int, amount int, fraud bool, decision text);
CREATE INDEX ON bf_pay (card, at);
INSERT INTO bf_pay SELECT n, timestamptz '2026-01-01Z' + n * interval '1 hour', n % 5, n % 4, n % 5 = 0
  FROM generate_series(1, 20) n;
CREATE TABLE bf_transfer AS SELECT id, at, card FROM bf_pay;
ALTER TABLE bf_transfer ADD PRIMARY KEY (id);
CREATE FUNCTION bf_gross(amount int) RETURNS int LANGUAGE plpgsql IMMUTABLE
    AS 'BEGIN RETURN amount + public.bf_fee(); END';
DO $$ BEGIN
    PERFORM risk_alert.watch('bf_pay', 'at', label => 'fraud', label_delay => '7 days');
    PERFORM risk_alert.watch('bf_transfer', 'at');
    PERFORM risk_alert.create_feature('bf_pay', 'earlier', 'card', 'count(*)', '1 day', include_current => false);
    PERFORM risk_alert.add_screen('bf_pay', decision_column => 'decision', on_failure => 'closed');
END $$;

-- claim: a proposed rule that fails for the first payment of each of 5 cards counts as the screen would decide
\set change 'SELECT risk_alert.create_rule(''bf_pay'', ''average'', ''amount / earlier > 1000'', decision => ''deny'');'
SELECT events, approved, denied FROM risk_alert.backtest_changes('bf_pay', :'change') WHERE item = 'changed';
BEGIN;
:change
INSERT INTO bf_pay SELECT id + 20, at + interval '30 days', card, amount FROM bf_pay ORDER BY id;
SELECT decision, count(*) FROM bf_pay WHERE id > 20 GROUP BY 1 ORDER BY 1;
ROLLBACK;

-- claim: such an event still alerts by a rule that waits, and a rule that cannot change the decision denies none
SELECT events, review, denied FROM risk_alert.backtest_changes('bf_pay', :'change' ||
    $$SELECT risk_alert.create_rule('bf_pay', 'later', 'id <= 7', decision => 'review', wait => '1 minute')$$)
 WHERE item = 'changed';
SELECT denied FROM risk_alert.backtest_changes('bf_pay',
    $$SELECT risk_alert.create_rule('bf_pay', 'average', 'amount / earlier > 1000', points => 1)$$) WHERE item = 'changed';

-- claim: a comparison warns of a newly filled list, which has 2 of the 5 cards, if the change concerns a rule on it
SELECT risk_alert.create_list('bf_cards'), risk_alert.list_add('bf_cards', '1'), risk_alert.list_add('bf_cards', '2');
SELECT $$SELECT risk_alert.create_rule('bf_pay', 'listed', 'risk_alert.in_list(''bf_cards'', card)', decision => 'deny');$$
    AS change \gset
CREATE ROLE regress_bf_analyst IN ROLE risk_alert_analyst;
GRANT SELECT ON bf_pay TO regress_bf_analyst;
SET ROLE regress_bf_analyst;
SELECT denied FROM risk_alert.backtest_changes('bf_pay', :'change') WHERE item = 'changed';
SELECT current_setting('risk_alert.backtest_present_lists'), current_setting('client_min_messages');
SET risk_alert.backtest_present_lists = on;
SELECT denied FROM risk_alert.backtest_changes('bf_pay', :'change') WHERE item = 'changed';
RESET risk_alert.backtest_present_lists;
RESET ROLE;
:change
SELECT denied FROM risk_alert.backtest_changes('bf_pay', $$SELECT risk_alert.create_rule('bf_pay', 'large', 'amount > 9')$$)
 WHERE item = 'changed';
SELECT risk_alert.keep_features('bf_pay', 'all');
SELECT denied FROM risk_alert.backtest_changes('bf_pay', $$SELECT risk_alert.alter_rule('bf_pay', 'listed', points => 5)$$,
                                               kept => 'all') WHERE item = 'changed';
SELECT risk_alert.drop_rule('bf_pay', 'listed'), risk_alert.drop_list('bf_cards');

-- claim: a feature that fails for the 5 amounts of 0 causes a warning, also once it has been kept
SELECT risk_alert.create_feature('bf_pay', 'inverse', 'card', 'max(12 / amount)', '1 minute');
SELECT fired, errors FROM risk_alert.rule_variants('bf_pay', ARRAY['inverse > 0']);
SELECT risk_alert.keep_features('bf_pay', 'all');
SELECT fired, errors FROM risk_alert.rule_variants('bf_pay', ARRAY['inverse > 0'], kept => 'all');
SELECT risk_alert.drop_feature('bf_pay', 'inverse');

-- claim: a feature whose function is broken cannot be kept
SELECT risk_alert.create_feature('bf_pay', 'gross', 'card', 'sum(bf_gross(amount))', '1 minute');
SELECT risk_alert.keep_features('bf_pay', 'all');

-- claim: a set is stale after a change of a function that only another function calls
CREATE FUNCTION bf_fee() RETURNS int IMMUTABLE RETURN 1;
SELECT risk_alert.keep_features('bf_pay', 'all');
SELECT stale FROM risk_alert.kept_features WHERE stream = 'bf_pay';
CREATE OR REPLACE FUNCTION bf_fee() RETURNS int IMMUTABLE RETURN 2;
SELECT stale FROM risk_alert.kept_features WHERE stream = 'bf_pay';

-- claim: likewise if it is the match of a reference that calls them
SELECT risk_alert.drop_feature('bf_pay', 'gross');
CREATE TABLE bf_weight (gross int PRIMARY KEY, weight int);
SELECT risk_alert.create_reference('bf_pay', 'w', 'bf_weight', 'w.gross = bf_gross(event.amount)');
SELECT risk_alert.create_feature('bf_pay', 'weights', 'card', 'sum(w.weight)', '1 minute');
SELECT risk_alert.keep_features('bf_pay', 'all');
CREATE OR REPLACE FUNCTION bf_fee() RETURNS int IMMUTABLE RETURN 3;
SELECT stale FROM risk_alert.kept_features WHERE stream = 'bf_pay';

-- claim: a feature over a source's label causes a warning, unless its delay covers the label's
SELECT risk_alert.create_feature('bf_transfer', 'early', 'card', 'count(*)', '9 days', filter => 'fraud', source => 'bf_pay');
SELECT risk_alert.create_feature('bf_transfer', 'late', 'card', 'count(*)', '9 days', filter => 'fraud', source => 'bf_pay',
                                 delay => '7 days');
SELECT risk_alert.create_feature('bf_transfer', 'spent', 'card', 'sum(amount)', '9 days', source => 'bf_pay');
SELECT risk_alert.create_feature('bf_transfer', 'after', 'card', 'count(*)', '9 days', since => 'fraud', source => 'bf_pay');
SELECT fired FROM risk_alert.rule_variants('bf_transfer', ARRAY['early > 0']);

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('bf_transfer'), risk_alert.unwatch('bf_pay');
DROP TABLE bf_weight, bf_pay, bf_transfer;
DROP FUNCTION bf_gross, bf_fee;
DROP ROLE regress_bf_analyst;
