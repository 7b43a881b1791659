# A coordinator's standby has received the WAL up to the start of a commit, but not the decision.
# After promotion it knows of no commit.  The branches must not act on that alone.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($node_a, $node_b, $node_c) = accounts_cluster(init => { allows_streaming => 1 },
	conf => "risk_alert.commit_timeout = 10min\n");
my $standby = PostgreSQL::Test::Cluster->new('node_a_standby');

wait_until($node_a, 'SELECT count(timeline) FROM risk_alert.global_epoch', 1);
$node_a->backup('base');
$standby->init_from_backup($node_a, 'base', has_streaming => 1);
$standby->start;

# Two transactions.  One is never decided.  The other one waits for a lock before it is, and
# node_b joins it when node_c is prepared already.
my ($undecided, $decided, $blocker) = map { session($node_a) } 1 .. 3;
commit_until($undecided, 'decide', on('node_b', take(1)), on('node_c', give(1)));
answer($blocker, 'BEGIN; LOCK risk_alert.global_commit IN SHARE MODE');
begin($decided, join(';', q{SET risk_alert.debug_stop_at = 'commit 2'},
	'BEGIN', take(2), on('node_b', 'SELECT'),
	sprintf(q{SELECT risk_alert.global_execute_all('{node_c}', ARRAY['%s'], prepare => true)}, give(2)),
	on('node_b', take(2)), 'COMMIT'));
wait_until($node_c, 'SELECT count(*) FROM risk_alert.global_part_later', 1);

$node_a->wait_for_catchup($standby, 'replay', $node_a->lsn('flush'));
$standby->append_conf('postgresql.conf', "primary_conninfo = ''\n");
$standby->reload;
wait_until($standby, 'SELECT count(*) FROM pg_stat_wal_receiver', 0);
answer($blocker, 'COMMIT');
ok(wait_until($node_b, 'SELECT balance FROM account WHERE id = 2', 990),
	'a transaction has committed on one node');
my ($first, $second) = split(/\n/, $node_c->safe_psql('postgres',
	'SELECT gid FROM pg_prepared_xacts ORDER BY prepared'));

$node_a->stop('immediate');
eval { $_->quit } foreach $undecided, $decided, $blocker;
my $lead = "ALTER SERVER node_a OPTIONS (SET port '" . $standby->port . "')";
$node_b->stop;
$standby->promote;
$node_c->safe_psql('postgres', $lead);
ok(wait_until($node_c, q{SELECT waiting, last_error LIKE '%promoted since%"node_b" can''t be asked%'
	FROM risk_alert.stat_recovery}, '2|t'), 'the standby takes over: branches wait for a node that may know');

# What nodes have committed they don't remember for ever
$node_c->append_conf('postgresql.conf', "risk_alert.decision_retention = 1s\n");
$node_c->safe_psql('postgres', q{CREATE SERVER gone FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '}
	  . $node_a->host . q{', port '} . $node_a->port . q{')});
$node_c->reload;
wait_until($node_c, 'SHOW risk_alert.decision_retention', '1s');
wait_until($node_c, q{SELECT max(prepared) < now() - interval '1s' FROM pg_prepared_xacts});
$node_b->start;
ok(wait_until($node_c, q{SELECT waiting, last_error LIKE '%and forgotten it%' FROM risk_alert.stat_recovery}, '1|t'),
	'it comes back: what it has committed commits, and an old branch is not rolled back');
$node_c->append_conf('postgresql.conf', "risk_alert.decision_retention = 1h\n");
$node_c->reload;
$node_b->safe_psql('postgres', $lead);
ok(settled($node_b, $node_c), 'a young one is, whatever other servers are silent');
my @balances = map { $_->safe_psql('postgres',
	q{SELECT string_agg(balance::text, ' ' ORDER BY id) FROM account WHERE id <= 2}) } $node_b, $node_c;
is("@balances", '1000 990 1000 1010', 'one has aborted on both nodes, the other one committed');
is($standby->safe_psql('postgres',
	"SELECT risk_alert.global_outcome('$first'), risk_alert.global_outcome('$second')"),
	'aborted|committed', 'and so says their coordinator');

$_->stop foreach $standby, $node_b, $node_c;
done_testing();
