# An analyst decides a waiting payment from any node, and only once.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($east, $west) = my @nodes =
  map { new_node($_, conf => "risk_alert.node_name = '$_'\nsearch_path = 'public, risk_alert'") } qw(east west);

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	$node->safe_psql('postgres', q{
		CREATE TABLE pay (id int PRIMARY KEY, at timestamptz DEFAULT now(), amount int, score int, decision text);
		CREATE ROLE ann LOGIN PASSWORD 'hers' IN ROLE risk_alert_analyst;
		GRANT SELECT ON pay TO ann;
		SELECT watch('pay', 'at');
		SELECT create_rule('pay', 'large', 'amount > 100', decision => 'review');
		SELECT add_screen('pay', 'score', 'decision');
		SELECT alter_stream('pay', review_within => '1 day');
		INSERT INTO pay (id, amount) VALUES (1, 500)});
}
$east->safe_psql('postgres', sprintf(q{SELECT add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port))
  foreach @nodes;
$east->safe_psql('postgres', q{SELECT add_node_user('ann', 'hers')});
$west->safe_psql('postgres', 'INSERT INTO pay (id, amount) VALUES (2, 500)');
drain($_) foreach @nodes;

# Returns the output and messages of the analyst's call on the east node
sub from_east
{
	my ($call) = @_;
	my (undef, $out, $err) = $east->psql('postgres', "SET ROLE ann; SELECT $call");
	return $out . $err;
}

my $states = q{SELECT id, decision, state, decided_by FROM pay JOIN reviews ON event_key = id::text ORDER BY id};

is(from_east(q{deny_event('pay', '2')}), 't', "a payment of another node can be denied");
like(from_east(q{approve_event('pay', '2')}), qr/ERROR: .*denied/, '  and then no longer approved');
is(from_east(q{approve_event('pay', '1')}), 't', 'a key that both nodes have means the local payment');
is($west->safe_psql('postgres', $states), "1|review|waiting|\n2|deny|denied|ann", "the other node's row has the verdict");
is($east->safe_psql('postgres', $states), '1|approve|approved|ann', 'so has the local one');

done_testing();
