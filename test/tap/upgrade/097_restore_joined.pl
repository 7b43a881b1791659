# A restored database follows its referenced tables, and evaluates the events that were waiting.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('restore_joined');

# The owner of the rules reads the tables through grants, which a restore repeats last
$node->safe_psql('postgres', q{
CREATE ROLE author IN ROLE risk_alert_admin;
CREATE TABLE payments (id int PRIMARY KEY, card int, currency text, amount int, at timestamptz);
CREATE INDEX ON payments (card, at);
CREATE TABLE rates (currency text PRIMARY KEY, usd int);
INSERT INTO rates VALUES ('EUR', 2);
GRANT SELECT, TRIGGER ON payments, rates TO author;
SET ROLE author;
SELECT risk_alert.watch('payments', 'at', suppress => '0');
SELECT risk_alert.create_reference('payments', 'fx', 'rates', 'fx.currency = event.currency');
SELECT risk_alert.create_feature('payments', 'total', 'card', 'sum(amount * fx.usd)', '1 day');
SELECT risk_alert.create_rule('payments', 'shows', 'id > 1 AND total > 0');
SELECT risk_alert.create_rule('payments', 'waits', 'id = 1', wait => '25 hours');
RESET ROLE;
INSERT INTO payments VALUES (1, 1, 'EUR', 10, now());});
drain($node);

my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node->connstr('postgres') ], 'pg_dump works');

foreach my $jobs (1, 4)
{
	my $db = "restored_$jobs";

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	$node->command_ok([ 'pg_restore', '-j', $jobs, '-d', $node->connstr($db), $dump ], "pg_restore with $jobs jobs");

	$node->safe_psql($db, q{SELECT risk_alert.alter_rule('payments', 'waits', wait => '1 microsecond')});
	ok(wait_until($node, q{SELECT count(*) FROM risk_alert.alerts WHERE lead_rule = 'waits'}, '1', $db),
		'  the waiting event is evaluated, without a further event');
}

# Waits that have ended by the time of the restore.  Its session stops before the given line, until
# the worker has had its turn.
$node->safe_psql('postgres', 'ALTER SCHEMA public RENAME TO shop');    # sorts after risk_alert
my %dumps = map { $_ => (run_command([ 'pg_dump', $_, $node->connstr('postgres') ]))[0] }
  qw(--no-comments --schema-only --data-only);
s/25:00:00/00:00:01/g foreach values %dumps;

foreach my $case ([ 'grants', undef, '--no-comments', 'GRANT SELECT,TRIGGER ON TABLE shop.payments' ],
	[ 'rows', '--schema-only', '--data-only', 'COPY shop.payments' ])
{
	my ($db, $before, $dump_kind, $line) = @$case;
	my $script = $dumps{$dump_kind};

	$db = "late_$db";
	$node->safe_psql('postgres', "CREATE DATABASE $db");
	$node->safe_psql($db, $dumps{$before}) if defined $before;
	$script =~ s/^(?=\Q$line\E)/SELECT pg_catalog.pg_sleep_until(pg_catalog.max(event_time) + '1 second')
		FROM risk_alert.timer; SELECT risk_alert.drain(); SELECT risk_alert.drain();\n/m
	  or die "the dump has no line $line";
	$node->safe_psql($db, $script);
	ok(wait_until($node, q{SELECT count(*) FROM risk_alert.alerts WHERE lead_rule = 'waits'}, '1', $db),
		"a due event waits for the restore of $line");
}

# Nothing but the restore tells the extension about these tables
$node->safe_psql('postgres', 'CREATE DATABASE followed');
$node->command_checks_all([ 'pg_restore', '-d', $node->connstr('followed'), $dump ], 0, [], [qr/\A\z/],
	'another restore, without warnings about privileges that it grants later');
sub total_after
{
	my ($id) = @_;
	$node->safe_psql('followed', "INSERT INTO payments VALUES ($id, 1, 'EUR', 10, now())");
	$node->safe_psql('followed', 'SELECT risk_alert.drain()');
	return $node->safe_psql('followed', "SELECT features ->> 'total' FROM risk_alert.alerts WHERE event_key = '$id'");
}
is(total_after(2), 40, '  two payments at a rate of 2');
$node->safe_psql('followed', 'UPDATE rates SET usd = 3');
is(total_after(3), 90, '  three payments after the rate has changed to 3');

done_testing();
