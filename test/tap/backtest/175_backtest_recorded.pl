# A backtest is checked against the live alerts.  Queued events cause no warning, and alerts from
# before a dump are still compared.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('recorded', conf => "max_prepared_transactions = 2\n");

# Return the number of events that alert in a backtest, and its warnings
sub backtest
{
	my ($database) = @_;
	my (undef, $fired, $stderr) =
	  $node->psql($database, q{SELECT fired FROM risk_alert.backtest('pay') WHERE rule IS NULL});

	return join '; ', $fired, $stderr =~ /(?:WARNING|ERROR):  (.*)/g;
}

$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, card int, booked date);
SELECT risk_alert.watch('pay', 'booked'), risk_alert.create_list('blocked');
SELECT risk_alert.list_add('blocked', '4');
SELECT risk_alert.create_rule('pay', 'listed', $$in_list('blocked', card)$$, 60);
});

# The lock keeps the worker from writing the alert
$node->safe_psql('postgres', q{BEGIN; LOCK risk_alert.alert_event IN SHARE MODE; PREPARE TRANSACTION 'hold'});
$node->safe_psql('postgres', q{INSERT INTO pay VALUES (1, 4, '2020-01-01')});
is(backtest('postgres'), '1', 'a queued event causes no warning');
is($node->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.alerts'), '0', '  although it has no alert yet');
$node->safe_psql('postgres', q{ROLLBACK PREPARED 'hold'});
drain($node, 'postgres');
is(backtest('postgres'), '1', 'nor does a processed one');

my $dump = $node->basedir . '/dump.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'the database is dumped');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'psql', '-X', '-q', '-v', 'ON_ERROR_STOP=1', '-f', $dump, $node->connstr('restored') ], '  and restored');
is(backtest('restored'), '0; the backtest differs from the live alerts in at least 1 event',
	'the row now seems older than the list entry, and a warning says that the result differs');

wait_for_worker($node, 'restored');
$node->safe_psql('restored', q{INSERT INTO pay VALUES (2, 4, '2020-01-02')});
drain($node, 'restored');
$node->safe_psql('restored', q{DELETE FROM risk_alert.alert WHERE event_key = '2'});
is(backtest('restored'), '1; the backtest differs from the live alerts in at least 1 event',
	'an alert that was raised and deleted since adds no difference');

$node->stop;
done_testing();
