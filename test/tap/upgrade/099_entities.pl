# Snoozes and open alerts of 0.2 keep working, and entities, amounts and former conditions survive a dump.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = released_node('0.2');

# Run statements, wait until their events are processed, and return the result of a query
sub after
{
	my ($db, $statements, $query) = @_;

	$node->safe_psql($db, $statements);
	$node->safe_psql($db, 'SELECT risk_alert.drain()');
	return $node->safe_psql($db, $query);
}

$node->safe_psql('bank', 'ALTER EXTENSION risk_alert UPDATE');
is( after('bank', q{INSERT INTO logins VALUES ('d1', '2026-01-01 00:04', false, '10.0.0.1')},
		q{SELECT (SELECT count(*) FROM risk_alert.open_alerts WHERE stream = 'logins'), snoozed
		FROM risk_alert.stat_streams WHERE stream = 'logins'}),
	'0|1', 'a snooze of 0.2 still covers its entity');
is( after('bank', q{SELECT risk_alert.alter_stream('payments', amount => 'amount');
		INSERT INTO payments VALUES (100, 1, 'a new merchant', 12.50, '2026-01-01 10:04Z')},
		q{SELECT a.alert_id, a.alert_amount FROM risk_alert.alerts a JOIN risk_alert.alert_events e USING (alert_id)
		WHERE e.stream = 'payments' AND e.event_key = '100'}),
	'3|12.50', 'an open alert of 0.2 takes further events, and their amounts');
is( $node->safe_psql('bank', 'SELECT alert_id, decision FROM risk_alert.alert_events WHERE alert_id IN (2, 4) ORDER BY 1'),
	"2|review\n4|deny", 'events that 0.2 has stored have a decision');

# Card 13 is inside a rollout of 25 %, and the others are outside
after('bank', q{
CREATE TABLE orders (id int PRIMARY KEY, card numeric, shop int, total int, fraud bool, at timestamptz DEFAULT now());
SELECT risk_alert.watch('orders', 'at', entity => 'card', amount => 'total', label => 'fraud', label_delay => '1 day');
SELECT risk_alert.create_rule('orders', 'large', 'total > 100', 60);
SELECT risk_alert.create_rule('orders', 'bad_shop', 'shop = 666', 70, entity => 'shop');
SELECT risk_alert.alter_rule('orders', 'large', condition => 'total > 500', rollout => 25);
INSERT INTO orders VALUES (1, 7.0, 1, 200), (2, 1.0, 1, 200)}, 'SELECT');
$node->safe_psql('bank', q{SELECT risk_alert.resolve(alert_id, 'false_positive', snooze => '1 day')
	FROM risk_alert.open_alerts WHERE entity = 'card=1.0'});

my $dump = $node->basedir . '/dump';
my $export = q{SELECT risk_alert.export_rules('orders')};
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node->connstr('bank') ], 'pg_dump works');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'pg_restore', '-d', $node->connstr('restored'), $dump ], 'pg_restore works');
is($node->safe_psql('restored', $export), $node->safe_psql('bank', $export), 'the rule set is the same');
is( after('restored', 'INSERT INTO orders VALUES (3, 7.00, 1, 300), (4, 1.00, 1, 200), (5, 13, 1, 200), (6, 13, 666, 1)',
		q{SELECT entity, events, alert_amount FROM risk_alert.open_alerts WHERE stream = 'orders' ORDER BY alert_id}),
	"card=7.0|2|500\nshop=666|1|1",
	'other spellings are folded and snoozed, and the rollout goes on');

done_testing();
