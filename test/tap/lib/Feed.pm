# Feed.pm
#	A source without the extension, a risk server, and "risk-alert-console follow".
#
#	my ($source, $risk) = feed_nodes();
#	my ($status, $output) = follow($source, $risk, '--table' => 'payments', '--event-time' => 'at');
#	caught_up($source, $risk);

package Feed;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run;
use RiskAlert;

our @EXPORT = qw(feed_nodes follow_command follow extend_screen_timeout caught_up);
our $PASSWORD = q{it's \a secret};

# Role "app" of the source is what a managed service gives: no superuser.  Reconnects and pings are quick.
# $conf has further settings of the risk server.
sub feed_nodes
{
	my ($conf) = @_;
	my $source = new_node('source', init => { allows_streaming => 'logical' }, extension => 0,
		conf => "shared_preload_libraries = ''\nmax_slot_wal_keep_size = 1GB");
	my $risk = new_node('risk', extension => 0, conf => "wal_receiver_timeout = 4s\nwal_retrieve_retry_interval = 200ms\n"
		  . "max_worker_processes = 16\n" . ($conf // ''));

	$source->safe_psql('postgres', qq{
CREATE ROLE app LOGIN REPLICATION PASSWORD \$\$$PASSWORD\$\$;
GRANT CREATE ON DATABASE postgres TO app;
GRANT CREATE ON SCHEMA public TO app});
	unlink $source->data_dir . '/pg_hba.conf';
	$source->append_conf('pg_hba.conf', "local all app scram-sha-256\nlocal all all trust");
	$source->reload;
	return ($source, $risk);
}

# The command line, which needs PGPASSWORD
sub follow_command
{
	my ($source, $risk, @options) = @_;

	return [ $ENV{RISK_ALERT_CONSOLE} // 'console/risk-alert-console', 'follow',
		'--source' => $source->connstr('postgres') . ' user=app', '--database' => $risk->connstr('postgres'), @options ];
}

# Runs the command, and returns its exit status and all its output
sub follow
{
	my (@arguments) = @_;
	my $output = '';

	local $ENV{PGPASSWORD} = $PASSWORD;
	IPC::Run::run(follow_command(@arguments), '>&', \$output, IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default));
	return ($? >> 8, $output);
}

# The screen of --reserve denies a payment after a second, which a busy machine can exceed.  Changes only that limit.
sub extend_screen_timeout
{
	my ($risk, $table) = @_;
	my $screen = $risk->safe_psql('postgres',
		"SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'risk_alert_screen' AND tgrelid = '$table'::regclass");

	$screen =~ s/timeout=1000ms/timeout=60000ms/ or die "unexpected screen of $table: $screen";
	$risk->safe_psql('postgres', $screen =~ s/CREATE/CREATE OR REPLACE/r);
	return;
}

# Waits until the risk server has applied and scored all that the source has committed
sub caught_up
{
	my ($source, $risk) = @_;
	my $lsn = $source->safe_psql('postgres', 'SELECT pg_current_wal_flush_lsn()');

	wait_until($risk, "SELECT bool_and(latest_end_lsn >= '$lsn') FROM pg_stat_subscription");
	drain($risk);
	return;
}

1;
