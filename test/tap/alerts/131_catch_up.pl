# An application that was offline misses no alert, in whatever order transactions commit, even if
# the worker is terminated meanwhile.  It keeps a cursor in a table, as doc/applications.md
# describes.  Without screened tables, the last alert_id is enough.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('catch_up',
	conf => "max_connections = 60\nmax_prepared_transactions = 30\nrisk_alert.batch_size = 100\n");
create_payments($node);
$node->safe_psql('postgres', q{
CREATE TABLE transfers (LIKE payments INCLUDING ALL);
SELECT risk_alert.watch('transfers', event_time => 'created_at', suppress => '0');
SELECT risk_alert.create_rule('transfers', 'large', 'amount > 1000', points => 60);
CREATE TRIGGER screen BEFORE INSERT ON transfers FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '')});

my ($documented) = map { $_->{text} } grep { $_->{kind} eq 'sql' && $_->{text} =~ /alerts_since/ }
  grep { $_->{file} eq 'doc/applications.md' } readme_blocks();
my ($table, $news) = $documented =~ /^(CREATE TABLE .*?)\n\n(WITH .*);\n/ms
  or die 'doc/applications.md has no statement for new alerts';
$node->safe_psql('postgres', $table);

my $reader = session($node);
my $last = 0;
my (@by_table, @by_id);

# The rows whose alerts are new, by either way
sub by_table
{
	my @ids = map { /^(\d+)/ } split(/\n/, answer($reader, $news));
	my @keys = @ids ? split(/\n/, answer($reader, 'SELECT stream, event_key FROM risk_alert.alerts '
				. 'WHERE alert_id IN (' . join(', ', @ids) . ') ORDER BY alert_id')) : ();
	push @by_table, @keys;
	return "@keys";
}

sub by_id
{
	my @alerts = map { [ split(/\|/) ] } split(/\n/, answer($reader, qq{
SELECT alert_id, event_key FROM risk_alert.alerts
 WHERE alert_id > $last AND stream = 'payments' ORDER BY alert_id}));
	$last = $alerts[-1][0] if @alerts;
	my @keys = map { $_->[1] } @alerts;
	push @by_id, @keys;
	return "@keys";
}

foreach my $stream ('payments', 'transfers')
{
	my $early = session($node);
	answer($early, "BEGIN; INSERT INTO $stream VALUES (1, 1, 2000, '2026-01-01 10:00Z')");
	$node->safe_psql('postgres', "INSERT INTO $stream VALUES (2, 1, 2000, '2026-01-01 10:01Z')");
	drain($node);
	is(by_table(), "$stream|2", "$stream: who commits first is there first");
	is(by_id(), 2, '  also by alert_id') if $stream eq 'payments';
	answer($early, 'COMMIT');
	drain($node);
	is(by_table(), "$stream|1", '  who began earlier and commits later comes after it');
	is(by_id(), 1, '  also by alert_id') if $stream eq 'payments';
	$early->quit;
}
is($node->safe_psql('postgres', q{
SELECT string_agg(event_key, ' ' ORDER BY alert_id) FROM risk_alert.alerts WHERE stream = 'transfers'}), '1 2',
	'alerts of screened rows have the numbers of when they were inserted');

# Thirty sessions, whose transactions overlap; some are rolled back, some prepared
my $script = write_file($node->basedir . '/pay.sql', q{
\set end random(1, 10)
BEGIN;
INSERT INTO payments VALUES (nextval('ids'), :client_id, 2000, now());
INSERT INTO transfers VALUES (nextval('ids'), :client_id, 2000, now());
SELECT count(*) FROM payments;
INSERT INTO payments VALUES (nextval('ids'), :client_id, 2000, now());
\if :end = 1
ROLLBACK;
\elif :end = 2
PREPARE TRANSACTION 'p:client_id';
COMMIT PREPARED 'p:client_id';
\else
COMMIT;
\endif
});
$node->safe_psql('postgres', 'CREATE SEQUENCE ids START 1001');
my ($out, $err) = ('', '');
my $clients = IPC::Run::start([ 'pgbench', '-n', '-c', 30, '-j', 2, '-t', 40, '--random-seed=' . seed(),
		'-f', $script, $node->connstr('postgres') ], '<', \undef, '>', \$out, '2>', \$err);
my $times = 0;
while ($clients->pumpable)
{
	$clients->pump_nb;
	by_id();
	$times++ if by_table() ne '';
	$node->safe_psql('postgres', q{
SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'risk_alert worker'})
	  if $times % 20 == 10;
}
ok($clients->finish, 'thirty sessions pay') or diag($err);
drain($node);
1 while by_table() ne '';		# a call returns 1,000 alerts at most
by_id();

cmp_ok($times, '>', 5, "  meanwhile the alerts were read, $times times with news");
my $rows = q{
SELECT 'payments|' || payment_id FROM payments UNION ALL SELECT 'transfers|' || payment_id FROM transfers};
is_same_data(join("\n", sort @by_table), join("\n", sort split(/\n/, $node->safe_psql('postgres', $rows))),
	'  none is missed, none comes twice');
is_same_data(join("\n", sort @by_id), join("\n", sort split(/\n/, $node->safe_psql('postgres', 'SELECT payment_id FROM payments'))),
	'  nor by alert_id, where no trigger screens the table');

$reader->quit;
$node->stop;
done_testing();
