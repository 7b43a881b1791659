# Migrations that replace a column or a table lose neither a limit nor a verdict, and the remedies of view protection work.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('migrated');
my $session = session($node);

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql) }

sub protect
{
	my ($table) = @_;
	return sql(qq{
CREATE INDEX ON $table (card, at);
SELECT risk_alert.watch('$table', 'at');
SELECT risk_alert.add_screen('$table', decision_column => 'decision', on_deny => 'error');
SELECT risk_alert.create_limit('$table', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.create_rule('$table', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.alter_stream('$table', reads_decision => true, review_within => '1 hour')});
}

sub apply_remedy
{
	my ($stream, $cause) = @_;
	return sql(sql("SELECT remedy FROM risk_alert.protection_causes WHERE (stream, name) = ('$stream', '$cause')") . "\n");
}

my $columns = 'card int, amount numeric, decision text, at timestamptz DEFAULT now()';
sql("CREATE TABLE pay (id int PRIMARY KEY, $columns)");
protect('pay');

my $n = 0;
foreach my $case ([ id => 'bigint UNIQUE' ], [ amount => 'numeric' ], [ at => 'timestamptz' ], [ decision => 'text' ])
{
	my ($column, $type) = @$case;
	my $held = ++$n;

	sql("INSERT INTO pay (id, card, amount, at) VALUES ($held, $held, 900, now())");
	sql(qq{ALTER TABLE pay ADD fresh $type; UPDATE pay SET fresh = $column;
		ALTER TABLE pay RENAME $column TO old_$column; ALTER TABLE pay RENAME fresh TO $column});
	apply_remedy('pay', 'column_name');
	is(answer($session, "ALTER TABLE pay DROP old_$column"), '', "$column: after the remedy, the former column can be dropped");
	like(answer($session, "INSERT INTO pay (id, card, amount, at) VALUES (-$held, $held, 101, now())"), qr/RA001.*1001/s,
		'  the limit holds');
	sql("SELECT risk_alert.approve_event('pay', '$held')");
	is(sql("SELECT decision FROM pay WHERE id = $held"), 'approve', '  and a waiting payment gets its verdict');
}

sql('INSERT INTO pay (id, card, amount, at) VALUES (100, 100, 900, now())');
my $retype = q{DO $$BEGIN DROP TRIGGER risk_alert_capture ON pay; ALTER TABLE pay ALTER id TYPE %s; PERFORM risk_alert.alter_stream('pay'); END$$};
like(answer($session, sprintf($retype, q{text USING 'p' || id})), qr/55006/, 'a key is not respelled while a payment waits');
is(answer($session, sprintf($retype, 'numeric')), '', '  but it can be widened');

sql("CREATE TABLE moved (id int PRIMARY KEY, $columns)");
protect('moved');
sql(qq{
ALTER TABLE moved RENAME TO moved_old;
CREATE TABLE moved (id int, $columns, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE moved_new PARTITION OF moved FOR VALUES FROM ('2000-01-01') TO (MAXVALUE)});
apply_remedy('moved', 'table_name');
like(answer($session, 'INSERT INTO moved (id, card, amount) VALUES (1, 1, 1001)'), qr/RA001/,
	'the remedy for a table that has become partitioned restores its limit');

sql(q{
INSERT INTO moved (id, card, amount) VALUES (1, 1, 900);
SET timezone = 'Europe/Berlin';
CREATE TEMP TABLE held AS SELECT ROW(id, at)::text AS key FROM moved;
ALTER TABLE moved DETACH PARTITION moved_new;
SELECT risk_alert.deny_event('moved', key) FROM held;
ALTER TABLE moved ATTACH PARTITION moved_new FOR VALUES FROM ('2000-01-01') TO (MAXVALUE)});
ok(wait_until($node, 'SELECT decision FROM moved', 'deny'), 'a verdict reaches a row that was detached meanwhile, in any time zone');

sql(q{
SELECT risk_alert.create_list('blocked'), risk_alert.list_add('blocked', '3');
SELECT risk_alert.create_rule('moved', 'blocked', $$risk_alert.in_list('blocked', card::text)$$, 100);
SELECT risk_alert.alter_stream('moved', reads_decision => true, review_within => '1 ms', on_review_timeout => 'approve');
DELETE FROM risk_alert.list_entries});
sql('INSERT INTO moved (id, card, amount) VALUES (3, 3, 900)');
ok(wait_until($node, q{SELECT error FROM risk_alert.review WHERE event_key LIKE '(3,%'}, 'a list has become empty'),
	'a deadline waits while a list is reloaded');
sql(q{SELECT risk_alert.list_add('blocked', '3')});
ok(wait_until($node, 'SELECT decision FROM moved WHERE id = 3', 'deny'), '  and then denies the listed card');

$session->quit;
$node->stop;
done_testing();
