--
-- A rule with approvals => 2: no single analyst releases its payments
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA two_approvals;
SET search_path = two_approvals, risk_alert;
SET client_min_messages = error;
CREATE ROLE regress_ta_ann IN ROLE risk_alert_analyst;
CREATE ROLE regress_ta_bob IN ROLE risk_alert_analyst;
GRANT regress_ta_bob TO regress_ta_ann;
CREATE TABLE ta_pay (id int PRIMARY KEY, customer int, amount numeric, state text NOT NULL DEFAULT 'open', decision text,
                     at timestamptz NOT NULL DEFAULT clock_timestamp());
GRANT USAGE ON SCHEMA two_approvals TO PUBLIC;
GRANT SELECT ON ta_pay TO PUBLIC;
SELECT FROM watch('ta_pay', 'at', name => 'ta_pay', entity => 'customer', amount => 'amount');
SELECT FROM add_screen('ta_pay', decision_column => 'decision');
SELECT FROM set_lifecycle('ta_pay', paid => $$state = 'paid'$$);
SELECT FROM alter_stream('ta_pay', review_within => '1 hour', on_review_timeout => 'approve');
SELECT FROM create_rule('ta_pay', 'large', 'amount > 100', decision => 'review');
SELECT FROM create_rule('ta_pay', 'huge', 'amount > 1000', decision => 'review', approvals => 2);
CREATE VIEW seen AS SELECT event_key, r.state, p.decision, approvals, first_approver, decided_by, on_timeout
                      FROM reviews r LEFT JOIN ta_pay p ON p.id::text = r.event_key WHERE stream = 'ta_pay' ORDER BY 1;

-- claim: only a rule that can hold a payment takes two approvals
SELECT alter_rule('ta_pay', 'huge', approvals => 3);
SELECT alter_rule('ta_pay', 'huge', decision => 'deny');
SELECT rule, approvals FROM rules WHERE stream = 'ta_pay' ORDER BY 1;

-- claim: the first approval leaves the payment waiting, for others; neither its role nor its login gives the second
INSERT INTO ta_pay (id, customer, amount) VALUES (1, 1, 200), (2, 2, 2000), (3, 3, 2000), (4, 4, 2000), (5, 5, 2000);
SELECT FROM drain();
SET SESSION AUTHORIZATION regress_ta_ann;
SELECT settle_review('ta_pay', k::text, 'approve') FROM generate_series(1, 5) k;
SELECT count(*) FROM next_review('ta_pay');
SELECT event_status('ta_pay', '2') -> 'review' ? 'first_approved_at';
SELECT approve_event('ta_pay', '2');
SET ROLE regress_ta_bob;
SELECT approve_event('ta_pay', '2');
RESET SESSION AUTHORIZATION;
TABLE seen;
SELECT count(*) FROM open_alerts WHERE stream = 'ta_pay';

-- claim: a second analyst approves or denies; a changed payment starts again; the deadline denies
UPDATE ta_pay SET amount = 3000 WHERE id = 4;
SELECT FROM drain();
SET SESSION AUTHORIZATION regress_ta_bob;
SELECT settle_review('ta_pay', '2', 'approve'), deny_event('ta_pay', '3'), approve_event('ta_pay', '4');
RESET SESSION AUTHORIZATION;
UPDATE review SET unfinished = 1 WHERE event_key = '5' AND first_approver = 'regress_ta_ann'
    RETURNING event_id AS id, stream_id \gset
SELECT FROM risk_alert_internal._expire_review(:stream_id, :'id');
TABLE seen;
UPDATE ta_pay SET state = 'paid' WHERE id = 2 RETURNING state;

-- claim: neither a pass nor trust lifts the rule
SET SESSION AUTHORIZATION regress_ta_bob;
SELECT pass_once('ta_pay', '3', note => 'known');
SELECT trust_party('customer', 6, note => 'known');
RESET SESSION AUTHORIZATION;
INSERT INTO ta_pay (id, customer, amount) VALUES (6, 6, 200), (7, 6, 2000) RETURNING id, decision;

-- claim: a payment that cannot wait in its row passes only after both approvals
\set VERBOSITY sqlstate
INSERT INTO ta_pay (id, customer, amount, state) VALUES (8, 8, 2000, 'paid');
SELECT FROM drain();
SET SESSION AUTHORIZATION regress_ta_ann;
SELECT approve_event('ta_pay', '8');
RESET SESSION AUTHORIZATION;
INSERT INTO ta_pay (id, customer, amount, state) VALUES (8, 8, 2000, 'paid');
SET SESSION AUTHORIZATION regress_ta_bob;
SELECT approve_event('ta_pay', '8');
RESET SESSION AUTHORIZATION;
INSERT INTO ta_pay (id, customer, amount, state) VALUES (8, 8, 2000, 'paid') RETURNING decision;

\set VERBOSITY default
DELETE FROM ta_pay;
SELECT deny_event('ta_pay', '4'), deny_event('ta_pay', '7');
SELECT FROM drain();
SELECT FROM unwatch('ta_pay');
DELETE FROM alert WHERE stream = 'ta_pay';
DELETE FROM party_action WHERE made_by = 'regress_ta_bob';
DROP SCHEMA two_approvals CASCADE;
DROP ROLE regress_ta_ann, regress_ta_bob;
