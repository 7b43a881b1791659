# Limits on shared entities with concurrency => 'pending'.  Three sessions take seeded turns on three nodes, and three
# others do the same on one server that has all rows.  Both must store and refuse the same payments.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use Test::More;

my $seed = $ENV{RISK_ALERT_SEED} // 55;
my $turns = 120;

# Windows get buckets after 16 events
my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)],
	conf => "risk_alert.node_timeout = '100s'\ndeadlock_timeout = '100s'\nrisk_alert.debug_fold_events = 16");

note "seed $seed";
srand $seed;

# Each scenario: the arguments of its features, and the condition of its limit
my $within = q{within => '100 s'};
my $sum = "'shop', 'sum(amount)', $within";
my %scenarios = (
	count => [ { n => "'shop', 'count(*)', $within" }, 'n > 5' ],
	sum => [ { s => $sum, a => "'shop', 'avg(amount)', $within" }, 's > 200 AND a > -99' ],
	without_row => [ { s => "$sum, include_current => false" }, 'COALESCE(s, 0) + amount > 200' ],
	distinct => [ { d => "'shop', 'count(DISTINCT payee)', $within" }, 'd > 2' ],
	since => [ { s => "$sum, since => 'amount < -25'" }, 's > 150' ],
	last => [ { s => "$sum, last => 3" }, 's > 130' ],
	marked => [ { s => "$sum, filter => \$\$decision = 'approve'\$\$" }, 's + amount > 200' ],
	balance => [
		{ paid => $sum, got => "'payee', 'sum(amount)', $within, lookup => 'shop'" },
		'paid > COALESCE(got, 0) + 100'
	]);

# Creates a screened table on some nodes
sub create_stream
{
	my ($table, $scope, $scenario, @where) = @_;
	my ($features, $condition) = @{ $scenarios{$scenario} };

	run($_, qq{CREATE TABLE $table (id int PRIMARY KEY, shop int, payee int, amount int, at timestamptz, decision text);
		CREATE INDEX ON $table (shop, at); CREATE INDEX ON $table (payee, at)}) foreach @where;
	run($node_a, join "\n", "SELECT risk_alert.watch('$table', 'at', scope => '$scope');",
		(map { "SELECT risk_alert.create_feature('$table', '$_', $features->{$_});" } sort keys %$features),
		"SELECT risk_alert.create_rule('$table', 'limit', '$condition', decision => 'deny');",
		"CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON $table FOR EACH ROW EXECUTE FUNCTION
			risk_alert.screen('', 'decision', 'on_deny=skip', 'concurrency=pending', 'on_failure=closed');",
		$scope eq 'cluster' ? "SELECT risk_alert.publish_cluster('$table');" : ());
	return;
}

my @spread = map { session($_) } @nodes;
my @single = map { session($node_a) } @nodes;

# Returns the next statement of a session, with TABLE for the table's name
sub next_statement
{
	my ($state, $id) = @_;
	my $dice = rand;
	my $amount = int(rand 130) - 30;
	my $time = 4 * $id - (rand() < 0.3 ? int rand 60 : 0) + $id / 1000;

	return $state->{open} ? 'SAVEPOINT s' : 'BEGIN' if $dice < 0.15;
	return 'ROLLBACK TO s' if $dice < 0.25 && $state->{savepoint};
	return rand() < 0.6 ? 'COMMIT' : 'ROLLBACK' if $dice < 0.4 && $state->{open};
	return "UPDATE TABLE SET amount = $amount WHERE id = $state->{ids}[-1 - int rand 2] RETURNING id"
	  if $dice < 0.5 && @{ $state->{ids} } >= 2;
	push @{ $state->{ids} }, $id;
	return "INSERT INTO TABLE VALUES ($id, @{[ 1 + int rand 2 ]}, @{[ 1 + int rand 4 ]}, $amount, "
	  . "timestamptz '2026-01-01' + interval '$time s') RETURNING id";
}

