# A node that may lack a publication says so, applies on_failure after the grace, and scores its rows again.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use Ports;
use Redis;
use RiskAlert;
use Spread;
use StopPoint;
use Test::More;

plan skip_all => Redis::missing() if Redis::missing();

my $redis = Redis->new;
$redis->start;
my ($node_a, $node_b, $node_c) = my @nodes = member_cluster('redis', $redis->hosts, 'local');
my ($closed_port) = free_ports(1);
my $members = q{SELECT string_agg(name, ' ' ORDER BY name) FROM risk_alert.nodes WHERE live};
my $timers = 'SELECT count(*) FROM risk_alert.timer';

sub causes { return "SELECT string_agg(concat_ws('.', stream, object), ' ' ORDER BY stream) FROM risk_alert.protection_causes WHERE name ^@ '$_[0]'"; }

sub pay
{
	my ($table, $card, $amount) = @_;
	return run($node_c, "SET client_min_messages = error; INSERT INTO $table (card, amount) VALUES ($card, $amount) RETURNING decision, skipped");
}

sub configure
{
	my ($setting, $value) = @_;

	run($node_c, "ALTER SYSTEM SET risk_alert.$setting = '$value'; SELECT pg_reload_conf()");
	wait_until($node_c, "SHOW risk_alert.$setting", $value);
	return;
}

sub use_service
{
	configure('redis_hosts', $_[0]);
	run($node_c, q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'risk_alert broker'});
	return;
}

sub lose_service { use_service("127.0.0.1:$closed_port"); return wait_until($node_a, $members, 'node_a node_b'); }
sub regain_service { use_service($redis->hosts); return wait_until($node_c, causes('stale'), ''); }

my %on_failure = (closed => 'closed', open => 'open', reviewed => 'review', own => 'closed');
wait_until($_, $members, 'node_a node_b node_c') foreach @nodes;
foreach my $table (sort keys %on_failure)
{
	run($_, "CREATE TABLE $table (id serial PRIMARY KEY, card int, amount int, decision text, skipped text, at timestamptz DEFAULT now())")
	  foreach @nodes;
	run($table eq 'own' ? $node_c : $node_a, qq{
SELECT risk_alert.watch('$table', 'at', suppress => '0', scope => 'node');
SELECT risk_alert.create_rule('$table', 'large', 'amount > 1000', decision => 'deny');
SELECT risk_alert.add_screen('$table', decision_column => 'decision', skipped_column => 'skipped', on_failure => '$on_failure{$table}')});
}
run($node_a, q{SELECT risk_alert.create_list('bad', cluster => true);
SELECT risk_alert.create_rule('open', 'blocked', 'in_list(''bad'', card)', decision => 'deny')});
run($node_a, "SELECT risk_alert.publish_cluster('$_')") foreach qw(closed open reviewed);
configure('stale_rules_grace', '1h');
ok(wait_until($node_c, causes('stale'), ''), 'a member that has caught up is not stale');

# ---- an outage in which nothing is published ----

lose_service();
is(run($node_c, causes('stale')), 'closed open reviewed', 'without a session, the published streams may be stale');
is(pay('closed', 1, 10), 'approve|', 'within the grace, a fail-closed screen goes on');
configure('stale_rules_grace', '0');
is(join(' ', map { pay($_, 1, 10) } qw(closed reviewed open own)), 'deny|(stale) review|(stale) approve| approve|', 'after it, on_failure applies');
configure('stale_rules_grace', '-1');
is(pay('closed', 1, 10), 'approve|', '  unless there is no limit');
drain($node_c);
is(run($node_c, $timers), 5, 'each row of a published stream is remembered');
regain_service();
ok(wait_until($node_c, $timers, 0), '  until the node has caught up');
is(run($node_c, q{SELECT count(*) FROM risk_alert.alerts WHERE rules <> '{}'}), 0, 'nothing has changed for these rows');

# ---- one with a missed list and a missed rule, and a restart ----

lose_service();
run($node_a, q{SET client_min_messages = error; SELECT risk_alert.list_add('bad', '7', cluster => true);
SELECT risk_alert.alter_rule('closed', 'large', condition => 'amount > 100'); SELECT risk_alert.publish_cluster('closed')});
is(join(' ', pay('open', 7, 10), pay('open', 8, 10), pay('closed', 8, 500), pay('closed', 8, 50)), 'approve| approve| approve| approve|',
	'payments pass under the old rules');
drain($node_c);
$node_c->restart;
regain_service();
wait_until($node_c, $timers, 0);
is(run($node_c, q{SELECT stream, event_key, rules FROM risk_alert.alerts WHERE rules <> '{}' ORDER BY 1}),
	"closed|4|{large}\nopen|2|{blocked}", 'those that the latest ones deny get alerts, also after a restart');

# ---- rows that are still queued at a restart ----

