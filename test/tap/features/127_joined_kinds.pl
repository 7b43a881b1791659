# Every kind of match, and the features and rules that read more than one row, give the values of
# plain SQL: in the worker, a screen, a backtest, risk_assess() and explain_event().  The database is
# upgraded from 0.2, and later restored from a dump and given no memory for references.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('joined_kinds', extension => 0, conf => "risk_alert.rule_timeout = '1min'");

create_released($node, '0.2', 'postgres');
$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, card int, bin int, phone text, email text, amount int, cvc text,
	decision text, at timestamptz);
CREATE INDEX ON pay (card, at);
CREATE TABLE login AS
	SELECT i AS id, i % 7 AS card, timestamptz '2026-01-01' + i * interval '5 minutes' AS at FROM generate_series(1, 150) i;
ALTER TABLE login ADD PRIMARY KEY (id);
CREATE TABLE bins (id int PRIMARY KEY, range int4range);
INSERT INTO bins VALUES (1, '[10,20)'), (2, '[15,15]'), (3, '(25,30]'), (4, '[35,)'), (5, '(,3)'), (6, 'empty'), (7, NULL);
CREATE TABLE areas (prefix text PRIMARY KEY);
INSERT INTO areas VALUES ('49'), ('4930'), ('493012345'), ('4930123456'), ('1');
CREATE TABLE rates (since timestamptz PRIMARY KEY, usd int);
INSERT INTO rates SELECT timestamptz '2026-01-01' + i * interval '1 hour', 1 + i % 3 FROM generate_series(0, 12) i;

ALTER EXTENSION risk_alert UPDATE;
SELECT risk_alert.watch('pay', 'at', review_at => 1, suppress => '0'), risk_alert.watch('login', 'at');
SELECT risk_alert.create_reference('pay', 'b', 'bins', 'b.range @> event.bin', 'b.id DESC');
SELECT risk_alert.create_reference('pay', 'area', 'areas', 'starts_with(event.phone, area.prefix)', 'length(area.prefix) DESC');
SELECT risk_alert.create_reference('pay', 'fx', 'rates', 'fx.usd > 0', valid_from => 'since');
SELECT risk_alert.create_feature('pay', 'everybody', '', 'sum(amount * fx.usd)', '90 minutes',
	filter => $$decision IS DISTINCT FROM 'void'$$);
SELECT risk_alert.create_feature('pay', 'third', 'lower(email)', 'lag(amount, 3)', '1 day');
SELECT risk_alert.create_feature('pay', 'larger', 'card', 'sum((amount > event.amount)::int)', '1 day', last => 4,
	filter => $$decision IS DISTINCT FROM 'void'$$);
SELECT risk_alert.create_feature('pay', 'logins', 'card', 'count(*)', '1 hour', source => 'login');
SELECT risk_alert.load_model('pay', 'dear', format => 'logistic', inputs => '{amount * fx.usd}',
	definition => '{"features": ["usd"], "coef": {"usd": 1}, "intercept": -100.5}');
SELECT risk_alert.create_rule('pay', 'shows', 'num_nulls(b.id, area.prefix, everybody, third, larger, logins) >= 0', 1);
SELECT risk_alert.create_rule('pay', 'denies', 'dear > 0.5 AND logins = 2', decision => 'deny');
SELECT risk_alert.create_rule('pay', 'cvc', 'cvc = ''fail''', decision => 'deny');
SELECT risk_alert.alter_stream('pay', rescore => 'cvc');
SELECT risk_alert.add_screen('pay', decision_column => 'decision', updates => false);

CREATE VIEW expected AS
WITH p AS (SELECT *, amount * (SELECT usd FROM rates WHERE since <= at ORDER BY since DESC LIMIT 1) AS usd FROM pay)
SELECT id, CASE WHEN usd > 100 AND logins = 2 OR cvc = 'fail' THEN 'deny' ELSE 'review' END AS decision, jsonb_build_object(
	'b.id', (SELECT max(id) FROM bins WHERE range @> e.bin),
	'area.prefix', (SELECT prefix FROM areas WHERE starts_with(e.phone, prefix) ORDER BY length(prefix) DESC LIMIT 1),
	'everybody', (SELECT sum(usd) FROM p WHERE at > e.at - interval '90 minutes' AND at <= e.at),
	'third', lag(amount, 3) OVER (PARTITION BY lower(email) ORDER BY at),
	'larger', (SELECT sum((amount > e.amount)::int)
	             FROM (SELECT amount FROM p WHERE card = e.card AND at <= e.at ORDER BY at DESC LIMIT 4) w),
	'logins', logins) AS features
  FROM p e, LATERAL (SELECT count(*) AS logins FROM login
                      WHERE card = e.card AND at > e.at - interval '1 hour' AND at <= e.at) l;});

# Adds 200 payments, and compares all with the view
sub pay_and_compare
{
	my ($db, $when, $screened) = @_;
	my $rows = $node->safe_psql($db, q{
INSERT INTO pay (id, card, bin, phone, email, amount, at)
SELECT i, i % 7, i % 41, (ARRAY['4', '4931', '49301234', '4930123450', '49301234567', '15', '', NULL])[1 + i % 8],
       (ARRAY['a@x', 'A@x', 'b@x'])[1 + i % 3], i * 37 % 97, timestamptz '2026-01-01' + i * interval '1 minute'
  FROM (SELECT count(*) AS n FROM pay) c, generate_series(n + 1, n + 200) i;
SELECT count(*) FROM pay});
	my $agreeing = sub { $node->safe_psql($db, "SELECT count(*) FROM expected e JOIN $_[0]") };
	my $same = 'x.features @> e.features AND x.decision = e.decision';

	drain($node, $db);
	is($agreeing->('pay x ON x.id = e.id AND x.decision = e.decision'), $rows, "$when: the screen") if $screened;
	$node->safe_psql($db, "UPDATE pay SET cvc = 'fail' WHERE id > $rows - 10");
	drain($node, $db);
	is($agreeing->("risk_alert.alerts x ON x.event_key::int = id AND $same"), $rows, "$when: alerts, after rescoring");
	is($agreeing->("risk_alert.backtest_events('pay') x ON x.event_key::int = id AND $same"), $rows, '  a backtest');
	is($agreeing->("pay USING (id), risk_alert.risk_assess(pay) x WHERE $same"), $rows, '  risk_assess');
	is($agreeing->(qq{generate_series($rows - 19, $rows) k ON k = id, risk_alert.explain_event('pay', k::text) x
		WHERE rule = 'shows' AND x."values" = e.features}), 20, '  explain_event');
	return;
}

pay_and_compare('postgres', 'after the upgrade', 1);
is($node->safe_psql('postgres', 'SELECT count(DISTINCT decision) FROM pay'), 2, 'the model denies some payments');
$node->safe_psql('postgres', q{SELECT risk_alert.drop_screen('pay')});

my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node->connstr('postgres') ], 'pg_dump works');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'pg_restore', '-d', $node->connstr('restored'), $dump ], 'pg_restore works');
pay_and_compare('restored', 'after a restore');

$node->safe_psql('restored', 'ALTER SYSTEM SET risk_alert.reference_memory = 0');
$node->restart;
pay_and_compare('restored', 'without copies of the references');

done_testing();
