# What owners of shared entities guarantee with concurrency => 'pending', beyond the comparison in 460_limits.pl.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)],
	conf => "risk_alert.node_timeout = '100s'\ndeadlock_timeout = '100s'");

# Creates a screened table on all nodes.  The features are given by name, with their arguments.
sub create_stream
{
	my ($table, $condition, %features) = @_;

	run($_, qq{CREATE TABLE $table (id serial PRIMARY KEY, shop int, payee int, amount int, at timestamptz,
			decision text);
		CREATE INDEX ON $table (shop, at); CREATE INDEX ON $table (payee, at); CREATE INDEX ON $table (at)})
	  foreach @nodes;
	run($node_a, join "\n", "SELECT risk_alert.watch('$table', 'at', scope => 'cluster');",
		(map { "SELECT risk_alert.create_feature('$table', '$_', $features{$_});" } sort keys %features),
		"SELECT risk_alert.create_rule('$table', 'limit', '$condition', decision => 'deny');",
		"CREATE TRIGGER screen BEFORE INSERT ON $table FOR EACH ROW WHEN (NEW.payee >= 0) EXECUTE FUNCTION
			risk_alert.screen('', '', 'on_deny=skip', 'concurrency=pending', 'on_failure=closed');",
		"SELECT risk_alert.publish_cluster('$table');");
	return;
}

# A payment that returns its amount if it is stored.  A negative payee bypasses the screen.
sub payment
{
	my ($shop, $amount, $time, $payee) = @_;

	return "INSERT INTO sales (shop, payee, amount, at) VALUES ($shop, @{[ $payee // 0 ]}, $amount, "
	  . "timestamptz '2100-01-01' + interval '@{[ $time // 0 ]}') RETURNING amount";
}

# ---- limits on two entities, whose owners can get simultaneous payments in different orders

my $pairs = 120;

# Again and again, all nodes make two payments of the same new shop and payee at the same moment.
# The clock lines them up, since a lock would release them one after another.
sub pay_at_once
{
	my ($table) = @_;
	my @payers = map { session($_) } @nodes, @nodes;
	my $start = run($node_a, q{SELECT now() + interval '1 s'});

	begin($_, qq{DO \$\$ BEGIN FOR i IN 1 .. $pairs LOOP
		PERFORM pg_sleep_until(timestamptz '$start' + i * interval '60 ms');
		INSERT INTO $table (shop, payee, at) VALUES (i, 1000 + i, clock_timestamp());
		COMMIT;
	END LOOP; END \$\$}) foreach @payers;
	is(join('', map { outcome($_) } @payers), '', "$table: no payments wait for each other");
	$_->quit foreach @payers;
	return;
}

