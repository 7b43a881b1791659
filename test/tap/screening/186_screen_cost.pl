# A screened payment does only the work that its decision needs.  The tests count with PostgreSQL's own means:
# pg_stat_statements for queries, the statistics of indexes for reads, and functions that log their calls.

use strict;
use warnings FATAL => 'all';

use Config;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('cost', conf => q{shared_preload_libraries = 'risk_alert, pg_stat_statements'
pg_stat_statements.track = all
pg_stat_statements.track_utility = off
autovacuum = off
risk_alert.warm_cache = off
risk_alert.window_check_interval = 0});
my $id = 0;

sub sql
{
	my ($sql) = @_;
	return one_line($node->safe_psql('postgres', "SET client_min_messages = error; $sql"));
}

# Returns an INSERT of the next payment
sub payment
{
	my ($table, $card, $amount) = @_;

	$id++;
	return "INSERT INTO $table (id, card, shop, amount, ip) VALUES ($id, $card, $card % 50, $amount, $card * 10 + 1)";
}

# How often has logged() been called with this label since the last time that we asked?
my %logged;
sub calls
{
	my ($label) = @_;
	my $before = $logged{$label} // 0;

	drain($node);
	$logged{$label} = () = slurp_file($node->logfile) =~ /LOG:  called for \Q$label\E$/mg;
	return $logged{$label} - $before;
}

sql(q{CREATE EXTENSION pg_stat_statements;
CREATE FUNCTION logged(label text, anyelement) RETURNS bool LANGUAGE plpgsql IMMUTABLE
AS $$ BEGIN RAISE LOG 'called for %', label; RETURN true; END $$;
CREATE TABLE holders (card int PRIMARY KEY, blocked bool);
INSERT INTO holders SELECT i, i = 13 FROM generate_series(1, 20000) i;
CREATE TABLE nets (low int PRIMARY KEY, high int, country text);
INSERT INTO nets SELECT 10 * i, 10 * i + 5, CASE i WHEN 14 THEN 'XX' ELSE 'DE' END FROM generate_series(1, 20000) i;
CREATE TABLE logins (id serial PRIMARY KEY, card int, ok bool, at timestamptz DEFAULT now());
INSERT INTO logins (card, ok) SELECT i % 5000, i % 5000 <> 15 FROM generate_series(1, 15000) i;
CREATE INDEX logins_card ON logins (card, at);
CREATE TABLE refunds (id serial PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT now());
INSERT INTO refunds (shop, amount) SELECT i, 1000 FROM generate_series(1, 5000) i;
CREATE INDEX refunds_shop ON refunds (shop, at);
SELECT risk_alert.watch('logins', 'at'), risk_alert.watch('refunds', 'at')});

my $columns = 'id int, card int, shop int, amount int, ip int, declined bool, note text, at timestamptz DEFAULT now(), '
  . 'score int, PRIMARY KEY (id, at)';
sql(qq{CREATE TABLE plain ($columns) WITH (fillfactor = 90);
CREATE TABLE parted ($columns) PARTITION BY RANGE (at);
CREATE TABLE parted_old PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (now() - interval '1 day');
CREATE TABLE parted_new PARTITION OF parted FOR VALUES FROM (now() - interval '1 day') TO (MAXVALUE)});