foreach my $scenario (sort keys %scenarios)
{
	my @states = map { { ids => [] } } @nodes;
	my (@history, $difference);
	my ($stored, $refused) = (0, 0);

	create_stream("spread_$scenario", 'cluster', $scenario, @nodes);
	create_stream("single_$scenario", 'node', $scenario, $node_a);
	foreach my $id (1 .. $turns)
	{
		my $n = int rand @nodes;
		my $sql = next_statement($states[$n], $id);
		my $got = answer($spread[$n], $sql =~ s/TABLE/spread_$scenario/r);
		my $expected = answer($single[$n], $sql =~ s/TABLE/single_$scenario/r);

		push @history, "$n: $sql -> $expected";
		$states[$n]{open} = $sql eq 'BEGIN' if $sql =~ /^(BEGIN|COMMIT|ROLLBACK)$/;
		$states[$n]{savepoint} = $sql =~ /SAVEPOINT/ if $sql =~ /^(SAVEPOINT s|COMMIT|ROLLBACK)$/;
		($expected eq '' ? $refused : $stored)++ if $sql =~ /^INSERT/;
		next if $got eq $expected;
		$difference = join "\n", @history, "but on three nodes -> $got";
		last;
	}
	foreach my $n (grep { $states[$_]{open} } 0 .. $#nodes)
	{
		answer($_, 'COMMIT') foreach $spread[$n], $single[$n];
	}
	is($difference, undef, "$scenario: three nodes decide like one server");
	ok($stored > 10 && $refused > 0, "  which stores $stored payments and refuses $refused");
}

# create_limit() needs no option of the screen for this, and also covers plain updates
run($_, 'CREATE TABLE capped (id int PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT now()); CREATE INDEX ON capped (shop, at)')
  foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('capped', 'at', scope => 'cluster');
	SELECT risk_alert.create_limit('capped', 'daily', 'shop', 'amount', '1 day', 1000);
	SELECT risk_alert.publish_cluster('capped')});
answer($spread[0], 'BEGIN; INSERT INTO capped VALUES (1, 1, 600)');
like(answer($spread[1], 'INSERT INTO capped VALUES (2, 1, 600)'), qr/1200 is over the limit/,
	'a limit counts an uncommitted payment of another node');
answer($spread[0], 'COMMIT');
answer($spread[1], 'INSERT INTO capped VALUES (2, 1, 100)');
answer($spread[1], 'BEGIN; UPDATE capped SET amount = 300');
like(answer($spread[2], 'INSERT INTO capped VALUES (3, 1, 200)'), qr/1100 is over the limit/, '  and an uncommitted update');
like(answer($spread[0], "SET deadlock_timeout = '50 ms'; UPDATE capped SET amount = 800; RESET deadlock_timeout"),
	qr/is refused/, '  also when it checks an update');
answer($spread[1], 'COMMIT');
like(answer($spread[0], 'UPDATE capped SET amount = 800'), qr/1100 is over the limit/, '  which stays refused after the commit');
is(run($node_c, q{SELECT risk_alert.limit_left('capped', 'daily', '{"shop": 1}')}), 100, '  and limit_left() asks all nodes');

# The owner hears of a commit only after COMMIT has returned.  Each payment is 'shop, payee, amount', and the last
# of a sequence passes only because of the one before it.
my %sequences = (
	last => [ 'i, 0, 100', 'i, 0, -50', 'i, 0, 70' ],
	since => [ 'i, 0, 140', 'i, 0, -30', 'i, 0, 140' ],
	balance => [ '-i, i, 90', 'i, 0, 150' ]);