# The shops that do not have exactly two of these rows on all nodes together
sub not_twice
{
	my ($rows) = @_;
	my %count;

	$count{$_}++ foreach map { split /\n/, run($_, "SELECT shop FROM $rows") } @nodes;
	return join ' ', grep { ($count{$_} // 0) != 2 } 1 .. $pairs;
}

my %counts = map { ("of_$_" => "'$_', 'count(*)', '1 day'") } qw(shop payee);
foreach my $operator (qw(and or))
{
	create_stream("pairs_$operator", "of_shop > 2 $operator of_payee > 2", %counts);
	pay_at_once("pairs_$operator");
	is(not_twice("pairs_$operator"), '', '  and two of each six are stored');
}

# Only the sum of two rules denies.  One of them may also read both entities, beside a rule that always fires.
my %halves = (added => [ 'of_shop > 2', 'of_payee > 2' ], half => [ 'of_shop > 2 AND of_payee > 2', 'shop > 0' ]);
foreach my $table (sort keys %halves)
{
	create_stream($table, 'false', %counts);
	run($node_a, qq{SELECT risk_alert.create_rule('$table', 'first', '$halves{$table}[0]', points => 45);
		SELECT risk_alert.create_rule('$table', 'second', '$halves{$table}[1]', points => 45);
		SELECT risk_alert.publish_cluster('$table')});
	pay_at_once($table);
	is(not_twice($table), '', '  and two of each six are stored');
}

create_stream('marked', 'of_shop > 2 AND of_payee > 2',
	map { ($_ => qq{$counts{$_}, filter => \$\$decision IS DISTINCT FROM 'deny'\$\$}) } keys %counts);
run($node_a, q{SELECT risk_alert.drop_screen('marked');
	SELECT risk_alert.add_screen('marked', decision_column => 'decision', concurrency => 'pending');
	SELECT risk_alert.publish_cluster('marked')});
pay_at_once('marked');
is(not_twice(q{marked WHERE decision = 'approve'}), '', '  and a screen that marks approves two of each six');

# ---- uncommitted changes that pass no screen

create_stream('sales', 'total > 1000', total => q{'shop', 'sum(amount)', '1 hour'});
run($node_a, q{SELECT risk_alert.set_owners('sales', '{node_c}')});
my ($on_a, $on_b, $on_c) = map { session($_) } @nodes;

run($node_b, payment(1, 100));
answer($on_b, 'BEGIN; UPDATE sales SET amount = 900 WHERE shop = 1');
is(answer($on_a, payment(1, 900)), '', 'an uncommitted UPDATE on another node counts');
is(answer($on_a, payment(1, 100)), 100, '  in place of the stored row');
answer($on_b, 'ROLLBACK');
is(answer($on_a, payment(1, 800)), 800, '  until it is rolled back');

answer($on_b, 'BEGIN; ' . payment(2, 900, 0, -1));
is(answer($on_a, payment(2, 900)), '', 'so does an INSERT that the screen does not fire for');
answer($on_b, 'ROLLBACK');

run($node_b, payment(3, 100));
run($node_a, q{BEGIN; SELECT risk_alert.global_execute('node_b', 'UPDATE public.sales SET amount = 900 WHERE shop = 3');}
	  . payment(3, 900) . '; COMMIT');
is(total(\@nodes, 'SELECT sum(amount) FROM sales WHERE shop = 3'), 900, "and so does a transaction's own UPDATE there");

# The owner hears of a refund's commit only after COMMIT has returned
run($node_b, payment(4, 1000));
is(run($node_b, join(';', map { (payment(4, -10), payment(4, 10)) } 1 .. 100)), join("\n", (-10, 10) x 100),
	'a refund makes room for the very next payment');

# A bulk change counts as soon as COMMIT or COMMIT PREPARED has returned
run($node_b, q{INSERT INTO sales (shop, payee, amount, at)
	SELECT 100 + i / 10, -1, 1, '2100-01-01' FROM generate_series(0, 19999) i});
my $shop = 2099;
foreach my $commit ('COMMIT', q{PREPARE TRANSACTION 'bulk'; COMMIT PREPARED 'bulk'})
{
	answer($on_a, payment(--$shop, 1));
	my $said = answer($on_b, qq{BEGIN; UPDATE sales SET amount = 3 - amount WHERE payee = -1 AND amount < 3;
		UPDATE sales SET amount = 90 WHERE shop = $shop; $commit});
	is(answer($on_a, payment($shop, 500)), '', "a bulk UPDATE counts after $commit");
	like($said, $commit eq 'COMMIT' ? qr/^$/ : qr/WARNING.*counted only 100/,
		'  and only a transaction on several nodes is warned');
}

# ---- entities without rows in the window

# Runs a payment on node_a, while node_b cannot read its table.  Returns what answer() does.
sub without_node_b
{
	my @payment = @_;

	drain($_) foreach @nodes;
	run($node_a, q{SELECT risk_alert.risk_assess('sales', '{"shop": 1, "at": "2100-01-01"}')});    # syncs all nodes
	answer($on_b, 'BEGIN; LOCK sales');
	my $answer = answer($on_a, "SET statement_timeout = '3s'; " . payment(@payment));
	answer($on_a, 'RESET statement_timeout');
	answer($on_b, 'ROLLBACK');
	return $answer;
}

is(without_node_b(10, 5), 5, 'the first payment of an entity needs no node but its owner');
run($node_b, payment(11, 900, 0, -1));
is(answer($on_a, payment(11, 900, '59 min')), '', 'a row counts that the owner got while it had no window');
run($node_b, payment(12, 900, 0, -1));
is(without_node_b(12, 900, '61 min'), 900, '  and needs no query once it has left the window');

run($node_b, payment(13, 900, '1 day', -1));
$on_c->quit;
$node_c->restart;
await_nodes(\@nodes);
is(answer($on_a, payment(13, 900, '1 day 59 min')), '', 'a row dated in the future counts for an owner that has restarted');
is(without_node_b(14, 5, '1 day 61 min'), 5, '  which needs no query for later times');

run($_, 'DROP INDEX sales_at_idx; ' . q{SELECT risk_alert.alter_stream('sales')}) foreach @nodes;
like(without_node_b(16, 5, '2 days'), qr/statement timeout/, 'without an index on the event time, all nodes are read');
run($_, 'CREATE INDEX ON sales (at); ' . q{SELECT risk_alert.alter_stream('sales')}) foreach @nodes;
is(without_node_b(17, 5, '3 days'), 5, '  until it is added');

# ---- locks on tables that screens do not read

run($_, 'CREATE TABLE shops (id int PRIMARY KEY, risky bool)') foreach @nodes;
run($node_a, q{SELECT risk_alert.create_reference('sales', 's', 'shops', 's.id = event.shop');
	SELECT risk_alert.create_rule('sales', 'trial', 's.risky', points => 1, status => 'shadow');
	SELECT risk_alert.publish_cluster('sales')});
$on_c = session($node_c);
answer($on_c, 'BEGIN; LOCK shops');
run($node_c, 'ANALYZE sales');    # the owner has to load the rules again
is(answer($on_a, payment(15, 5)), 5, "a locked table of a shadow rule does not concern the owner's answers");
answer($on_c, 'ROLLBACK');

# ---- many reservations for an owner that restarts

$_->quit foreach $on_a, $on_b;
($on_a, $on_b) = map { session($_) } $node_a, $node_b;
answer($on_b, q{BEGIN; INSERT INTO sales (shop, payee, amount, at)
	SELECT 10000 + i / 10, 0, 90, '2200-01-01' FROM generate_series(0, 49999) i});
$on_c->quit;
$node_c->restart;
wait_for { answer($on_a, payment(14999, 50, '100 years')) eq '50' } 'the owner is in sync again';
is(answer($on_a, payment(14999, 51, '100 years')), '', 'an owner that has restarted gets 50,000 reservations');
answer($on_b, 'ROLLBACK');

# ---- a table that stays locked on another node

# From here on, the tests wait for time-outs
$_->append_conf('postgresql.conf', "risk_alert.node_timeout = '5s'") foreach @nodes;
$_->reload foreach @nodes;
answer($on_b, 'BEGIN; LOCK sales');
like(answer($on_a, payment(20, 5)), qr/no answer came from node_b/, 'a payment gives up on a table that stays locked');
like(answer($on_a, "SET statement_timeout = '10s'; DO \$\$ DECLARE n int; BEGIN FOR i IN 1 .. 30 LOOP "
		  . payment('20 + i', 5) . ' INTO n; END LOOP; RAISE NOTICE $n$done$n$; END $$'),
	qr/NOTICE.*done/, '  and the following ones do not wait a second each');
answer($on_b, 'ROLLBACK');

# ---- an owner that returns from a hang has missed what was committed meanwhile

$on_c = session($node_c);
answer($on_b, payment($_, 10)) foreach 60 .. 69;
answer($on_c, payment($_, 10)) foreach 60 .. 69;
my @frozen = ((split /\n/, slurp_file($node_c->data_dir . '/postmaster.pid'))[0],
	split /\n/, run($node_c, 'SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()'));
END { kill 'CONT', @frozen; }
kill 'STOP', @frozen;
await_nodes([ $node_a, $node_b ], 'node_c');
answer($on_b, 'UPDATE sales SET amount = 900 WHERE shop BETWEEN 60 AND 69');
kill 'CONT', splice @frozen;
answer($on_c, join ';', map { payment($_, 600) } 60 .. 69);
is(run($node_c, 'SELECT count(*) FROM sales WHERE amount = 600'), 0, 'an owner does not trust its windows after a hang');
$_->quit foreach $on_a, $on_b, $on_c;

done_testing();