lose_service();
run($node_a, q{SET client_min_messages = error; SELECT risk_alert.list_add('bad', '17', cluster => true)});
my $stop = StopPoint->new($node_c, 'batch_chosen');
is(pay('open', 17, 10), 'approve|', 'a payment passes under an old list, and stays queued');
$stop->await;
run($node_c, q{ALTER SYSTEM RESET risk_alert.redis_hosts});
$node_c->stop;
$stop->release;
$node_c->start;
ok(wait_until($node_c, q{SELECT count(*) FROM risk_alert.alerts WHERE (stream, rules) = ('open', '{blocked}')}, 2), '  it gets its alert too');

# ---- a missed block ----

run($_, 'CREATE TABLE spread (LIKE closed INCLUDING ALL)') foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('spread', 'at', entity => 'card', scope => 'cluster', distributed_by => 'card');
SELECT risk_alert.add_screen('spread', decision_column => 'decision', skipped_column => 'skipped'); SELECT risk_alert.publish_cluster('spread')});
lose_service();
run($node_a, "ALTER SERVER node_c OPTIONS (SET port '$closed_port')");
like(errors($node_a, q{SELECT risk_alert.block_party('card', 33, note => 'stolen')}), qr/does not apply on node "node_c"/, 'a block misses a node');
is(pay('spread', 33, 10), 'approve|', '  where the card can pay');
drain($node_c);
run($node_a, q{ALTER SERVER node_c OPTIONS (SET port '} . $node_c->port . q{')});
regain_service();
is(pay('spread', 33, 10), 'deny|', '  until that has caught up');
ok(wait_until($node_c, q{SELECT count(DISTINCT event_key) FROM risk_alert.alert_events WHERE stream = 'spread'}, 2), '  and the first payment gets an alert');
run($_, q{SELECT risk_alert.unwatch('spread')}) foreach @nodes;

# ---- a member that cannot be asked ----

lose_service();
run($node_c, "ALTER SERVER node_b OPTIONS (SET port '$closed_port')");
ok(regain_service(), 'a majority is enough, although another member does not answer');
ok(wait_until($node_c, q{SELECT last_error ~ 'node_b.*be asked' FROM risk_alert.stat_recovery}), '  which is reported');
run($node_c, q{ALTER SERVER node_b OPTIONS (SET port '} . $node_b->port . q{')});

# ---- a member whose peers are gone ----

lose_service();
$_->stop foreach $node_a, $node_b;
use_service($redis->hosts);
wait_until($node_c, $members, 'node_c');
wait_until($node_c, 'SELECT NOT behind FROM risk_alert_internal._catching_up()');
is(run($node_c, causes('stale')), 'closed open reviewed', 'a session is not enough while a majority has not been asked');
$node_b->start;
ok(wait_until($node_c, causes('stale'), ''), '  but one further node is');
$node_a->start;
wait_until($_, $members, 'node_a node_b node_c') foreach @nodes;

# ---- unpublished changes ----

run($node_a, q{SELECT risk_alert.create_feature('closed', 'n', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('closed', 'often', 'n > 5', decision => 'deny', status => 'shadow')});
is(run($node_a, causes('unpublished')), '', 'a new feature and a shadow rule need no publication');
run($node_a, q{SELECT risk_alert.alter_rule('closed', 'often', status => 'active'); SELECT risk_alert.list_add('bad', '9', cluster => false)});
is(run($node_a, causes('unpublished')), 'closed open.bad', 'an active rule and a list do');
run($node_a, q{SELECT risk_alert.publish_cluster('closed'); SELECT risk_alert.publish_list('bad')});
is(run($node_a, causes('unpublished')), '', '  until they are published');

# ---- load balancing ----

my $picked = q{SELECT string_agg(DISTINCT risk_alert.pick_node('round_robin'), ' ') FROM generate_series(1, 12)};
my $call = q{SELECT * FROM risk_alert.on_node('node_b', 'SELECT 1 / %d') t (one int)};

wait_until($node_a, $picked, 'node_a node_b node_c');
errors($node_a, sprintf $call, 0);
is(run($node_a, $picked), 'node_a node_b node_c', 'the error of a statement does not count against its node');
run($node_a, "ALTER SERVER node_b OPTIONS (SET port '$closed_port')");
errors($node_a, sprintf $call, 1);
is(run($node_a, $picked), 'node_a node_c', 'a member that cannot be reached is skipped');
run($node_a, q{ALTER SERVER node_b OPTIONS (SET port '} . $node_b->port . q{')});
ok(wait_until($node_a, $picked, 'node_a node_b node_c'), '  and tried again later');
run($node_a, sprintf $call, 1);
is(run($node_a, $picked), 'node_a node_b node_c', '  and is back after a call has succeeded');
$redis->kill9;
wait_until($node_a, $members, '');
is(run($node_a, $picked), 'node_a node_b node_c', 'without the service, the last known members count');

done_testing();
