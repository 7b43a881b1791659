# ALTER EXTENSION risk_alert UPDATE from each released version: the catalogs match a fresh
# installation, all stored data is still there, and event processing resumes where it stopped.
# 093_upgrade_data.pl covers the kinds of data that 0.1 did not have, and 091_restore.pl updates
# empty databases.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Session;
use Test::More;

my $fresh;

upgrade_from($_) foreach sampled_versions('0.1', '0.2', '0.5');
done_testing();

sub upgrade_from
{
	my ($version) = @_;
	my $node = released_node($version);
	my ($rc, $out, $err);

	note("from $version");
	if (!defined $fresh)
	{
		$node->safe_psql('postgres', 'CREATE EXTENSION risk_alert');
		$fresh = catalog($node);
		cmp_ok(scalar(split(/\n/, $fresh)), '>', 1000, 'the catalogs say a lot about the extension');
	}

	# The server has been restarted with the new library
	my $streams = q{risk_alert.stat_streams WHERE stream IN ('logins', 'payments')};
	my $of_0_1 = q{WHERE stream IN ($$logins$$, $$payments$$)};	# 093_upgrade_data.pl compares the others
	my @kept = (
		"SELECT * FROM risk_alert.streams $of_0_1 ORDER BY stream",
		"SELECT * FROM risk_alert.features $of_0_1 ORDER BY stream, feature",
		"SELECT * FROM risk_alert.rules $of_0_1 ORDER BY stream, rule",
		'SELECT * FROM risk_alert.lists ORDER BY list',
		'SELECT * FROM risk_alert.list_entries ORDER BY list, value',
		"SELECT * FROM risk_alert.rule_set_history $of_0_1 ORDER BY stream, version",
		'SELECT * FROM risk_alert.alerts ORDER BY alert_id',
		'SELECT * FROM risk_alert.alert_events ORDER BY event_key, alert_id',
		'SELECT * FROM risk_alert.alert_history',
		'SELECT stream_id, processed, scored, alerts, folded FROM risk_alert.stream_stat ORDER BY stream_id',
		'SELECT * FROM risk_alert.fence',
		'SELECT * FROM risk_alert.list_epoch');
	# (views may have more columns afterwards, and the default of alert_on_refusal has changed)
	my %columns;
	@columns{@kept} = split(/\n/, $node->safe_psql('bank', join('', map { "CREATE TEMPORARY VIEW v AS $_;
	SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'v'::regclass AND attnum > 0
	   AND attname <> 'alert_on_refusal';
	DROP VIEW v;" } @kept)));
	my $stored = join(";\n", map { "SELECT '  as before: $_'; SELECT $columns{$_} FROM ($_) q" } @kept);
	my @before = split(/^(?=  as before: )/m, $node->safe_psql('bank', $stored));

	# 0.1 has stopped in a batch, after this event.  It would raise an alert if it were scored again.
	$node->safe_psql('bank', q{INSERT INTO payments VALUES (100, 13, 'x', 5, '2026-02-01Z');
	UPDATE risk_alert.queue_position SET high = pg_current_snapshot(), done_through = clock_timestamp()}) if $version eq '0.1';

	is($node->psql('bank', q{INSERT INTO payments VALUES (101, 13, 'x', 5, '2026-02-01Z'), (102, 3, 'x', 5, '2026-02-01Z')}), 0,
		'between restart and UPDATE: watched tables take rows');
	is($node->psql('bank', q{UPDATE payments SET amount = 7 WHERE payment_id = 102; DELETE FROM payments WHERE payment_id = 102;
	INSERT INTO logins VALUES ('d2', '2026-02-01', true)}), 0, '  and changes');
	foreach my $call (q{risk_alert.drain()}, q{risk_alert.risk_score(p) FROM payments p}, q{risk_alert.in_list('stolen cards', 13)},
		q{risk_alert.alter_rule('payments', 'large', condition => 'amount > 1')})
	{
		($rc, $out, $err) = $node->psql('bank', "SELECT $call");
		like($err, qr/ERROR: .* has version \Q$version\E here.*HINT: .*ALTER EXTENSION risk_alert UPDATE/s, "  what needs both versions to agree says so: $call");
	}

	# rights on a table on which the new version gives others, too
	$node->safe_psql('bank', 'GRANT SELECT ON risk_alert.alert TO auditor');

	# a role that has just what it took to read a view, and users' own objects in our schema
	$node->safe_psql('bank', q{CREATE ROLE watcher;
	GRANT SELECT ON risk_alert.stat_streams TO watcher;
	SELECT format('GRANT EXECUTE ON FUNCTION %s TO watcher', d.refobjid::regprocedure)
	  FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
	 WHERE r.ev_class = 'risk_alert.stat_streams'::regclass AND d.refclassid = 'pg_proc'::regclass
	UNION SELECT format('GRANT EXECUTE ON FUNCTION %s TO watcher', oid::regprocedure) FROM pg_proc WHERE proname = '_qualified' \gexec
	CREATE FUNCTION risk_alert._own() RETURNS int LANGUAGE sql RETURN 1;
	CREATE VIEW risk_alert._own_view AS SELECT risk_alert._own()});

	# Somebody has written to a watched table, and does not commit.  The upgrade from 0.1 alters the
	# queue's tables, so it waits; others can write.
	if ($version eq '0.1')
	{
		my $open = session($node, undef, 'bank');
		my $upgrade = session($node, undef, 'bank');
		answer($open, q{BEGIN; INSERT INTO logins VALUES ('d3', '2026-02-02', true)});
		begin($upgrade, 'BEGIN; ALTER EXTENSION risk_alert UPDATE; ROLLBACK');
		ok(wait_until($node, q{SELECT count(*) > 0 FROM pg_locks WHERE relation = 'risk_alert.queue_0'::regclass AND NOT granted}, 't', 'bank'),
			'an open transaction has written to a watched table: the upgrade waits for it');
		is($node->psql('bank', q{SET statement_timeout = '1min'; BEGIN; INSERT INTO logins VALUES ('d4', '2026-02-02', true); ROLLBACK}),
			0, '  and others can write meanwhile');
		answer($open, 'ROLLBACK');
		is(outcome($upgrade), '', '  until it has ended');
		$_->quit foreach $open, $upgrade;
	}
	else
	{
		my ($open, $reader, $upgrade) = map { session($node, undef, 'bank') } 1 .. 3;
		my $pid = answer($upgrade, 'SELECT pg_backend_pid()');

		answer($open, q{BEGIN; INSERT INTO logins VALUES ('d3', '2026-02-02', true)});
		answer($reader, 'BEGIN; SELECT count(*) FROM risk_alert.stat_rules');
		begin($upgrade, 'BEGIN; SET LOCAL client_min_messages = error; ALTER EXTENSION risk_alert UPDATE; ROLLBACK');
		wait_until($node, "SELECT wait_event FROM pg_stat_activity WHERE pid = $pid", 'PgSleep', 'bank');
		is(answer($reader, 'SELECT count(*) > 0 FROM risk_alert.streams; ROLLBACK'), 't',
			'the upgrade waits for a transaction that has read a view, without a deadlock if that reads another');
		is(outcome($upgrade), '', '  but not for one that has written to a watched table');
		answer($open, 'ROLLBACK');
		$_->quit foreach $open, $reader, $upgrade;
	}

	# in one transaction, so that the worker can't go on before we have looked
	($rc, $out, $err) = $node->psql('bank', "BEGIN; ALTER EXTENSION risk_alert UPDATE; $stored; COMMIT");
	like($err, qr/WARNING:  stream "guests" keeps version 1/, 'the update says how it converts a stream') if is_since($version, '0.6');
	like($err, qr/HINT:  SELECT risk_alert.upgrade_sanctions_rules\('parcels'\)/, '... and how to update a sanctions check')
		if is_since($version, '0.6');
	is(join("\n", grep { /(?:ERROR|WARNING): / && (!/WARNING: .*(?:stream|trigger) "/ || /could not be converted/) } split(/\n/, $err)),
		'', 'ALTER EXTENSION risk_alert UPDATE has nothing else to say');
	my @after = split(/^(?=  as before: )/m, "$out\n");
	is(scalar(@after), scalar(@kept), '  everything that was stored is there');
	is($after[$_] =~ s/\n\z//r, $before[$_] =~ s/\n\z//r, $after[$_] =~ s/\n.*//sr) foreach 0 .. $#after;
	drain($node, 'bank');
	is($node->safe_psql('bank', q{SELECT event_key, rules, count(*) FROM risk_alert.alert_events WHERE event_time >= '2026-02-01Z' GROUP BY 1, 2}),
		'101|{stolen}|1', 'an event that waited is scored, once');
	is($node->safe_psql('bank', qq{SELECT stream, queued, processed, state FROM $streams ORDER BY 1}),
		"logins|0|4|running\npayments|0|11|running", '  and the worker goes on');
	$node->safe_psql('bank', q{INSERT INTO payments VALUES (103, 1, 'x', 2000, '2026-01-01 10:05Z')});
	drain($node, 'bank');
	is($node->safe_psql('bank', q{SELECT rules, features FROM risk_alert.alerts WHERE event_key = '103'}),
		'{large,velocity}|{"card_n": 6, "card_sum": 13003.00, "last_merchant": "c"}', '  with the windows of before');
	is($node->safe_psql('bank', 'SELECT state FROM queue UNION SELECT state FROM risk_alert.stat_streams'), 'running', 'users\' views on ours go on');
	is($node->safe_psql('bank', q{SELECT string_agg(v, ' ' ORDER BY v) FROM risk_alert_internal._list_at('stolen cards', '2001-01-01') v}), '13 14',
		'values of lists count as there since always') if $version eq '0.1';
	is($node->safe_psql('bank', q{SET ROLE bank; SELECT risk_alert.alter_stream(stream) FROM risk_alert.streams WHERE stream <> 'sales'; SELECT risk_alert.alter_rule('payments', 'large', points => 61);
	SELECT version FROM risk_alert.streams WHERE stream = 'payments'}) =~ s/.*\n//sr, 11, 'the configuration can be changed');

	is($node->safe_psql('bank', "SET ROLE watcher; SELECT count(*) FROM $streams"), 2, 'a role with rights of its own reads stat_streams');
	is($node->safe_psql('bank', 'SELECT _own, risk_alert._own() FROM risk_alert._own_view'), '1|1', 'users\' own objects in our schema stay there');
	$node->safe_psql('bank', 'DROP VIEW risk_alert._own_view; DROP FUNCTION risk_alert._own(); DROP OWNED BY watcher');

	# Rights that users gave or took are theirs: they stay, and pg_dump takes them along
	is($node->safe_psql('bank', q{SELECT has_table_privilege('auditor', 'risk_alert.alert_history', 'SELECT'), has_table_privilege('risk_alert_analyst', 'risk_alert.rules', 'SELECT')}),
		't|f', 'rights that were changed by hand stay as they are');
	my $dump = $node->basedir . '/dump.sql';
	$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('bank') ], 'pg_dump');
	is(join("\n", sort grep { /^(GRANT|REVOKE) .* TABLE risk_alert\./ } split /\n/, slurp_file($dump)),
		"GRANT SELECT ON TABLE risk_alert.alert TO auditor;\nGRANT SELECT ON TABLE risk_alert.alert_history TO auditor;\n"
		  . 'REVOKE SELECT ON TABLE risk_alert.rules FROM risk_alert_analyst;',
		'  and belong to the dump');
	$node->safe_psql('bank', q{REVOKE SELECT ON risk_alert.alert, risk_alert.alert_history FROM auditor; GRANT SELECT ON risk_alert.rules TO risk_alert_analyst});
	same_catalog($node, 'bank', $fresh, 'but for them, the catalogs say the same as after CREATE EXTENSION');

	# The rows are gone, so only the indexes that the upgrade has built can find these alerts
	$node->safe_psql('bank', q{
	SELECT risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.open_alerts WHERE stream = 'payments';
	DELETE FROM payments;
	SELECT FROM risk_alert.forget('payments', 'card_id', '1');
	SELECT FROM risk_alert.forget('payments', 'merchant', 'a')});
	is($node->safe_psql('bank', q{SELECT entity, features ->> 'last_merchant', reason FROM risk_alert.alerts WHERE alert_id IN (2, 3) ORDER BY alert_id}),
		"|(forgotten)|6000.00 at (forgotten)\n||(forgotten)", "forget() finds what $version has stored");

	$node->stop;
	return;
}
