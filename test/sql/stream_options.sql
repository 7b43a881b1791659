-- The entity, amount and label of a stream, and the entity of a rule

SET client_min_messages = warning;
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on

CREATE TABLE so (id int PRIMARY KEY, card int, "Shop" text, device text, amount numeric, fraud bool, tags text[],
                 verdict text, at timestamptz NOT NULL DEFAULT '2026-01-01 10:00Z');
CREATE INDEX ON so (device, at);
CREATE INDEX ON so (card, at);
SELECT risk_alert.watch('so', 'at', entity => 'card', amount => 'amount', label => 'fraud AND amount > 0',
                        label_delay => '7 days');
CREATE TEMP VIEW options AS SELECT entity, amount, label, label_delay FROM risk_alert.streams WHERE stream = 'so';
CREATE TEMP VIEW raised AS
    SELECT event_key, lead_rule, entity, events, alert_amount FROM risk_alert.alerts WHERE stream = 'so' ORDER BY alert_id;
CREATE TEMP VIEW wrong_sums AS
    SELECT a.alert_id FROM risk_alert.alerts a LEFT JOIN risk_alert.alert_events e USING (alert_id)
     WHERE a.stream = 'so' GROUP BY a.alert_id, a.alert_amount HAVING COALESCE(a.alert_amount, 0) <> COALESCE(sum(e.event_amount), 0);
TABLE options;

-- claim: an alert is about its rule's own entity, else that of its first feature, else the stream's
SELECT risk_alert.create_feature('so', 'n', entity => 'device', aggregate => 'count(*)', within => '1 hour'),
       risk_alert.create_rule('so', 'large', 'amount > 1000', 60, alert_on_refusal => false),
       risk_alert.create_rule('so', 'busy', 'n >= 2 OR amount = 13', 55),
       risk_alert.create_rule('so', 'odd', 'n >= 1 AND amount = 7', 70, entity => '"Shop", card');
INSERT INTO so (id, card, "Shop", device, amount) VALUES
    (1, 1, 'a', NULL, 2000), (2, 1, 'a', NULL, 3000.50), (3, 2, 'a', 'x', 1), (4, 3, 'a', 'x', 2), (5, 4, 'b', 'y', 7);
SELECT risk_alert.drain();
TABLE raised;

-- claim: if the rule's entity has a NULL, the stream's is taken; if that has one too, there is none
INSERT INTO so (id, card, amount) VALUES (6, 5, 13), (7, NULL, 13);
SELECT risk_alert.drain();
SELECT * FROM raised WHERE event_key IN ('6', '7');

-- claim: later events add their amounts, whether or not they escalate; NaN and numbers that could overflow do not
INSERT INTO so (id, card, amount) VALUES (8, 1, 1500), (9, 1, 'NaN'), (10, 1, 9e131071), (11, 1, 9e131071);
SELECT risk_alert.drain();
INSERT INTO so (id, card, device, amount) VALUES (12, 1, 'x', 1001);
SELECT risk_alert.drain();
SELECT score, events, alert_amount FROM risk_alert.open_alerts WHERE stream = 'so' AND entity = 'card=1';
SELECT event_key, event_amount, decision FROM risk_alert.alert_events
 WHERE stream = 'so' AND 'large' = ANY (rules) ORDER BY event_key::int;
SELECT alert_amount FROM risk_alert.alerts_export WHERE stream = 'so' AND entity = 'card=1'
 UNION ALL
SELECT alert_amount FROM risk_alert.cluster_alerts WHERE stream = 'so' AND entity = 'card=1';

-- claim: entity_events() has each event's own decision, and max_rows returns the end of the full result
SELECT event_key, score, decision FROM risk_alert.entity_events('so', 'card', '1') WHERE event_key IN ('1', '12');
INSERT INTO so (id, card, amount, at)
    SELECT 100 + i, 9, i, timestamptz '2026-01-01Z' + i / 3 * interval '1 day' FROM generate_series(1, 200) i;
SELECT n, ARRAY(SELECT event_key FROM risk_alert.entity_events('so', 'card', '9', max_rows => n))
          = (ARRAY(SELECT event_key FROM risk_alert.entity_events('so', 'card', '9')))[201 - n:]
  FROM unnest('{0,1,2,4,200,500}'::int[]) n;
SELECT * FROM risk_alert.entity_events('so', 'card', '9', max_rows => -1);

