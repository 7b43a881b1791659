# One sender serves all nodes of a cluster, also new ones, or says which it does not serve.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my $receiver = Receiver->start;
my ($node_a, $node_b, $node_c) = my @nodes = map { new_node($_, conf => "risk_alert.node_name = '$_'") } qw(a b c);
my $hook = webhook_section($receiver, 'cases');
my $config = database_section($node_a) . $hook;

sub run { my ($node, $sql) = @_; return $node->safe_psql('postgres', "SET client_min_messages = error; $sql"); }

sub add_node
{
	my ($node) = @_;
	return run($node_a, sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $node->name, $node->host, $node->port);
}

# The nodes of all messages, once there are that many
sub senders { my ($count) = @_; return join '', map { $_->{json}{data}{node} } $receiver->wait_for_messages('cases', $count); }

prepare_database($_) foreach @nodes;
add_node($_) foreach $node_a, $node_b;

is_deeply([ run_deliver($config, '--check') ],
	[ 0, "webhook cases, database postgres: ok\nwebhook cases, database postgres, node b: ok\n" ], '--check tries all nodes');
like((run_deliver(database_section($node_a) . "all_nodes = no\n$hook", '--check'))[1],
	qr/node b: not served by this section/, 'or names those that the file leaves out');
like((run_deliver($config . database_section($node_b) =~ s/postgres\]/b]/r, '--check'))[1],
	qr/node b: not served by this section.*node a: not served/s, 'a file with a section for each node serves each once');
run($node_b, 'ALTER ROLE sender NOLOGIN');
like(join(' ', run_deliver($config, '--check')), qr/^1 .*node b: .*not permitted to log in/s, 'a node that refuses it is an error');

pay($node_b, 1, 'low');
my $sender = Sender->start($config);
wait_for { $sender->output =~ /node b: .*not permitted to log in/ } 'the sender to report the node';
pay($node_b, 1, 'high');
run($node_b, 'ALTER ROLE sender LOGIN');
wait_until_delivered($node_b, 'cases', 1);
is(join(' ', map { $_->{json}{data}{severity} } $receiver->messages('cases')), 'high',
	'once it can log in, it delivers what the node has raised since the destination was declared');

add_node($node_c);
pay($node_c, 1, 'high');
is(senders(2), 'bc', 'it finds a new node');

run($node_a, q{SELECT risk_alert.alter_stream('payments', scope => 'cluster', entity => 'payee', suppress => '1 hour');
SELECT risk_alert.publish_cluster('payments')});
pay($_, 1, 'medium') foreach @nodes;
wait_for { $receiver->count('cases') >= 3 } 'the burst';
pay($_, 1, 'low', payee => 'NULL') foreach @nodes;
wait_until($_, q{SELECT count(*) FROM risk_alert.deliveries d JOIN risk_alert.alerts a USING (alert_id)
	WHERE a.entity IS NULL AND a.lead_rule = 'is_low' AND d.status = 'delivered'}, 1) foreach @nodes;
wait_until($_, 'SELECT pending FROM risk_alert.stat_deliveries', 0) foreach @nodes;
is(scalar(grep { $_->{json}{data}{severity} eq 'medium' } $receiver->messages('cases')), 1, 'a burst on three nodes is one message');

run($node_a, q{SELECT risk_alert.remove_node('c');
CREATE SERVER c FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '} . $node_c->host . q{', port '} . $node_c->port . q{')});
ok((wait_for { $sender->output =~ /node c has left.*node c: not served by this section, since add_node/s } 'the change'),
	'it leaves a node that was removed, and names one that was defined by hand');

$node_a->stop;
pay($node_b, 1, 'critical');
like(senders(7), qr/^.{6}b$/, 'the other nodes are served while the first is down');

$sender->stop;
done_testing();
