# No stream stops or miscounts with age.  A frozen row keeps its 32-bit xmin, which after 2^31
# transactions seems to lie in the future, and after 2^32 is given to another transaction.
# pg_resetwal moves the server through these ages, and at each the worker catches up with a backlog.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $EPOCH = 1 << 32;
my $XIDS_PER_SEGMENT = 1 << 20;    # of pg_xact

# A tick has 100 batches, so the end of a backlog is known by its transaction IDs only.
my $BACKLOG = 150;
my $node = new_node('wraparound', conf => "risk_alert.batch_size = 1\n");

sub sql
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', $sql);
}

# Restart with this next transaction ID, less than 2^31 ahead, and freeze all rows.
sub advance_to
{
	my ($xid) = @_;
	my $segment = sprintf '%s/pg_xact/%04X', $node->data_dir, ($xid % $EPOCH) / $XIDS_PER_SEGMENT;

	$node->stop;
	system_or_bail('pg_resetwal', '-e', $xid >> 32, '-x', $xid % $EPOCH, $node->data_dir);
	append_to_file($segment, "\0" x ($XIDS_PER_SEGMENT / 4)) if !-e $segment;
	$node->start;
	sql('VACUUM FREEZE');
	return;
}

# Commit a backlog while the worker is stopped: a payment of the card, many of other cards, and
# a late payment of the card.  Returns the counts that the card's two payments were scored with.
sub counts_after_backlog
{
	my ($card, $then) = @_;
	my $pid = stop_worker($node);

	sql("INSERT INTO pay (card, at) VALUES ($card, '2026-01-01 12:00');"
		  . "INSERT INTO pay (card, at) VALUES (0, '2026-01-01 12:00');" x $BACKLOG
		  . "INSERT INTO pay (card, at) VALUES ($card, '2026-01-01 11:00');"
		  . ($then // ''));
	kill 'CONT', $pid;
	drain($node);
	return sql(qq{
SELECT string_agg(a.features ->> 'n', ' ' ORDER BY p.id)
FROM pay p JOIN risk_alert.alerts a ON a.event_key = p.id::text WHERE p.card = $card});
}

# Other databases would have to be frozen, too.
sql(qq{ALTER DATABASE $_ IS_TEMPLATE false; DROP DATABASE $_}) foreach qw(template0 template1);

# Each card has three old payments, which raise no alert.
sql(q{
CREATE TABLE pay (id serial PRIMARY KEY, card int, at timestamptz);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', event_time => 'at', review_at => 1, suppress => '0 seconds');
DO $$ BEGIN FOR i IN 1..200 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$;
INSERT INTO pay (card, at) SELECT card, '2026-01-01 10:00' FROM generate_series(1, 5) card, generate_series(1, 3);});
my $old_xid = sql('SELECT DISTINCT xmin::text FROM pay');
drain($node);
sql(q{
SELECT risk_alert.create_feature('pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('pay', 'counted', 'card > 0 AND n > 0', points => 1);});
drain($node);

# Both payments count the old ones and themselves.  The first must not count the late one.
is(counts_after_backlog(1, 'VACUUM FREEZE pay'), '4 4', 'a backlog that was frozen is processed in order');

advance_to(1_500_000_000);
advance_to(3_000_000_000);
is(sql("SELECT age('$old_xid'::xid) < 0"), 't', 'after 2^31 transactions old rows seem to lie in the future');
is(counts_after_backlog(2), '4 4', '  the worker counts them');

sql(q{INSERT INTO pay (card, at) VALUES (5, '2026-01-01 10:00')});
drain($node);
is( sql(q{
SELECT b.features ->> 'n' FROM risk_alert.backtest_events('pay') b JOIN pay p ON b.event_key = p.id::text
WHERE p.card = 5 ORDER BY p.id}),
	"1\n2\n3\n4", '  a backtest takes them before a new row of the same time');

advance_to($EPOCH - $BACKLOG + 20);
is(counts_after_backlog(3), '4 4', 'a backlog in which transaction IDs wrap around is processed in order');
cmp_ok(sql('SELECT pg_current_xact_id()'), '>', $EPOCH, '  and they have wrapped around');

advance_to($EPOCH + $old_xid - $BACKLOG + 20);
is(counts_after_backlog(4), '4 4', 'old rows count whose xmin was given to a transaction of the backlog');
is(sql("SELECT count(*) FROM pay WHERE card = 0 AND xmin = '$old_xid'"), 1, '  and it was given to one');

is(sql('SELECT count(*) FROM risk_alert.alerts'), 9, 'each new payment has raised one alert');
unlike(slurp_file($node->logfile), qr/could not access status|events of stream \d+ wait/, 'no stream was held up');

$node->stop;
done_testing();
