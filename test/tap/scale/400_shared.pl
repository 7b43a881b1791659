# A stream with the scope cluster on plain nodes: features equal plain SQL over the rows of all nodes.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes =
  new_cluster([qw(node_a node_b node_c)], conf => "risk_alert.node_timeout = '60s'");
my @all = (\@nodes, \@nodes);
my $owned = q{SELECT sum(entities) FROM risk_alert.stat_features WHERE entity = 'merchant (owned)'};
my $loads = q{SELECT sum(rebuilds) FROM risk_alert.stat_features WHERE entity = 'merchant (owned)'};

# Runs statements on the nodes in turn, from one session, and so without pauses
sub in_turn
{
	my @statements = @_;
	my $i = 0;

	return run($node_a, join "\n", map {
		sprintf q{SELECT * FROM risk_alert.on_node('%s', $q$%s RETURNING %s$q$) t (r text);},
		  $nodes[ $i++ % @nodes ]->name, s/;$//r, /INTO taps/ ? 'decision' : '1'
	} @statements);
}

# Inserts 60 payments, five at a time, and compares their features.  With "in_order", each five are
# scored before the next are inserted.
my $next = 1;

sub pay_and_compare
{
	my ($name, %option) = @_;
	my $first = $next;
	my @inserts = map { insert_payments($first + 10 * $_, $first + 10 * $_ + 8, 2) } 0 .. 11;

	if ($option{in_order})
	{
		foreach my $i (0 .. $#inserts)
		{
			run($nodes[ $i % @nodes ], $inserts[$i]);
			drain($nodes[ $i % @nodes ]);
		}
	}
	else
	{
		in_turn(@inserts);
	}
	$next += 120;
	return features_match($name, @all, "n >= $first");
}

run($_, payments_table('id')) foreach @nodes;
like(errors($node_a, q{SELECT risk_alert.watch('payments', 'created_at', suppress => '0', scope => 'cluster')}),
	qr/other nodes do not have this change.*publish_cluster\('payments'\)/s, 'watch says what is left to do');
is(run($node_a, q{SELECT node FROM risk_alert.cluster_health WHERE name = 'stream' AND level = 'error'}),
	"node_b\nnode_c", 'and so does cluster_health');
define_features($node_a);
is(run($node_c, 'SELECT scope, epoch FROM risk_alert.streams'), 'cluster|1', 'publishing creates the stream');

pay_and_compare('new rows, whose keys repeat between nodes');
pay_and_compare('windows slide');
is(total(\@nodes, $owned), 6, 'each merchant has one owner');
my $loaded = total(\@nodes, $loads);

run($node_b, insert_payments(150, 230, 4));
features_match('late rows', @all, 'n % 2 = 0');
run($_, q{UPDATE payments SET amount = amount + 1, country = 'US' WHERE n % 7 = 0;
	UPDATE payments SET merchant = 'NULL', card_id = 3 WHERE n % 11 = 0;
	UPDATE payments SET created_at = created_at - interval '20.5 s', id = -id WHERE n % 13 = 0;
	DELETE FROM payments WHERE n % 5 = 0 OR n < 9;
	BEGIN; SAVEPOINT s; DELETE FROM payments; ROLLBACK TO s; COMMIT}) foreach @nodes;

# A window is read again if an event needs a part that it has dropped.  The late rows may cause that once for each
# merchant.  A worker that lags behind the other nodes would cause it too, so these payments are scored in order.
pay_and_compare('changed and deleted rows', in_order => 1);
cmp_ok(total(\@nodes, $loads), '<=', $loaded + 6, 'owners apply changes, and do not read the tables each time');

features_match('risk_assess', \@nodes, [$node_b], 'n % 2 = 0',
	'SELECT n, (risk_alert.risk_assess(p)).features FROM payments p WHERE n % 2 = 0');
features_match('a backtest has the events of all nodes', \@nodes, [$node_c], 'true',
	q{SELECT features -> 'number', features FROM risk_alert.backtest_events('payments')});

run($node_c, 'TRUNCATE payments');
pay_and_compare('TRUNCATE on one node');
run($node_b, 'UPDATE payments SET amount = 1e40 / 3 WHERE n = (SELECT max(n) FROM payments)');
pay_and_compare('a number that does not fit a window');
run($node_b, 'DELETE FROM payments WHERE amount > 1000');

run($node_a, q{SELECT risk_alert.set_owners('payments', '{node_b}')});
pay_and_compare('new owners');
is(join(' ', map { total([$_], $owned) } @nodes), '0 6 0', 'have all windows');
like(errors($node_a, q{SELECT risk_alert.set_owners('payments', '{nobody}')}), qr/42704/, 'owners must be nodes');
run($node_a, q{SELECT risk_alert.create_feature('payments', 'draft', 'merchant', 'max(payee)', '1 hour')});
pay_and_compare('a feature that only one node has');
run($node_a, q{SELECT risk_alert.drop_feature('payments', 'draft'); SELECT risk_alert.set_owners('payments', '{}')});
pay_and_compare('the earlier features and owners');

run($node_c, q{SELECT risk_alert.alter_stream('payments', scope => 'node'); UPDATE payments SET amount = 7});
run($node_c, q{SELECT risk_alert.drain('10 minutes'); TRUNCATE risk_alert.queue_0, risk_alert.queue_1, risk_alert.queue_2;
	SELECT risk_alert.alter_stream('payments', scope => 'cluster')});
pay_and_compare('changes that were made while one node had another scope');

run($node_a, join "\n", 'BEGIN;',
	(map { "SELECT risk_alert.global_execute('@{[ $nodes[$_]->name ]}', \$q\$"
		. insert_payments($next + $_, $next + 60, 3) . '$q$);' } 0 .. 2), 'COMMIT');
features_match('one transaction on all nodes', @all, "n >= $next");

# A card pays twice on each node
run($_, q{CREATE TABLE taps (id serial PRIMARY KEY, card int, shop int, at timestamptz DEFAULT clock_timestamp(),
	decision text); CREATE INDEX ON taps (card, at); CREATE INDEX ON taps (shop, at)}) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('taps', 'at', suppress => '0', scope => 'cluster');
	SELECT risk_alert.create_feature('taps', 'taps', 'card', 'count(*)', '1 hour');
	SELECT risk_alert.create_rule('taps', 'four', 'taps >= 4', points => 90);
	SELECT risk_alert.publish_cluster('taps')});

