# A rule or feature that cannot be evaluated for a reason other than its data is evaluated later, and
# a rewrite or detach neither hides rows nor leaves them in a window.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use StopPoint;
use Test::More;

my $node = new_node('not_now', conf => "max_prepared_transactions = 5\nrisk_alert.rule_timeout = 0\nrisk_alert.warm_cache = off");
my ($session, $dba) = map { session($node) } 1 .. 2;

sub sql { my ($sql) = @_; return $session->query_safe($sql) }
sub alerted
{
	my ($stream, $rule) = @_;
	return qq{SELECT string_agg(event_key, ' ' ORDER BY event_key) FROM risk_alert.alert_events
		WHERE stream = '$stream' AND '$rule' = ANY (rules)};
}
sub alerts { my @names = @_; drain($node); return sql(alerted(@names)) }
sub cause { my ($stream, $name) = @_; return "SELECT cause FROM risk_alert.protection_causes WHERE (stream, name) = ('$stream', '$name')" }

sub stream
{
	my ($table, $more) = @_;
	return sql(qq{
CREATE TABLE $table (id int PRIMARY KEY, card int DEFAULT 1, shop int DEFAULT 1, amount int DEFAULT 1, note text, spare int,
	at timestamptz DEFAULT now());
CREATE INDEX ON $table (card, at);
GRANT SELECT ON $table TO author;
SELECT risk_alert.watch('$table', 'at', suppress => '0');
$more});
}

