# ON CONFLICT DO SELECT returns the stored row of a retry, which is neither scored nor counted.
# New rows of such a statement are screened and captured as usual.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('select');
plan skip_all => 'this version has no DO SELECT' if $node->pg_version->major < 19;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# The oracle is table "plain", whose trigger enforces the same limit in SQL
sql(q{
CREATE TABLE plain (id int PRIMARY KEY, card int, amount int, at timestamptz DEFAULT '2026-01-10Z');
CREATE INDEX ON plain (card, at);
CREATE FUNCTION enforce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	RETURN CASE WHEN EXISTS (SELECT FROM plain WHERE id = NEW.id)
		OR NEW.amount + (SELECT COALESCE(sum(amount), 0) FROM plain WHERE card = NEW.card) <= 1000 THEN NEW END;
END $$;
CREATE TRIGGER enforce BEFORE INSERT ON plain FOR EACH ROW EXECUTE FUNCTION enforce();
CREATE TABLE pay (LIKE plain INCLUDING ALL);
CREATE TABLE parts (LIKE plain INCLUDING ALL) PARTITION BY HASH (id);
CREATE TABLE part_0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE part_1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1);});
sql(qq{
SELECT risk_alert.watch('$_', 'at');
SELECT risk_alert.create_feature('$_', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('$_', 'limit', 'spent > 1000', 100);
SELECT risk_alert.add_screen('$_', on_deny => 'skip');}) foreach qw(pay parts);

sub insert
{
	my ($table, $rows, $clause) = @_;
	return "INSERT INTO $table VALUES $rows ON CONFLICT (id) DO SELECT @{[ $clause // '' ]} RETURNING id, amount";
}

foreach my $case (
	[ 'a new row', '(1, 1, 600)' ],
	[ 'its retry', '(1, 1, 600)' ],
	[ 'a retry with another amount', '(1, 1, 5000)', 'FOR UPDATE' ],
	[ 'retries among new rows', '(1, 1, 600), (2, 1, 300), (2, 1, 300), (3, 1, 200), (4, 1, 50)' ],
	[ 'retries that are filtered out', '(1, 1, -600), (5, 1, 50), (2, 1, 1), (6, 1, 1)', 'FOR SHARE WHERE excluded.amount > 9' ])
{
	my ($what, @statement) = @$case;
	my $expected = sql(insert('plain', @statement));

	is_same_data(sql(insert($_, @statement)), $expected, "$_: $what") foreach qw(pay parts);
	drain($node);
}
is(sql(qq{SELECT count(*), bool_and(value = expected) FROM risk_alert.check_feature('$_', 'spent', all_compared => true)}),
	'1|t', "$_: the cached window equals the table") foreach qw(pay parts);
ok(wait_until($node, q{SELECT string_agg(event ->> 'id', ' ' ORDER BY event ->> 'id') FROM risk_alert.refused_event}, '3 3 6 6'),
	'only new rows over the limit are refused');

my ($deleter, $payer) = (session($node), session($node));
answer($deleter, 'BEGIN; ' . insert('pay', '(1, 1, 600)'));
is(sql("SET lock_timeout = '1min'; " . insert('pay', '(1, 1, 600)')), '1|600', 'two retries do not wait for each other');
answer($deleter, 'COMMIT');
answer($deleter, 'BEGIN; DELETE FROM pay WHERE id = 1');
begin($payer, insert('pay', '(1, 1, 5000)'));
wait_until($node, q{SELECT count(*) > 0 FROM pg_stat_activity WHERE query LIKE 'INSERT%' AND wait_event_type = 'Lock'});
answer($deleter, 'COMMIT');
unlike(outcome($payer), qr/ERROR/, 'a retry waits for a deletion');
is(sql('SELECT count(*) FROM pay WHERE id = 1'), 0, 'a retry is screened if the stored row is deleted meanwhile');

sql(q{CREATE FUNCTION rekey() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.id := 99; RETURN NEW; END $$;
	CREATE TRIGGER zzzz BEFORE INSERT ON pay FOR EACH ROW EXECUTE FUNCTION rekey()});
like(answer($payer, insert('pay', '(2, 1, 5000)')), qr/is refused/, 'a later trigger cannot make a new row of a denied retry');
$_->quit foreach $deleter, $payer;

done_testing();
