# The server keeps one index of a list of names, extends it after small changes, and builds it outside payments.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use StopPoint;
use Test::More;

my $node = new_node('main', conf => "dynamic_shared_memory_type = mmap\nautovacuum = off");

sub query { my ($sql) = @_; return $node->safe_psql('postgres', "SET search_path = public, risk_alert; $sql"); }

# The shared memory segments that are large enough for the index of the whole list
sub indexes { return join ' ', grep { -s > 1_500_000 } glob $node->data_dir . '/pg_dynshmem/mmap.*'; }

sub screen
{
	my ($table, $match) = @_;

	return query(qq{
CREATE TABLE $table (id serial PRIMARY KEY, name text, country text, at timestamptz DEFAULT now(), score int, decision text);
SELECT watch('$table', 'at');
SELECT create_reference('$table', 'hit', 'sanctions', '$match');
SELECT create_rule('$table', 'listed', 'hit.name IS NOT NULL', decision => 'deny');
SELECT add_screen('$table', 'score', 'decision', on_deny => 'mark', timeout => '1 min')});
}

my ($payer, $loader) = map { session($node) } 1 .. 2;

# Returns a payment's decision, and how many rows of the list it has scanned
sub pay
{
	my ($table, $name) = @_;
	my $scanned = q{(SELECT sum(seq_tup_read) FROM pg_stat_xact_user_tables WHERE relname ~ '^sanction(s_\d|ed_names)$')};

	return answer($payer, qq{BEGIN; SELECT $scanned AS scanned \\gset
INSERT INTO $table (name, country) VALUES ('$name', 'BB') RETURNING decision; SELECT $scanned - :scanned; ROLLBACK}) =~ s/\n/ /r;
}

sub add_names { my ($first, $last) = @_; return "INSERT INTO sanctions SELECT i, made_up(i), 'BB' FROM generate_series($first, $last) i"; }
sub listed { my ($entry) = @_; return query("SELECT made_up($entry)"); }

query(qq{
CREATE FUNCTION made_up(i int) RETURNS text
    RETURN translate(left(md5(i::text), 7) || ' ' || right(md5(i::text), 8), '0123456789', 'ghiklmnopr');
CREATE TABLE sanctions (entry int, name text, country text) PARTITION BY HASH (entry);
CREATE TABLE sanctions_0 PARTITION OF sanctions FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE sanctions_1 PARTITION OF sanctions FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON sanctions (entry);
@{[ add_names(1, 30_000) ]}});
screen('transfers', 'name_score(event.name, hit.name, 2) >= 0.7');
is(pay('transfers', listed(1)), 'deny 0', 'a payment finds a name by the index');
my $index = indexes();
like($index, qr/^\S+$/, '  which is one segment');

screen('customers', 'name_score(hit.name, event.name, 2) > 0.8 AND hit.country = event.country');
is(pay('customers', listed(2)), 'deny 0', 'the index serves further conditions');
is(indexes(), $index, '  and other references to the same names');
query(q{SELECT drop_rule('transfers', 'listed'); SELECT drop_reference('transfers', 'hit');
	ANALYZE; CREATE ROLE colleague; CREATE TEMP TABLE basket ()});
is(pay('customers', listed(3)) . indexes(), "deny 0$index", 'it outlasts its first reference, ANALYZE, a role and a temporary table');

# An older snapshot of the worker would keep VACUUM from removing the rows
my $deleter = query('BEGIN; DELETE FROM sanctions WHERE entry <= 1000; SELECT pg_current_xact_id(); COMMIT');
wait_until($node, "SELECT max(age(backend_xmin)) < age('$deleter'::xid) FROM pg_stat_activity");
query('VACUUM sanctions');
query(add_names(30_001, 31_500));
is(query(q{SELECT min(ctid) FROM sanctions WHERE entry > 30000}), '(0,1)', 'new names take the places of deleted ones');
is(pay('customers', listed($_)), 'deny 0', "  and name $_ is found") foreach 30_001, 30_002, 31_500, 1001, 30_000;
is(pay('customers', listed(1)), 'approve 0', '  but no deleted one');
query(add_names(32_001, 33_200));
is(pay('customers', listed($_)), 'deny 0', "after a second change, name $_ is found") foreach 30_001, 33_200;
is(indexes(), $index, 'neither change has rebuilt the index');

query(add_names(40_001, 50_000));
is(pay('customers', listed($_)), 'deny 0', "after a large change, name $_ is found") foreach 1001, 30_001, 50_000;
settle($node);
like(indexes() =~ s/\Q$index\E//r, qr/\S/, '  by a new index');

screen('payouts', 'name_score(event.name, hit.name, 2) >= 0.7');
settle($node);
my $builder = StopPoint->new($node, 'index_built');
answer($loader, "BEGIN; @{[ add_names(60_001, 62_000) ]}");
begin($loader, 'COMMIT');
$builder->await;
ok(wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^COMMIT' AND wait_event = 'Extension'}, 1),
	'a large load waits for the builder before it commits');
is(pay('payouts', listed(62_000)), 'approve 0', '  and payments go on meanwhile');
$builder->release;
outcome($loader);
is(pay('payouts', listed(62_000)), 'deny 0', '  and find its names afterwards');

query("BEGIN; TRUNCATE sanctions; @{[ add_names(70_001, 72_000) ]}; COMMIT");
is(pay('customers', listed(72_000)), 'deny 0', 'a load that has locked the list commits without its index');

query(q{
CREATE FUNCTION load(n int) RETURNS void LANGUAGE sql AS $$
    SELECT add_sanctions_file('targets.simple.csv', convert_to(E'id,schema,name,aliases,birth_date,countries,identifiers\n'
               || string_agg(format(E'%s,Person,%s,,,,\n', i, made_up(i)), ''), 'UTF8')) FROM generate_series(1, n) i;
    SELECT load_sanctions('opensanctions')
$$;
SELECT load(10);
CREATE TABLE wires (LIKE payouts INCLUDING ALL);
SELECT watch('wires', 'at');
SELECT create_sanctions_rules('wires', 'name');
SELECT add_screen('wires', 'score', 'decision', on_deny => 'mark', timeout => '1 min')});
pay('wires', 'Anna Berg');
query(q{ALTER SYSTEM SET risk_alert.reference_memory = '400kB'; SELECT pg_reload_conf()});
wait_until($node, 'SHOW risk_alert.reference_memory', '400kB');
my $refusal;
foreach (1 .. 3)
{
	$refusal = ($node->psql('postgres', 'SET search_path = public, risk_alert; SELECT load(5000)'))[2];
	like($refusal, qr/ERROR: .* no longer fits in memory/, 'a sanctions list that would lose its index is refused');
}
is(pay('wires', listed(10)), 'deny 0', '  and the former index still serves');
like(($node->psql('postgres', add_names(80_001, 90_000)))[2], qr/WARNING: .* no longer fits/, "a user's table gets a warning");
query(($refusal =~ /HINT: +(.*)/)[0] . "\n; ALTER SYSTEM RESET risk_alert.reference_memory; SELECT pg_reload_conf()");
wait_until($node, q{SELECT current_setting('risk_alert.reference_memory') <> '400kB'});
query('SELECT load(5000)');
is(pay('wires', listed(5000)), 'deny 0', 'with more memory, the load succeeds');

$_->quit foreach $payer, $loader;
$node->stop;
done_testing();