sql(q{
SET client_min_messages = error;
CREATE ROLE author IN ROLE risk_alert_admin;
CREATE TABLE shops (shop int PRIMARY KEY, blocked bool, rate int);
INSERT INTO shops SELECT g, g = 1, 1 FROM generate_series(1, 20000) g;
ANALYZE shops;
GRANT SELECT ON shops TO author;
CREATE FUNCTION is_blocked(int) RETURNS bool STABLE LANGUAGE plpgsql AS 'BEGIN RETURN blocked FROM public.shops WHERE shop = $1; END';
CREATE FUNCTION rate(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN rate FROM public.shops WHERE shop = $1; END'});

stream('by_reference', q{
SELECT risk_alert.create_reference('by_reference', 'ref', 'shops', 'ref.shop = event.shop');
SELECT risk_alert.create_rule('by_reference', 'blocked', 'ref.blocked')});
stream('by_function', q{SET ROLE author;
SELECT risk_alert.create_rule('by_function', 'blocked', 'public.is_blocked(shop)'), risk_alert.create_rule('by_function', 'large', 'amount > 9');
RESET ROLE});
stream('by_timer', q{SELECT risk_alert.create_rule('by_timer', 'blocked', 'public.is_blocked(shop)', wait => '1 s')});
stream('limited', q{SELECT risk_alert.create_limit('limited', 'daily', 'card', 'amount * public.rate(shop)', '1 day', 1000);
INSERT INTO limited (id, card, amount) VALUES (0, 2, 900)});
stream('caught', q{
CREATE FUNCTION careless(int) RETURNS bool STABLE LANGUAGE plpgsql AS
	'BEGIN RETURN public.is_blocked($1); EXCEPTION WHEN OTHERS THEN RETURN false; END';
SELECT risk_alert.create_rule('caught', 'blocked', 'public.careless(shop)')});
stream('guessed', q{
CREATE FUNCTION rate_or_0(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
	'BEGIN RETURN public.rate($1); EXCEPTION WHEN OTHERS THEN RETURN 0; END';
SELECT risk_alert.create_limit('guessed', 'daily', 'card', 'amount * public.rate_or_0(shop)', '1 day', 1000)});
stream('apart', q{SELECT risk_alert.create_rule('apart', 'late', 'true', wait => '2 s')});

# REINDEX locks only the index against readers
{
	sql("INSERT INTO limited (id) VALUES ($_); SELECT risk_alert.drain()") foreach 1 .. 3;
	my $worker = stop_worker($node);
	sql('INSERT INTO limited (id, amount) VALUES (4, 900)');
	$dba->query_safe('BEGIN; REINDEX TABLE shops');
	sql("INSERT INTO $_ (id) VALUES (1)") foreach qw(by_reference by_function by_timer caught apart);
	kill('CONT', $worker);

	my $timeout = 'canceling statement due to lock timeout';
	my %reasons = (by_reference => 'index "shops_pkey" is locked', by_function => qq{rule "blocked": $timeout},
		by_timer => qq{rule "blocked": $timeout}, limited => qq{feature "daily": $timeout},
		caught => 'rule "blocked": a function has caught a lock timeout');
	ok(wait_until($node, cause($_, 'backlog'), "events wait to be scored: $reasons{$_}"), "$_: protection says what it waits for")
		foreach sort keys %reasons;
	ok(wait_until($node, alerted('apart', 'late'), 1), "another stream's events and timers go on");
	like(answer($session, q{BEGIN; SET LOCAL lock_timeout = 1; SELECT risk_alert.rescan('by_function', as_of => now())}),
		qr/ERROR:  55P03/, 'rescan(), which compares customers with sanctions lists, fails instead of finding nothing');
	like(answer($session, 'ROLLBACK; BEGIN; SET LOCAL lock_timeout = 1; UPDATE limited SET card = 1 WHERE id = 0'), qr/RA001/,
		'an UPDATE whose amount cannot be computed does not pass a limit');
	like(answer($session, 'ROLLBACK; BEGIN; SET LOCAL lock_timeout = 1; INSERT INTO guessed (id, amount) VALUES (1, 5000)'),
		qr/RA001/, '  nor does a payment whose function catches the lock timeout');
	answer($session, 'ROLLBACK');
	$dba->query_safe('COMMIT');

	is(alerts($_, 'blocked'), 1, "$_: the alert comes afterwards") foreach qw(by_reference by_function by_timer caught);
	like(answer($session, 'INSERT INTO limited (id, amount) VALUES (5, 98)'), qr/RA001/, 'the cached window has the amount');
	is(answer($session, 'INSERT INTO limited (id, amount) VALUES (5, 97)'), '', '  and has it once');
	is(sql('SELECT count(*) FROM risk_alert.failed_evaluations'), 0, 'no evaluation counts as failed');
}

# What may last does not hold up the other rules
my $id = 1;
foreach my $case (
	[ 'REVOKE SELECT ON shops FROM author', 'GRANT SELECT ON shops TO author' ],
	[ 'ALTER TABLE shops RENAME TO stores', 'ALTER TABLE stores RENAME TO shops' ],
	[ 'REVOKE ALL ON FUNCTION is_blocked FROM PUBLIC', 'GRANT ALL ON FUNCTION is_blocked TO PUBLIC' ])
{
	my ($break, $mend) = @$case;
	my ($small, $large) = ($id + 1, $id + 2);

	$id += 2;
	drain($node);
	sql("$break; INSERT INTO by_function (id, shop, amount) VALUES ($small, 1, 1), ($large, 1, 10), (-$id, 2, 1)");
	like(alerts('by_function', 'large'), qr/$large$/, "$break: the other rule raises its alert");
	like(sql(cause('by_function', 'rule')), qr/blocked/, '  protection names the rule');
	sql($mend);
	is(alerts('by_function', 'blocked'), join(' ', 1 .. $id), '  which catches up when it works again');
}
is(sql(q{SELECT fired, (SELECT count(*) FROM risk_alert.timer) FROM risk_alert.stat_rules WHERE rule = 'large'}), '3|0',
	'the other rule has counted each event once, and nothing is left to do');

# Two rules that raise an alert only together fail in turn
stream('together', q{
CREATE TABLE outages (service text);
CREATE FUNCTION service(text) RETURNS bool STABLE LANGUAGE plpgsql AS $$
BEGIN
	IF EXISTS (SELECT FROM public.outages WHERE service = $1) THEN RAISE external_routine_exception; END IF;
	RETURN true;
END $$;
SELECT risk_alert.create_rule('together', s, format('public.service(%L || note)', s), 30) FROM unnest('{a,b}'::text[]) s;
INSERT INTO outages VALUES ('a');
INSERT INTO together (id, note) VALUES (1, '')});
is(alerts('together', 'a'), '', 'an exception of a procedural language leaves a rule for later');
sql(q{UPDATE outages SET service = 'b'});
wait_until($node, q{SELECT risk_alert.drain() AND fired = 1 FROM risk_alert.stat_rules WHERE (stream, rule) = ('together', 'a')});
sql('DELETE FROM outages');
is((wait_for { alerts('together', 'a') } 'an alert'), 1, '  and so does one while another rule catches up');

stream('unscreened', q{SET ROLE author;
SELECT risk_alert.create_limit('unscreened', 'daily', 'card', 'amount', '1 day', 'public.rate(shop)'::text, status => 'shadow');
RESET ROLE;
SELECT risk_alert.alter_rule('unscreened', 'daily', status => 'active');
ALTER TABLE unscreened DISABLE TRIGGER risk_alert_screen;
REVOKE SELECT ON shops FROM author;
INSERT INTO unscreened (id, amount) VALUES (1, 2);
SELECT risk_alert.drain();
GRANT SELECT ON shops TO author});
is(alerts('unscreened', 'daily'), 1, 'a limit catches up on a row that no screen has checked');

stream('in_turn', q{
CREATE FUNCTION has_table(text) RETURNS bool STABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1::regclass IS NOT NULL; END';
SELECT risk_alert.create_rule('in_turn', 'any', 'public.has_table(note)');
INSERT INTO in_turn (id, note) VALUES (1, 'never'), (2, 'public.later');
SELECT risk_alert.drain();
CREATE TABLE later ()});
is((wait_for { alerts('in_turn', 'any') } 'an alert'), 2,
	'an event that keeps failing does not hold up those behind it');

stream('renamed', q{
CREATE TEXT SEARCH CONFIGURATION words (COPY = simple);
CREATE FUNCTION weight(text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN length(to_tsvector($1::regconfig, 'x')); END$$;
ALTER TABLE renamed ALTER note SET DEFAULT 'public.words';
SELECT risk_alert.create_limit('renamed', 'daily', 'card', 'amount * public.weight(note)', '1 day', 1000)});
{
	sql("INSERT INTO renamed (id) VALUES ($_); SELECT risk_alert.drain()") foreach 1 .. 3;
	my $worker = stop_worker($node);
	sql('INSERT INTO renamed (id, amount) VALUES (4, 900); ALTER TEXT SEARCH CONFIGURATION words RENAME TO terms');
	kill('CONT', $worker);
	$node->wait_for_log(qr/"public.words" does not exist/);
	is(sql(q{SELECT risk_alert.drain('1 s')}), 'f', 'events wait for an object that a feature lacks');
	sql('ALTER TEXT SEARCH CONFIGURATION terms RENAME TO words; SELECT risk_alert.drain()');
	like(answer($session, 'INSERT INTO renamed (id, amount) VALUES (5, 98)'), qr/RA001/, '  and then count for the limit');
	is(answer($session, 'INSERT INTO renamed (id, amount) VALUES (5, 97)'), '', '  once');
}

{
	my $loader = session($node);

	$loader->query_safe('SET session_replication_role = replica; BEGIN; INSERT INTO apart (id) VALUES (99)');
	$dba->query_safe('BEGIN; SET LOCAL client_min_messages = error; LOCK risk_alert.stream');
	begin($loader, 'COMMIT');
	wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^COMMIT' AND wait_event = 'relation'}, 1);
	$dba->query_safe('COMMIT');
	outcome($loader);
	$loader->quit;
	drain($node);
	like(sql(cause('apart', 'missed_rows')), qr/without being scored/, 'a lock on our configuration hides no row that skips the triggers');
}

# A payer's values must not hold up a stream, whatever their SQLSTATE
stream('poisoned', q{
CREATE FUNCTION picky(text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
	IF $1 = 'raise' THEN RAISE 'bad' USING ERRCODE = 'ZX123'; END IF;
	RETURN numnode($1::tsquery);
END $$;
SELECT risk_alert.create_feature('poisoned', 'words', 'card', 'sum(public.picky(note))', '1 day');
SELECT risk_alert.create_rule('poisoned', 'any', 'words > 0');
INSERT INTO poisoned (id, card, note) VALUES (1, 1, 'raise'), (2, 2, 'a & & b'), (3, 3, 'fine')});
is(alerts('poisoned', 'any'), 3, 'errors of the data concern only their events');

# A cancel hits the evaluation of a rule
stream('cancelled', q{
CREATE SEQUENCE calls;
CREATE FUNCTION cancels_once(int) RETURNS bool STABLE LANGUAGE plpgsql AS $$
BEGIN
	PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(60) WHERE nextval('public.calls') = 1;
	RETURN true;
END $$;
SELECT risk_alert.create_rule('cancelled', 'any', 'public.cancels_once(id)');
INSERT INTO cancelled (id) VALUES (1)});
is(alerts('cancelled', 'any') . '|' . sql('SELECT last_value FROM calls'), '1|2', 'a cancelled evaluation is repeated');

# The table is rewritten between the worker's snapshot and its lock
{
	stream('rewritten', q{SELECT risk_alert.create_rule('rewritten', 'any', 'true', wait => '1 hour'); SELECT risk_alert.drain()});
	my $stop = StopPoint->new($node, 'batch_chosen');

	sql(q{INSERT INTO rewritten (id, at) VALUES (1, now() - interval '2 hours')});
	$stop->await;
	sql('ALTER TABLE rewritten ALTER spare TYPE bigint');
	$stop->release;
	is(alerts('rewritten', 'any'), 1, 'a rewrite does not make the row of a timer look deleted');
}

# Leave a partition in the state "detach pending"
sub interrupt_detach
{
	my ($table, $partition) = @_;

	sql("BEGIN; LOCK $table IN ACCESS SHARE MODE; PREPARE TRANSACTION 'report'");
	begin($dba, "ALTER TABLE $table DETACH PARTITION $partition CONCURRENTLY");
	wait_until($node, "SELECT inhdetachpending FROM pg_inherits WHERE inhrelid = '$partition'::regclass");
	sql(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query ~ '^ALTER TABLE .* CONCURRENTLY'});
	like(outcome($dba), qr/57014/, 'DETACH CONCURRENTLY is interrupted');
	sql(q{COMMIT PREPARED 'report'});
	return;
}

sql(q{
CREATE TABLE parted (id serial, card int, amount int, at timestamptz DEFAULT now(), PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE parted_old PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (now() - interval '1 day');
CREATE TABLE parted_new PARTITION OF parted FOR VALUES FROM (now() - interval '1 hour') TO (MAXVALUE);
CREATE INDEX ON parted (card, at);
INSERT INTO parted (card, amount, at) SELECT g, 900, now() - interval '2 days' FROM generate_series(1, 2) g;
SELECT risk_alert.watch('parted', 'at');
SELECT risk_alert.create_limit('parted', 'monthly', 'card', 'amount', '30 days', 1000);
INSERT INTO parted (card, amount) VALUES (3, 1)});
drain($node);
$dba->query_safe('BEGIN; ALTER TABLE parted_old SET UNLOGGED');
begin($session, 'INSERT INTO parted (card, amount) VALUES (2, 200)');
wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation' AND query ~ '^INSERT'}, 1);
$dba->query_safe('COMMIT');
like(outcome($session), qr/RA001/, 'a payment that has waited for the rewrite of a partition counts its rows');

answer($session, 'INSERT INTO parted (card, amount) VALUES (1, 1); SELECT risk_alert.drain()') foreach 1 .. 3;
interrupt_detach('parted', 'parted_old');
is(answer($session, 'INSERT INTO parted (card, amount) VALUES (1, 997)'), '', "  and the partition's rows no longer count");
like(answer($session, 'INSERT INTO parted (card, amount) VALUES (1, 1)'), qr/RA001/, '  but the others do');

# Return a shop's count in its cached window, and in the table
sub busy
{
	my ($shop) = @_;
	return sql(qq{SET client_min_messages = warning;
		SELECT value, expected FROM risk_alert.check_feature('sales', 'busy', all_compared => true)
		WHERE entity = 'shop=$shop'});
}

# The worker reaches a row's event only after the row's partition has begun to leave
answer($session, q{
CREATE TABLE sales (id serial, shop int, at timestamptz DEFAULT now(), PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE sales_new PARTITION OF sales FOR VALUES FROM (now() - interval '1 hour') TO (MAXVALUE);
CREATE INDEX ON sales (shop, at);
SELECT risk_alert.watch('sales', 'at');
SELECT risk_alert.create_feature('sales', 'busy', 'shop', 'count(*)', '1 day');
SELECT risk_alert.create_rule('sales', 'idle', 'busy < 1')});
foreach my $case ([ 1, 'dropped', 'DROP TABLE sales_old' ], [ 2, 'left as it is', 'SELECT' ])
{
	my ($shop, $fate, $statement) = @$case;

	sql(q{CREATE TABLE sales_old PARTITION OF sales FOR VALUES FROM (MINVALUE) TO (now() - interval '2 hours')});
	sql("INSERT INTO sales (shop) VALUES ($shop)");
	drain($node);
	my $worker = stop_worker($node);
	sql("INSERT INTO sales (shop, at) VALUES ($shop, now() - interval '5 hours')");
	interrupt_detach('sales', 'sales_old');
	sql($statement);
	sql("INSERT INTO sales (shop) VALUES ($shop)");
	kill('CONT', $worker);
	drain($node);
	is(busy($shop), '2|2', "  and if the partition is $fate, its queued row is not in the window");
}

# The partition of a partition gets a row while its detach is pending
sql(q{
ALTER TABLE sales DETACH PARTITION sales_old FINALIZE;
CREATE TABLE sales_past PARTITION OF sales FOR VALUES FROM (MINVALUE) TO (now() - interval '2 hours')
	PARTITION BY RANGE (at);
ALTER TABLE sales_past ATTACH PARTITION sales_old FOR VALUES FROM (MINVALUE) TO (now() - interval '2 hours');
INSERT INTO sales_old (shop, at) VALUES (3, now() - interval '5 hours')});
interrupt_detach('sales_past', 'sales_old');
foreach my $row ([ 'sales', 0 ], [ 'sales_old', 5 ], [ 'sales', 0 ])
{
	sql("INSERT INTO $row->[0] (shop, at) VALUES (3, now() - interval '$row->[1] hours')");
	drain($node);
}
is(busy(3), '2|2', '  and a row that is then written into the partition is not in the window');

$_->quit foreach $session, $dba;
$node->stop;
done_testing();
