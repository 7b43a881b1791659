# In a browser: the queue has the alerts of all nodes, and says when one does not answer.  The figures
# of the other pages cover all nodes too.

use strict;
use warnings FATAL => 'all';

use Browser;
use Console;
use List::Util;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($east, $west) = my @nodes = map { browser_node($_) } qw(east west);

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann,ada scram-sha-256\n" . slurp_file($hba));
	$node->safe_psql('postgres', q{ALTER SYSTEM RESET risk_alert.require_approval;
CREATE TABLE visits (id int PRIMARY KEY, shop int, at timestamptz DEFAULT now())});
	$node->reload;
}
$east->safe_psql('postgres',
	sprintf(q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port))
  foreach @nodes;
$east->safe_psql('postgres', "SELECT risk_alert.add_node_user('$_', '@{[ password_of($_) ]}')") foreach qw(ann ada);

$east->safe_psql('postgres', q{SELECT risk_alert.watch('visits', 'at', scope => 'cluster', entity => 'shop');
SELECT risk_alert.create_rule('visits', 'odd', 'shop = 555', points => 60);
SELECT risk_alert.set_audit_sample('visits', 1);
SELECT risk_alert.publish_cluster('visits')});

# Of four audit samples, one on each node is a fraud and three are resolved
$_->safe_psql('postgres', q{INSERT INTO visits VALUES (11, 1), (12, 1); SELECT risk_alert.drain();
SELECT risk_alert.resolve(alert_id, CASE WHEN event_key = '11' THEN 'true_positive'
										 WHEN current_setting('risk_alert.node_name') = 'east' THEN 'false_positive'
										 ELSE 'inconclusive' END) FROM risk_alert.alerts WHERE stream = 'visits'})
  foreach @nodes;

my $console = start_console($east);
my $ann = $console->login('ann');

# Columns of a route's last row, and its warnings
sub last_row
{
	my ($route, $stream, @columns) = @_;
	my $reply = $ann->call($route, { stream => $stream, days => 7 });

	return join ' ', @{ $reply->{rows}[-1] }{@columns}, map { $_->{message} } @{ $reply->{notices} };
}

is(last_row('rule_quality', 'payments', qw(rule alerts open)), 'large 32 32', 'the quality of rules covers both nodes');
is(last_row('rule_overlap', 'payments', qw(rule alerts share)), 'large 32 1.0000', 'so does their overlap');
wait_until($_, q{SELECT sum(fired) FROM risk_alert_internal._rule_firings WHERE rule = 'large'}, 16) foreach @nodes;
is(List::Util::sum(map { $_->{fired} } @{ $ann->call('rule_firings', { stream => 'payments', days => 7 })->{rows} }),
	32, 'and their firings');
is(last_row('missed_estimate', 'visits', qw(sampled resolved missed at_least at_most)), '4 3 2 0.207660 0.938508',
	'and the audit sample, with the interval of the sum');
$console->stop;

run_in_browser($east, 'cluster');

# The script has stopped this node
$west->stop('fast', fail_ok => 1);

done_testing();