-- claim: with max_rows, only the latest rows are read
ANALYZE so;
BEGIN;
SELECT seq_tup_read + idx_tup_fetch AS before FROM pg_stat_xact_user_tables WHERE relid = 'so'::regclass \gset
SELECT count(*) FROM risk_alert.entity_events('so', 'card', '9', max_rows => 5);
SELECT seq_tup_read + idx_tup_fetch - :before BETWEEN 5 AND 15 FROM pg_stat_xact_user_tables WHERE relid = 'so'::regclass;
COMMIT;

-- claim: an event that is scored again counts once, with its new amount, also if it moves to a new alert
SELECT risk_alert.alter_stream('so', rescore => 'amount'), risk_alert.create_rule('so', 'huge', 'amount > 5000', 10),
       risk_alert.create_rule('so', 'vast', 'amount > 9000', 30, alert_on_refusal => false);
INSERT INTO so (id, card, amount) VALUES (20, 20, 2000), (21, 20, 2000);
SELECT risk_alert.drain();
UPDATE so SET amount = 6000 WHERE id = 21;
SELECT risk_alert.drain();
SELECT * FROM raised WHERE entity = 'card=20';
SELECT risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.open_alerts WHERE stream = 'so' AND entity = 'card=20';
UPDATE so SET amount = 9500 WHERE id = 21;
SELECT risk_alert.drain();
SELECT * FROM raised WHERE entity = 'card=20';

-- claim: a screen's alerts have entity and amount too, whether it writes them itself or leaves them to the worker
CREATE TRIGGER screen BEFORE INSERT ON so FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
INSERT INTO so (id, card, amount) VALUES (30, 30, 1100);
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO so (id, card, amount) VALUES (31, 30, 1200);
COMMIT;
\set VERBOSITY sqlstate
INSERT INTO so (id, card, amount) VALUES (32, 30, 9999);
\set VERBOSITY default
SELECT risk_alert.drain();
SELECT * FROM raised WHERE entity = 'card=30';
SELECT entity, score FROM risk_alert.refused_events WHERE stream = 'so';
DROP TRIGGER screen ON so;
SELECT count(*) FROM wrong_sums;

-- claim: the alert of a rule without features can be snoozed, for its entity only
SELECT risk_alert.resolve(alert_id, 'false_positive', snooze => '1 day') FROM risk_alert.open_alerts
 WHERE stream = 'so' AND entity = 'card=30';
INSERT INTO so (id, card, amount) VALUES (33, 30, 1100), (34, 31, 1100);
SELECT risk_alert.drain();
SELECT entity FROM risk_alert.open_alerts WHERE stream = 'so' AND event_key IN ('33', '34');

-- claim: audit samples have the stream's entity, but are neither folded nor snoozed
SELECT risk_alert.set_audit_sample('so', 1);
INSERT INTO so (id, card, amount) VALUES (35, 35, 1), (36, 35, 2);
SELECT risk_alert.drain();
SELECT risk_alert.set_audit_sample('so', 0);
SELECT * FROM raised WHERE entity = 'card=35';
\set VERBOSITY sqlstate
SELECT risk_alert.snooze(alert_id, now() + '1 day', 'no rule fired') FROM risk_alert.alerts WHERE stream = 'so' AND event_key = '35';
\set VERBOSITY default

-- claim: forget() finds the entities that streams and rules name, also without their rows
SELECT count(risk_alert.resolve(alert_id, 'inconclusive')) FROM risk_alert.open_alerts WHERE stream = 'so' AND event_key = '5';
SELECT * FROM risk_alert.forget('so', 'card', '30') WHERE kind IN ('alerts made anonymous', 'snoozes');
DELETE FROM so WHERE id = 5;
SELECT * FROM risk_alert.forget('so', 'card', '4') WHERE kind = 'alerts made anonymous';
SELECT * FROM raised WHERE event_key IN ('5', '30');

-- claim: forget() erases the value from the reason for which a proposal was rejected
INSERT INTO so (id, device, amount) VALUES (37, 'phone-of-kim', 1);
INSERT INTO risk_alert.proposal (stream_id, stream, change, proposed_by, proposed_login, base, definition, reason)
    SELECT stream_id, name, '', owner, session_user, '{}', '{}', 'it would block phone-of-kim'
      FROM risk_alert.stream WHERE name = 'so';
SELECT * FROM risk_alert.forget('so', 'device', 'phone-of-kim') WHERE kind = 'mentions elsewhere';
DELETE FROM risk_alert.proposal WHERE stream = 'so' RETURNING reason;

