# After forget(), nothing that risk_alert stores contains the forgotten value.  Alerts and all
# statistics remain.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('forget');
my $ann = 'ann@example.com';

# All tables of both schemas that have the value, as text or as bytes
$node->safe_psql('postgres', q{
CREATE FUNCTION found(value text) RETURNS SETOF text LANGUAGE plpgsql SET bytea_output = 'hex' AS $$
DECLARE
	t regclass;
	any_row bool;
BEGIN
	FOR t IN SELECT oid FROM pg_class WHERE relkind IN ('r', 'm')
		AND relnamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace) ORDER BY relname
	LOOP
		EXECUTE format('SELECT EXISTS (SELECT FROM %s t WHERE strpos(t::text, $1) > 0 OR strpos(t::text, $2) > 0)', t)
			INTO any_row USING value, encode(value::bytea, 'hex');
		IF any_row THEN
			RETURN NEXT replace(t::text, 'risk_alert.', '');
		END IF;
	END LOOP;
END $$;

CREATE TABLE orders (order_id bigint PRIMARY KEY, customer text, shop int, amount numeric(10,2), at timestamptz);
CREATE INDEX ON orders (customer, at);
CREATE INDEX ON orders (shop, at);
SELECT risk_alert.watch('orders', event_time => 'at', review_at => 10, deny_at => 90, suppress => '0');
SELECT risk_alert.create_feature('orders', 'n', 'customer', 'count(*)', '1 day');
SELECT risk_alert.create_feature('orders', 'shop_sum', 'shop', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('orders', 'before', 'shop', 'lag(customer)', '1 day');
SELECT risk_alert.create_list('watched');
SELECT risk_alert.create_rule('orders', 'often', 'n > 1', 20, reason => '{customer} has bought {n} times', alert_on_refusal => false);
SELECT risk_alert.create_rule('orders', 'watched', 'risk_alert.in_list(''watched'', customer)', 5);
SELECT risk_alert.create_rule('orders', 'large', 'amount > 500', 30, reason => '{amount} after {before}', alert_on_refusal => false);
SELECT risk_alert.create_rule('orders', 'huge', 'amount > 5000', 100, reason => 'too much for {customer}', alert_on_refusal => false);
SELECT risk_alert.create_rule('orders', 'fails', 'customer::int = 0', 10);
SELECT risk_alert.add_screen('orders', on_deny => 'skip');
SELECT risk_alert.set_audit_sample('orders', 1);
SELECT risk_alert.list_add('watched', 'ann@example.com', note => 'ann@example.com is new');
SELECT risk_alert.list_remove('watched', 'ann@example.com');
SELECT risk_alert.list_add('watched', 'ann@example.com');
SELECT risk_alert.list_add('watched', 'bob@example.com');});

# Ann buys four times, one of which is refused; Bob buys after her
$node->safe_psql('postgres', "INSERT INTO orders VALUES ($_)") foreach
  "1, '$ann', 1, 10, now() - interval '4 minutes'", "2, '$ann', 1, 20, now() - interval '3 minutes'",
  "3, '$ann', 2, 9000, now() - interval '2 minutes'", "4, 'bob\@example.com', 1, 600, now() - interval '1 minute'";
drain($node);
$node->safe_psql('postgres', qq{
SELECT risk_alert.snooze(alert_id, now() + interval '1 day', 'asked $ann') FROM risk_alert.alerts WHERE entity = 'customer=$ann';
SELECT risk_alert.add_note(alert_id, 'not like $ann, who is known') FROM risk_alert.alerts WHERE event_key = '4';
SELECT risk_alert.drop_screen('orders');
INSERT INTO orders VALUES (6, '$ann', 3, 30, now())});
drain($node);

my $all = 'alert alert_change alert_event failed_evaluation list_change list_entry list_past refused_event rule_stat snooze';
my @found = grep { !/^queue/ } split /\n/, $node->safe_psql('postgres', "SELECT found('$ann')");
is("@found", $all, 'the value is in many places');

my $facts = q{
SELECT event_key, lead_rule, score, decision, severity, rules, outcome, events FROM risk_alert.alerts ORDER BY alert_id;
SELECT rule, alerts, false_positives FROM risk_alert.rule_quality('orders') ORDER BY rule};
my (undef, undef, $error) = $node->psql('postgres', "SELECT risk_alert.forget('orders', 'customer', '$ann')");
like($error, qr/2 alerts about it are not resolved/, 'nobody can work on alerts without data: they must be resolved');
my ($hint) = $error =~ /HINT:\s+(SELECT .*)/;
$node->safe_psql('postgres', $hint);
my $before = $node->safe_psql('postgres', $facts);

my $removed = $node->safe_psql('postgres', qq{
CREATE ROLE officer IN ROLE risk_alert_admin;
GRANT SELECT, DELETE ON orders TO officer;
SET ROLE officer;
BEGIN;
SELECT * FROM risk_alert.forget('orders', 'customer', '$ann');
DELETE FROM orders WHERE customer = '$ann';
COMMIT});
is($removed, 'alerts made anonymous|2
notes on them|1
refused rows|1
mentions elsewhere|2
keys of their events|0
snoozes|1
entries of lists|1
earlier entries of lists|1
errors|4', 'what was removed');
ok(wait_until($node, "SELECT string_agg(f, ' ') FROM found('$ann') f", ''), 'the value is nowhere, nor in the queue');
my $dump = $node->basedir . '/dump.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'a dump of the database');
unlike(slurp_file($dump), qr/\Q$ann\E/, '  does not have it either');
is($node->safe_psql('postgres', $facts), $before, 'alerts and their figures are the same');
is($node->safe_psql('postgres', 'SELECT stream, entity_column, erased_by, removed, erased_at <= now() FROM risk_alert.erasures'),
	'orders|customer|officer|13|t', 'it is recorded who did it and when');

# What others have
is($node->safe_psql('postgres', 'SELECT value FROM risk_alert.list_entries'), 'bob@example.com', 'others stay on lists');
like($node->safe_psql('postgres', q{SELECT reason FROM risk_alert.alerts WHERE event_key = '4'}),
	qr/600.00 after \(forgotten\)/, 'an alert about somebody else keeps its reasons, without the name');
$node->safe_psql('postgres', q{INSERT INTO orders VALUES (5, 'eve@example.com', 1, 1, now())});
drain($node);
is($node->safe_psql('postgres', q{SELECT features FROM risk_alert.alerts WHERE event_key = '5'}),
	'{"n": 1, "before": "bob@example.com", "shop_sum": 601.00}', 'sums of others are those of the rows that are left');

# Who may: an administrator who may read the table
$node->safe_psql('postgres', q{CREATE ROLE analyst IN ROLE risk_alert_analyst; CREATE ROLE admin IN ROLE risk_alert_admin});
(undef, undef, $error) = $node->psql('postgres', "SET ROLE analyst; SELECT risk_alert.forget('orders', 'customer', 'x')");
like($error, qr/permission denied for function forget/, 'no analyst may forget anybody');
(undef, undef, $error) = $node->psql('postgres', "SET ROLE admin; SELECT risk_alert.forget('orders', 'customer', 'x')");
like($error, qr/permission denied for table orders/, 'nor who may not read the table');

done_testing();
