# Heuristic decisions on branches whose coordinator is lost.  A decision that contradicts another
# node is refused.  One that was forced, or contradicts a register that comes back, is reported on
# every node.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use RiskAlert;
use Test::More;

my @nodes = accounts_cluster();
my ($node_a, $node_b, $node_c) = @nodes;
my $who = $node_b->safe_psql('postgres', 'SELECT session_user');
my $finding = q{SELECT level, object, detail FROM risk_alert.check_setup()
	WHERE name = 'global_decision'};

# The coordinator is stopped at a step; the name of the transaction
sub lose_coordinator
{
	my ($id, $step) = @_;
	my $session = session($node_a);

	commit_until($session, $step, on('node_b', take($id)), on('node_c', give($id)));
	$node_a->stop('immediate');
	eval { $session->quit };
	go();
	return $node_c->safe_psql('postgres', 'SELECT gid FROM risk_alert.global_transactions');
}

# What resolve() returns, and what it says
sub resolve
{
	my ($node, $gid, $decision) = @_;
	my $sql = "SELECT risk_alert.resolve_global('$gid', '$decision')";
	my ($rc, $out, $err) = $node->psql('postgres', $sql);
	return "$out$err";
}

# One that was not decided: all branches wait, and the operator of node_b says commit
my $gid = lose_coordinator(1, 'decide');
like(resolve($node_b, $gid, 'commit'), qr/^1.*WARNING:  the register of .* could not be asked/s,
	'an operator decides where the register can\'t be asked');
is($node_b->safe_psql('postgres', q{SELECT gid, node, decision, decided_by,
	now() - decided_at BETWEEN '0' AND '1 min' FROM risk_alert.decisions_by_hand}),
	"$gid|node_b|commit|$who|t", 'which is recorded, with who and when');
like(resolve($node_c, $gid, 'abort'),
	qr/ERROR:  node "node_b" has committed its part of global .* "\Q$gid\E"\nHINT:  .*'commit'\)/,
	'another node can\'t do otherwise');
is(prepared($node_c), 1, 'nothing is done there');
like(resolve($node_c, $gid, 'force abort'), qr/^1.*WARNING:  node "node_b" has committed its part/s,
	'unless that is forced');
is($_->safe_psql('postgres', 'SELECT balance FROM account WHERE id = 1'),
	$_ == $node_b ? 990 : 1000, 'now they differ: ' . $_->name) foreach $node_b, $node_c;
ok(wait_until($_, "SELECT count(*) FROM ($finding) f WHERE level = 'error' AND object = '$gid'
	AND detail LIKE 'Node node_b: commit, by $who at %. Node node_c: abort, by $who at %.'", 1),
	$_->name . ' finds it') foreach $node_b, $node_c;

# The next one is decided alike, and as the register says later
$node_a->start;
my $alike = lose_coordinator(2, 'decide');
like(resolve($_, $alike, 'abort'), qr/^1/, 'the next one is aborted everywhere: ' . $_->name)
  foreach $node_b, $node_c;

# One branch was prepared, and the other one has ended with its connection
$node_a->start;
lose_coordinator(5, 'prepare 2');
my $half = $node_b->safe_psql('postgres', 'SELECT gid FROM risk_alert.global_transactions');
like(resolve($node_b, $half, 'commit'),
	qr/ERROR:  node "node_c" has rolled back its part of global .*\nHINT:  .*'abort'\)/,
	'a transaction of which one part was never prepared can\'t be committed');
like(resolve($node_b, $half, 'abort'), qr/^1/, 'it can be aborted');

# The coordinator has committed on node_b before it was lost
$node_a->start;
my $begun = lose_coordinator(3, 'commit 2');
like(resolve($node_c, $begun, 'abort'), qr/ERROR:  node "node_b" has committed its part of global /,
	'what a node did without an operator counts, too');
like(resolve($node_c, $begun, 'commit'), qr/^1/, 'doing the same is right');

# The coordinator is back, and hears of it
$node_a->start;
ok(wait_until($_, "SELECT string_agg(object || (detail LIKE '% Its register: abort.'), ' ')
	FROM ($finding) f", "${gid}true"),
	$_->name . ' knows what the register says, and of no other contradiction') foreach @nodes;
is(balances(2), '1000 1000 1000', 'what was decided alike is alike');
is(balances(3), '1000 990 1010', 'so is what was finished by hand');
ok(wait_until($_, "SELECT string_agg(node || ' ' || decision, ',' ORDER BY node)
	FROM risk_alert.decisions_by_hand WHERE gid = '$alike' AND register = 'abort'",
	'node_b abort,node_c abort'), $_->name . ' knows who has decided what') foreach @nodes;

# The register says commit, while recovery of node_c sleeps, and its operator insists on abort
$node_c->append_conf('postgresql.conf', "risk_alert.recovery_interval = '1h'\n");
$node_c->restart;
my $forced = lose_coordinator(4, 'commit 2');
$node_a->start;
wait_until($node_a, "SELECT risk_alert.global_outcome('$forced')", 'committed');
like(resolve($node_c, $forced, 'abort'), qr/ERROR:  .* has committed\nDETAIL:  Its register says/,
	'a decision against the register is refused');
like(resolve($node_c, $forced, 'force abort'), qr/^1.*WARNING:  .* has committed\nDETAIL:  Its/s,
	'unless that is forced');
is($node_c->safe_psql('postgres', "SELECT count(*) FROM ($finding) f
	WHERE object = '$forced' AND detail LIKE 'Node node_c: abort, by % Its register: commit.'"), 1,
	'which is found at once');

# A branch stays finished whatever becomes of the operator's transaction, and so does the record
my @orphans = map { "ra:risk_alert:node_z:l:5:1:$_:1" } 1 .. 3;
my $recorded = 'SELECT decision, decided_by FROM risk_alert.decisions_by_hand WHERE gid =';
$node_b->safe_psql('postgres', "BEGIN; PREPARE TRANSACTION '$_:1'") foreach @orphans;
$node_b->safe_psql('postgres', "SET SESSION AUTHORIZATION operator;
	BEGIN; SELECT risk_alert.resolve_global('$orphans[0]', 'commit'); ROLLBACK");
is($node_b->safe_psql('postgres', "$recorded '$orphans[0]'"), 'commit|operator',
	'ROLLBACK leaves the record');
$node_b->psql('postgres',
	"SELECT risk_alert.resolve_global(g, 'abort') FROM unnest(ARRAY['$orphans[1]', 'nonsense']) g");
is($node_b->safe_psql('postgres', "$recorded '$orphans[1]'"), "abort|$who",
	'so does a later row that fails');
my (undef, undef, $warning) = $node_b->psql('postgres', "BEGIN; LOCK risk_alert.global_by_hand;
	SELECT risk_alert.resolve_global('$orphans[2]', 'abort'); COMMIT");
like($warning, qr/WARNING:  .* is recorded only if this transaction commits/,
	'if nobody else can write it, the operator is told');
is($node_b->safe_psql('postgres', "$recorded '$orphans[2]'"), "abort|$who", 'and writes it himself');
is(prepared($node_b), 0, 'all three are finished');

$_->stop foreach @nodes;
done_testing();
