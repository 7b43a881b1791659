--
-- Rules that fail for a row that is screened
--
\set SHOW_CONTEXT never
CREATE TABLE sf_pay (id int PRIMARY KEY, amount int, parts int, at timestamptz NOT NULL DEFAULT now(), score int, decision text);
SELECT risk_alert.watch('sf_pay', event_time => 'at');
SELECT risk_alert.create_rule('sf_pay', 'parts', 'amount / parts > 100', points => 50);
SELECT risk_alert.create_rule('sf_pay', 'large', 'amount > 1000', points => 80);
SELECT risk_alert.create_rule('sf_pay', 'medium', 'amount > 500', points => 10);

-- claim: the others decide, and on_failure: the worse decision counts
SELECT risk_alert.add_screen('sf_pay', 'score', 'decision', on_failure => 'open');
INSERT INTO sf_pay VALUES (1, 10, 1), (2, 10, 0), (3, 600, 0), (4, 2000, 0) RETURNING id, score, decision;
SELECT risk_alert.drop_screen('sf_pay');
SELECT risk_alert.add_screen('sf_pay', 'score', 'decision', on_failure => 'review');
INSERT INTO sf_pay VALUES (11, 10, 1), (12, 10, 0), (13, 600, 0), (14, 2000, 0) RETURNING id, score, decision;
SELECT risk_alert.drop_screen('sf_pay');
SELECT risk_alert.add_screen('sf_pay', 'score', 'decision', on_deny => 'error', on_failure => 'closed');
INSERT INTO sf_pay VALUES (21, 10, 1) RETURNING id, score, decision;
INSERT INTO sf_pay VALUES (22, 600, 0);

-- claim: that is counted, and recorded
SELECT screened, approved, review, denied, refused, failed, last_error FROM risk_alert.stat_screen WHERE stream = 'sf_pay';
SELECT risk_alert.drain();
SELECT score, rules, error FROM risk_alert.refused_events WHERE stream = 'sf_pay';

-- claim: the worker learns of errors as for other rows, if the row is stored
INSERT INTO sf_pay VALUES (23, 10, 1);
SELECT risk_alert.drain();
SELECT rule, evaluated, fired, errors FROM risk_alert.stat_rules WHERE stream = 'sf_pay' ORDER BY rule;

-- claim: a rule in shadow, or without points, has no say
SELECT risk_alert.alter_rule('sf_pay', 'parts', status => 'shadow');
INSERT INTO sf_pay VALUES (31, 10, 0) RETURNING id, score, decision;
SELECT risk_alert.alter_rule('sf_pay', 'parts', status => 'active', points => 0);
INSERT INTO sf_pay VALUES (32, 10, 0) RETURNING id, score, decision;

-- claim: after many errors the rule is not suspended, and on_failure still applies
SELECT risk_alert.alter_rule('sf_pay', 'parts', points => 50);
SELECT risk_alert.drop_screen('sf_pay');
SELECT risk_alert.add_screen('sf_pay', 'score', 'decision', on_failure => 'review');
SET client_min_messages = error;
INSERT INTO sf_pay SELECT g, 10, 0 FROM generate_series(101, 300) g;
RESET client_min_messages;
SELECT risk_alert.drain();
SELECT count(suspended_at) FROM risk_alert.stat_rules WHERE stream = 'sf_pay';
INSERT INTO sf_pay VALUES (41, 10, 0) RETURNING id, score, decision;
SELECT level, object, description FROM risk_alert.check_setup() WHERE object LIKE 'sf_pay%' AND name = 'rule';

SELECT risk_alert.unwatch('sf_pay');
DELETE FROM risk_alert.refused_event WHERE stream = 'sf_pay';
DELETE FROM risk_alert.alert WHERE stream = 'sf_pay';
DROP TABLE sf_pay;

-- claim: the row tells what was skipped, whatever its writer has put there
CREATE TABLE sf_told (id int PRIMARY KEY, amount int, parts int, at timestamptz DEFAULT now(), score int,
    skipped text, narrow varchar(20), needed text NOT NULL DEFAULT '');
SELECT risk_alert.watch('sf_told', event_time => 'at');
SELECT risk_alert.create_rule('sf_told', 'parts', 'amount / parts > 100', points => 20);
SELECT risk_alert.create_rule('sf_told', 'root', 'sqrt(amount) > 100', points => 20);
SELECT risk_alert.create_rule('sf_told', 'tried', 'amount / parts > 1', points => 20, status => 'shadow');
SELECT risk_alert.add_screen('sf_told', 'score', skipped_column => 'narrow');
SELECT risk_alert.add_screen('sf_told', 'score', skipped_column => 'needed');
SELECT risk_alert.add_screen('sf_told', 'score', skipped_column => 'score');
SELECT risk_alert.add_screen('sf_told', 'score', skipped_column => 'skipped');
SET client_min_messages = error;
INSERT INTO sf_told (id, amount, parts, at, skipped)
VALUES (1, 10, 1, now(), 'mine'), (2, 10, 0, now(), NULL), (3, -1, 0, now(), NULL), (4, 10, 1, NULL, NULL)
RETURNING id, score, skipped;

-- claim: its column can be renamed, but not dropped; and it takes many names
ALTER TABLE sf_told RENAME skipped TO "Left out";
ALTER TABLE sf_told DROP "Left out";
SELECT count(risk_alert.create_rule('sf_told', repeat('r', 50) || g, 'ln(amount) > 99', points => 1)) FROM generate_series(1, 5) g;
INSERT INTO sf_told (id, amount, parts) VALUES (5, 0, 1) RETURNING length("Left out"), right("Left out", 8);
RESET client_min_messages;
SELECT risk_alert.unwatch('sf_told');
DROP TABLE sf_told;

-- claim: a filter that fails for each row, since its texts have no collation in common, or its arrays no comparison
CREATE TABLE sf_compared (id int PRIMARY KEY, card int, a text COLLATE "C", b text COLLATE "POSIX", c json[], d json[], at timestamptz DEFAULT now(), score int);
CREATE INDEX ON sf_compared (card, at);
SELECT risk_alert.watch('sf_compared', event_time => 'at');
SELECT risk_alert.create_feature('sf_compared', 'texts', entity => 'card', aggregate => 'count(*)', within => '1 hour', filter => 'a = b');
SELECT risk_alert.create_rule('sf_compared', 'texts', 'texts >= 0', points => 1);
SELECT risk_alert.add_screen('sf_compared', 'score');
INSERT INTO sf_compared (id, card, a, b) SELECT i, 1, 'x', 'x' FROM generate_series(1, 3) i RETURNING id, score;
SELECT risk_alert.create_feature('sf_compared', 'arrays', entity => 'card', aggregate => 'count(*)', within => '1 hour', filter => 'c = d');
INSERT INTO sf_compared (id, card, c, d) SELECT i, 1, '{1}', '{1}' FROM generate_series(4, 6) i RETURNING id, score;
SELECT risk_alert.unwatch('sf_compared', force => true);
DROP TABLE sf_compared;
