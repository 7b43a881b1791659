--
-- install_pack(): mapping columns, leaving rules out, installing twice, and the alerts per day.
-- test/tap/packs/161_pack_rules.pl tests the rules themselves.
--
\set SHOW_CONTEXT never
SET timezone = 'UTC';

-- claim: the views list the packs and their columns
SELECT pack, rules BETWEEN 5 AND 25 AS sized, prefix, description FROM risk_alert.packs;
SELECT pack, column_name, type FROM risk_alert.pack_columns WHERE required;

-- Ten days of payments in cents.  Card 0 pays five times within minutes, twice a day.
CREATE TABLE pay (id int PRIMARY KEY, "Card Id" uuid, cents bigint, status text, ip inet, made timestamp);
CREATE INDEX ON pay ("Card Id", made);
INSERT INTO pay
    SELECT row_number() OVER (ORDER BY made), md5(card::text)::uuid, 2000, 'ok', NULL, made
      FROM (SELECT c, timestamp '2020-03-01' + d * interval '1 day' FROM generate_series(1, 5) c, generate_series(0, 9) d
            UNION ALL
            SELECT 0, timestamp '2020-03-01' + h * interval '12 hours' + m * interval '1 minute'
              FROM generate_series(0, 19) h, generate_series(1, 5) m) e (card, made);
SELECT risk_alert.watch('pay', 'made');
SELECT risk_alert.create_rule('pay', 'own', 'cents = 2000', points => 7);

