# A payment that cannot wait in its row gets its review through a crash, passes once, and is covered only for its own terms.
# A life cycle is published with the rules, dumped, and never stops a subscription.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my ($east, $west) = my @nodes = new_cluster([qw(east west)],
	conf => "wal_level = logical\nmax_wal_senders = 4\nsearch_path = 'public, risk_alert'");

sub sql { my ($sql, $node) = @_; return one_line(($node // $east)->safe_psql('postgres', "SET client_min_messages = error; $sql")) }

sub transfer { my ($payer, $amount, $name) = @_; return "INSERT INTO transfers (payer, amount, name) VALUES ($payer, $amount, '$name')" }

# Returns the SQLSTATE of a statement, or "stored"
sub attempt
{
	my ($statement, $node, $database) = @_;
	my $errors = (($node // $east)->psql($database // 'postgres', "\\set VERBOSITY verbose\n$statement"))[2];
	return $errors =~ /ERROR:  (\w+)/ ? $1 : 'stored';
}

sub approve_all
{
	my ($node) = @_;

	drain($node // $east);
	return sql(q{SELECT approve_event(stream, event_key) FROM reviews WHERE state = 'waiting'}, $node);
}

my $table = 'CREATE TABLE transfers (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), payer int, amount int, name text,
	at timestamptz NOT NULL DEFAULT now()); CREATE INDEX ON transfers (payer, at)';
sql($table, $_) foreach @nodes;
sql(q{SELECT watch('transfers', 'at', amount => 'amount', scope => 'node');
SELECT set_lifecycle('transfers', paid => 'true');
SELECT create_limit('transfers', 'daily', 'payer', 'amount', '1 day', 5000);
SELECT create_rule('transfers', 'large', 'amount > 500', decision => 'review');
SELECT alter_stream('transfers', review_within => '1 hour', parties => '{"payer": "account"}');
SELECT publish_cluster('transfers')});

is(attempt(transfer(1, 900, 'Ann'), $west), 'RA003', 'a published life cycle holds a payment on another node');
is(approve_all($west) . attempt(transfer(1, 900, 'Ann'), $west), 'tstored', '  until it is approved');

# A stream over several nodes has one limit for all, and each node holds its own attempts
sql($table =~ s/transfers/spread/gr, $_) foreach @nodes;
sql(q{SELECT watch('spread', 'at', amount => 'amount', scope => 'cluster');
SELECT set_lifecycle('spread', paid => 'true');
SELECT create_limit('spread', 'daily', 'payer', 'amount', '1 day', 1000);
SELECT create_rule('spread', 'large', 'amount > 500', decision => 'review');
SELECT alter_stream('spread', review_within => '1 hour');
SELECT publish_cluster('spread')});
settle($_) foreach @nodes;
my ($large, $small) = map { transfer(1, $_, 'Ann') =~ s/transfers/spread/r } 900, 101;
is(attempt($large, $west), 'RA003', 'a stream over several nodes holds a payment');
is(approve_all($west) . attempt($large, $west), 'tstored', '  until it is approved');
is(attempt($small), 'RA001', '  and then counts it on the other node');

stop_worker($east);
is(attempt(transfer(2, 900, 'Ann')), 'RA003', 'a payment is held while the worker is away');
$east->stop('immediate');
$east->start;
wait_until($east, q{SELECT count(*) FROM reviews WHERE state = 'waiting' AND refused}, 1);
is(approve_all(), 't', '  and has its review after a crash');

is(attempt(q{SELECT ingest('transfers', jsonb_build_array(jsonb_build_object('id', gen_random_uuid(), 'payer', 9, 'amount', 5001)))}),
	'RA001', 'ingest() fails for a payment that is refused');

my ($first, $second) = map { session($east) } 1, 2;
answer($first, 'BEGIN; ' . transfer(2, 900, 'Ann') . '; ROLLBACK');
is(answer($first, 'BEGIN; ' . transfer(2, 900, 'Ann')), '', 'a retry that rolls back does not use up the approval');
begin($second, transfer(2, 900, 'Ann'));
wait_until($east, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}, 1);
answer($first, 'COMMIT');
like(outcome($second), qr/RA003/, 'of two concurrent retries, one passes');
$_->quit foreach $first, $second;
drain($east);
sql(q{SELECT deny_event(stream, event_key) FROM reviews WHERE state = 'waiting'});

sub load_list
{
	my @names = @_;
	my $rows = join('', map { "\n$_,Company,$names[$_],,,pa," } 0 .. $#names);

	return sql("BEGIN; SELECT add_sanctions_file('targets.simple.csv', 'id,schema,name,aliases,birth_date,countries,identifiers$rows');
		SELECT load_sanctions('opensanctions'); COMMIT");
}

load_list('NORTHWIND SHIPPING');
sql(q{SELECT create_sanctions_rules('transfers', 'name')});
my $waiting = q{SELECT rules FROM reviews WHERE state = 'waiting'};
attempt(transfer(3, 900, 'Mary Honest'));
approve_all();
is(attempt(transfer(3, 900, 'Northwind Shiping')), 'RA003', 'an approval does not cover a listed name');
drain($east);
like(sql($waiting), qr/sanctions/, '  which gets a review of its own');
is(attempt(transfer(3, 900, 'Mary Honest')), 'stored', '  and leaves the approval in force');
approve_all();

attempt(transfer(4, 900, 'Lazurflot Tanker'));
approve_all();
load_list('NORTHWIND SHIPPING', 'LAZURFLOT TANKERS');
is(attempt(transfer(4, 900, 'Lazurflot Tanker')), 'RA003', 'an approval does not cover a name that was listed later');
drain($east);
like(sql($waiting), qr/sanctions/, '  which gets a new review');
is(approve_all() . attempt(transfer(4, 900, 'Lazurflot Tanker')), 'tstored', '  whose approval lets it pass');

attempt(transfer(5, 900, 'Ann'), $west);
approve_all($west);
my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';
command_ok([ 'pg_dump', '-f', $dump, '-d', $west->connstr('postgres') ], 'a database with a life cycle is dumped');
sql('CREATE DATABASE restored', $west);
$west->safe_psql('restored', slurp_file($dump));
is(join(' ', map { attempt(transfer(5, 900, 'Ann'), $west, 'restored') } 1, 2), 'stored RA003', '  with its approvals');

# The worker lags, and an analyst gives a verdict in a transaction that stays open
sql(q{CREATE TABLE payouts (id int PRIMARY KEY, amount int, status text, decision text, at timestamptz);
SELECT watch('payouts', 'at', amount => 'amount'), create_rule('payouts', 'large', 'amount > 500', decision => 'review');
SELECT add_screen('payouts', decision_column => 'decision'), set_lifecycle('payouts', $$status = 'draft'$$, $$status = 'sent'$$);
INSERT INTO payouts VALUES (1, 900, 'draft'), (2, 900, 'draft')});
drain($east);
my @workers = split ' ', sql(q{SELECT pid FROM pg_stat_activity WHERE backend_type LIKE 'risk_alert worker%' AND datname = 'postgres'});
kill 'STOP', @workers;
sql(q{UPDATE payouts SET status = 'new' WHERE id = 1});
my $analyst = session($east);
answer($analyst, q{BEGIN; SELECT approve_event('payouts', '1', 'early')});
kill 'CONT', @workers;
sql(q{UPDATE payouts SET status = 'new' WHERE id = 2});
ok(wait_until($east, q{SELECT count(alert_id) = 2 FROM reviews WHERE stream = 'payouts'}), 'the worker does not wait for a verdict');
answer($analyst, 'COMMIT');
ok(wait_until($east, q{SELECT note = 'early' AND rules = '{large}' FROM reviews WHERE (stream, event_key) = ('payouts', '1')}),
	"  which then reaches the payment's alert");
is(sql(q{SELECT count(*) FROM alerts WHERE stream = 'payouts'}), 2, '  and raises no other');

sql('CREATE DATABASE source', $west);
$west->safe_psql('source', "$table; CREATE PUBLICATION transfers FOR TABLE transfers");
sql(qq{ALTER TABLE transfers ENABLE ALWAYS TRIGGER risk_alert_capture, ENABLE ALWAYS TRIGGER risk_alert_screen;
CREATE SUBSCRIPTION transfers CONNECTION '@{[ $west->connstr ]} dbname=source' PUBLICATION transfers WITH (copy_data = false)});
$west->safe_psql('source', transfer(6, 9000, 'Ann'));
ok(wait_until($east, q{SELECT rules @> '{daily,large}' FROM alert_events e JOIN transfers t ON t.id::text = e.event_key WHERE payer = 6}),
	'a replicated payment is stored and alerted');

done_testing();