-- claim: mistakes are refused
SELECT risk_alert.alter_stream('so', entity => 'crad');
SELECT risk_alert.alter_stream('so', entity => 'lower(device)');
SELECT risk_alert.alter_rule('so', 'large', entity => 'tags');
SELECT risk_alert.alter_stream('so', amount => 'device');
SELECT risk_alert.alter_stream('so', amount => 'amount, card');
SELECT risk_alert.alter_stream('so', label => 'n > 1');
SELECT risk_alert.alter_stream('so', label_delay => '-1 day');
SELECT risk_alert.alter_stream('so', label => '', label_delay => '1 day');

-- claim: nobody shows analysts a column that they may not read, or has others run their code by a label
CREATE ROLE so_admin IN ROLE risk_alert_admin;
GRANT SELECT (id, fraud, at) ON so TO so_admin;
CREATE FUNCTION so_judge(bool) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END';
ALTER FUNCTION so_judge OWNER TO so_admin;
SET ROLE so_admin;
SELECT risk_alert.alter_stream('so', entity => 'device');
SELECT risk_alert.alter_rule('so', 'large', entity => 'device');
SELECT risk_alert.alter_stream('so', amount => 'card');
SELECT risk_alert.alter_stream('so', label => 'so_judge(fraud)');
RESET ROLE;
ALTER FUNCTION so_judge OWNER TO CURRENT_USER;
SELECT risk_alert.alter_stream('so', label => 'so_judge(fraud)');

-- claim: the options follow renames, and keep what they use from being dropped
ALTER TABLE so RENAME card TO pan;
ALTER TABLE so RENAME amount TO "Sum";
ALTER TABLE so RENAME "Shop" TO shop;
ALTER TABLE so RENAME fraud TO bad;
ALTER FUNCTION so_judge RENAME TO so_judged;
TABLE options;
SELECT entity FROM risk_alert.rules WHERE stream = 'so' AND rule = 'odd';
\set VERBOSITY sqlstate
ALTER TABLE so DROP pan;
ALTER TABLE so DROP shop;
ALTER TABLE so DROP bad;
DROP FUNCTION so_judged;
BEGIN;
SELECT risk_alert.alter_rule('so', 'huge', entity => 'verdict');
ALTER TABLE so DROP verdict;
ROLLBACK;
\set VERBOSITY default

-- claim: they are part of versions and exports
SELECT version AS full_version FROM risk_alert.streams WHERE stream = 'so' \gset
SELECT risk_alert.export_rules('so') AS exported \gset
BEGIN;
SELECT risk_alert.alter_stream('so', entity => '', amount => '', label => ''), risk_alert.alter_rule('so', 'odd', entity => '');
COMMIT;
TABLE options;
SELECT * FROM risk_alert.rule_set_diff('so', :full_version, :full_version + 1);
SELECT risk_alert.restore_rule_set('so', :full_version) - :full_version;
SELECT count(*) FROM risk_alert.rule_set_diff('so', :full_version, :full_version + 2);
SELECT risk_alert.restore_rule_set('so', :full_version + 1) - :full_version;
\o /dev/null
SELECT risk_alert.import_rules('so', :'exported', overwrite => true);
:exported
\o
SELECT version - :full_version, (SELECT count(*) FROM risk_alert.rule_set_diff('so', :full_version, version))
  FROM risk_alert.streams WHERE stream = 'so';

-- claim: the amount follows a change of its type
DROP TRIGGER risk_alert_capture ON so;
ALTER TABLE so ALTER "Sum" TYPE float8 USING CASE WHEN "Sum" < 1e6 THEN "Sum" END;
SELECT risk_alert.alter_stream('so');
INSERT INTO so (id, pan, "Sum") VALUES (40, 40, 1234.5);
SELECT risk_alert.drain();
SELECT * FROM raised WHERE event_key = '40';

-- claim: after its columns were dropped, events are still scored, and check_setup() says what is missing
SET client_min_messages = error;
DROP TRIGGER risk_alert_capture ON so;
ALTER TABLE so DROP pan, DROP bad;
SELECT risk_alert.alter_stream('so');
INSERT INTO so (id, "Sum") VALUES (41, 1500);
SELECT risk_alert.drain();
SELECT * FROM raised WHERE event_key = '41';
SELECT level, object, description, remediation FROM risk_alert.check_setup()
 WHERE object IN ('so', 'so.odd') AND description LIKE '%cannot be used' ORDER BY object, description;

SELECT risk_alert.unwatch('so');
SELECT count(*) FROM risk_alert.stream_option;
DELETE FROM risk_alert.alert WHERE stream = 'so';
DELETE FROM risk_alert.refused_event WHERE stream = 'so';
DELETE FROM risk_alert.erasure WHERE stream = 'so';
DROP TABLE so;
DROP FUNCTION so_judged;
DROP ROLE so_admin;
