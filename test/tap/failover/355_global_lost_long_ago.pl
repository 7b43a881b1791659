# A promoted standby cannot list the lost parts that other nodes have forgotten.  It says so.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use RiskAlert;
use Test::More;

my ($node_a, $node_b, $node_c) = accounts_cluster(init => { allows_streaming => 1 });
my $finding = q{FROM risk_alert.check_setup() WHERE name = 'lost_parts_incomplete'};

wait_until($node_b, 'SELECT count(timeline) FROM risk_alert.global_epoch', 1);
$node_b->backup('base');
$node_a->safe_psql('postgres', join(';', 'BEGIN', take(1), on('node_b', give(1)), 'COMMIT'));
my $at = $node_a->safe_psql('postgres', 'SELECT prepared_at FROM risk_alert.global_part');
$node_b->stop('immediate');
wait_until($node_a, "SELECT now() - '$at' > '1s'");

# Promote a standby of node_b that lacks the transfer, and check what it reports
sub check_promotion
{
	my ($name, $retention, $claim) = @_;
	my $standby = PostgreSQL::Test::Cluster->new($name);

	$standby->init_from_backup($node_b, 'base', has_streaming => 1);
	$standby->append_conf('postgresql.conf',
		"risk_alert.commit_timeout = 1s\nrisk_alert.decision_retention = $retention\n");
	$standby->start;
	$standby->promote;
	wait_until($standby, q{SELECT (SELECT count(DISTINCT timeline) FROM risk_alert.global_epoch),
		count(*) FROM risk_alert.global_comparison}, '2|0');
	is($standby->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.lost_parts'), 0,
		"$claim: the transfer is not listed");

	if (is($standby->safe_psql('postgres', "SELECT level $finding"), 'warning',
			'  check_setup() says that the list may be incomplete'))
	{
		my ($from, $to) =
		  $standby->safe_psql('postgres', "SELECT detail $finding") =~ /from (.*?) to (.*?) were/;

		is($standby->safe_psql('postgres', "SELECT timestamptz '$at' BETWEEN '$from' AND '$to'"),
			't', '  for a period that includes the transfer');
		$standby->safe_psql('postgres',
			$standby->safe_psql('postgres', "SELECT remediation $finding"));
		is($standby->safe_psql('postgres', "SELECT level $finding"), '', '  until it is dismissed');
	}
	$standby->stop;
	return;
}

check_promotion('lagging', '1s', 'a standby lags longer than its retention');

# The same happens when a node answers only after its retention has passed
$node_a->append_conf('postgresql.conf', "risk_alert.decision_retention = 1s\n");
$node_a->reload;
wait_until($node_a, "SELECT count(*) FROM risk_alert.$_", 0) foreach qw(global_part global_commit);
check_promotion('late', '1h', 'the other node has forgotten');

$_->stop foreach $node_a, $node_c;
done_testing();
