# Restoring dumps of the released versions and of the current one; pg_upgrade; and dropping schemas, which
# must not drop the extension.

use strict;
use warnings FATAL => 'all';

use Data_0_4;
use Data_0_5;
use Data_0_6;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('restore');
my $fresh = catalog($node);

# Test suites and migration tools reset a database by dropping its schema; others name a schema
{
	$node->safe_psql('postgres', 'CREATE DATABASE dropped');
	$node->safe_psql('dropped', q{
CREATE SCHEMA bank;
SET search_path = bank;
CREATE EXTENSION risk_alert;
DROP SCHEMA bank CASCADE;
DROP SCHEMA public CASCADE;
CREATE SCHEMA bank;
CREATE TABLE bank.pay (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('bank.pay', 'at');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 10', points => 60);
INSERT INTO bank.pay VALUES (1, 11)});
	drain($node, 'dropped');
	is($node->safe_psql('dropped', 'SELECT event_key FROM risk_alert.alerts'), 1, 'the extension does not go with the schema that was first in the search_path');
	same_catalog($node, 'dropped', $fresh, '  and is the same wherever it was created');
	my $dump = $node->basedir . '/dropped.sql';
	$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('dropped') ], '  its database can be dumped');
	$node->safe_psql('postgres', 'CREATE DATABASE again');
	restore($node, 'again', $dump);
	is($node->safe_psql('again', 'SELECT event_key FROM risk_alert.alerts'), 1, '  and has everything when restored');
	$node->safe_psql('postgres', 'DROP DATABASE dropped; DROP DATABASE again');
}

# A dump that pg_dump has made of a database with version 0.1
$node->safe_psql('postgres', 'CREATE DATABASE bank; CREATE ROLE bank; CREATE ROLE auditor; GRANT risk_alert_admin, risk_alert_analyst TO bank');
restore($node, 'bank', 'test/released/0.1.dump.sql');
is($node->safe_psql('bank', q{SELECT (SELECT count(*) FROM risk_alert.streams), (SELECT count(*) FROM risk_alert.features), (SELECT count(*) FROM risk_alert.rules),
	(SELECT count(*) FROM risk_alert.list_entries), (SELECT count(*) FROM risk_alert.rule_set_history), (SELECT count(*) FROM risk_alert.alerts),
	(SELECT count(*) FROM risk_alert.alert_events), (SELECT count(*) FROM risk_alert.alert_history)}), '2|4|5|3|13|5|6|9', 'a dump of 0.1 restores, with all that it holds');
is($node->safe_psql('bank', q{SELECT string_agg(state, ' ') FROM risk_alert.stat_streams}), 'running running', '  without a step by hand');
has_derived_data($node, 'bank', '0.1');
is($node->safe_psql('bank', q{SELECT string_agg(concat_ws(' ', name, object, description), '; ') FROM risk_alert.check_setup() WHERE level IN ('error', 'warning')}),
	'', '  and check_setup() finds nothing wrong');
$node->safe_psql('bank', q{INSERT INTO payments VALUES (103, 1, 'x', 2000, '2026-01-01 10:05Z')});
drain($node, 'bank');
is($node->safe_psql('bank', q{SELECT rules, features FROM risk_alert.alerts WHERE event_key = '103'}),
	'{large,velocity}|{"card_n": 6, "card_sum": 13003.00, "last_merchant": "c"}', '  and what comes then is scored with the restored rows as history');

# Dumps of later versions, which also have a screen, refused rows and models.  Versions before 0.4 did not ask
# for the index, 0.5 had no life cycles, customers are compared after each restore, and the *.make.sql cause the other
# findings on purpose.
my $intended = q{('index', 'transfers.fx'), ('customers', 'clients.sanctions'),
	('customers', 'clients.sanctions_word'), ('limit', 'topups'),
	('delivery', 'desk'), ('empty_list', 'refunds.risky_shops'), ('feed', 'copies.public.copies'), ('rules', 'copies'),
	('feed', 'bookings.public.bookings'), ('feed_label', 'bookings.phone'), ('reviews', 'payouts'), ('reviews', 'remittances')};
