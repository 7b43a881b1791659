--
-- Four-eyes approval covers references, sources, nested features, decisions, waits and rescoring
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE SCHEMA aj;
SET search_path = aj;
CREATE ROLE regress_aj_ann LOGIN IN ROLE risk_alert_admin;
CREATE ROLE regress_aj_bob LOGIN IN ROLE risk_alert_admin;
CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, at timestamptz);
CREATE TABLE login (id int PRIMARY KEY, card int, ok bool, at timestamptz);
CREATE TABLE cards (id int PRIMARY KEY, holder int);
CREATE TABLE holders (id int PRIMARY KEY, risk int);
GRANT USAGE ON SCHEMA aj TO regress_aj_ann, regress_aj_bob;
GRANT SELECT, TRIGGER ON ALL TABLES IN SCHEMA aj TO regress_aj_ann, regress_aj_bob;

-- Import the stream's rule set with one piece of its text replaced
CREATE FUNCTION edit(old text, new text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    exported text := risk_alert.export_rules('aj');
BEGIN
    ASSERT strpos(exported, old) > 0, exported;
    EXECUTE replace(exported, old, new);
END $$;

SET SESSION AUTHORIZATION regress_aj_ann;
DO $$ BEGIN
    PERFORM risk_alert.watch('pay', 'at', name => 'aj'), risk_alert.watch('login', 'at', name => 'aj_login');
    PERFORM risk_alert.create_reference('aj', 'c', 'cards', 'c.id = event.card');
    PERFORM risk_alert.create_reference('aj', 'h', 'holders', 'h.id = C . holder');
    PERFORM risk_alert.create_reference('aj', 'owner', 'cards', 'owner.id = event.card');
    PERFORM risk_alert.create_reference('aj', 'idle', 'cards', 'idle.id = event.card');
    PERFORM risk_alert.create_feature('aj', 'failed', 'card', 'count(*)', '1 hour', 'NOT ok', source => 'aj_login');
    PERFORM risk_alert.create_feature('aj', 'owned', 'OWNER . holder', 'count(*)', '1 hour');
    PERFORM risk_alert.create_feature('aj', 'inner_sum', 'card', 'sum(amount)', '1 hour');
    PERFORM risk_alert.create_feature('aj', 'highest', 'card', 'max(INNER_SUM)', '1 hour', last => 3);
    PERFORM risk_alert.create_rule('aj', 'risky', '"h" . risk > 5 AND owned > 0', decision => 'deny', priority => 1);
    PERFORM risk_alert.create_rule('aj', 'later', 'failed > 0 AND highest > 10', wait => '1 hour');
END $$;
RESET SESSION AUTHORIZATION;
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION regress_aj_ann;
\set VERBOSITY terse

-- claim: a reference that no active rule uses needs no approval
SELECT edit('idle.id = event.card', 'idle.id = event.id');

-- claim: one that is used does: by a rule, by another reference, and by a computed entity
SELECT edit('h.id = ', 'h.id <> ');
SELECT edit('c.id = event.card', 'c.id = event.id');
SELECT edit('owner.id = event.card', 'owner.id = event.id');

-- claim: so does every new option of features, rules and streams
SELECT risk_alert.alter_feature('aj', 'failed', filter => 'ok');
SELECT risk_alert.alter_feature('aj', 'highest', last => 1);
SELECT risk_alert.alter_feature('aj', 'inner_sum', within => '1 second');
SELECT risk_alert.alter_rule('aj', 'risky', decision => 'approve');
SELECT risk_alert.alter_rule('aj', 'risky', priority => -1);
SELECT risk_alert.alter_rule('aj', 'later', wait => '100 days');
SELECT risk_alert.alter_stream('aj', rescore => 'amount');

-- claim: a proposal shows these changes, and its approval applies all of them
SELECT risk_alert.propose_changes('aj', $$
    SELECT aj.edit('c.id = event.card', 'c.id = event.id');
    SELECT risk_alert.alter_feature('aj', 'highest', last => 1),
           risk_alert.alter_rule('aj', 'risky', decision => 'challenge', priority => 2),
           risk_alert.alter_rule('aj', 'later', wait => '2 hours'),
           risk_alert.alter_stream('aj', rescore => 'amount') $$) AS id \gset
SELECT * FROM risk_alert.proposal_diff(:id);
SET SESSION AUTHORIZATION regress_aj_bob;
SELECT risk_alert.approve_changes(:id) > 0;
SELECT match FROM risk_alert.stream_references WHERE stream = 'aj' AND reference = 'c';
SELECT last FROM risk_alert.features WHERE stream = 'aj' AND feature = 'highest';
SELECT rule, decision, priority, wait FROM risk_alert.rules WHERE stream = 'aj' ORDER BY 1;
SELECT rescore FROM risk_alert.streams WHERE stream = 'aj';

RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;

-- claim: a role that a policy restricts cannot count the rows of a source
ALTER TABLE login ENABLE ROW LEVEL SECURITY;
SET ROLE regress_aj_ann;
SELECT risk_alert.create_feature('aj', 'hidden', 'card', 'count(*)', '1 hour', source => 'aj_login');
RESET ROLE;

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('aj'), risk_alert.unwatch('aj_login');
DELETE FROM risk_alert.proposal;
DROP SCHEMA aj CASCADE;
DROP ROLE regress_aj_ann, regress_aj_bob;
