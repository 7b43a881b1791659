# Delivery from several databases, through PgBouncer, after a restore, and after a failover.

use strict;
use warnings FATAL => 'all';

use Pooler;
use Ports;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

my $missing = Sender::missing() || Pooler::missing();
plan skip_all => $missing if $missing;

my $node = new_node('main', init => { allows_streaming => 1 }, conf => "wal_level = logical\n");
my $receiver = Receiver->start;

# "database:alert" of the webhooks that a receiver has accepted
sub accepted
{
	my ($name) = @_;
	return join(' ', sort map { "$_->{json}{data}{database}:$_->{json}{data}{alert_id}" }
		  grep { $_->{answer} eq '200' } $receiver->messages($name));
}

# Two databases, one of them in SQL_ASCII, whose tables are all published
$node->safe_psql('postgres', q{CREATE DATABASE legacy TEMPLATE template0 ENCODING 'SQL_ASCII'});
prepare_database($node, $_) foreach qw(postgres legacy);
$node->safe_psql('legacy', 'CREATE PUBLICATION everything FOR ALL TABLES');

my $config = database_section($node) . database_section($node, 'legacy')
  . webhook_section($receiver, 'both', 'customer_values = yes');
my $misspelt = webhook_section($receiver, 'one', 'databases = legacy', 'streams = payment');
is_deeply([ run_deliver($config . $misspelt, '--check') ],
	[ 0, <<'END' ], '--check tries each destination in its databases, and warns of a route that matches nothing');
webhook one, database legacy: warning: the route of destination "one" names stream "payment", which does not exist
webhook both, database postgres: ok
webhook both, database legacy: ok
webhook one, database legacy: ok
END
is($node->safe_psql('legacy', 'SELECT count(*) FROM risk_alert.stat_deliveries'), 0, 'it changes nothing');
$node->safe_psql('postgres', 'CREATE ROLE nobody LOGIN');
like(join(' ', run_deliver($config =~ s/user=sender/user=nobody/r, '--check')),
	qr/^1 .*permission denied.*; grant the role risk_alert_delivery/, 'it names a missing privilege');
like(join(' ', run_deliver($config =~ s/dbname='legacy'/dbname=template1/r, '--check')),
	qr/^1 .*run CREATE EXTENSION risk_alert/, 'and a missing extension');

my $sender = Sender->start($config);
pay($node, 1, 'high');
pay($node, 1, 'high', db => 'legacy', payee => q{E'M\\xfcller'});
wait_until_delivered($node, 'both', 1, $_) foreach qw(postgres legacy);
my @both = sort { $a->{json}{data}{database} cmp $b->{json}{data}{database} } $receiver->messages('both');
is(accepted('both'), 'legacy:1 postgres:1', 'one sender serves two databases');
isnt($both[0]{headers}{'webhook-id'}, $both[1]{headers}{'webhook-id'}, 'alerts of the same number have different ids');
is($both[0]{json}{data}{reason}, "paid to M\x{fffd}ller", 'bytes that are not UTF-8 do not hold up a delivery');

# A dump has one delivery in the outbox, and one alert that is not there yet.
$receiver->behave('both', [500]);
pay($node, 1, 'high', db => 'legacy');
$receiver->wait_for_messages('both', 3);
$sender->stop;
pay($node, 1, 'high', db => 'legacy');
my $dump = $node->basedir . '/dump';
$node->safe_psql('legacy', 'DROP PUBLICATION everything');
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, 'legacy' ], 'pg_dump');
$node->safe_psql('postgres', q{CREATE DATABASE restored TEMPLATE template0 ENCODING 'SQL_ASCII'});
$node->command_ok([ 'pg_restore', '--exit-on-error', '-d', 'restored', $dump ], 'pg_restore');
pay($node, 1, 'high', db => 'restored');
$receiver->behave('both', [200]);
$node->safe_psql('restored', q{SELECT risk_alert.retry_deliveries('both')});
$sender = Sender->start(database_section($node, 'restored') . webhook_section($receiver, 'both'));
wait_until_delivered($node, 'both', 4, 'restored');
is(accepted('both'), 'legacy:1 postgres:1 restored:2 restored:3 restored:4',
	'after a restore nothing is lost or repeated');
$sender->stop;

# Transaction pooling, with two senders
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET default_transaction_isolation = serializable');
my ($port) = free_ports(1);
my $pooler = Pooler->start($node, $port, 'transaction');
my $pooled = "host=127.0.0.1 port=$port dbname=postgres user=postgres";
wait_for { IPC::Run::run([ 'psql', '-Xc', 'SELECT', $pooled ], '>&', \my $ignored) } 'PgBouncer to listen';
$config = "[database]\nconnection = $pooled\n" . webhook_section($receiver, 'pooled', 'timeout = 1 h');
my @senders = map { Sender->start($config) } 1 .. 2;
pay($node, 50, 'high') foreach 1 .. 4;
wait_until_delivered($node, 'pooled', 200);
is(accepted('pooled'), join(' ', sort map { "postgres:$_" } 2 .. 201),
	'through PgBouncer, two senders send each alert once');
is(join('', map { $_->output } @senders), "webhook pooled, database main: connected\n" x 2,
	'without errors, although the default is SERIALIZABLE');
$_->stop foreach @senders;
undef $pooler;
$node->safe_psql('postgres', 'ALTER DATABASE postgres RESET ALL');

# A failover.  The standby has alert 202, but misses that it was queued and delivered.
$config = webhook_section($receiver, 'failover');
Sender->start(database_section($node) . $config)->stop;
pay($node, 1, 'high');
$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base');
$standby->set_standby_mode;
$standby->start;
is($standby->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'delivery'}), 0,
	'check_setup() works on a standby');

$sender = Sender->start(sprintf("[database]\nconnection = host=%s,%s port=%d,%d dbname=postgres user=sender\n%s",
		$standby->host, $node->host, $standby->port, $node->port, $config));
pay($node, 1, 'high');
wait_until_delivered($node, 'failover', 2);
my @frozen = freeze($node);
$standby->promote;
$standby->safe_psql('postgres', q{SELECT setval('risk_alert.alert_alert_id_seq', 202)});
pay($standby, 1, 'low');
wait_until_delivered($standby, 'failover', 2);
kill 'CONT', @frozen;
$node->stop('immediate');

my %ids;
$ids{"$_->{json}{data}{alert_id}:$_->{json}{data}{severity}"}{ $_->{headers}{'webhook-id'} }++
  foreach $receiver->messages('failover');
is(join(' ', map { "$_=" . join(',', values %{ $ids{$_} }) } sort keys %ids), '202:high=2 203:high=1 203:low=1',
	'the sender leaves a frozen primary for the new one, and repeats a forgotten delivery with the same webhook-id');
is(scalar keys %{ { map { %$_ } values %ids } }, 3, 'an alert that reuses a lost number has a new webhook-id');
$sender->stop;

done_testing();