foreach my $scenario (sort keys %sequences)
{
	my @inserts = map { "id := id + 1; INSERT INTO spread_$scenario VALUES (id, $_, clock_timestamp()); COMMIT;" }
	  @{ $sequences{$scenario} };

	run($node_b, "DO 'DECLARE id int := 1000; BEGIN FOR i IN 101 .. 150 LOOP @inserts END LOOP; END'");
	is(run($node_b, "SELECT count(*) FROM spread_$scenario WHERE id > 1000"), 50 * @inserts,
		"$scenario: a committed row makes room for the very next payment");
}

my @more = map { session($node_a) } 1 .. 8;
answer($more[$_], "INSERT INTO spread_count VALUES (1000 + $_, 10 + $_, 1, 1, now())") foreach 0 .. $#more;
cmp_ok(run($node_b, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'risk_alert node_a'}),
	'<=', 8, 'connections do not grow with sessions');
$_->quit foreach @more, @single, @spread[ 1, 2 ];

sub payment
{
	my ($id, $shop, $amount) = @_;

	return "INSERT INTO spread_sum VALUES ($id, $shop, 1, $amount, '2026-02-01') RETURNING id";
}

# Changes that are not published, and changes that pass no screen
run($node_b, q{SELECT risk_alert.create_feature('spread_sum', 'draft', 'payee', 'max(amount)', '1 hour')});
is(answer($spread[0], payment(1500, 6, 150)), 1500, 'a draft feature on one node does not concern screens');
is(one_line(run($node_a, join ';', map { ("DELETE FROM spread_sum WHERE id = $_", payment($_ + 1, 6, 150)) } 1500 .. 1519)),
	join(' ', 1501 .. 1520), 'a DELETE counts as soon as it is committed');
run($node_a, q{BEGIN; SELECT risk_alert.create_feature('spread_sum', 'n', 'shop', 'count(*)', '1 hour');
	SELECT risk_alert.create_rule('spread_sum', 'many', 'n > 100', decision => 'deny');
	SELECT risk_alert.publish_cluster('spread_sum'); COMMIT});
is(answer($spread[0], payment(1600, 6, 50)), 1600, 'a rule is created and published in one transaction');

# A prepared transaction keeps its room through a restart of its node, and of the owner
run($node_a, q{SELECT risk_alert.set_owners('spread_sum', '{node_c}')});
run($node_b, 'BEGIN; ' . payment(2000, 7, 150) . q{; PREPARE TRANSACTION 'payment'});
foreach my $node ($node_b, $node_c)
{
	$node->stop('immediate');
	$node->start;
	settle($_) foreach @nodes;
	is(answer($spread[0], payment(2001, 7, 150)), '', 'a prepared payment counts after a restart of ' . $node->name);
}

# The same if a lock keeps its node's worker from reading the row at first
run($_, 'CREATE TABLE payees (payee int PRIMARY KEY)') foreach @nodes;
run($node_a, q{SELECT risk_alert.create_reference('spread_sum', 'ref', 'payees', 'ref.payee = event.shop');
	SELECT risk_alert.publish_cluster('spread_sum')});
run($node_b, q{BEGIN; LOCK payees; PREPARE TRANSACTION 'migration'});
$node_b->restart;
drain($node_b);
run($node_b, q{ROLLBACK PREPARED 'migration'});
settle($_) foreach @nodes;
is(answer($spread[0], payment(2001, 7, 150)), '', '  and also if its stream was locked at the restart');
run($node_b, q{ROLLBACK PREPARED 'payment'});
is(answer($spread[0], payment(2001, 7, 150)), '2001', 'until it is rolled back');

# A node that owns nothing is down
$node_b->stop;
await_nodes([ $node_a, $node_c ], 'node_b');
is(answer($spread[0], payment(2002, 7, 50)), '2002', 'a window in memory stays in use while another node is down');
is(answer($spread[0], payment(2003, 7, 1)), '', '  and its limit holds');
like(answer($spread[0], payment(2004, 8, 1)), qr/no answer came from node_b/, 'a window that must be read is incomplete');
$spread[0]->quit;

done_testing();