-- claim: mistakes are refused, and change nothing
SELECT * FROM risk_alert.install_pack('pay', 'cards');
SELECT * FROM risk_alert.install_pack('pay', '../extension/risk_alert--0.1--0.2');
SELECT * FROM risk_alert.install_pack('pay', NULL);
SELECT * FROM risk_alert.install_pack('pay', 'card_payments');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '[]');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"crad": "id"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": 1}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "crad"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "id) + (1"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "random()"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "id", "amount": "cents", "declined": "status"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "id, cents"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "(id, cents)"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "id", "at": "cents"}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', '{"card": "id", "at": null}');
SELECT * FROM risk_alert.install_pack('pay', 'card_payments', backtest => '-1 day');
SELECT version, features, rules FROM risk_alert.streams WHERE stream = 'pay';

-- claim: rules arrive as shadow, those without their columns are left out, and a burst is one alert
\set mapping '{"card": "Card Id", "amount": "cents * 0.01"}'
SELECT rule, status, missing, alerts_per_day, events_per_day, added
  FROM risk_alert.install_pack('pay', 'card_payments', :'mapping');
SELECT feature, entity, aggregate, filter FROM risk_alert.features WHERE stream = 'pay' ORDER BY feature COLLATE "C";
SELECT condition, reason FROM risk_alert.rules WHERE stream = 'pay' AND rule = 'cards_above_average';

-- claim: scores and decisions are what they were
SELECT DISTINCT score, decision, rules FROM risk_alert.backtest_events('pay');

-- claim: installing again makes no version, and keeps what was tuned
SET client_min_messages = warning;
SELECT risk_alert.alter_rule('pay', 'cards_hourly_velocity', 'cards_count_1h > 4', status => 'active');
SELECT risk_alert.alter_feature('pay', 'cards_sum_24h', within => '2 days');
SELECT version AS before, risk_alert.export_rules('pay') AS tuned FROM risk_alert.streams WHERE stream = 'pay' \gset
SELECT rule, status, alerts_per_day, events_per_day, added FROM risk_alert.install_pack('pay', 'card_payments', :'mapping')
 WHERE rule ~ 'hourly|daily';
SELECT version = :before AS same_version, risk_alert.export_rules('pay') = :'tuned' AS same_rules
  FROM risk_alert.streams WHERE stream = 'pay';
RESET client_min_messages;

-- claim: a further column adds its rules; a rule that comes back does not get the tuned feature; indexes are named
SELECT risk_alert.drop_rule('pay', 'cards_high_spend');
SELECT rule, alerts_per_day FROM risk_alert.install_pack('pay', 'card_payments', backtest => '0',
    columns => :'mapping'::jsonb || '{"declined": "status <> ''ok'' -- any other", "bin": "left(\"Card Id\"::text, 6)"}')
 WHERE added;
SELECT rule, condition FROM risk_alert.rules WHERE stream = 'pay' AND rule ~ 'spend|declines' ORDER BY 1;

-- claim: the estimate is what the worker raises when the same rows arrive
SET client_min_messages = error;
CREATE TABLE live (LIKE pay INCLUDING ALL);
SELECT risk_alert.watch('live', 'made');
SELECT count(*) AS rules, count(alerts_per_day) AS estimates FROM risk_alert.install_pack('live', 'card_payments', :'mapping');
SELECT risk_alert.alter_rule('live', 'cards_hourly_velocity', status => 'active');
INSERT INTO live SELECT * FROM pay ORDER BY id;
SELECT risk_alert.drain();
SELECT count(*) AS alerts, sum(events) AS events FROM risk_alert.alerts
 WHERE stream = 'live' AND event_time > timestamptz '2020-03-10 12:05' - interval '3 days';
SELECT 3 * alerts_per_day AS alerts, 3 * events_per_day AS events
  FROM risk_alert.install_pack('live', 'card_payments', :'mapping', backtest => '3 days') WHERE status = 'active';

-- claim: a few minutes of history count as one day, and rows of the future do not move the period
DELETE FROM live WHERE made < '2020-03-10 12:00';
INSERT INTO live (id, made) VALUES (-1, '2999-01-01'), (-2, '-infinity'), (-3, NULL);
SELECT alerts_per_day FROM risk_alert.install_pack('live', 'card_payments', :'mapping') WHERE status = 'active';

-- claim: the manual's statements remove a pack, and leave the rest
SELECT count(risk_alert.drop_rule(stream, rule)) FROM risk_alert.rules WHERE stream = 'pay' AND starts_with(rule, 'cards_');
SELECT count(risk_alert.drop_feature(stream, feature)) FROM risk_alert.features
 WHERE stream = 'pay' AND starts_with(feature, 'cards_');
SELECT features, rules FROM risk_alert.streams WHERE stream = 'pay';

-- claim: floating-point amounts and ids of other types work; dates leave out the rules about hours and minutes
CREATE TABLE wide (id int PRIMARY KEY, day date, card text, amount real, merchant uuid, declined bool, customer bigint,
    ip text, device bytea, bin int, card_country char(2), ip_country varchar, lat numeric, lon real, prepaid bool,
    cvc_failed bool, fraud bool, payer uuid, payee uuid, payer_opened date, payee_opened timestamp, high_risk_country bool,
    account int, success bool, country text, mfa_denied bool, anonymous_ip bool, account_created timestamptz);
INSERT INTO wide (id, day, payer, amount)
    SELECT n, date '2020-01-01' + n, md5('')::uuid, 20000 FROM generate_series(1, 3) n;
SELECT risk_alert.watch('wide', 'day');
SELECT rule, missing, alerts_per_day FROM unnest('{card_payments,logins,transfers}'::text[]) pack,
       risk_alert.install_pack('wide', pack)
 WHERE NOT added OR rule = 'aml_large' ORDER BY rule COLLATE "C";

-- claim: the packs for mules, ACH credits and disputes work with dates and floating-point amounts, and a column can be
-- mapped to a constant
CREATE TABLE booked (id int PRIMARY KEY, day date, account uuid, amount real, counterparty bigint, account_opened date,
    reported_at timestamp, originator char(10), merchant int, kind text);
INSERT INTO booked (id, day, account, amount, counterparty, account_opened, originator, merchant, kind)
    SELECT n, '2020-01-10', md5('')::uuid, 600, n, '2020-01-01', n, 1, 'chargeback' FROM generate_series(1, 20) n;
SELECT FROM risk_alert.watch('booked', 'day');
SELECT rule, missing, events_per_day
  FROM (VALUES ('mule_accounts', '{"personal": "true"}'), ('ach_credits', '{"consumer": "true", "payroll": "true"}'),
               ('merchant_disputes', $${"sale": "kind = 'sale'", "dispute": "kind = 'chargeback'", "fraud_report": "false"}$$))
       p (pack, mapping), risk_alert.install_pack('booked', pack, mapping::jsonb)
 ORDER BY rule COLLATE "C";
SELECT FROM risk_alert.unwatch('booked');
DROP TABLE booked;

-- claim: hops() cannot follow accounts that are expressions, so only its rule is left out
SELECT rule, missing FROM risk_alert.install_pack('wide', 'transfers', '{"payer": "payer::text", "payee": "payee::text"}',
    prefix => 'text_') WHERE NOT added AND missing <> '{"a time of day"}';

-- claim: the hints about types fit the column, and keep the rest of the mapping
CREATE DOMAIN account AS varchar(34);
CREATE DOMAIN price AS numeric;
CREATE TABLE kinds (id int PRIMARY KEY, payer int, payee bigint, iban account, other text, amount price, cents int,
    cash money, written text, status text, at timestamptz);
SELECT risk_alert.watch('kinds', 'at');
SELECT * FROM risk_alert.install_pack('kinds', 'transfers');
SELECT * FROM risk_alert.install_pack('kinds', 'card_payments', '{"card": "payer", "amount": "cash"}');
SELECT * FROM risk_alert.install_pack('kinds', 'card_payments', '{"card": "payer", "amount": "written"}');
SELECT * FROM risk_alert.install_pack('kinds', 'logins', '{"account": "payer", "success": "status"}');
BEGIN;
SELECT count(*) FROM risk_alert.install_pack('kinds', 'transfers', prefix => 'cast_',
    columns => '{"payee": "(payee)::text", "payer": "(payer)::text", "amount": "(written)::numeric"}') WHERE added;
SELECT count(*) FROM risk_alert.install_pack('kinds', 'transfers', '{"payer": "iban", "payee": "other", "at": "at"}')
 WHERE added;
ROLLBACK;

-- claim: an integer amount may be cents, and a division of integers truncates
RESET client_min_messages;
\set bare '{"features": [], "rules": [], "columns": [{"name": "amount", "type": "amount"}]}'
SELECT count(*) FROM risk_alert.install_pack('kinds', :'bare', '{"amount": "cents"}');
SELECT count(*) FROM risk_alert.install_pack('kinds', :'bare', '{"amount": "cents - payer"}');
SELECT count(*) FROM risk_alert.install_pack('kinds', :'bare', '{"amount": "cents/100"}');
SELECT count(*) FROM risk_alert.install_pack('kinds', :'bare', '{"amount": "cents / 100.0"}');

-- claim: rows that are declined by an UPDATE raise the alert that the estimate counts
CREATE INDEX ON kinds (payer, at);
SELECT count(*) FROM risk_alert.install_pack('kinds', 'card_payments', backtest => '0',
    columns => '{"card": "payer", "declined": "NULLIF(status, ''pending'') = ''failed''"}') WHERE added;
SELECT risk_alert.alter_rule('kinds', 'cards_declines_in_a_row', status => 'active');
INSERT INTO kinds (id, payer, amount, status, at)
    SELECT n, 1, 20, 'pending', now() - (5 - n) * interval '1 minute' FROM generate_series(1, 4) n;
SELECT risk_alert.drain();
UPDATE kinds SET status = 'failed';
SELECT risk_alert.drain();
SELECT event_key, rules FROM risk_alert.alerts WHERE stream = 'kinds';
SET client_min_messages = error;

--
-- Exports as packs
--
CREATE TABLE rates (code text, since timestamptz, usd numeric, PRIMARY KEY (code, since));
CREATE TABLE origin (id int PRIMARY KEY, a int, b int, "Sum}" numeric, abs text, extra int, at timestamptz);
CREATE TABLE target (id int PRIMARY KEY, a int, b int, total numeric, "n" text, at timestamptz);
SELECT risk_alert.watch('origin', 'at', review_at => 10), risk_alert.watch('target', 'at');
SELECT risk_alert.create_reference('origin', 'fx', 'rates', 'fx.code = event.abs', valid_from => 'since',
                                   order_by => 'fx.usd * a DESC');
SELECT risk_alert.create_feature('origin', 'n', 'a', 'count(*)', lookup => 'b', filter => $$abs <> 'a b "Sum}"'$$,
                                 since => 'day in Europe/Berlin'),
       risk_alert.create_feature('origin', '"Near"', 'lower(abs), a', 'max(abs("Sum}" - event."Sum}") + n)', '1 day', last => 3),
       risk_alert.create_feature('origin', 'paid', 'id', 'sum(cents)', '1 day', source => 'pay', lookup => 'a'),
       risk_alert.create_feature('origin', 'extras', 'a', 'sum(extra)', '1 day'),
       risk_alert.create_feature('origin', 'unused', 'a', 'count(*)', '1 day');
SELECT risk_alert.create_rule('origin', 'swap', $$a > b AND n > 1 AND abs = 'a'$$, entity => 'b', rollout => 5,
                              reason => '{{a}} a={a} b={b} {n} {"Sum}"} {"Near"}'),
       risk_alert.create_rule('origin', 'joined', '"Sum}" * fx.usd > paid', reason => '{fx.usd}', wait => '1 hour'),
       risk_alert.create_rule('origin', 'needs_extra', 'extras > 0'),
       risk_alert.create_rule('origin', 'old', 'a = 1', status => 'retired'),
       risk_alert.create_rule('origin', 'taken', 'a = 2'),
       risk_alert.create_rule('target', 'taken', 'total > 5');
SELECT risk_alert.export_rules('origin') AS export \gset
CREATE ROLE regress_packer IN ROLE risk_alert_admin;
CREATE ROLE regress_pack_reader IN ROLE risk_alert_analyst;
GRANT SELECT ON target, pay TO regress_packer;
GRANT SELECT, TRIGGER ON rates TO regress_packer;
RESET client_min_messages;

-- claim: an administrator installs an unedited export; names are swapped, quoted and kept apart, and literals stay
SET ROLE regress_packer;
SELECT rule, status, missing, added
  FROM risk_alert.install_pack('target', :'export', '{"a": "b", "b": "a", "Sum}": "total", "abs": "n"}');
SELECT rule, status, condition, reason, entity, rollout, wait, owner FROM risk_alert.rules
 WHERE stream = 'target' AND rule <> 'taken' ORDER BY 1;
SELECT feature, entity, lookup, aggregate, filter, since FROM risk_alert.features
 WHERE stream = 'target' ORDER BY feature COLLATE "C";
SELECT match, order_by FROM risk_alert.stream_references WHERE stream = 'target';
SELECT review_at, (SELECT condition FROM risk_alert.rules r WHERE r.stream = s.stream AND rule = 'taken')
  FROM risk_alert.streams s WHERE stream = 'target';

-- claim: a prefix keeps rules of the same name apart, and null does without a column
SET client_min_messages = error;
SELECT rule, status, missing FROM risk_alert.install_pack('target', :'export', '{"b": null}', prefix => 'x_');

-- claim: a reference is reused only if its whole definition is the same
SELECT count(*) FROM risk_alert.install_pack('target', :'export', '{"a": "b", "b": "a", "Sum}": "total", "abs": "n"}',
    prefix => 'same_') WHERE added;
SELECT * FROM risk_alert.install_pack('target', :'export', '{"a": "b", "Sum}": "total", "abs": "lower(n)"}', '0', 'y_');
SELECT * FROM risk_alert.install_pack('target', :'export', '{"Sum}": "total", "abs": "n"}', '0', 'y_');
SELECT * FROM risk_alert.install_pack('target', replace(:'export', '"valid_from": "since"', '"valid_from": null'),
    '{"a": "b", "Sum}": "total", "abs": "n"}', '0', 'y_');

-- claim: a pack is data
SELECT * FROM risk_alert.install_pack('target', :'export' || 'DROP TABLE target');
SELECT * FROM risk_alert.install_pack('target', $$SELECT risk_alert.import_rules('x', '{' || pg_sleep(100))$$);
SELECT * FROM risk_alert.install_pack('target', '{"features": [], "rules": [{"name": "r"}]}');
SELECT * FROM risk_alert.install_pack('target', '{"features": [], "rules": [], "columns": [{"name": "a", "type": "x"}]}');
SELECT * FROM risk_alert.install_pack('target', '{"features": [], "rules": [{"name": "r", "condition": "a > (SELECT 1)"}]}');
SELECT count(*) FROM risk_alert.install_pack('target', '{"features": [], "rules": []}');

-- claim: a rule that needs a model is left out
SELECT rule, status, missing FROM risk_alert.install_pack('target',
    '{"features": [], "models": [{"name": "m"}], "rules": [{"name": "r", "condition": "m > 0.5"}]}');

-- claim: the caller needs the columns, and analysts only read the views
SELECT * FROM risk_alert.install_pack('wide', 'logins', prefix => 'y_');
SET ROLE regress_pack_reader;
SELECT count(*) FROM risk_alert.packs;
SELECT * FROM risk_alert.install_pack('target', 'logins');
RESET ROLE;

-- claim: a column stays a column although the stream has a feature of its name
ALTER TABLE target ADD n_2 int;
SELECT count(*) FROM risk_alert.install_pack('target', '{"features": [], "rules": [{"name": "r", "condition": "x > 0",
    "reason": "{x}"}]}', '{"x": "n_2"}');
