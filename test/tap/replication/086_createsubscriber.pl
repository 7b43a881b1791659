# pg_createsubscriber (from PostgreSQL 17 on) makes a subscriber of a standby, the extension and
# its tables included.  From then on each side's configuration and alerts are its own.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $errors = q{SELECT sum(value::int) FROM pg_stat_subscription_stats s, jsonb_each_text(to_jsonb(s)) WHERE key ~ 'error_count'};
my $bindir = `pg_config --bindir` =~ s/\n//r;
plan skip_all => 'this version has no pg_createsubscriber' if !-x "$bindir/pg_createsubscriber";

my $alerted = q{SELECT string_agg(event_key, ' ' ORDER BY event_key::int) FROM risk_alert.alert_event};
my $node = new_node('primary', init => { allows_streaming => 'logical' });
create_payments($node);
$node->safe_psql('postgres', q{INSERT INTO payments VALUES (1, 1, 5000, '2026-01-01Z')});
drain($node);
$node->backup('copy');
my $copy = PostgreSQL::Test::Cluster->new('copy');
$copy->init_from_backup($node, 'copy', has_streaming => 1);
$copy->start;
$node->safe_psql('postgres', q{INSERT INTO payments VALUES (2, 1, 5000, '2026-01-02Z')});
drain($node);
# an event that nobody has scored yet when the standby goes its own way
my $worker = stop_worker($node);
$node->safe_psql('postgres', q{INSERT INTO payments VALUES (3, 1, 5000, '2026-01-03Z')});
$node->wait_for_replay_catchup($copy);
$copy->stop;

command_ok([ 'pg_createsubscriber', '--verbose', '-D', $copy->data_dir, '-P', $node->connstr('postgres'), '-s', $copy->host,
	'-p', $copy->port, '-d', 'postgres' ], 'a standby becomes a subscriber');
kill('CONT', $worker);
$copy->start;
$node->safe_psql('postgres', q{INSERT INTO payments VALUES (4, 1, 5000, '2026-01-04Z'); SELECT risk_alert.create_list('shops')});
drain($node);
is($node->safe_psql('postgres', $alerted), '1 2 3 4', '  the publisher scores what was waiting, and new rows');
ok(wait_until($copy, 'SELECT count(*) FROM payments', 4), '  rows arrive');
drain($copy);
is($copy->safe_psql('postgres', $alerted), '1 2 3', '  the subscriber scores what was waiting, too, and no row that arrives');
is($copy->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.list'), 0, '  its configuration is its own');
$copy->safe_psql('postgres', q{INSERT INTO payments VALUES (5, 1, 5000, '2026-01-05Z')});
drain($copy);
is($copy->safe_psql('postgres', $alerted), '1 2 3 5', '  rows that are written there are scored there');
is($copy->safe_psql('postgres', $errors), 0,
	'  and no replication worker has stopped');

done_testing();