# Each of 1,000 cards has spent 10 in each of the last 12 periods of 6 hours
foreach my $table (qw(plain parted))
{
	sql(qq{INSERT INTO $table (id, card, shop, amount, at)
	SELECT -i, i % 1000, i % 50, 10, now() - (12000 - i) * interval '21.6 s' FROM generate_series(1, 12000) i;
CREATE INDEX ${table}_card ON $table (card, at);
CREATE INDEX ${table}_shop ON $table (shop, at);
ANALYZE;
SELECT risk_alert.watch('$table', 'at', suppress => '0');
SELECT risk_alert.create_reference('$table', 'holder', 'holders', 'holder.card = event.card');
SELECT risk_alert.create_reference('$table', 'net', 'nets', 'event.ip BETWEEN net.low AND net.high');
SELECT risk_alert.create_feature('$table', 'spent', 'card', 'sum(amount)', '7 days');
SELECT risk_alert.create_feature('$table', 'declines', 'shop', 'count(*)', '7 days', filter => 'declined');
SELECT risk_alert.create_feature('$table', 'failed', 'card', 'count(*)', '1 day', filter => 'NOT ok', source => 'logins');
SELECT risk_alert.create_feature('$table', 'refunded', 'shop', 'sum(amount)', '1 day', source => 'refunds');
SELECT risk_alert.create_rule('$table', name, condition, points) FROM (VALUES
	('limit', 'spent > 1120', 50), ('blocked', 'holder.blocked', 51), ('embargo', 'amount > 5 AND net.country = ''XX''', 52),
	('guessed', 'failed >= 3', 53), ('refunds', 'refunded > 5000 AND amount > 200', 54),
	('declines', 'declines >= 2 AND declined', 55)) r (name, condition, points);
SELECT risk_alert.add_screen('$table', 'score', on_deny => 'mark', concurrency => 'committed', updates => false)});
}
sql(q{SELECT replace(line, 'CONCURRENTLY ', '') FROM risk_alert.check_setup(), regexp_split_to_table(remediation, '\n') line
	WHERE name = 'tuning' AND line ~ '^CREATE INDEX.*nets' \gexec});
settle($node);


# No query reads a window, a source or a reference.  The cards are new, and some payments raise alerts.
foreach my $table (qw(plain parted))
{
	my $pay = sub { sql(join(';', map { payment($table, $_->[0], $_->[1]) . ' RETURNING score' } @_)) };

	$pay->([ 1, 300 ], [ 2, 2000 ]);
	drain($node);
	sql('SELECT pg_stat_statements_reset()');
	is($pay->([ 11, 1000 ], [ 12, 1001 ], [ 13, 10 ], [ 14, 10 ], [ 15, 10 ], [ 16, 300 ]),
		'0 50 51 52 53 0', "$table: windows, references and sources decide");
	sql("UPDATE $table SET declined = true WHERE id = $id");
	drain($node);
	is(sql(q{SELECT query FROM pg_stat_statements
		WHERE query ~ 'FROM (ONLY )?"?public"?\."?(plain|parted|holders|nets|logins|refunds)'}),
		'', '  and neither the session nor the worker runs a query for them');
}

# The test above would see such queries
sql(q{SELECT pg_stat_statements_reset(); BEGIN ISOLATION LEVEL SERIALIZABLE;} . payment('plain', 17, 10) . '; COMMIT');
cmp_ok(sql(q{SELECT count(*) FROM pg_stat_statements
	WHERE query ~ 'FROM (ONLY )?"?public"?\."?(plain|parted|holders|nets|logins|refunds)'}),
	'>', 0, 'SERIALIZABLE still reads by queries');


# Only what a rule's outcome depends on is read.  The session's first payment loads the rules.
sub indexes_read
{
	my ($card, $amount) = @_;

	return sql(payment('plain', 99, 1) . q{;
BEGIN;
CREATE TEMP TABLE before AS SELECT indexrelid, indrelid, pg_stat_get_xact_numscans(indexrelid) n FROM pg_index;}
		  . payment('plain', $card, $amount) . q{;
SELECT DISTINCT CASE WHEN indrelid = 'plain'::regclass THEN indexrelid ELSE indrelid END::regclass::text FROM before
 WHERE pg_stat_get_xact_numscans(indexrelid) > n AND indrelid::regclass::text IN ('plain', 'holders', 'nets', 'logins', 'refunds')
 ORDER BY 1;
ROLLBACK});
}
is(indexes_read(21, 5), 'holders logins plain_card', 'a small payment reads neither the shop, the refunds nor the address');
is(indexes_read(22, 6), 'holders logins nets plain_card', 'a larger one reads the address');
is(indexes_read(23, 201), 'holders logins nets plain_card refunds', 'a large one also reads the refunds');


# The worker scores a screened row again only if something differs
sql(q{SELECT risk_alert.create_rule('plain', 'counted', 'NOT logged(''active'', amount)', 1)});
settle($node);
calls('active');
sql(join(';', map { payment('plain', $_, 10) } 31 .. 35, 31, 31));
is(calls('active'), 7, 'a rule is evaluated once for each screened payment');

