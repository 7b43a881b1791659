# Reference tables, local tables, privileges, and what is refused on Citus.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator, $one, $two) = my @nodes = citus_cluster(qw(one two));
my $long = 'payments_with_a_name_so_long_that_citus_shortens_it_for_shards';

# The features of the alerts with this reason
sub features
{
	my ($reason) = @_;

	drain($_) foreach @nodes;
	return run($coordinator, "SELECT features FROM risk_alert.cluster_alerts WHERE reasons -> 0 ->> 'text' = '$reason'");
}

# An ordinary role does the set-up, with the password that Citus has for it
run($coordinator, q{CREATE ROLE app LOGIN PASSWORD 'hush' IN ROLE risk_alert_admin; GRANT ALL ON SCHEMA public TO app});
foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	run($node, q{INSERT INTO pg_dist_authinfo VALUES (0, 'app', 'password=hush')});
	write_file($hba, "host all app 127.0.0.1/32 scram-sha-256\n" . slurp_file($hba));
	$node->reload;
}
run($coordinator, qq{SET ROLE app;
CREATE TABLE rates (currency text PRIMARY KEY, rate int);
INSERT INTO rates VALUES ('EUR', 2);
CREATE TABLE $long (gone int, id int, card text, shop int, amount int, currency text DEFAULT 'EUR',
	at timestamptz DEFAULT now(), PRIMARY KEY (card, id));
ALTER TABLE $long DROP gone;
SELECT create_distributed_table('$long', 'card');
SELECT risk_alert.watch('$long', 'at', name => 'payments', suppress => '0');
INSERT INTO $long VALUES (1, 'a', 1, 10)});
is(run($one, 'SELECT count(*) FROM risk_alert.nodes') + run($two, 'SELECT count(*) FROM risk_alert.nodes') >= 3, 1,
	'a row may follow watch at once: its node fetches the stream');
my $reference = q{SELECT risk_alert.create_reference('payments', 'fx', 'rates', 'fx.currency = event.currency');};
like(errors($coordinator, $reference), qr/HINT:.*create_reference_table/, 'a referenced table must be on all nodes');
run($coordinator, q{SELECT create_reference_table('rates')});
like(errors($coordinator, "BEGIN; $reference SELECT risk_alert.publish_cluster('payments')"), qr/25001.*Commit first/s,
	'publishing does not wait for its own transaction');
like(errors($coordinator, q{SELECT risk_alert.watch('rates', 'rate')}), qr/42809.*has copies/s,
	'a reference table cannot be watched');
run($coordinator, qq{SET ROLE app; SET client_min_messages = error; $reference
SELECT risk_alert.create_feature('payments', 'by_card', 'card', 'sum(amount * fx.rate)', '1 hour');
SELECT risk_alert.create_feature('payments', 'by_shop', 'shop', 'sum(amount * fx.rate)', '1 hour');
SELECT risk_alert.create_list('shops');
SELECT risk_alert.create_rule('payments', 'each', 'NOT in_list(''shops'', shop)', points => 60, reason => '{id}');
SELECT risk_alert.publish_cluster('payments');
INSERT INTO $long SELECT n, n, 1, 1 FROM generate_series(10, 19) n;
INSERT INTO $long VALUES (2, 'a', 1, 10)});
like(features(2), qr/"by_card": 40, "by_shop": 60/, 'features read a reference table');
run($coordinator, "UPDATE rates SET rate = 3; INSERT INTO $long VALUES (3, 'a', 1, 10)");
like(features(3), qr/"by_card": 90, "by_shop": 120/, 'and follow its changes');
like(run($coordinator, q{SELECT e FROM risk_alert.explain_event('payments', '(a,3)') e}), qr/each/,
	'explain_event finds a row on another node');
run($coordinator, "ALTER TABLE $long RENAME amount TO total; INSERT INTO $long VALUES (4, 'a', 1, 10)");
like(features(4), qr/"by_card": 120, "by_shop": 150/, 'all nodes follow a renamed column');
is(errors($coordinator, q{SELECT risk_alert.list_add('shops', '8')}), '', 'a published list is changed on all nodes');
is(run($coordinator, q{SET ROLE app; SELECT FROM risk_alert.backtest('payments');
	SELECT * FROM risk_alert.on_node('one', 'SELECT current_user::text') t (name text)}), 'app',
	'a role does not get the connection that scoring has made');
like(errors($coordinator, "BEGIN; ALTER TABLE $long ADD x int; SELECT risk_alert.backtest('payments')"),
	qr/25001.*Commit first/s, 'a backtest does not wait for its own transaction');

# With one connection to each node, a screen sees all that its transaction has written there
run($coordinator, q{CREATE TABLE orders (id int PRIMARY KEY, currency text, score int, at timestamptz DEFAULT now());
	SELECT create_distributed_table('orders', 'id'); SELECT risk_alert.watch('orders', 'at');
	SELECT risk_alert.create_reference('orders', 'fx', 'rates', 'fx.currency = event.currency');
	SELECT risk_alert.create_rule('orders', 'dear', 'fx.rate = 9', points => 10);
	SELECT risk_alert.add_screen('orders', 'score'); SELECT risk_alert.publish_cluster('orders')});
