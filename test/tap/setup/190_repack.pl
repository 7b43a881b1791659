# REPACK changes no result.  With CONCURRENTLY, it is refused for the tables that scoring depends on.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('repack', init => { allows_streaming => 1 },
	conf => "risk_alert.batch_size = 10\nmax_worker_processes = 16");
plan skip_all => 'this version has no REPACK' if $node->pg_version->major < 19;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }
sub error_of { my ($sql) = @_; return ($node->psql('postgres', $sql))[2]; }

sql(q{
CREATE TABLE pay (id int PRIMARY KEY, card int, at timestamptz) PARTITION BY RANGE (id);
CREATE TABLE pay_1 PARTITION OF pay DEFAULT;
CREATE INDEX by_card ON pay (card, at);
CREATE TABLE cards (card int PRIMARY KEY, most int) PARTITION BY RANGE (card);
CREATE TABLE cards_1 PARTITION OF cards DEFAULT;
INSERT INTO cards SELECT n, 2 * n FROM generate_series(9, 0, -1) n;
CREATE TABLE other (id int PRIMARY KEY);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT risk_alert.create_list('blocked');
SELECT risk_alert.list_add('blocked', '6');
SELECT risk_alert.create_reference('pay', 'c', 'cards', 'c.card = event.card');
SELECT risk_alert.create_feature('pay', 'n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('pay', 'many', $$n > c.most OR risk_alert.in_list('blocked', card::text)$$, 100);});

like(error_of("REPACK (CONCURRENTLY) $_"), qr/concurrently because risk_alert uses it/, "CONCURRENTLY is refused for $_")
  foreach qw(pay_1 cards_1 risk_alert.list risk_alert.alert);
is(error_of('REPACK (CONCURRENTLY) other'), '', '  but not for other tables');

my $keys = q{SELECT string_agg(event_key::text, ' ' ORDER BY event_key::int) FROM};
my $oracle = qq{$keys (SELECT id AS event_key, card, count(*) OVER (PARTITION BY card ORDER BY at) AS n FROM pay) p
	JOIN cards USING (card) WHERE n > most OR card = 6};
my $id = 0;

foreach my $command ('REPACK (CONCURRENTLY false) pay_1', 'REPACK cards USING INDEX cards_pkey', 'REPACK')
{
	my $worker = stop_worker($node);

	sql(join '', map { "INSERT INTO pay VALUES ($_, $_ % 7, to_timestamp(1767225600 + $_));" } map { ++$id } 1 .. 25);
	sql("SET lock_timeout = '1h'; $command");
	kill 'CONT', $worker;
	drain($node);
	is_same_data(sql("$keys risk_alert.alert_event"), sql($oracle), "$command during a backlog changes no alert");
}

sql(q{SELECT risk_alert.keep_features('pay', 'kept', '2026-01-01Z', '2026-01-02Z'); REPACK pay USING INDEX by_card});
like(sql('SELECT stale FROM risk_alert.kept_features'), qr/^rows have changed/, 'moved rows make kept features stale');
is_same_data(sql("$keys risk_alert.backtest_events('pay', '-infinity', 'infinity') WHERE score > 0"), sql($oracle),
	'a backtest equals SQL');

sql(q{SELECT risk_alert.add_screen('pay', on_deny => 'skip'); REPACK pay});
is(sql(q{INSERT INTO pay VALUES (100, 1, '2026-01-01 01:00Z'), (101, 9, '2026-01-01 01:00Z') RETURNING id}), 101,
	'a screen counts repacked rows');

sql(q{
CREATE TABLE stolen (card int PRIMARY KEY) PARTITION BY RANGE (card);
CREATE TABLE stolen_1 PARTITION OF stolen DEFAULT;
CREATE VIEW stolen_cards AS TABLE stolen;
CREATE FUNCTION reports(int) RETURNS bigint STABLE RETURN (SELECT count(*) FROM stolen_cards WHERE card = $1);
CREATE FUNCTION is_stolen(int) RETURNS bool STABLE RETURN reports($1) > 0;
SELECT risk_alert.create_rule('pay', 'stolen', 'is_stolen(card)', 100)});
my $may_read = qr/because function public.is_stolen\(integer\) may read it/;
like(error_of('REPACK (CONCURRENTLY) stolen_1'), $may_read, "CONCURRENTLY is refused for a table that a rule's function reads");
is(error_of('REPACK (CONCURRENTLY) other'), '', '  but not for other tables');
sql(q{CREATE OR REPLACE FUNCTION reports(int) RETURNS bigint STABLE LANGUAGE plpgsql
	AS 'BEGIN RETURN count(*) FROM public.other WHERE id = $1; END'});
like(error_of('REPACK (CONCURRENTLY) other'), $may_read, '  unless it is unknown what the function reads');

done_testing();