# The counts with which a card's alerts were raised
sub counts
{
	my ($card) = @_;

	drain($_) foreach @nodes;
	return run($node_b, qq{SELECT string_agg(features ->> 'taps', ' ' ORDER BY features -> 'taps')
		FROM risk_alert.cluster_alerts WHERE entity = 'card=$card'});
}
in_turn(('INSERT INTO taps (card) VALUES (1)') x 6);
is(counts(1), '4 5 6', 'the rule for four fires');
run($node_a, q{INSERT INTO taps (card, at) SELECT 2, '2026-01-01' FROM generate_series(1, 2)});
drain($node_a);
run($node_b, q{INSERT INTO taps (card, at) SELECT 2, '2026-01-01' FROM generate_series(1, 3)});
is(counts(2), '4 5', 'rows of equal time count in the order of their statement');

like(errors($node_a, q{SELECT risk_alert.add_screen('taps', concurrency => 'serial')}),
	qr/0A000.*strict limit.*concurrency => 'pending'/s, 'concurrency serial is refused');
like(errors($node_a, q{BEGIN; SELECT risk_alert.create_feature('taps', 'nested', 'shop', 'max(taps)', '1 hour', last => 2);
	SELECT risk_alert.add_screen('taps', concurrency => 'pending')}), qr/0A000.*strict limit on feature "nested"/,
	'and so is pending with a nested feature');
like(errors($node_a, q{SELECT risk_alert.create_feature('taps', 'r', 'card', 'count(*)', '1 hour', counts => 'all')}),
	qr/0A000.*refused rows/, 'and so are refused rows');
run($node_a, q{SELECT risk_alert.add_screen('taps', decision_column => 'decision')});
my $unscreened = q{SELECT node FROM risk_alert.cluster_health WHERE description ~ 'does not screen'};
is(run($node_a, $unscreened), "node_b\nnode_c", 'cluster_health reports nodes without the screen');
run($node_a, q{SELECT risk_alert.publish_cluster('taps')});
is(run($node_a, $unscreened), '', 'publishing creates it');
is(one_line(in_turn(('INSERT INTO taps (card) VALUES (3)') x 6)), 'approve approve approve deny deny deny',
	'screens count the rows of all nodes');
run($node_a, 'INSERT INTO taps (card) VALUES (4)');
is(one_line(run($node_b, q{BEGIN; INSERT INTO taps (card) VALUES (4);
	INSERT INTO taps (card) VALUES (4), (4) RETURNING decision; ROLLBACK;
	INSERT INTO taps (card) VALUES (4) RETURNING decision})), 'approve deny approve', 'and their own transaction');

# The application routes by card
run($node_a, q{SELECT risk_alert.alter_stream('taps', distributed_by => 'card'); SELECT risk_alert.drop_screen('taps');
	SELECT risk_alert.add_screen('taps', decision_column => 'decision', concurrency => 'serial', on_failure => 'closed');
	SELECT risk_alert.publish_cluster('taps')});
like(errors($node_a, q{SELECT risk_alert.create_feature('taps', 'sales', 'shop', 'count(*)', '1 hour')}),
	qr/strict limit.*entities => ARRAY\['card'\]/s, 'a shared feature is refused after a serial screen, too');
run($node_b, 'INSERT INTO taps (card) VALUES (5), (5)');
is(run($node_a, q{SELECT features FROM risk_alert.risk_assess('taps', jsonb_build_object('card', 5, 'at', now()))}),
	'{"taps": 3}', 'any node can assess a card');
run($node_b, 'ALTER TABLE taps RENAME card TO card_id');

is(total(\@nodes, 'SELECT count(*) FROM risk_alert.nodes WHERE leader'), 1, 'without a service, one node shows a leader');

# Scoring connects as the extension's owner, and no other role may get that connection
run($_, 'CREATE ROLE ann LOGIN IN ROLE risk_alert_admin; CREATE ROLE bob LOGIN IN ROLE ann') foreach $node_a, $node_b;
run($node_a, q{CREATE USER MAPPING FOR PUBLIC SERVER node_b OPTIONS (password_required 'false');
	GRANT USAGE ON FOREIGN SERVER node_b TO ann});
my $who = q{SELECT * FROM risk_alert.on_node('node_b', 'SELECT current_user::text') t (name text);};
is(one_line(run($node_a, "SET ROLE ann; $who SET ROLE bob; $who")), 'ann bob',
	'roles that share a mapping without a user do not share a connection');

$node_c->stop;
is(one_line(run($node_b, 'INSERT INTO taps (card_id) VALUES (5), (5) RETURNING decision')), 'approve deny',
	'its own node needs no other');
like(errors($node_a, q{SELECT risk_alert.unwatch('taps')}), qr/dropped on this node only/, 'unwatch says how far it goes');

done_testing();
