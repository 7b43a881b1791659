# Screens and the worker read no window that they can do without, and limits and alerts hold all the same.
# Reads are counted by PostgreSQL's statistics of indexes.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('reads', conf => q{autovacuum = off
wal_level = logical
max_wal_senders = 4
risk_alert.feature_memory = '2MB'
risk_alert.window_check_interval = 0});

sub sql
{
	my ($sql) = @_;
	return one_line($node->safe_psql('postgres', "SET client_min_messages = error; $sql"));
}

# Returns the SQLSTATE of a statement
sub state_of
{
	my ($sql) = @_;
	return one_line(($node->psql('postgres', "$sql;\n\\echo :SQLSTATE", on_error_stop => 0))[1]);
}

# Returns how often some indexes are scanned by a statement, after another has loaded the rules
sub scans
{
	my ($first, $statement, @indexes) = @_;
	my $count = join(', ', map { "pg_stat_get_xact_numscans('$_'::regclass) AS $_" } @indexes);

	return sql("BEGIN; $first; SELECT $count \\gset before_\n$statement;\nSELECT "
		  . join(', ', map { "$_ - :before_$_" } @indexes) . " FROM (SELECT $count) n; ROLLBACK");
}

sub pay
{
	my ($table, $card, $amount) = @_;
	return "INSERT INTO $table (card, amount) VALUES ('$card', $amount)";
}

sub await_loading
{
	my ($table, $from) = @_;

	$node->wait_for_log(qr/finished loading the windows of stream "$table"/, $from);
	state_of('BEGIN;' . pay($table, 'first', 1) . '; ROLLBACK');
	return drain($node);
}


# Old rows follow the recent ones in the table, so only the index leads to the cards r1 to r50
my $columns = 'id serial, card text COLLATE "C", amount int, at timestamptz DEFAULT now(), PRIMARY KEY (id, at)';
sql(qq{CREATE TABLE plain ($columns);
CREATE TABLE parted ($columns) PARTITION BY RANGE (at);
CREATE TABLE parted_old PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (now() - interval '30 days');
CREATE TABLE parted_new PARTITION OF parted FOR VALUES FROM (now() - interval '30 days') TO (MAXVALUE);
CREATE INDEX plain_card ON plain (card, at);
CREATE INDEX old_card ON parted_old (card DESC, at);
CREATE INDEX parted_card ON parted_new (card DESC, at);
CREATE INDEX ON parted (card DESC, at)});
foreach my $table (qw(plain parted))
{
	my $from = -s $node->logfile;

	sql(qq{INSERT INTO $table (card, amount, at) SELECT 'r' || i, 900, now() - interval '1 hour' FROM generate_series(1, 50) i;
INSERT INTO $table (card, amount, at) SELECT 'r' || i % 3000, 900, now() - i * interval '5 min' - interval '2 days'
  FROM generate_series(1, 12000) i;
ANALYZE $table;
SELECT risk_alert.watch('$table', 'at');
SELECT risk_alert.create_limit('$table', 'daily', 'card', 'amount', '1 day', 1000)});
	await_loading($table, $from);

	is(scans(pay($table, 'first', 1), pay($table, 'new', 1) . ';' . pay($table, 'r2999', 1000), "${table}_card"),
		0, "$table: a new card, and one with only old payments, read no window");
	is(join('', map { state_of(pay($table, "r$_", 101)) } 1 .. 50), 'RA001' x 50, '  all recent cards are counted');

	my $before = sql("SELECT rebuilds FROM risk_alert.stat_features WHERE stream = '$table'");
	is(state_of(pay($table, 'new', 600)) . state_of(pay($table, 'new', 401)), '00000RA001', '  a new card has its limit');
	drain($node);
	is(state_of(pay($table, 'new', 401)) . state_of(pay($table, 'new', 400)), 'RA00100000', '  also from the cache');
	is(sql("SELECT rebuilds FROM risk_alert.stat_features WHERE stream = '$table'"), $before, '  which nobody has read');
}

