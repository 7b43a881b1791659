--
-- Changes of active rules that another role has to approve
--
\set SHOW_CONTEXT never
\set VERBOSITY default
CREATE ROLE ra_ap_ann LOGIN IN ROLE risk_alert_admin;
CREATE ROLE ra_ap_bob LOGIN IN ROLE risk_alert_admin;
CREATE TABLE ap_pay (id int PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON ap_pay (card, at);
GRANT SELECT ON ap_pay TO ra_ap_ann, ra_ap_bob;
SELECT risk_alert.watch('ap_pay', event_time => 'at');
SELECT risk_alert.create_feature('ap_pay', 'n', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('ap_pay', 'many', 'n > 5', points => 60);
SET risk_alert.require_approval = on;

-- claim: what has no effect on decisions needs no approval
SET SESSION AUTHORIZATION ra_ap_ann;
SELECT risk_alert.create_rule('ap_pay', 'idea', 'amount > 10', status => 'shadow');
SELECT risk_alert.create_feature('ap_pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.alter_rule('ap_pay', 'idea', 'amount > 10 AND spent > 100');

-- claim: the rest fails at commit, however it is done
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 10);
SELECT risk_alert.alter_rule('ap_pay', 'idea', status => 'active');
SELECT risk_alert.alter_feature('ap_pay', 'n', within => '2 hours');
SELECT risk_alert.alter_stream('ap_pay', deny_at => 99);
SELECT risk_alert.drop_rule('ap_pay', 'many');
SELECT risk_alert.unwatch('ap_pay');
SELECT risk_alert.restore_rule_set('ap_pay', 2, overwrite => true);
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 10);
ROLLBACK;
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
SELECT risk_alert.unwatch('ap_pay');
ROLLBACK;
SET risk_alert.require_approval = off;
SELECT rule, points, status FROM risk_alert.rules WHERE stream = 'ap_pay' ORDER BY rule;

-- claim: a proposal changes nothing; what is wrong with it is told at once
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT risk_alert.alter_rule('ap_pay', 'many', 'm > 5') $$);
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT 1 $$);
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT risk_alert.alter_rule('ap_pay', 'many', 'n > 5', points => 70);
SELECT risk_alert.alter_rule('ap_pay', 'idea', status => 'active') $$, 'more of them') AS id \gset
SELECT rule, points, status FROM risk_alert.rules WHERE stream = 'ap_pay' ORDER BY rule;
SELECT stream, note, proposed_by, status, decided_by, version FROM risk_alert.proposals;
SELECT kind, name, attribute, CASE old WHEN :'USER' THEN '(tester)' ELSE old END AS old, new
  FROM risk_alert.proposal_diff(:id);

-- claim: who has made it can't approve it, in whatever role
SELECT risk_alert.approve_changes(:id);
SET ROLE risk_alert_admin;
SELECT risk_alert.approve_changes(:id);
RESET ROLE;

-- claim: another role can; a further change of the same transaction is not covered
SET SESSION AUTHORIZATION ra_ap_bob;
BEGIN;
SELECT risk_alert.approve_changes(:id) > 0 AS approved;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 100);
COMMIT;
SELECT risk_alert.approve_changes(:id) > 0 AS approved;
SELECT rule, points, status, CASE owner WHEN :'USER' THEN '(tester)' ELSE owner END AS owner
  FROM risk_alert.rules WHERE stream = 'ap_pay' ORDER BY rule;
SELECT stream, note, proposed_by, status, decided_by, version = s.latest AS latest
  FROM risk_alert.proposals, (SELECT max(version) AS latest FROM risk_alert.rule_set_history WHERE stream = 'ap_pay') s;
SELECT risk_alert.approve_changes(:id);

-- claim: one that others have overtaken has to be made again, and can be rejected
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT risk_alert.drop_rule('ap_pay', 'many') $$) AS id \gset
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT risk_alert.alter_rule('ap_pay', 'many', severity => 'high') $$) AS rival \gset
SELECT risk_alert.create_rule('ap_pay', 'another', 'amount > 10', status => 'draft');
SET SESSION AUTHORIZATION ra_ap_ann;
SELECT risk_alert.approve_changes(:rival) > 0 AS approved;
SELECT risk_alert.approve_changes(:id);
SELECT risk_alert.reject_changes(:id);
SELECT status, decided_by FROM risk_alert.proposals WHERE proposal_id = :id;
SELECT risk_alert.approve_changes(0);

-- claim: whoever may write tables may rename what rules use
RESET SESSION AUTHORIZATION;
ALTER TABLE ap_pay OWNER TO ra_ap_ann;
GRANT CREATE ON SCHEMA public TO ra_ap_ann;
SET SESSION AUTHORIZATION ra_ap_ann;
ALTER TABLE ap_pay RENAME COLUMN amount TO euros;
SELECT condition FROM risk_alert.rules WHERE stream = 'ap_pay' AND rule = 'idea';

