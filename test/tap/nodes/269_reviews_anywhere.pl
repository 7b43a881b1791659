# An analyst decides a waiting payment from any node, and only once.  What was published holds on all nodes without
# any option: limits, lists, approvals and passes.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($east, $west) = my @nodes =
  map { new_node($_, conf => "risk_alert.node_name = '$_'\nsearch_path = 'public, risk_alert'\n"
		  . "max_worker_processes = 16\nrisk_alert.node_timeout = '60s'") } qw(east west);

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
		SELECT alter_stream('pay', reads_decision => true, review_within => '1 day');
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

# ---- what was published holds for the cluster ----

# Returns the SQLSTATE of a statement, or its output if it succeeds
sub attempt
{
	my ($node, $sql) = @_;
	my (undef, $out, $err) = $node->psql('postgres', "\\set VERBOSITY sqlstate\n$sql");
	return $err =~ /ERROR: +(\w+)/ ? $1 : $out;
}

sub spend { my ($node, @row) = @_; return attempt($node, 'INSERT INTO spend VALUES (' . join(', ', @row) . ')'); }

$_->safe_psql('postgres', q{
	CREATE TABLE spend (id int PRIMARY KEY, card int, amount numeric, at timestamptz NOT NULL DEFAULT now());
	CREATE INDEX ON spend (card, at);
	CREATE TABLE tries (LIKE spend INCLUDING ALL);
	GRANT SELECT ON spend TO ann}) foreach @nodes;
$east->safe_psql('postgres', q{
	SELECT watch('spend', 'at', entity => 'card', amount => 'amount');
	SELECT create_list('stolen');
	SELECT create_rule('spend', 'stolen', 'in_list(''stolen'', card)', decision => 'deny');
	SELECT create_rule('spend', 'odd', 'amount = 13', decision => 'deny');
	SELECT create_rule('spend', 'large', 'amount BETWEEN 300 AND 400', decision => 'review');
	SELECT create_limit('spend', 'daily', 'card', 'amount', '1 day', 1000);
	SELECT add_screen('tries', on_deny => 'error') FROM watch('tries', 'at');
	SELECT set_lifecycle('spend', paid => 'true');
	SELECT alter_stream('spend', review_within => '1 day');
	SELECT alter_screen('spend', timeout => '1 min');
	SELECT publish_cluster('spend')});

is(spend($east, 1, 1, 900) . '|' . spend($west, 2, 1, 900), '|RA001', 'a published limit holds for the payments of all nodes');

$east->safe_psql('postgres', q{SELECT create_feature('tries', 'refusals', 'card', 'count(*)', '1 day', counts => 'refused')});
my (undef, undef, $refusal) = $east->psql('postgres', q{SELECT publish_cluster('tries')});
like($refusal, qr/ERROR: .*cannot count the refused rows of several nodes/, 'a stream that cannot span nodes is not published');
$east->safe_psql('postgres', ($refusal =~ /HINT: +(.*)/)[0] . "\n; SELECT publish_cluster('tries')");
is($west->safe_psql('postgres', 'SELECT stream, scope FROM streams WHERE epoch > 0 ORDER BY 1'), "spend|cluster\ntries|node",
	'  until it is given the scope node, as the hint says');

my $stolen = q{SELECT string_agg(value, ' ' ORDER BY value) FROM list_entries WHERE list = 'stolen'};
$east->safe_psql('postgres', q{SELECT list_add('stolen', '2')});
is(spend($west, 3, 2, 5), 'RA001', 'list_add() blocks a card on all nodes');
$west->safe_psql('postgres', q{SELECT replace_list('stolen', '{2,90,91}'); SELECT list_remove('stolen', '90')});
is($east->safe_psql('postgres', $stolen), '2 91', 'replace_list() and list_remove() change all nodes');
$west->safe_psql('postgres', "COPY list_entries (list, value) FROM STDIN;\nstolen\t92\n\\.\nDELETE FROM list_entries WHERE value = '91'");
is($east->safe_psql('postgres', $stolen), '2 92', 'and so do COPY and DELETE on the view');
$west->safe_psql('postgres', q{SELECT list_add('stolen', '93', cluster => false)});
is($east->safe_psql('postgres', $stolen), '2 92', 'cluster => false changes one node');
is(attempt($east, q{INSERT INTO list_entries (list, value) VALUES ('stolen', '94')}), '55000', 'an INSERT that would discard that change fails');
$east->safe_psql('postgres', q{SELECT create_list('mine'); SELECT list_add('mine', 'x')});
is($west->safe_psql('postgres', q{SELECT count(*) FROM lists WHERE list = 'mine'}), 0, 'a list that was not published stays on its node');

