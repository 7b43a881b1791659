# A screened table's triggers survive losing PostgreSQL's caches at every possible moment.  Only a server with
# assertions can do that, and it also overwrites what it frees.  Other servers just run the statements.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('discarded', conf => 'autovacuum = off');

$node->safe_psql('postgres', q{
CREATE TABLE pay (id int, card int, amount int, decision text, at timestamptz DEFAULT now(), PRIMARY KEY (id))
  PARTITION BY RANGE (id);
CREATE TABLE pay_1 PARTITION OF pay FOR VALUES FROM (0) TO (10);
CREATE TABLE pay_2 PARTITION OF pay DEFAULT;
CREATE INDEX ON pay (card, at);
CREATE TABLE cards (card int PRIMARY KEY, blocked bool);
INSERT INTO cards VALUES (1, false), (2, false);
CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER z_later BEFORE INSERT OR UPDATE ON pay FOR EACH ROW EXECUTE FUNCTION nothing();
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_reference('pay', 'holder', 'cards', 'holder.card = event.card');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.create_rule('pay', 'blocked', 'holder.blocked', decision => 'deny');
SELECT risk_alert.add_screen('pay', decision_column => 'decision');
SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.alter_stream('pay', reads_decision => true, review_within => '4 hours')});

my $discard = $node->safe_psql('postgres', q{SELECT max_val FROM pg_settings WHERE name = 'debug_discard_caches'}) > 0;

# Returns the statement's result, or else its SQLSTATE
sub outcome
{
	my ($statement) = @_;
	my (undef, $result, $errors) = $node->psql('postgres',
		"\\set VERBOSITY sqlstate\n" . ($discard ? 'SET debug_discard_caches = 1; ' : '') . $statement);

	return $errors =~ /ERROR:  (\w+)/ ? $1 : $result;
}

is(outcome('INSERT INTO pay VALUES (1, 1, 600) RETURNING decision'), 'review', 'a new row');
is(outcome('UPDATE pay SET amount = 700 RETURNING decision'), 'review', 'an update');
is(outcome('UPDATE pay SET amount = 1001'), 'RA001', 'an update above the limit');
is(outcome('UPDATE pay SET id = 11 RETURNING decision'), 'review', 'a move to another partition');
is(outcome(q{UPDATE pay SET decision = 'approve'}), '23514', 'an approval by the application');
is(outcome('INSERT INTO pay VALUES (11, 1, 800) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount RETURNING decision'),
	'review', 'an upsert');
is(outcome(q{UPDATE cards SET blocked = true WHERE card = 2; INSERT INTO pay VALUES (2, 2, 1) RETURNING decision}),
	'deny', 'a change of a referenced row');
is(outcome('DELETE FROM pay WHERE id = 2 RETURNING decision'), 'deny', 'a deletion');

done_testing();