BEGIN;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 1);
ALTER TABLE ap_pay RENAME COLUMN euros TO dollars;
ROLLBACK;
BEGIN;
ALTER TABLE ap_pay RENAME COLUMN euros TO dollars;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 1);
COMMIT;

-- claim: a superuser is free, but not who goes on with what he has begun
RESET SESSION AUTHORIZATION;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 5);
SELECT risk_alert.propose_changes('ap_pay', $$ SELECT risk_alert.alter_rule('ap_pay', 'many', points => 6) $$) AS id \gset
SET SESSION AUTHORIZATION ra_ap_bob;
BEGIN;
SELECT risk_alert.approve_changes(:id) > 0 AS approved;
SELECT risk_alert.alter_rule('ap_pay', 'many', points => 1);
COMMIT;
BEGIN;
SELECT risk_alert.alter_rule('ap_pay', 'many', 'n > 5');     -- makes him its owner
SELECT risk_alert.approve_changes(:id) > 0 AS approved;
ROLLBACK;

-- claim: it makes no difference when constraints are checked
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
SELECT risk_alert.approve_changes(:id) > 0 AS approved;
COMMIT;
SET SESSION AUTHORIZATION ra_ap_ann;
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
ALTER TABLE ap_pay RENAME COLUMN card TO "card""no";
COMMIT;

-- claim: a feature is protected whatever its name
RESET SESSION AUTHORIZATION;
SELECT risk_alert.create_feature('ap_pay', '"a""b"', '"card""no"', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('ap_pay', 'quoted', '"a""b" > 5');
SET SESSION AUTHORIZATION ra_ap_ann;
SELECT risk_alert.alter_feature('ap_pay', '"a""b"', within => '2 hours');

-- claim: no approval is needed where no rule is active, or the table is gone
CREATE TABLE ap_new (id int PRIMARY KEY, amount int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('ap_new', event_time => 'at');
SELECT risk_alert.create_rule('ap_new', 'large', 'amount > 5', status => 'draft');
SELECT risk_alert.alter_stream('ap_new', deny_at => 90);
SELECT risk_alert.unwatch('ap_new');
DROP TABLE ap_new, ap_pay;
SELECT risk_alert.unwatch('ap_pay');
SELECT note, status, version = s.latest AS latest
  FROM risk_alert.proposals, (SELECT max(version) AS latest FROM risk_alert.rule_set_history WHERE stream = 'ap_pay') s
 ORDER BY proposal_id DESC LIMIT 1;

-- claim: the proposal of a dropped role has a conflict, and the error's hint proposes it again
RESET SESSION AUTHORIZATION;
CREATE ROLE ra_ap_gone IN ROLE risk_alert_analyst;
CREATE TABLE ap_left (id int PRIMARY KEY, shop text, at timestamptz NOT NULL DEFAULT now());
GRANT SELECT ON ap_left TO PUBLIC;
SELECT risk_alert.watch('ap_left', event_time => 'at');
SET SESSION AUTHORIZATION ra_ap_gone;
SELECT risk_alert.propose_changes('ap_left', $$SELECT risk_alert.create_rule('ap_left', 'shop', 'shop = ''a''')$$) AS orphan \gset
RESET SESSION AUTHORIZATION;
DROP ROLE ra_ap_gone;
SET SESSION AUTHORIZATION ra_ap_ann;
SELECT conflict FROM risk_alert.proposals WHERE proposal_id = :orphan;
DO $$
DECLARE
    id bigint := (SELECT proposal_id FROM risk_alert.proposals WHERE stream = 'ap_left');
    hint text;
BEGIN
    PERFORM risk_alert.approve_changes(id);
EXCEPTION WHEN object_not_in_prerequisite_state THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    RAISE WARNING '%', replace(SQLERRM, id::text, 'N');
    EXECUTE hint;
    PERFORM risk_alert.reject_changes(id);
END $$;
SET SESSION AUTHORIZATION ra_ap_bob;
SELECT risk_alert.approve_changes(proposal_id) FROM risk_alert.proposals WHERE stream = 'ap_left' AND status = 'open';
SELECT rule, condition, owner FROM risk_alert.rules WHERE stream = 'ap_left';
RESET SESSION AUTHORIZATION;
SELECT risk_alert.unwatch('ap_left');
DROP TABLE ap_left;

REVOKE CREATE ON SCHEMA public FROM ra_ap_ann;
RESET risk_alert.require_approval;
DELETE FROM risk_alert.proposal;
DROP ROLE ra_ap_ann, ra_ap_bob;
