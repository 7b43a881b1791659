-- The reasons of each event in an alert, and the words of the search and the audit log.
SET search_path = public, risk_alert;
SET client_min_messages = error;
CREATE TABLE or_moves (id int PRIMARY KEY, shop text, buyer text, amount int, at timestamptz DEFAULT clock_timestamp());
SELECT watch('or_moves', 'at', entity => 'shop', amount => 'amount');
SELECT FROM create_feature('or_moves', 'before', 'shop', 'lag(buyer)', '1 day');
SELECT FROM create_rule('or_moves', 'large', 'amount > 10', points => 50, reason => '{buyer} paid {amount} after {before}');
SELECT FROM create_rule('or_moves', 'huge', 'amount > 100', points => 40, reason => '{amount} is huge');
CREATE VIEW or_why AS SELECT event_key, jsonb_path_query_array(reasons, '$[*].text') AS texts FROM find_events('or_moves') ORDER BY 1;

-- claim: an event keeps its reasons when others join its alert, and when one of them escalates it
INSERT INTO or_moves VALUES (1, 'kiosk', 'Amalia', 20);
SELECT drain();
INSERT INTO or_moves VALUES (2, 'kiosk', 'Bertram', 30), (3, 'kiosk', 'Cecily', 40), (4, 'kiosk', 'Dorian', 50), (5, 'kiosk', 'Edith', 200);
SELECT drain();
SELECT events FROM alerts WHERE stream = 'or_moves';
TABLE or_why;

-- claim: forget() erases the reasons of the person's events, and the value in those of other people
SELECT FROM resolve_alerts(ARRAY(SELECT alert_id FROM alerts WHERE stream = 'or_moves'), 'inconclusive');
SELECT count(*) > 0 FROM forget('or_moves', 'buyer', 'Bertram');
TABLE or_why;

-- claim: a rescan with a further rule keeps the earlier reasons
INSERT INTO or_moves VALUES (6, 'stall', 'Fenna', 21);
SELECT drain();
SELECT FROM create_rule('or_moves', 'late', 'amount = 21', points => 60, reason => 'just {amount}');
SELECT FROM rescan('or_moves', rules => '{late}');
SELECT * FROM or_why WHERE event_key = '6';

-- claim: an event from before 0.7 gets the reasons of its alert only if they are its own
UPDATE alert_event SET reasons = NULL, rule_set_version = NULL WHERE alert_id IN (SELECT alert_id FROM alerts WHERE stream = 'or_moves');
TABLE or_why;

-- claim: the search takes a noun in front of a value
SELECT words, found, value FROM unnest('{Payment 3,shop kiosk,shop=kiosk,shop 3,payment kiosk}'::text[]) words, search(words)
 WHERE stream = 'or_moves';

-- claim: the audit log has settings in words, with the role that has changed them
SELECT FROM set_rule_alarm('or_moves', 'large', at_most => 5);
SELECT FROM set_rule_alarm('or_moves', 'large');
SELECT FROM alter_stream('or_moves', set_later => 'buyer', deny_at => 95);
SELECT FROM alter_rule('or_moves', 'late', condition => 'amount = 22', points => 10);
SELECT object, action, detail, changed_by = current_user FROM audit_log('setting') WHERE object ~ 'or_moves';
SELECT detail FROM audit_log('rules') WHERE object = 'or_moves';

DROP VIEW or_why;
DELETE FROM alert WHERE stream = 'or_moves';
SELECT FROM unwatch('or_moves');
DROP TABLE or_moves;