my $worker = stop_worker($node);
sql(payment('plain', 36, 10) . "; UPDATE plain SET declined = false WHERE id = $id");
kill('CONT', $worker);
is(calls('active'), 1, '  also if its outcome is set before the worker comes to it');

$worker = stop_worker($node);
sql(payment('plain', 13, 10) . "; UPDATE plain SET declined = false WHERE id = $id");
kill('CONT', $worker);
is(calls('active'), 1, '  even if it has an alert');

$worker = stop_worker($node);
sql(join(';', map { payment('plain', $_, 10) } 38, 39) . '; BEGIN;' . payment('plain', 40, 10)
	  . "; SELECT pg_sleep_until(clock_timestamp() + '60 ms'); COMMIT");
kill('CONT', $worker);
is(calls('active'), 4, 'a late COMMIT has only its own payment scored again');

sql(q{SELECT risk_alert.create_rule('plain', 'trial', 'NOT logged(''shadow'', amount)', 1, status => 'shadow')});
settle($node);
calls($_) foreach qw(active shadow);
sql(payment('plain', 37, 10));
is(calls('active') . ' ' . calls('shadow'), '1 1', 'the worker evaluates only the shadow rules');
sql(q{SELECT risk_alert.drop_rule('plain', 'trial')});

sub alerted
{
	drain($node);
	return sql(qq{SELECT string_agg(score::text, ' ') FROM risk_alert.alerts
		WHERE stream = 'plain' AND substring(event_key, '[0-9]+')::int = $id});
}

# The screens of two payments do not see each other
my @sessions = map { $node->background_psql('postgres') } 1 .. 2;
is(join(' ', map { $_->query_safe('BEGIN;' . payment('plain', 41, 600) . ' RETURNING score') } @sessions), '0 0',
	'two concurrent payments pass the screen');
foreach my $session (@sessions)
{
	$session->query_safe('COMMIT');
	$session->quit;
}
is(alerted(), '50', '  and the worker raises the alert for the second');

sql(q{CREATE FUNCTION raise_amount() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.amount := 5000; RETURN NEW; END $$;
CREATE TRIGGER zz_later BEFORE INSERT ON plain FOR EACH ROW WHEN (NEW.card = 42) EXECUTE FUNCTION raise_amount()});
is(sql(payment('plain', 42, 10) . ' RETURNING score') . ' ' . alerted(), '0 50', 'a later trigger\'s change raises an alert');
sql('DROP TRIGGER zz_later ON plain');
sql(q{SELECT risk_alert.drop_rule('plain', 'counted')});

# What a transaction changes after the screen counts, as if a trigger had done it
sql(q{SELECT risk_alert.create_list('stolen');
SELECT risk_alert.create_rule('plain', 'stolen', 'in_list(''stolen'', card)', 56)});
foreach my $case (
	[ 43, 51, 'reference', 'UPDATE holders SET blocked = true WHERE card = 43' ],
	[ 44, 53, 'source', 'INSERT INTO logins (card, ok) SELECT 44, false FROM generate_series(1, 3)' ],
	[ 45, 56, 'list', q{DO $$ BEGIN PERFORM risk_alert.list_add('stolen', '45'); END $$} ])
{
	my ($card, $score, $kind, $change) = @$case;

	settle($node);
	is(sql('BEGIN;' . payment('plain', $card, 10) . " RETURNING score; SAVEPOINT s; $change; ROLLBACK TO s; $change; COMMIT")
		  . ' ' . alerted(), "0 $score", "a $kind that the transaction changes after the screen raises an alert");
}

# So does what others commit while the payment's transaction stays open
my $payer = session($node);
answer($payer, 'BEGIN;' . payment('plain', 1048, 10));
sql('UPDATE holders SET blocked = true WHERE card = 1048');
answer($payer, "SELECT pg_sleep_until(clock_timestamp() + '60 ms'); COMMIT");
$payer->quit;
is(alerted(), '51', 'a customer who is blocked long before the COMMIT raises an alert');