SELECT condition, reason FROM risk_alert.rules WHERE stream = 'target' AND rule = 'r';

-- claim: quotes and braces in a string literal do not end or extend an expression in a reason
SELECT count(*) FROM risk_alert.install_pack('target', jsonb_build_object('features', '[]'::jsonb, 'rules', jsonb_build_array(
    jsonb_build_object('name', 'literals', 'condition', 'x > 0', 'reason',
                       $${(x || '"')} {x} {(x || '"')} {(x || '}')} {(x || '{x}')} {(x || ')}')} {{x}} {it's}$$)))::text,
    '{"x": "n_2", "it''s": "total"}');
SELECT reason FROM risk_alert.rules WHERE stream = 'target' AND rule = 'literals';

-- claim: a mapping can use the stream's references, and functions on the caller's search_path
CREATE FUNCTION half(numeric) RETURNS numeric LANGUAGE sql IMMUTABLE RETURN $1 / 2;
SELECT count(*) FROM risk_alert.install_pack('target', 'transfers', prefix => 'usd_',
    columns => '{"payer": "a", "payee": "b", "amount": "half(total) * fx.usd"}') WHERE added;
SELECT condition, reason, entity FROM risk_alert.rules WHERE stream = 'target' AND rule = 'usd_large';

-- claim: a feature cannot read the event's references, so rules that compare rows with its amount are left out
SELECT rule, missing FROM risk_alert.install_pack('target', 'transfers', prefix => 'usd_',
    columns => '{"payer": "a", "payee": "b", "amount": "total * fx.usd"}') WHERE missing::text ~ 'amount';

-- claim: an export names its event time, which needs no mapping, but may have one
SELECT risk_alert.create_rule('pay', 'at_night', 'extract(hour FROM made) < 5');
SELECT missing FROM risk_alert.install_pack('target', risk_alert.export_rules('pay'), '{}', '0') WHERE rule = 'at_night';
SELECT added FROM risk_alert.install_pack('target', risk_alert.export_rules('pay'), '{"made": "at"}', '0')
 WHERE rule = 'at_night';

-- claim: the pack's rules and filters compare accounts by the operators of their type
CREATE SCHEMA pack_types;
CREATE EXTENSION citext SCHEMA pack_types;
CREATE DOMAIN pack_types.login AS pack_types.citext;
CREATE TABLE cased (id int PRIMARY KEY, payer pack_types.login, payee pack_types.login, amount numeric, t date);
INSERT INTO cased VALUES (1, 'ann', 'bob', 1000, '2026-03-01'), (2, 'Bob', 'ann', 1000, '2026-03-02'),
                         (3, 'eve', 'Eve', 10000, '2026-03-03'), (4, 'eve', 'ann', 10000, '2026-03-03');
SELECT FROM risk_alert.watch('cased', 't');
SELECT rule, events_per_day FROM risk_alert.install_pack('cased', 'transfers', backtest => '2 days')
 WHERE rule IN ('aml_large', 'aml_cycle');
SELECT FROM risk_alert.unwatch('cased');
DROP TABLE cased;
DROP SCHEMA pack_types CASCADE;

-- claim: installing needs no approval, and activating does
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION regress_packer;
SELECT count(*) FROM risk_alert.install_pack('pay', 'card_payments', :'mapping') WHERE added;
SELECT risk_alert.alter_rule('pay', 'cards_outlier', status => 'active');
RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;

SELECT risk_alert.drain() AS drained \gset
SELECT count(risk_alert.unwatch(s)) FROM unnest('{target,origin,kinds,wide,live,pay}'::text[]) s;
DELETE FROM risk_alert.alert WHERE stream IN ('live', 'kinds');
DROP TABLE target, origin, kinds, wide, live, pay, rates;
DROP DOMAIN account, price;
DROP FUNCTION half;
DROP ROLE regress_packer, regress_pack_reader;
