# In a browser: the queue has the alerts of all nodes, and says when one does not answer.

use strict;
use warnings FATAL => 'all';

use Browser;
use Console;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($east, $west) = my @nodes = map { browser_node($_) } qw(east west);

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann scram-sha-256\n" . slurp_file($hba));
	$node->reload;
}
$east->safe_psql('postgres',
	sprintf(q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port))
  foreach @nodes;
$east->safe_psql('postgres', "SELECT risk_alert.add_node_user('ann', '@{[ password_of('ann') ]}')");

run_in_browser($east, 'cluster');

# The script has stopped this node
$west->stop('fast', fail_ok => 1);

done_testing();