is(attempt($west, q{SELECT try_advisory_lock('account:42')}), '55000', 'without a coordination service, no node gets an advisory lock');

is(spend($east, 10, 10, 300) . spend($east, 11, 11, 300), 'RA003RA003', 'two payments are held');
drain($east);
is(spend($west, 10, 10, 300), 'RA003', 'a retry on another node is held too');
drain($west);
is($west->safe_psql('postgres', q{SELECT count(*) FROM reviews WHERE stream = 'spend'}), 0, '  and opens no second review');
from_east(q{approve_event('spend', '10'), deny_event('spend', '11')});
is(spend($west, 11, 11, 300), 'RA001', 'a denial counts on the other node');
is(spend($west, 10, 10, 301), 'RA003', 'an approval does not cover another amount there');
is(attempt($west, 'BEGIN; INSERT INTO spend VALUES (10, 10, 300); ROLLBACK') . spend($west, 10, 10, 300), '',
	'  but the same payment, and a rollback does not use it up');
is(spend($east, 10, 10, 300), 'RA003', '  and it passes only once in the cluster');

is(spend($east, 20, 20, 13), 'RA001', 'a payment is refused');
drain($east);
is(from_east(q{pass_once('spend', '20', note => 'she has called')}), 'active', '  and gets a pass');
is(attempt($west, q{BEGIN; INSERT INTO spend VALUES (21, 20, 13); ROLLBACK; SET risk_alert.commit_register = paxos;
	SELECT decision FROM decide('spend', '{"id": 21, "card": 20, "amount": 13}')}), 'approve', 'its retry passes on another node');
is(spend($east, 22, 20, 13) . spend($west, 23, 20, 13), 'RA001RA001', '  and only once in the cluster');
drain($west);
is(from_east(q{pass_once('spend', '23', note => 'once more')}) . spend($east, 24, 20, 13), 'active',
	'a payment that another node has refused gets a pass from here');

# ---- the payout ----

$_->safe_psql('postgres', q{
	CREATE TABLE payouts (id int PRIMARY KEY, card int, amount numeric, status text, at timestamptz NOT NULL DEFAULT now());
	CREATE INDEX ON payouts (card, at)}) foreach @nodes;
$east->safe_psql('postgres', q{
	SELECT watch('payouts', 'at', amount => 'amount');
	SELECT create_rule('payouts', 'stolen', 'in_list(''stolen'', card)', decision => 'deny');
	SELECT create_limit('payouts', 'daily', 'card', 'amount', '1 day', 1000);
	SELECT set_lifecycle('payouts', paid => $$status = 'paid'$$, void => $$status = 'failed'$$);
	SELECT alter_screen('payouts', timeout => '1 min');
	SELECT publish_cluster('payouts')});
$west->safe_psql('postgres', q{INSERT INTO payouts VALUES (1, 31, 900, 'open'), (2, 32, 900, 'open'), (3, 33, 900, 'failed')});
$east->safe_psql('postgres', q{SELECT list_add('stolen', '31')});

sub payable { return attempt($_[0], "SELECT payable, COALESCE(decision, reason) FROM payable('payouts', '{$_[1]}')"); }

is(payable($west, '1, 2'), "f|deny\nt|approve", 'payable() knows of a card that another node has blocked');
is(join('|', map { attempt($west, "UPDATE payouts SET status = 'paid' WHERE id = $_") } 1, 2), 'RA001|', '  and so does the payout');
is(payable($east, 1), 'f|There is no such row.', "payable() does not pass another node's row");
is(payable($west, 3), '0A000', '  and refuses a void row, which takes no room yet');

done_testing();