sql(q{CREATE TABLE shops (shop int PRIMARY KEY); INSERT INTO shops VALUES (49);
SELECT risk_alert.create_reference('plain', 'known', 'shops', 'known.shop = event.shop');
SELECT risk_alert.create_rule('plain', 'unknown_shop', 'card = 1049 AND known.shop IS NULL', 58)});
settle($node);
is(sql('BEGIN;' . payment('plain', 1049, 10) . ' RETURNING score; TRUNCATE shops; COMMIT') . ' ' . alerted(),
	'0 58', 'so does a reference that the transaction truncates');
sql(q{SELECT risk_alert.drop_rule('plain', 'unknown_shop')});

sql(q{BEGIN; SELECT risk_alert.drop_rule('plain', 'stolen');} . payment('plain', 46, 10) . q{;
SELECT risk_alert.create_rule('plain', 'late', 'card = 46', 57); COMMIT});
is(alerted(), '57', 'and a rule that it creates');

sql(q{CREATE FUNCTION paid(of_card int) RETURNS bigint LANGUAGE plpgsql STABLE
AS $$ BEGIN RETURN (SELECT count(*) FROM public.plain WHERE card = of_card); END $$;
SELECT risk_alert.alter_rule('plain', 'late', condition => 'paid(card) > 12')});
settle($node);
is(sql(payment('plain', 47, 10) . ' RETURNING score') . ' ' . alerted(), '0 57', 'a function that reads tables is called again');
sql(q{SELECT risk_alert.alter_rule('plain', 'late', condition => 'card = 1047 AND at < now()')});
settle($node);
is(sql("INSERT INTO plain (id, card, at) VALUES (-1047, 1047, now()) RETURNING score") . ' ' . alerted(), '0 57',
	'so is one that reads the clock');
sql(q{SELECT risk_alert.drop_rule('plain', 'late')});

# A feature that only the worker has must not keep verdicts from standing
sql(q{SELECT risk_alert.create_feature('plain', 'unused', 'shop', 'count(*)', '1 hour', source => 'refunds');
SELECT risk_alert.create_feature('plain', 'largest', 'card', 'max(amount)', '1 day');
SELECT risk_alert.create_rule('plain', 'counted', 'largest > 0 AND NOT logged(''active'', amount)', 1)});
settle($node);
calls('active');
sql(payment('plain', 48, 10));
is(calls('active'), 1, 'a verdict stands beside an unused feature of a source');
sql(q{SELECT risk_alert.drop_rule('plain', 'counted'), risk_alert.drop_feature('plain', 'unused'),
	risk_alert.drop_feature('plain', 'largest')});

# The worker caches a large window of a source once a screen has read it
sql(q{INSERT INTO refunds (shop, amount) SELECT 49, 1 FROM generate_series(1, 1000)});
wait_for
{
	drain($node);
	sql('BEGIN;' . payment('plain', 49, 201) . q{;
		SELECT pg_stat_get_xact_tuples_returned('refunds_shop'::regclass) < 100; COMMIT}) eq 't';
}
'a screen to find the large window of the source in the cache';
pass('a large window of a source is cached for screens');


# An UPDATE measures a row only for the entities that read a changed column
sql(q{SELECT risk_alert.create_feature('plain', 'n', 'ip', 'count(*)', '1 hour', filter => 'logged(''measure'', amount)');
CREATE INDEX ON plain (ip, at);
SELECT risk_alert.create_rule('plain', 'busy', 'n > 100', 1);
SELECT risk_alert.alter_stream('plain', rescore => 'id')});
settle($node);
sql(payment('plain', 51, 10));
cmp_ok(calls('measure'), '>', 0, 'an INSERT is measured');
sql("UPDATE plain SET declined = true WHERE id = $id");
is(calls('measure'), 0, '  its outcome is not, for an entity that does not read it');
sql("UPDATE plain SET amount = 11 WHERE id = $id");
cmp_ok(calls('measure'), '>', 0, '  but a new amount is');
sql(q{SELECT risk_alert.alter_stream('plain', rescore => '')});
sql(q{SELECT risk_alert.drop_rule('plain', 'busy'), risk_alert.drop_feature('plain', 'n')});


