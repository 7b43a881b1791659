# A migration rewrites a table while the worker is in the middle of a backlog.  All rows then have the xmin of a
# transaction that the worker has not reached, but payments still count their history.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('rewritten', conf => "risk_alert.batch_size = 2\nautovacuum = off");

sub sql { return $node->safe_psql('postgres', $_[0]); }

sql(q{
CREATE TABLE logins (id serial PRIMARY KEY, at timestamptz DEFAULT '2026-01-01Z');
CREATE TABLE payments (id serial PRIMARY KEY, card int, other int, at timestamptz DEFAULT '2026-01-01Z') PARTITION BY RANGE (id);
CREATE TABLE payments_all PARTITION OF payments DEFAULT;
CREATE INDEX ON payments (card, at);
INSERT INTO payments (card) SELECT 1 + n % 4 FROM generate_series(1, 40) n;
SELECT risk_alert.watch(t, event_time => 'at', suppress => '0', review_at => 1)
FROM unnest('{logins,payments}'::regclass[]) t;
SELECT risk_alert.create_rule('logins', 'always', 'id > 0', points => 1);
SELECT risk_alert.create_feature('payments', 'n', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('payments', 'always', 'n > 0', points => 1)});

my $card = 0;
foreach my $rewrite (
	'ALTER TABLE payments ALTER other TYPE bigint',
	'SAVEPOINT s; ALTER TABLE payments ADD token uuid DEFAULT gen_random_uuid()',
	'ALTER TABLE payments_all SET UNLOGGED; ALTER TABLE payments_all SET LOGGED')
{
	drain($node);
	my $pid = stop_worker($node);

	$card++;
	sql('INSERT INTO logins DEFAULT VALUES;' x 2 . "INSERT INTO payments (card) VALUES ($card);" x 6);
	sql("BEGIN; $rewrite; PREPARE TRANSACTION 'table'");

	# The worker waits in its first batch, where it writes the logins' alerts
	sql(q{BEGIN; LOCK risk_alert.alert IN SHARE MODE; PREPARE TRANSACTION 'alerts'});
	kill('CONT', $pid);
	wait_until($node, "SELECT count(*) > 0 FROM pg_locks WHERE pid = $pid AND NOT granted");
	sql(q{COMMIT PREPARED 'table'; ROLLBACK PREPARED 'alerts'});
	sql("INSERT INTO payments (card) VALUES ($card)");
	drain($node);
	is(sql(qq{
SELECT string_agg(a.features ->> 'n', ' ' ORDER BY p.id)
FROM payments p JOIN risk_alert.alerts a ON a.stream = 'payments' AND a.event_key = p.id::text WHERE card = $card}),
		'11 12 13 14 15 16 17', $rewrite);
}

$node->stop;
done_testing();
