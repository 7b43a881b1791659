--
-- add_screen(), drop_screen(), and the time that screening may take
--
\set SHOW_CONTEXT never
CREATE TABLE sa_pay (id int PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now(), "Score" int,
    decision text, short varchar(3), made int GENERATED ALWAYS AS (amount * 2) STORED, must text NOT NULL DEFAULT '');
CREATE INDEX ON sa_pay (card, at);
SELECT risk_alert.watch('sa_pay', event_time => 'at');
SELECT risk_alert.create_rule('sa_pay', 'large', 'amount > 100', points => 100);

-- claim: the stream must exist, and the columns must be able to hold the score and the decision
SELECT risk_alert.add_screen('sa_pai');
SELECT risk_alert.add_screen(NULL);
SELECT risk_alert.add_screen('sa_pay', 'risk_score');
SELECT risk_alert.add_screen('sa_pay', '"Score"', 'risk_decision');
SELECT risk_alert.add_screen('sa_pay', decision_column => 'amount');
SELECT risk_alert.add_screen('sa_pay', decision_column => 'short');
SELECT risk_alert.add_screen('sa_pay', score_column => 'made');
SELECT risk_alert.add_screen('sa_pay', decision_column => 'must', on_failure => 'open');
SELECT risk_alert.add_screen('sa_pay', 'a b');

-- claim: so must options
SELECT risk_alert.add_screen('sa_pay', on_deny => 'ignore');
SELECT risk_alert.add_screen('sa_pay', concurrency => NULL);
SELECT risk_alert.add_screen('sa_pay', concurrency => 'none');
SELECT risk_alert.add_screen('sa_pay', on_failure => 'error');
SELECT risk_alert.add_screen('sa_pay', timeout => '-1s');
SELECT risk_alert.add_screen('sa_pay', timeout => '1000 years');

-- claim: the statements in hints help
ALTER TABLE public.sa_pay ADD COLUMN risk_decision text;
SELECT risk_alert.add_screen('sa_pay', decision_column => 'short');
SELECT risk_alert.add_screen('sa_pay', decision_column => 'risk_decision');
SELECT risk_alert.drop_screen('sa_pay');

-- claim: it returns the trigger that it has made; there is one at most
SELECT risk_alert.add_screen('sa_pay', '"Score"', 'risk_decision', on_deny => 'error', concurrency => 'serial', timeout => '10 min', on_failure => 'closed');
SELECT risk_alert.add_screen('sa_pay');
INSERT INTO sa_pay VALUES (1, 1, 10) RETURNING "Score", risk_decision;
INSERT INTO sa_pay VALUES (2, 1, 1000);
SELECT risk_alert.drop_screen('sa_pay');
INSERT INTO sa_pay VALUES (2, 1, 1000) RETURNING "Score", risk_decision;
SELECT risk_alert.drop_screen('sa_pay');

-- claim: whoever may watch the table may screen it
CREATE ROLE sa_admin IN ROLE risk_alert_admin;
CREATE ROLE sa_owner;
SET ROLE sa_admin;
SELECT risk_alert.add_screen('sa_pay');
RESET ROLE;
GRANT SELECT, TRIGGER ON public.sa_pay TO sa_admin;
SET ROLE sa_admin;
SELECT risk_alert.add_screen('sa_pay');
SELECT risk_alert.drop_screen('sa_pay');
SET ROLE sa_owner;
SELECT risk_alert.add_screen('sa_pay');
RESET ROLE;

-- claim: a domain's constraint runs as the table's owner, whoever adds the trigger
\set VERBOSITY terse
CREATE FUNCTION sa_owner_checks(text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'checked by %', current_user; RETURN true; END $$;
CREATE DOMAIN sa_domain AS text CHECK (sa_owner_checks(VALUE));
SET client_min_messages = warning;
ALTER TABLE sa_pay ADD COLUMN checked sa_domain;
RESET client_min_messages;
GRANT CREATE ON SCHEMA public TO sa_owner;
ALTER TABLE sa_pay OWNER TO sa_owner;
SELECT risk_alert.add_screen('sa_pay', decision_column => 'checked');
SELECT risk_alert.drop_screen('sa_pay');
ALTER TABLE sa_pay DROP COLUMN checked;
REVOKE CREATE ON SCHEMA public FROM sa_owner;
\set VERBOSITY default

-- claim: when the time is up, on_failure says what happens; a function may catch it, and go on
CREATE FUNCTION sa_slow(amount int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF current_setting('application_name') = 'risk_alert worker' THEN
        RETURN false;
    ELSIF amount = 50 THEN
        PERFORM pg_sleep(3600);
    ELSIF amount = 51 THEN
        LOOP
            BEGIN
                PERFORM pg_sleep(3600);
            EXCEPTION WHEN query_canceled THEN
                RETURN false;
            END;
        END LOOP;
    END IF;
    RETURN false;
END $$;
SELECT risk_alert.create_rule('sa_pay', 'slow', 'sa_slow(amount)', points => 50);
SELECT risk_alert.add_screen('sa_pay', '"Score"', 'risk_decision', timeout => '1s');
INSERT INTO sa_pay VALUES (3, 1, 10) RETURNING "Score", risk_decision;
INSERT INTO sa_pay VALUES (4, 1, 50), (5, 1, 10), (6, 1, 51) RETURNING "Score", risk_decision;
SELECT risk_alert.drop_screen('sa_pay');
SELECT risk_alert.add_screen('sa_pay', '"Score"', 'risk_decision', on_deny => 'error', timeout => '1s', on_failure => 'closed');
BEGIN;
INSERT INTO sa_pay VALUES (7, 1, 20) RETURNING "Score", risk_decision;
SAVEPOINT s;
INSERT INTO sa_pay VALUES (8, 1, 50);
ROLLBACK TO s;
INSERT INTO sa_pay VALUES (8, 1, 30) RETURNING "Score", risk_decision;
COMMIT;

-- claim: the session's own limit ends the statement
SET statement_timeout = '50ms';
INSERT INTO sa_pay VALUES (9, 1, 50);
RESET statement_timeout;

-- claim: after unwatch, rows can be inserted, whoever made the trigger
SELECT risk_alert.drop_screen('sa_pay');
CREATE TRIGGER mine BEFORE INSERT OR UPDATE ON sa_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed');
SELECT risk_alert.add_screen('sa_pay');
SELECT risk_alert.unwatch('sa_pay');
INSERT INTO sa_pay VALUES (10, 1, 1000) RETURNING id;
SELECT risk_alert.add_screen('sa_pay');

DELETE FROM risk_alert.refused_event WHERE stream = 'sa_pay';
DELETE FROM risk_alert.alert WHERE stream = 'sa_pay';
DROP TABLE sa_pay;
DROP DOMAIN sa_domain;
DROP FUNCTION sa_slow, sa_owner_checks;
DROP ROLE sa_admin, sa_owner;
