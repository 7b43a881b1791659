# A table is locked when the worker begins with a backlog, and free again before the worker is through it.
# A payment still counts only those that have arrived before it.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('unlocked', conf => 'risk_alert.batch_size = 2');

sub sql { return $node->safe_psql('postgres', $_[0]); }

sql(q{
CREATE TABLE logins (id serial PRIMARY KEY, at timestamptz DEFAULT '2026-01-01Z');
CREATE TABLE cards (id int PRIMARY KEY);
CREATE TABLE payments (id serial PRIMARY KEY, card int, at timestamptz DEFAULT '2026-01-01Z');
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch(t, event_time => 'at', suppress => '0', review_at => 1)
FROM unnest('{logins,payments}'::regclass[]) t;
SELECT risk_alert.create_rule('logins', 'always', 'id > 0', points => 1);
SELECT risk_alert.create_reference('payments', 'known', table_name => 'cards', match => 'known.id = event.card');
SELECT risk_alert.create_feature('payments', 'n', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('payments', 'always', 'n > 0 AND known.id IS NULL', points => 1)});

my $card = 0;
foreach my $locked ('payments', 'cards')
{
	# If the first batch also has a payment, the stream gets a lane of its own for a moment
	foreach my $second ('logins', 'payments')
	{
		drain($node);
		my $pid = stop_worker($node);

		$card++;
		sql("INSERT INTO logins DEFAULT VALUES; INSERT INTO $second DEFAULT VALUES");
		sql("INSERT INTO payments (card) VALUES ($card);" x 8);
		sql("BEGIN; LOCK $locked; PREPARE TRANSACTION 'table'");

		# The worker waits in its first batch, where it writes the login's alert
		sql(q{BEGIN; LOCK risk_alert.alert IN SHARE MODE; PREPARE TRANSACTION 'alerts'});
		kill('CONT', $pid);
		wait_until($node, "SELECT count(*) > 0 FROM pg_locks WHERE pid = $pid AND NOT granted");
		sql(q{ROLLBACK PREPARED 'table'; ROLLBACK PREPARED 'alerts'});
		drain($node);
		is(sql(qq{
SELECT string_agg(a.features ->> 'n', ' ' ORDER BY p.id)
FROM payments p JOIN risk_alert.alerts a ON a.stream = 'payments' AND a.event_key = p.id::text WHERE card = $card}),
			'1 2 3 4 5 6 7 8', "$locked locked, first batch with $second: no payment counts a later one");
	}
}

$node->stop;
done_testing();
