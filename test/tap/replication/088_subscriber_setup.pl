# check_setup() knows which states of the capture trigger fire for the rows of a subscription, and
# its remediations keep these rows captured.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('both', init => { allows_streaming => 'logical' });
my $columns = '(id int PRIMARY KEY, at timestamptz)';
my $problems = q{FROM risk_alert.check_setup() WHERE object = 'pay' AND level IN ('error', 'warning')
	AND name IN ('trigger', 'partition', 'subscription', 'activity')};
my $rows = 0;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Replicate a row, and return whether it has raised an alert
sub is_captured
{
	$node->safe_psql('source', sprintf 'INSERT INTO pay VALUES (%d, now())', ++$rows);
	wait_until($node, "SELECT count(*) = $rows FROM pay");
	drain($node);
	return sql("SELECT count(*) FROM risk_alert.alert_events WHERE event_key = '$rows'");
}

sql('CREATE DATABASE source');
$node->safe_psql('source', qq{
CREATE TABLE pay $columns;
CREATE PUBLICATION pay FOR TABLE pay;
SELECT pg_create_logical_replication_slot('pay', 'pgoutput');});
sql(qq{
CREATE TABLE pay $columns PARTITION BY RANGE (id);
CREATE TABLE pay_all PARTITION OF pay DEFAULT;
SELECT risk_alert.watch('pay', event_time => 'at');
SELECT risk_alert.create_rule('pay', 'all', 'true', 60);
ALTER TABLE pay ENABLE REPLICA TRIGGER risk_alert_capture;
CREATE SUBSCRIPTION pay CONNECTION '@{[ $node->connstr ]} dbname=source' PUBLICATION pay
	WITH (create_slot = false, copy_data = false);});

is(is_captured(), 1, 'a trigger that is enabled REPLICA captures replicated rows');
is(sql("SELECT level, description $problems"),
	'warning|a trigger that captures rows fires for replicated rows only',
	'  and check_setup() misses only the local ones');
is(sql('SELECT state FROM risk_alert.stat_streams'), 'running', '  and the stream is running');

foreach my $change ('pay ENABLE REPLICA', 'pay DISABLE', 'pay_all DISABLE', 'pay ENABLE')
{
	sql("ALTER TABLE $change TRIGGER risk_alert_capture");
	sql(sql("SELECT string_agg(remediation, '; ') $problems AND name <> 'activity'"));
	is(is_captured() . sql("SELECT description $problems"), 1, "the remediation after $change works");
}

sql('DROP SUBSCRIPTION pay');
$node->stop;
done_testing();