# Events that cannot raise an alert share batches.  The worker's own timers start one every 50 ms at most.
# Each transaction waits for a millisecond, in which a worker that was woken would finish.
sub batches_beyond_polling
{
	my ($statement) = @_;

	settle($node);
	sql(payment('plain', 61, 1) . '; INSERT INTO logins (card, ok) VALUES (61, true)');
	drain($node);
	return sql(q{SELECT batches, clock_timestamp() AS began FROM risk_alert.stat_workers \gset
} . join('', map { $statement->($_) . ";\nDO \$\$ BEGIN PERFORM pg_sleep(0.001); END \$\$;\n" } 1 .. 200)
		  . q{SELECT batches - :batches - ceil(extract(epoch FROM clock_timestamp() - :'began') / 0.045)
				FROM risk_alert.stat_workers});
}
cmp_ok(batches_beyond_polling(sub { "INSERT INTO logins (card, ok) VALUES ($_[0], true)" }), '<=', 3,
	'rows of a source do not wake the worker');
cmp_ok(batches_beyond_polling(sub { payment('plain', 100 + $_[0], 1) }), '<=', 3, 'nor do approved payments');
my $last = $id;
cmp_ok(batches_beyond_polling(sub { "UPDATE plain SET declined = false WHERE id = $last - $_[0]" }), '<=', 3,
	'nor do their outcomes');
cmp_ok(batches_beyond_polling(sub { payment('plain', 400 + $_[0], 2000) }), '<=', 3,
	'nor do payments whose screen has written their alert');


