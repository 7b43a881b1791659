--
-- A backtest warns of a rewrite also when the catalog no longer shows it
--
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
CREATE TABLE rw (id int PRIMARY KEY, card int, amount numeric, at timestamptz);
CREATE INDEX ON rw (card, at);
SELECT FROM risk_alert.watch('rw', 'at');
SELECT FROM risk_alert.create_feature('rw', 'spent', 'card', 'sum(amount)', '1 day');
CREATE PROCEDURE rw_fill() LANGUAGE plpgsql AS $$
BEGIN
    TRUNCATE rw;
    INSERT INTO rw VALUES (1, 7, 5, '2026-01-01 12:00Z');
    COMMIT;
    PERFORM risk_alert.drain();
    INSERT INTO rw VALUES (2, 7, 5, '2026-01-01 11:00Z');
    COMMIT;
    PERFORM risk_alert.drain();
END $$;
PREPARE rw_test AS SELECT fired FROM risk_alert.rule_variants('rw', ARRAY['spent > 5']);

-- claim: a change that rewrites nothing gives no warning
CALL rw_fill();
ALTER TABLE rw ADD note text DEFAULT '';
EXECUTE rw_test;

-- claim: SET UNLOGGED hides that the second row came late
ALTER TABLE rw SET UNLOGGED;
EXECUTE rw_test;

-- claim: so does a column with a volatile default, even after it is dropped
CALL rw_fill();
ALTER TABLE rw ADD token float DEFAULT random();
ALTER TABLE rw DROP token;
EXECUTE rw_test;

-- claim: a converted column is named after it has been altered again
DROP TRIGGER risk_alert_capture ON rw;
ALTER TABLE rw ALTER amount TYPE numeric USING amount * 100;
SELECT FROM risk_alert.alter_stream('rw');
ALTER TABLE rw ALTER amount SET NOT NULL;
EXECUTE rw_test;

SELECT risk_alert.drain();
SELECT FROM risk_alert.unwatch('rw');
DROP TABLE rw;
DROP PROCEDURE rw_fill;