my $other = session($node);
answer($other, 'BEGIN;' . pay('plain', 'both', 600));
is(state_of(pay('plain', 'both', 600)), 'RA001', 'concurrent first payments see each other');
answer($other, 'COMMIT');

sql(q{UPDATE plain SET at = now() WHERE card = 'r2000' AND id = (SELECT max(id) FROM plain WHERE card = 'r2000')});
drain($node);
is(state_of(pay('plain', 'r2000', 101)), 'RA001', 'an old row that is moved into the window counts');
sql(q{INSERT INTO plain (card, amount, at) VALUES ('r2001', 1, now() - interval '20 hours'), ('r2001', 900, now())});
drain($node);
is(state_of(pay('plain', 'r2001', 100)), 'RA001', 'so do a late row and the next one in its batch');
is(state_of(q{INSERT INTO plain (card, amount, at) SELECT card, 101, at + interval '1 s' FROM plain WHERE card = 'r2002' LIMIT 1}),
	'RA001', 'a backdated payment counts the old rows');

my $rows = q{INSERT INTO plain (card, amount) SELECT 'bulk' || i % 5, 100 FROM generate_series(1, 30) i};
is(scans(pay('plain', 'first', 1), $rows, qw(plain_pkey plain_card)), '0|0', 'a statement does not read its own rows');
is(state_of("$rows, generate_series(1, 2)"), 'RA001', '  but counts them');
is(state_of("INSERT INTO plain SELECT 1, 'dup', 600, at FROM plain WHERE id = 1 UNION ALL SELECT 0, 'dup', 600, now()
	ON CONFLICT DO NOTHING"), '00000', '  unless ON CONFLICT has skipped them');

sql(q{CREATE FUNCTION add_fee() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN INSERT INTO plain (card, amount) VALUES (NEW.card, 100); RETURN NEW; END $$;
CREATE TRIGGER z_fee BEFORE INSERT ON plain FOR EACH ROW WHEN (NEW.amount > 100) EXECUTE FUNCTION add_fee()});
is(state_of(pay('plain', 'fee', 901)), 'RA001', 'a payment counts the fee that a later trigger inserts');
is(state_of(pay('plain', 'fee', 401) . ", ('fee', 400)"), 'RA001', '  also among several rows');
is(state_of(pay('plain', 'fee', 400) . ", ('fee', 400)"), '00000', '  and passes if both fit');
sql('DROP TRIGGER z_fee ON plain');

# A subscription's rows pass no trigger
sql("CREATE DATABASE origin");
$node->safe_psql('origin', qq{CREATE TABLE plain ($columns);
INSERT INTO plain VALUES (-1, 'copied', 600), (-2, 'other', 1);
CREATE PUBLICATION plain FOR TABLE plain});
$node->safe_psql('origin', "SELECT pg_create_logical_replication_slot('plain', 'pgoutput')");
sql("CREATE SUBSCRIPTION plain CONNECTION '" . $node->connstr('origin') =~ s/'//gr . "' PUBLICATION plain WITH (create_slot = false)");
wait_until($node, 'SELECT count(*) = 2 FROM plain WHERE id < 0');
is(state_of(pay('plain', 'copied', 401)), 'RA001', 'rows that a subscription has copied count');
state_of(pay('plain', 'copied', 1));
drain($node);
$node->safe_psql('origin', "INSERT INTO plain VALUES (-3, 'copied', 300)");
wait_until($node, 'SELECT count(*) = 3 FROM plain WHERE id < 0');
is(state_of(pay('plain', 'copied', 100)), 'RA001', '  and so do later ones');
sql('DROP SUBSCRIPTION plain');


# More cards than the cache holds
sql("INSERT INTO plain (card, amount) SELECT 'many$_-' || i, 900 FROM generate_series(1, 2000) i;
	SELECT risk_alert.drain('1 min')") foreach 1 .. 8;
cmp_ok(sql(q{SELECT evictions FROM risk_alert.stat_features WHERE stream = 'plain'}), '>', 0, 'windows are evicted');
is(sql(q{CREATE FUNCTION passes(card text) RETURNS bool LANGUAGE plpgsql AS $$
	BEGIN INSERT INTO plain (card, amount) VALUES (card, 101); RETURN true;
	EXCEPTION WHEN SQLSTATE 'RA001' THEN RETURN false; END $$;
	SELECT count(*) FILTER (WHERE passes('many' || i % 8 + 1 || '-' || i)) FROM generate_series(1, 2000, 7) i}),
	0, '  and their cards stay at the limit');

# Those rows have taken memory until the worker had them, which small batches fill again.
# Each card pays twice, so that it is loaded however full the cache is.
sql(join(';', map { "INSERT INTO plain (card, amount) SELECT 'more$_-' || i, 1 FROM generate_series(1, 100) i;
	SELECT risk_alert.drain('1 min')" } map { ($_, $_) } 1 .. 50));
my $is_read = sub { drain($node); scans(pay('plain', 'first', 1), pay('plain', $_[0], 1), 'plain_card') > 0 };
sql(pay('plain', 'twice', 1));
ok($is_read->('twice'), 'a full cache does not take a card at its first payment');
sql(pay('plain', 'twice', 1));
ok(!$is_read->('twice'), '  but at its second');


# The worker reads a window only if a screen may have missed a change of it
sql('ALTER SYSTEM SET risk_alert.warm_cache = off; SELECT pg_reload_conf()');
wait_until($node, "SELECT NOT current_setting('risk_alert.warm_cache')::bool");
sql(q{CREATE TABLE marked (id serial PRIMARY KEY, card text, amount int, at timestamptz DEFAULT now(), score int);
CREATE INDEX marked_card ON marked (card, at);
SELECT risk_alert.watch('marked', 'at', suppress => '0');
SELECT risk_alert.create_feature('marked', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('marked', 'much', 'spent > 1000', 60);
SELECT risk_alert.add_screen('marked', 'score', on_deny => 'mark', concurrency => 'committed', updates => false)});
sql(pay('marked', 'first', 1) . "; SELECT risk_alert.drain('1 min')") foreach 1 .. 2;

sub alerted
{
	drain($node);
	return sql("SELECT count(*) FROM risk_alert.alerts WHERE stream = 'marked' AND entity = 'card=$_[0]'");
}

my $cached = q{SELECT entities FROM risk_alert.stat_features WHERE stream = 'marked'};
my $entities = sql($cached);
my $long = session($node);
answer($long, 'BEGIN; SELECT pg_current_xact_id()');
sql(join(';', map { pay('marked', "alone$_", 1) } 1 .. 20));
drain($node);
is(sql($cached), $entities, 'the worker reads no window of undisturbed payments, also beside a long transaction');

# The later payment is scored, stored and even committed before the earlier one has done anything
my $worker = stop_worker($node);
answer($other, 'BEGIN');
sql(pay('marked', 'late', 600));
answer($other, pay('marked', 'late', 600) . '; COMMIT');
kill('CONT', $worker);
is(alerted('late'), 2, 'a payment that a later one has overtaken is counted for that one too');
answer($long, 'COMMIT');

answer($other, 'BEGIN;' . pay('marked', 'open', 600));
answer($long, 'BEGIN;' . pay('marked', 'open', 600));
answer($other, 'COMMIT');
drain($node);
answer($long, 'COMMIT');
is(alerted('open'), 1, 'so is one that an earlier batch has processed since the screen');

$worker = stop_worker($node);
sql(pay('marked', 'raised', 10) . "; UPDATE marked SET amount = 2000 WHERE card = 'raised'");
sql(pay('marked', 'moved', 600) . ';' . pay('marked', 'from', 600) . "; UPDATE marked SET card = 'moved' WHERE card = 'from'");
kill('CONT', $worker);
is(alerted('raised') . alerted('moved'), '11', 'and a payment whose own amount or card has changed');

sql(q{SELECT risk_alert.create_rule('marked', 'far_too_much', 'spent > 5000', 80);
SELECT risk_alert.alter_rule('marked', 'much', condition => 'false')});
drain($node);
my $dated = q{INSERT INTO marked (card, amount, at) VALUES ('ahead', %d, now() + interval '%d hours')};
sql(sprintf($dated, 1, 40));
answer($other, 'BEGIN;' . sprintf($dated, 3000, 0));
sql(sprintf($dated, 3000, 1) . ';' . sprintf($dated, -3000, 2));
drain($node);
answer($other, 'COMMIT');
is(alerted('ahead'), 1, 'a refund, or a row that is dated ahead, does not hide what two payments exceed');
$_->quit foreach $other, $long;

sql(q{CREATE TABLE rates (currency text PRIMARY KEY, usd int);
INSERT INTO rates VALUES ('EUR', 1), ('USD', 1);
CREATE TABLE priced (id serial PRIMARY KEY, card text, currency text, amount int, at timestamptz DEFAULT now(), score int);
CREATE INDEX ON priced (card, at);
CREATE INDEX ON priced (currency);
SELECT risk_alert.watch('priced', 'at', suppress => '0');
SELECT risk_alert.create_reference('priced', 'fx', 'rates', 'fx.currency = event.currency');
SELECT risk_alert.create_feature('priced', 'spent', 'card', 'sum(amount * fx.usd)', '1 day');
SELECT risk_alert.create_rule('priced', 'much', 'spent > 1000', 60);
SELECT risk_alert.add_screen('priced', 'score', on_deny => 'mark', concurrency => 'committed', updates => false)});
my $priced = 'INSERT INTO priced (card, currency, amount) VALUES';
sql("$priced ('first', 'USD', 1); SELECT risk_alert.drain('1 min')") foreach 1 .. 3;
$worker = stop_worker($node);
sql("$priced ('rate', 'EUR', 400); $priced ('rate', 'USD', 400); UPDATE rates SET usd = 2 WHERE currency = 'EUR'");
kill('CONT', $worker);
drain($node);
is(sql(q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'priced'}),
	1, 'and a payment whose window has changed with a reference');


# Ranges that are not nested are found in a B-tree.  Those from 100 to 200 overlap their neighbours.
sql(q{CREATE TABLE nets (low int PRIMARY KEY, high int, tag int);
INSERT INTO nets SELECT 10 * i, CASE WHEN i = 7 THEN NULL WHEN i BETWEEN 10 AND 19 THEN 10 * i + 12 ELSE 10 * i + 5 END, i % 40
  FROM generate_series(1, 30000) i;
CREATE INDEX nets_span ON nets USING gist (risk_alert.reference_span(low, high));
CREATE TABLE visits (id serial PRIMARY KEY, ip int, at timestamptz DEFAULT now(), score int);
ANALYZE nets;
SELECT risk_alert.watch('visits', 'at');
SELECT risk_alert.create_reference('visits', 'net', 'nets', 'event.ip BETWEEN net.low AND net.high');
SELECT risk_alert.create_rule('visits', 'bit' || b, format('net.tag & %s <> 0', 1 << b), 1 << b) FROM generate_series(0, 5) b;
SELECT risk_alert.add_screen('visits', 'score', on_deny => 'mark', concurrency => 'committed', updates => false)});
my $visit = 'INSERT INTO visits (ip) VALUES (5003)';
my $wrong = q{WITH v AS (INSERT INTO visits (ip) SELECT generate_series(0, 400) RETURNING *)
	SELECT count(*) FROM v WHERE score <> COALESCE((SELECT tag FROM nets WHERE ip BETWEEN low AND high ORDER BY low LIMIT 1), 0)};

wait_for { scans($visit, $visit, qw(nets_pkey nets_span)) eq '1|0' } 'a lookup to use the B-tree';
is(sql($wrong), 0, 'the B-tree finds the same ranges as SQL');
sql('INSERT INTO nets VALUES (221, 333, 33)');
is(scans($visit, $visit, qw(nets_pkey nets_span)), '0|1', 'after a change, lookups use GiST');
is(sql($wrong), 0, '  and find a range that contains others');
sql(q{SELECT risk_alert.create_rule('visits', 'none', 'ip < 0', 1)});
settle($node);
is(sql($wrong), 0, '  also once the table has been checked again');

$node->stop;
done_testing();
