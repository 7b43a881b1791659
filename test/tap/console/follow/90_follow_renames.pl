# New columns, renames and wider types at the source need no person.  decide() answers throughout, and a limit holds.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Session;
use Test::More;

# No periodic check comes to help
my ($source, $risk) = feed_nodes('wal_receiver_timeout = 1h');

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', "SET ROLE app; $sql"); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }

# Returns the decision or the error
sub decide
{
	my ($fields) = @_;
	my (undef, $out, $error) = $risk->psql('postgres', "SET ROLE checkout; SELECT decision FROM risk_alert.decide('payments', '{$fields}')");
	return $out . $error;
}

at_source('CREATE TABLE payments (id int PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now())');
is((follow($source, $risk, '--table' => 'payments', '--event-time' => 'at', '--reserve' => '1 hour'))[0], 0, 'the table is followed');
extend_screen_timeout($risk, 'payments');
sql(q{
CREATE ROLE checkout IN ROLE risk_alert_scorer; GRANT SELECT, INSERT ON payments TO checkout;
CREATE INDEX ON payments (card, at);
SELECT risk_alert.create_feature('payments', 'spent', 'card', 'sum(amount)', '1 day', filter => $$risk_decision IS DISTINCT FROM 'deny'$$);
SELECT risk_alert.create_rule('payments', 'daily_limit', 'spent > 1000', 100)});

at_source('ALTER TABLE payments ADD channel text');
is(decide('"id": 1, "card": 1, "amount": 400, "channel": "web"') . sql('SELECT channel FROM payments'), 'approveweb',
	'a new column can be passed at once');
like(decide('"id": 2, "card": 1, "amout": 5000'), qr/no column for field "amout"/, '  but not a field that the source lacks too');

# The reader's lock keeps the risk server from changing the table, so the feed gets behind by both names
my $reader = session($risk);
answer($reader, 'BEGIN; LOCK payments IN ACCESS SHARE MODE');
at_source(q{ALTER TABLE payments ADD device text;
	INSERT INTO payments (id, amount) VALUES (1, 400);
	ALTER TABLE payments RENAME amount TO total; ALTER TABLE payments RENAME card TO card_id; ALTER TABLE payments RENAME at TO made;
	INSERT INTO payments (id, card_id, total) VALUES (3, 2, 900)});
like(($risk->psql('postgres', q{SET statement_timeout = '1s'; SELECT risk_alert.decide('payments', '{"id": 4, "card": 2, "amount": 101}')}))[2],
	qr/statement timeout/, 'decide() waits while the table cannot be changed');
$reader->quit;
is(join(' ', decide('"id": 4, "card_id": 1, "total": 601, "device": "d"'), decide('"id": 5, "card": 1, "amount": 601'),
		decide('"id": 6, "cardId": 1, "total": 100, "device": "d"')), 'deny deny approve',
	'  and then a limit holds under the old and the new names');
at_source('UPDATE payments SET channel = NULL WHERE id = 1');
caught_up($source, $risk);
is(sql('SELECT id, card_id, total, device FROM payments WHERE risk_reserved_until IS NULL ORDER BY id'), "1|1|400|\n3|2|900|",
	'rows from before and after a rename reach the same columns, and a value that only the reservation had stays');
is(join(' ', decide('"id": 7, "card": 1, "amount": 501'), decide('"id": 8, "card_id": 2, "total": 101')), 'deny deny',
	'  and the limit holds under both names afterwards');
like(decide('"id": 9, "card": 1, "amount": 1, "total": 5000'), qr/repeats another field/, '  but not both at once');
is(sql(q{SELECT risk_alert.risk_score('payments', '{"id": 9, "card": 2, "amount": 101}')}), 100, '  also in risk_score()');

at_source('ALTER TABLE payments ALTER total TYPE numeric');
is(decide('"id": 10, "card": 2, "total": 100.01') . decide('"id": 11, "card": 2, "total": 99.5'), 'denyapprove',
	'a wider type can be used at once, and the limit holds');
at_source(q{ALTER TABLE payments ALTER id TYPE bigint; INSERT INTO payments (id, card_id, total) VALUES (5000000000, 3, 600);
	CREATE SCHEMA "pay; --"; ALTER TABLE payments SET SCHEMA "pay; --"; ALTER TABLE "pay; --".payments RENAME TO "it's";
	INSERT INTO "pay; --"."it's" (id, card_id, total) VALUES (12, 3, 600)});
caught_up($source, $risk);
is(sql(q{SELECT count(*) FROM risk_alert.alert_events WHERE event_key = '12'}), 1, 'the feed gets past a wider key and a moved table');
at_source(q{ALTER SCHEMA "pay; --" RENAME TO billing; CREATE VIEW payments AS TABLE billing."it's";
	INSERT INTO payments (id, card_id, total) VALUES (13, 4, 600)});
caught_up($source, $risk);
is(decide('"id": 14, "card": 4, "amount": 401'), 'deny', '  and a renamed schema, with a view under the old name');
is(sql(q{SELECT string_agg(name, ' ') FROM risk_alert.protection_causes}), '', 'no cause is left');
is((follow($source, $risk, '--table' => q{billing."it's"}, '--event-time' => 'made'))[0] . sql('SELECT name FROM risk_alert.stream'),
	'0payments', 'the command takes the new names for the same stream');

unlike(PostgreSQL::Test::Utils::slurp_file($risk->logfile), qr/could not apply a rename(?!.*lock timeout)/, 'only the lock has hindered a rename');

$_->stop foreach $risk, $source;
done_testing();
