# The worker and check_feature() compare cached windows with the table.  Wrong windows are found and
# repaired; correct ones are never reported, whatever other sessions do meanwhile.

use strict;
use warnings FATAL => 'all';

use Plain;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('window_check', conf => "risk_alert.window_check_interval = 10ms\n");
# (not numbers with more digits than windows have: their entities are computed from the table anyway;
# nor windows that begin after an event, since others of its time may stand behind it or not)
my @features = grep { $_->{aggregate} !~ /\b[uvw]\)/ && !defined $_->{since} } features(0);
my $sessions = 3;
my $o = { table => 'changes', type => 'timestamptz', seed => seed() };
my $warning = qr/was wrong in memory/;

$node->safe_psql('postgres', 'CREATE TABLE found (feature text, entity text, event_key text, value text, expected text);
CREATE TABLE compared (n int)');
sub check
{
	my ($count) = @_;
	return map { "INSERT INTO found SELECT '$_->{name}', entity, event_key, value, expected"
		  . " FROM risk_alert.check_feature('changes', '$_->{name}', $count);\n" } @features;
}

my $count = q{INSERT INTO compared SELECT count(*) FROM risk_alert.check_feature('changes', 'n_hour', all_compared => true);};

# Random changes of all kinds, while features are checked
create_stream($node, $o->{table}, $o->{type}, \@features, 0);
foreach my $round (0 .. 2)
{
	run_sessions($node, join('', check(5), $count), map { change(%$o, session => $_, sessions => $sessions,
				round => $round, transactions => 40) } 1 .. $sessions);
}
cmp_ok($node->safe_psql('postgres', 'SELECT sum(n) FROM compared'), '>', 0, 'windows are compared while others write');
drain($node);
$node->safe_psql('postgres', join '', check(20));
is($node->safe_psql('postgres', 'SELECT * FROM found LIMIT 10'), '', 'check_feature() finds no difference where there is none');
ok(wait_until($node, q{SELECT sum(checked) >= 5 FROM risk_alert.stat_features}), 'the worker has checked windows');
is($node->safe_psql('postgres', q{SELECT sum(differing) FROM risk_alert.stat_features}), 0, '  and none differed');
unlike(slurp_file($node->logfile), $warning, '  which the log confirms');

# Enough was compared for that to mean something
my $compared = join ' UNION ALL ', map {
	"SELECT '$_->{name}' AS name, count(*) AS n FROM risk_alert.check_feature('changes', '$_->{name}', all_compared => true)"
} @features;
is($node->safe_psql('postgres', "SELECT string_agg(name, ' ') FROM ($compared) c WHERE n = 0"), '', 'of each feature, some values were compared');

# Rows change without triggers: two cards are wrong in memory, and one is not
sub set_interval
{
	my ($interval) = @_;
	$node->safe_psql('postgres', "ALTER SYSTEM SET risk_alert.window_check_interval = '$interval'");
	$node->reload;
	return wait_until($node, 'SHOW risk_alert.window_check_interval', $interval);
}
$node->safe_psql('postgres', q{SELECT risk_alert.unwatch('changes')});
create_payments($node);
set_interval('0');
$node->safe_psql('postgres', q{
INSERT INTO payments SELECT g, g % 3, 10, now() - interval '1 minute' * (30 - g) FROM generate_series(1, 30) g});
drain($node);
$node->safe_psql('postgres', q{
SET session_replication_role = replica;
SET track_counts = off;
DELETE FROM payments WHERE payment_id = 3;
UPDATE payments SET amount = 11.5 WHERE payment_id = 4});

my $differing = q{SELECT entity, event_key, value, expected FROM risk_alert.check_feature('payments', '%s') ORDER BY 1};
is($node->safe_psql('postgres', sprintf $differing, 'card_n'), 'card_id=0|30|10|9', 'a row was deleted without triggers: a count differs');
is($node->safe_psql('postgres', sprintf $differing, 'card_sum'),
	"card_id=0|30|100.00|90.00\ncard_id=1|4|20.00|21.50", '  and another one was changed: sums do');
is($node->safe_psql('postgres', q{SELECT checked, differing FROM risk_alert.stat_features}), '0|0', 'switched off, the worker checks nothing');

set_interval('10ms');
ok(wait_until($node, q{SELECT differing FROM risk_alert.stat_features}, 2), 'the worker finds both');
ok(wait_until($node, q{SELECT entities FROM risk_alert.stat_features}, 1), '  and drops their windows');
ok(wait_for_logged($node, 'was wrong in memory for event', 2), '  which the log tells');
$node->safe_psql('postgres', q{INSERT INTO payments SELECT 30 + g, g % 3, 10, now() FROM generate_series(1, 3) g});
drain($node);
is($node->safe_psql('postgres', q{
SELECT event_key, value, expected FROM risk_alert.check_feature('payments', 'card_sum', all_compared => true) ORDER BY 1}),
	"31|111.50|111.50\n32|110.00|110.00\n33|100.00|100.00", 'the next events have right features');
is($node->safe_psql('postgres', q{SELECT differing FROM risk_alert.stat_features}), 2, 'and nothing else was wrong');

# Commits come so fast that the worker never sleeps for long.  They raise no alerts: with one for
# each of them it would fall behind, and a worker that is behind checks nothing.
{
	my $client = session($node);
	my $checked = 'SELECT checked FROM risk_alert.stat_features';

	$node->safe_psql('postgres', q{CREATE TABLE ended ();
SELECT risk_alert.alter_rule('payments', 'velocity', condition => 'card_n < 0')});
	begin($client, q{DO $$ DECLARE g int := 100; BEGIN WHILE NOT EXISTS (SELECT FROM ended) LOOP
	g := g + 1; INSERT INTO payments VALUES (g, 10 + g % 5000, 10, now()); COMMIT; END LOOP; END $$});
	wait_until($node, 'SELECT count(*) > 2000 FROM payments');
	my $before = $node->safe_psql('postgres', $checked);
	ok(wait_until($node, "SELECT ($checked) > $before + 3"), 'windows are checked under a steady load, too');
	$node->safe_psql('postgres', 'INSERT INTO ended DEFAULT VALUES');
	is(outcome($client), '', '  which ends');
	$client->quit;
}

# A value that fails for the checked row ends that check, and nothing else
{
	my $worker = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'risk_alert worker'};
	my $pid = $node->safe_psql('postgres', $worker);

	$node->safe_psql('postgres', q{
ALTER SYSTEM SET log_min_messages = debug1;
SELECT pg_reload_conf();
CREATE TABLE rated (id int PRIMARY KEY, card int, rate int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('rated', 'at');
SELECT risk_alert.create_feature('rated', 'total', 'card', 'sum(10 / rate)', '1 day');
INSERT INTO rated VALUES (1, 1, 0)});
	ok(wait_for_logged($node, 'a window was not checked: division by zero', 1), 'a failing value is not checked');
	is($node->safe_psql('postgres', $worker), $pid, '  and the worker goes on');
}

# A transaction that has written something sees what windows can't have
my (undef, undef, $error) = $node->psql('postgres', q{
BEGIN; INSERT INTO payments VALUES (40, 1, 10, now()); SELECT risk_alert.check_feature('payments', 'card_n')});
like($error, qr/features can't be checked in a transaction that has changed something/, 'such a transaction is told');

done_testing();