is(run($coordinator, q{BEGIN; SET LOCAL citus.multi_shard_modify_mode = sequential; INSERT INTO rates VALUES ('XAU', 9);
	COPY orders (id, currency) FROM stdin;} . join('', map { "\n$_\tXAU" } 1 .. 40) . "\n\\.\n"
	. 'SELECT sum(score) FROM orders'), 400, 'in sequential mode, screens see a reference row of their transaction');
run($coordinator, q{SELECT risk_alert.unwatch('orders')});

my $three = citus_add($coordinator, citus_node('three'));
ok(wait_until($three, q{SELECT owner FROM risk_alert.features WHERE feature = 'by_card' AND aggregate ~ 'total'}, 'app'),
	'a new node fetches features whose column was renamed after they were published');
run($coordinator, 'SELECT citus_remove_node(' . address($three) . ')');
ok(wait_until($one, 'SELECT count(*) FROM risk_alert.nodes', 3), 'a removed node is forgotten');

run($coordinator, q{SELECT risk_alert.alter_rule('payments', 'each', points => 70);
	SELECT risk_alert.replace_list('shops', '{9}', cluster => true);
	SELECT risk_alert.create_list('unnamed', cluster => true);
	SELECT risk_alert.publish_cluster('payments')});
my $stopped = stop_worker($three);
citus_add($coordinator, $three);
my $in_use = "SELECT r.points FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
	WHERE s.relation = '$long'::regclass";
is(run($three, $in_use), '', 'a node that is added again does not use its old rules');
kill 'CONT', $stopped;
ok(wait_until($three, $in_use, 70), 'but fetches the new ones');
is(run($three, 'SELECT value FROM risk_alert.list_entries'), 9, 'with their lists');
is(run($three, q{SELECT epoch FROM risk_alert.lists WHERE list = 'unnamed'}), 1, 'and those that no rule names');
run($coordinator, 'SELECT citus_remove_node(' . address($three) . ')');
wait_until($_, 'SELECT count(*) FROM risk_alert.nodes', 3) foreach @nodes;

run($coordinator, qq{CREATE ROLE ana LOGIN IN ROLE risk_alert_analyst; GRANT SELECT ON $long, rates TO ana;
	ALTER TABLE $long ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON $long USING (id <> 3)});
my $explain = q{SET ROLE ana; SELECT e FROM risk_alert.explain_event('payments', '(a,%d)') e};
like(errors($coordinator, sprintf $explain, 3), qr/has no event/, 'explain_event obeys a policy that binds the owner');

# A node that cannot fetch a stream accepts no rows
run($_, q{ALTER SYSTEM SET risk_alert.node_timeout = 100; SELECT pg_reload_conf()}) foreach $one, $two;
my @workers = map { stop_worker($_) } $one, $two;
run($coordinator, q{CREATE TABLE logins (id int PRIMARY KEY, at timestamptz);
	SELECT create_distributed_table('logins', 'id'); SELECT risk_alert.watch('logins', 'at')});
like(errors($coordinator, 'INSERT INTO logins VALUES (1, now())'), qr/55000.*does not have the stream of table "logins"/,
	'a shard without its stream refuses rows');
is(run($coordinator, q{SELECT node FROM risk_alert.cluster_health WHERE name = 'citus_stream'}), "one\ntwo",
	'and cluster_health reports it');
kill 'CONT', @workers;
wait_until($one, 'SELECT count(*) FROM risk_alert.streams', 2);
run($coordinator, q{SELECT risk_alert.unwatch('logins')});
ok(wait_until($one, 'SELECT stream FROM risk_alert.streams', 'payments'), 'unwatch reaches all nodes');

like(($coordinator->psql('postgres', q{SET citus.enable_unsafe_triggers = on;
		CREATE TABLE copied (id int PRIMARY KEY, at timestamptz);
		SELECT create_distributed_table('copied', 'id', colocate_with => 'none'); SELECT risk_alert.watch('copied', 'at');
		SET citus.shard_replication_factor = 2; SELECT alter_distributed_table('copied', shard_count => 3)}))[2],
	qr/cannot have several copies of a shard/, 'a watched table cannot become a replicated one');

# A foreign key turns a local table into a shard, and dropping it turns it back
run($coordinator, q{
CREATE TABLE transfers (id int PRIMARY KEY, account int, currency text, at timestamptz DEFAULT now(), decision text);
CREATE INDEX ON transfers (account, at);
SELECT risk_alert.watch('transfers', 'at', suppress => '0');
SELECT risk_alert.create_feature('transfers', 'n', 'account', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('transfers', 'again', 'n > 1', points => 60, reason => 'transfer {id}');
SELECT risk_alert.add_screen('transfers', decision_column => 'decision');
INSERT INTO transfers VALUES (1, 1)});
my $n = 1;
foreach my $change ('ADD CONSTRAINT fk FOREIGN KEY (currency) REFERENCES rates', 'DROP CONSTRAINT fk')
{
	$n++;
	run($coordinator, "ALTER TABLE transfers $change");
	is(run($coordinator, "INSERT INTO transfers VALUES ($n, 1) RETURNING decision"), 'review', "$change: screened");
	is(features("transfer $n"), qq({"n": $n}), 'with its history');
	is(run($coordinator, q{SELECT count(*) FROM risk_alert.backtest_events('transfers')}), $n, 'backtests work');
	is(run($coordinator, q{SELECT * FROM risk_alert.check_setup() WHERE object = 'transfers' AND level = 'error'}), '',
		'and nothing is broken');
}

done_testing();