foreach my $version (grep { $_ ne '0.1' } sampled_versions('0.2', '0.5'))
{
	$node->safe_psql('postgres', 'CREATE DATABASE bank2');
	restore($node, 'bank2', "test/released/$version.dump.sql");

	# A connection waits for at most five seconds, which a busy machine can need
	my $converted = 'SELECT NOT EXISTS (SELECT stream_id FROM risk_alert.stream EXCEPT SELECT stream_id FROM risk_alert.migrated_stream WHERE format = 7)';
	is($node->safe_psql('bank2', "$converted OR (SELECT now() - backend_start >= '5 s' FROM pg_stat_activity WHERE pid = pg_backend_pid())"),
		't', "the first connection after the restore waits until the streams of $version are converted");
	$node->poll_query_until('bank2', $converted) or die "the streams of $version are not converted";
	same_rows($node->safe_psql('bank2', slurp_file('test/tap/fixtures/shown.sql')), $version, "a dump of $version restores, with all that it holds");
	is($node->safe_psql('bank2', q{SELECT DISTINCT state FROM queue}), 'running', '  without a step by hand');
	has_derived_data($node, 'bank2', $version);
	is($node->safe_psql('bank2', qq{SELECT string_agg(concat_ws(' ', name, object, description), '; ') FROM risk_alert.check_setup()
		WHERE level IN ('error', 'warning') AND ((name, object) IN ($intended)) IS NOT TRUE}),
		'', '  and check_setup() finds nothing else wrong');
	is($node->safe_psql('bank2', q{INSERT INTO withdrawals VALUES (4, 1, 401, '2026-01-01 12:00Z'), (5, 5, 900, '2026-01-01 12:00Z') RETURNING id, score, decision}),
		'5|60|review', '  the screen keeps its limit and uses the model');
	is($node->safe_psql('bank2', q{SELECT decision, features ->> 'usd_1d' FROM assessed WHERE id = 1}),
		'deny|600.00', '  references and sources are read') if is_since($version, '0.3');
	data_of_0_4_works($node, 'bank2') if is_since($version, '0.4');
	data_of_0_6_works($node, 'bank2') if is_since($version, '0.6');
	data_of_0_5_works($node, 'bank2') if is_since($version, '0.5');
	$node->safe_psql('postgres', 'DROP DATABASE bank2');
}

# The database's owner, who is no superuser, can dump it
$node->safe_psql('postgres', 'CREATE ROLE landlord LOGIN; ALTER DATABASE postgres OWNER TO landlord');
$node->command_ok([ 'pg_dump', '-U', 'landlord', '-f', $node->basedir . '/rented.sql', $node->connstr('postgres') ], 'pg_dump by the owner of the database');
$node->safe_psql('postgres', 'ALTER DATABASE postgres OWNER TO postgres');

# pg_upgrade (to the same version of PostgreSQL, since there is no other): a database in use, and one
# that has been updated from the last release
{
	my $bindir = `pg_config --bindir` =~ s/\n//r;
	my $here = `pwd` =~ s/\n//r;
	my $new = new_node('upgraded', start => 0);

	$node->safe_psql('postgres', 'CREATE DATABASE updated');
	create_released($node, (released_versions())[-1], 'updated');
	$node->safe_psql('updated', 'ALTER EXTENSION risk_alert UPDATE');
	my $pid = stop_worker($node, 'bank');
	$node->safe_psql('bank', q{INSERT INTO payments VALUES (104, 13, 'x', 1, '2026-01-01 10:06Z')});
	kill('KILL', $pid);
	$node->stop('immediate');
	$node->start;
	$node->stop;
	chdir($new->basedir) or die;
	command_ok([ 'pg_upgrade', '--no-sync', '-b', $bindir, '-B', $bindir, '-d', $node->data_dir, '-D', $new->data_dir,
		'-s', $new->host, '-p', $node->port, '-P', $new->port ], 'pg_upgrade');
	chdir($here) or die;
	$new->start;
	drain($new, 'bank');
	is($new->safe_psql('bank', q{SELECT event_key, rules FROM risk_alert.alerts WHERE event_key IN ('103', '104') ORDER BY 1}),
		"103|{large,velocity}\n104|{stolen}", '  everything goes on');
	same_catalog($new, 'postgres', $fresh, '  the catalogs say the same as before');
	same_catalog($new, 'updated', $fresh, '  also where the extension was updated first');
	$new->stop;
}
done_testing();
