--
-- Alerts: analysts who work side by side.  That they do not wait for each other is in tap/alerts/142_next_alert.pl.
--
\set SHOW_CONTEXT never
\set VERBOSITY terse
CREATE ROLE ra_team_ann IN ROLE risk_alert_analyst;
CREATE ROLE ra_team_bob IN ROLE risk_alert_analyst;
CREATE ROLE ra_team_gone IN ROLE risk_alert_analyst;
CREATE ROLE ra_team_eve;
GRANT USAGE ON SCHEMA risk_alert, risk_alert_internal TO ra_team_eve;
GRANT EXECUTE ON FUNCTION risk_alert.next_alert(text, bool), risk_alert_internal._next_alert(text, bigint),
    risk_alert_internal._next_alert_of_nodes(text, bool), risk_alert_internal._next_item(text, bool) TO ra_team_eve;
GRANT risk_alert_admin TO ra_team_eve;
CREATE TABLE tm_pay (id int PRIMARY KEY, card int, amount int, at timestamptz);
CREATE INDEX ON tm_pay (card, at);
CREATE TABLE tm_wire (LIKE tm_pay INCLUDING ALL);
SELECT risk_alert.watch('tm_pay', event_time => 'at'), risk_alert.watch('tm_wire', event_time => 'at');
SELECT risk_alert.create_feature('tm_pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('tm_pay', 'paid', 'n > 0', points => 60, severity => 'low');
SELECT risk_alert.create_rule('tm_pay', 'large', 'amount > 1000', points => 10, severity => 'medium');
SELECT risk_alert.create_rule('tm_pay', 'huge', 'amount > 5000', points => 10, severity => 'critical');
SELECT risk_alert.create_rule('tm_wire', 'any', 'amount > 0', points => 100, severity => 'critical');
INSERT INTO tm_wire VALUES (100, 1, 1, '2020-01-01 10:00');
INSERT INTO tm_pay VALUES
    (1, 1, 10, '2020-01-01 10:00'), (2, 2, 2000, '2020-01-01 10:00'), (3, 3, 10, '2020-01-01 10:00'),
    (4, 4, 6000, '2020-01-01 10:00'), (5, 5, 10, '2020-01-01 10:00'), (6, 5, 10, '2020-01-01 10:01');
SELECT risk_alert.drain();

-- claim: the worst one of the stream comes first: by severity, score, number of events, age; each once, and then none
SET ROLE ra_team_ann;
SELECT event_key, severity, status, assignee FROM risk_alert.next_alert('tm_pay');
SELECT event_key, severity, status, assignee FROM risk_alert.next_alert(stream => 'tm_pay');
SET ROLE ra_team_bob;
SELECT event_key, severity, events, assignee FROM risk_alert.next_alert('tm_pay');
SELECT event_key, severity, events, assignee FROM risk_alert.next_alert('tm_pay');
SELECT event_key, severity, events, assignee FROM risk_alert.next_alert('tm_pay');
SELECT count(*) FROM risk_alert.next_alert('tm_pay');

-- claim: it is kept as assign() keeps it
SELECT a.event_key, h.action, h.old_status, h.new_status, h.changed_by, h.assignee
  FROM risk_alert.alert_history h JOIN risk_alert.alerts a USING (alert_id)
 WHERE a.stream = 'tm_pay' AND h.action <> 'raised' ORDER BY h.changed_at;
SELECT alert_id AS first FROM risk_alert.alerts WHERE stream = 'tm_pay' AND event_key = '1' \gset
SELECT alert_id AS second FROM risk_alert.alerts WHERE stream = 'tm_pay' AND event_key = '2' \gset
SELECT alert_id AS third FROM risk_alert.alerts WHERE stream = 'tm_pay' AND event_key = '3' \gset

-- claim: an alert that somebody has only seen belongs to nobody yet; one that is resolved is not handed out
SELECT risk_alert.resolve(:second, 'false_positive', take_over => true), risk_alert.resolve(:first, 'false_positive');
SELECT risk_alert.reopen(:first);
SELECT risk_alert.acknowledge(:first);
SELECT event_key, status, assignee FROM risk_alert.next_alert('tm_pay');
SELECT count(*) FROM risk_alert.next_alert('tm_pay');

-- claim: what a role had that is gone belongs to nobody
SELECT risk_alert.assign(:third, 'ra_team_gone');
RESET ROLE;
DROP ROLE ra_team_gone;
SET ROLE ra_team_ann;
SELECT event_key, assignee FROM risk_alert.next_alert('tm_pay');
RESET ROLE;

-- claim: a stream that does not exist is refused, but one that is gone may have left alerts
SELECT * FROM risk_alert.next_alert('tm_pya');
SELECT risk_alert.unwatch('tm_wire');
SET ROLE ra_team_ann;
SELECT event_key, assignee FROM risk_alert.next_alert('tm_wire');
SELECT count(*) FROM risk_alert.next_alert('tm_wire');
RESET ROLE;

-- claim: whoever cannot be assigned an alert gets none, whatever functions he may call
SELECT risk_alert.reopen(:second);
SET ROLE ra_team_eve;
SELECT count(*) FROM risk_alert.next_alert('tm_pay');
RESET ROLE;
SELECT status, assignee FROM risk_alert.alerts WHERE alert_id = :second;

-- claim: unassign() takes an alert back, whoever has it, and the next one who asks gets it
SET ROLE ra_team_bob;
SELECT event_key, status, assignee FROM risk_alert.next_alert('tm_pay');
SET ROLE ra_team_ann;
SELECT risk_alert.unassign(alert_id) FROM risk_alert.open_alerts WHERE assignee = 'ra_team_bob' AND stream = 'tm_pay';
SELECT event_key, status, assignee FROM risk_alert.alerts WHERE stream = 'tm_pay' ORDER BY event_key;
SELECT action, old_status, new_status, changed_by, assignee FROM risk_alert.alert_history
 WHERE alert_id = :second ORDER BY changed_at DESC LIMIT 2;
SELECT event_key, status, assignee FROM risk_alert.next_alert('tm_pay');

-- claim: what nobody has, what is resolved and what does not exist can't be taken back
RESET ROLE;
CREATE FUNCTION pg_temp.refused(command text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    message text; detail text; hint text; state text;
BEGIN
    EXECUTE command;
    RETURN 'accepted';
EXCEPTION WHEN OTHERS THEN
    -- numbers of alerts are not the test's
    GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT, state = RETURNED_SQLSTATE;
    RETURN regexp_replace(concat_ws(' | ', state, message, detail, hint), '(alert |\(|= )\d+', '\1N', 'g');
END
$$;
SET ROLE ra_team_ann;
SELECT risk_alert.unassign(:second);
SELECT pg_temp.refused(format('SELECT risk_alert.unassign(%s)', :second));
SELECT risk_alert.resolve(:second, 'true_positive');
SELECT pg_temp.refused(format('SELECT risk_alert.unassign(%s)', :second));
SELECT pg_temp.refused('SELECT risk_alert.unassign(0)'), pg_temp.refused('SELECT risk_alert.unassign(NULL)');

-- claim: of a true positive, a false one and one that is inconclusive, half of those that tell something were right
SELECT risk_alert.resolve(:first, 'false_positive'), risk_alert.resolve(:third, 'inconclusive', 'no answer');
SELECT event_key, status, outcome FROM risk_alert.alerts WHERE alert_id = :third;
SELECT outcome, note FROM risk_alert.alert_history WHERE alert_id = :third AND action = 'resolved';
SELECT alerts, true_positives, false_positives, precision FROM risk_alert.rule_quality('tm_pay')
 WHERE rule = 'paid';

-- claim: resolve_alerts() closes what is open of the alerts, each once, and leaves alone what is resolved
SELECT array_agg(alert_id ORDER BY alert_id DESC) AS all_alerts FROM risk_alert.alerts WHERE stream = 'tm_pay' \gset
SELECT pg_temp.refused(format('SELECT risk_alert.resolve_alerts(%L, %s)', c.ids, c.others))
  FROM (VALUES (:'all_alerts', '''maybe'''), (:'all_alerts', 'NULL'), (:'all_alerts', '''true_positive'', repeat(''x'', 100001)'),
               (:'all_alerts'::bigint[] || 0::bigint, '''true_positive'''),
               (:'all_alerts'::bigint[] || NULL::bigint, '''true_positive''')) c (ids, others);
SELECT event_key, status FROM risk_alert.alerts WHERE stream = 'tm_pay' ORDER BY event_key;
SELECT risk_alert.resolve_alerts(:'all_alerts'::bigint[] || :'all_alerts', 'true_positive', note => 'one gang');
SELECT a.event_key, a.outcome, h.old_status, h.changed_by, h.note
  FROM risk_alert.alerts a JOIN risk_alert.alert_history h USING (alert_id)
 WHERE a.stream = 'tm_pay' AND h.new_status = 'resolved' AND h.changed_at >= (SELECT max(changed_at) FROM risk_alert.alert_history
                                                                              WHERE alert_id = :third)
 ORDER BY a.event_key;
SELECT alerts, true_positives, false_positives, precision FROM risk_alert.rule_quality('tm_pay')
 WHERE rule = 'paid';

-- claim: alerts say who resolved them last, and when; those that are open again do not
SET ROLE ra_team_bob;
SELECT risk_alert.reopen(:first), risk_alert.reopen(:third);
SELECT risk_alert.resolve(:third, 'true_positive');
SELECT a.event_key, a.resolved_by, a.resolved_at = h.changed_at AS resolved_then
  FROM risk_alert.alerts a
  LEFT JOIN LATERAL (SELECT max(changed_at) AS changed_at FROM risk_alert.alert_history h
                      WHERE h.alert_id = a.alert_id AND h.action = 'resolved' AND a.status = 'resolved') h ON true
 WHERE a.stream = 'tm_pay' ORDER BY a.event_key;
SELECT risk_alert.resolve(:first, 'true_positive');

SELECT risk_alert.resolve_alerts(:'all_alerts', 'false_positive') AS again, risk_alert.resolve_alerts('{}', 'false_positive') AS none,
       risk_alert.resolve_alerts((SELECT array_agg(alert_id) FROM risk_alert.alerts WHERE false), 'false_positive') AS none_found;
RESET ROLE;

SELECT risk_alert.unwatch('tm_pay');
DELETE FROM risk_alert.alert WHERE stream IN ('tm_pay', 'tm_wire');
DROP TABLE tm_pay, tm_wire;
REVOKE ALL ON SCHEMA risk_alert, risk_alert_internal FROM ra_team_eve;
REVOKE ALL ON FUNCTION risk_alert.next_alert(text, bool), risk_alert_internal._next_alert(text, bigint),
    risk_alert_internal._next_alert_of_nodes(text, bool), risk_alert_internal._next_item(text, bool) FROM ra_team_eve;
DROP ROLE ra_team_ann, ra_team_bob, ra_team_eve;