# A stream with a life cycle, whose sums leave out the rows that the screen marks as denied
sql(q{CREATE TABLE orders (id int PRIMARY KEY, card int, amount int, status text NOT NULL DEFAULT 'open', decision text,
	at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON orders (card, at);
SELECT risk_alert.watch('orders', 'at', entity => 'card', amount => 'amount');
SELECT risk_alert.create_feature('orders', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('orders', 'counted', 'NOT logged(''order'', amount) AND spent > 0', 1);
SELECT risk_alert.create_rule('orders', 'large', 'spent > 500', decision => 'review');
SELECT risk_alert.add_screen('orders', decision_column => 'decision', timeout => '1 min');
SELECT risk_alert.set_lifecycle('orders', paid => $$status = 'paid'$$, void => $$status = 'void'$$,
	forced => $$status = 'paid' AND card = 0$$);
INSERT INTO orders VALUES (0, 0, 1)});
settle($node);
calls('order');
sql('INSERT INTO orders VALUES (1, 1, 10)');
is(calls('order'), 1, 'the screen\'s own mark does not have a row scored again');
sql(q{SELECT risk_alert.create_rule('orders', 'marked', $$decision = 'approve' AND card = 2$$, 60)});
settle($node);
sql('INSERT INTO orders VALUES (2, 2, 10)');
drain($node);
is(sql(q{SELECT lead_rule FROM risk_alert.alert WHERE stream = 'orders'}), 'marked', '  unless a rule reads it');
sql(q{SELECT risk_alert.drop_rule('orders', 'marked'), risk_alert.drop_rule('orders', 'counted');
SELECT risk_alert.drain();
INSERT INTO orders SELECT i, i, 10 FROM generate_series(101, 300) i});
cmp_ok(batches_beyond_polling(sub { "UPDATE orders SET status = 'paid' WHERE id = 100 + $_[0]" }), '<=', 3,
	'payouts do not wake the worker');

# Does a statement wake a worker that has just run a batch?  A stopped process keeps the signal of its latch pending.
sub wakes_busy_worker
{
	my ($statement) = @_;
	my $session = session($node);
	my $pid = wait_for_worker($node);
	my $asleep = "SELECT wait_event_type = 'Extension' FROM pg_stat_activity WHERE pid = $pid";

	answer($session, 'INSERT INTO orders VALUES (' . (1000 + ++$id) . ", $id, 1); SELECT risk_alert.drain()");
	wait_for
	{
		kill('CONT', $pid);
		answer($session, $asleep) eq 't' && kill('STOP', $pid) && answer($session, $asleep) eq 't'
		  && !has_pending_wakeup($pid);
	}
	'the worker to sleep';
	answer($session, "DO \$\$ BEGIN $statement; EXCEPTION WHEN SQLSTATE 'RA003' THEN END \$\$");
	my $woken = has_pending_wakeup($pid);
	kill('CONT', $pid);
	$session->quit;
	return $woken;
}

sub has_pending_wakeup
{
	my ($pid) = @_;
	my ($pending) = slurp_file("/proc/$pid/status") =~ /^ShdPnd:\s*\w{8}(\w{8})$/m;

	return hex($pending) >> (sig_number('URG') - 1) & 1;
}

sub sig_number
{
	my ($name) = @_;
	my @names = split(' ', $Config{sig_name});

	return (grep { $names[$_] eq $name } 0 .. $#names)[0];
}

sql(q{CREATE TABLE transfers (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('transfers', 'at'), risk_alert.create_rule('transfers', 'large', 'amount > 500', 60);
INSERT INTO transfers VALUES (0, 1)});
settle($node);
my $status = '/proc/' . wait_for_worker($node) . '/status';
wait_for { hex((slurp_file($status) =~ /^SigBlk:\s*\w{8}(\w{8})$/m)[0]) >> (sig_number('ALRM') - 1) & 1 }
'the worker to sleep with its timer blocked, so that the last tick of a batch begins no other';
ok(wakes_busy_worker('INSERT INTO transfers VALUES (1, 600)'), 'a row without a screen wakes even a busy worker');
ok(wakes_busy_worker(q{INSERT INTO orders VALUES (3, 3, 600, 'paid')}), 'so does a held payment');
ok(wakes_busy_worker(q{UPDATE orders SET status = 'paid' WHERE id = 0}), 'and a payout that no screen can stop');
is(sql(q{BEGIN; INSERT INTO orders VALUES (4, 4, 600);
	SELECT state, alert_id IS NOT NULL FROM risk_alert.reviews WHERE event_key = '4'; COMMIT}),
	'waiting|t', 'a payment that waits in its row has its review and alert when it commits');
sql(q{SET client_min_messages = error; SELECT risk_alert.create_limit('transfers', 'all', '', 'amount', '1 day', 1e6, warn_at => 0.8);
SELECT risk_alert.alter_screen('transfers', timeout => '1 min'); INSERT INTO transfers VALUES (2, 1)});
settle($node);
ok(wakes_busy_worker('INSERT INTO transfers VALUES (3, 1)'), 'a screened row wakes a busy worker if only that can warn of a limit');
sql(q{SELECT risk_alert.unwatch('orders', force => true), risk_alert.unwatch('transfers', force => true)});


# After a restart, the worker loads all cards without a payment
sql('ALTER SYSTEM SET risk_alert.warm_cache = on');
$node->restart;
wait_for_logged($node, 'finished loading the windows of stream', 2);
is(sql(q{SELECT entities FROM risk_alert.stat_features WHERE entity = 'card' AND stream IN ('plain', 'parted')
          ORDER BY stream DESC}),
	'1003 1000', 'after a restart, all cards are loaded in the background');
is(indexes_read(700, 5), 'holders logins', '  and a first payment reads no window');
is(sql(payment('parted', 701, 1000) . ' RETURNING score;' . payment('parted', 701, 1) . ' RETURNING score'), '0 50',
	'  whose sum is right');

sql(q{INSERT INTO plain (id, card, shop, amount) SELECT -i, i, 1000 + i % 1000, 1 FROM generate_series(20000, 40000) i;
ALTER SYSTEM SET risk_alert.feature_memory = '2MB'});
drain($node);
$node->restart;
wait_for_logged($node, 'finished loading the windows of stream', 4);
is(sql(q{SELECT sum(memory) BETWEEN 1e6 AND 1.6e6, sum(evictions) FROM risk_alert.stat_features}),
	't|0', 'loading stops before it would evict a window');

$node->stop;
done_testing();
