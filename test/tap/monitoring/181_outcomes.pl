# View protection reports what has become of the rows, whatever the cause, and is silent about healthy traffic.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('outcomes', conf => "risk_alert.protection_delay = 100ms\nautovacuum = off");

sub ask
{
	my ($query) = @_;
	return one_line($node->safe_psql('postgres', "SET client_min_messages = error; $query"));
}

# Creates a table with an ordinary rule on a sum, and a screen that refuses
sub create_stream
{
	my ($table, $partitioning) = @_;

	ask(qq{
CREATE TABLE $table (id serial, card int, amount int, note text, at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (id))
  @{[ $partitioning // '' ]};
CREATE INDEX ON $table (card, at);
SELECT risk_alert.watch('$table', 'at', suppress => '0');
SELECT risk_alert.create_feature('$table', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('$table', 'too_much', 'spent > 1000', points => 100, alert_on_refusal => false);
SELECT risk_alert.add_screen('$table', on_deny => 'error')});
	return;
}

sub causes
{
	my ($stream) = @_;

	drain($node);
	return ask(qq{SELECT concat_ws(':', name, object) FROM risk_alert.protection_causes
	               WHERE stream = '$stream' AND name <> 'worker' ORDER BY 1});
}

sub alerted
{
	my ($stream) = @_;

	drain($node);
	return ask("SELECT event_key FROM risk_alert.alerts WHERE stream = '$stream' AND lead_rule <> 'protection' ORDER BY 1");
}

# ---- was every stored row decided? ----

create_stream('missed');
ask('INSERT INTO missed (card, amount) VALUES (1, 10)');
is(causes('missed'), '', 'a stream starts without causes');
ask('SET session_replication_role = replica; INSERT INTO missed (card, amount) VALUES (1, 5000)');
is(causes('missed'), 'missed_rows', 'a row that got past the triggers is reported');
like(($node->psql('postgres', 'INSERT INTO missed (card, amount) VALUES (1, 1)'))[2], qr/is refused/, '  and counts in its window');
my $open = q{SELECT count(*) FROM risk_alert.open_alerts WHERE stream = 'missed' AND lead_rule = 'protection'};
wait_until($node, $open, 1);
ask(q{SELECT risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.open_alerts WHERE lead_rule = 'protection';
SET session_replication_role = replica; UPDATE missed SET note = 'again' WHERE id = 1});
ok(wait_until($node, $open, 1), '  a further one raises a new alert once the first is resolved');
ask(q{SELECT risk_alert.rescan('missed', filter => 'card = 99')});
is(causes('missed'), 'missed_rows', '  a rescan of other rows does not end the cause');
ask(q{SELECT risk_alert.rescan('missed')});
is(causes('missed') . alerted('missed'), '2', '  rescan raises its alert, and ends the cause');

my %ways = (
	'an UPDATE in such a session' => 'SET session_replication_role = replica; UPDATE missed SET amount = 20 WHERE id = 1',
	'triggers that one transaction disables and enables' =>
	  'BEGIN; ALTER TABLE missed DISABLE TRIGGER ALL; INSERT INTO missed (card) VALUES (2); ALTER TABLE missed ENABLE TRIGGER ALL; COMMIT',
	'a restore of data with --disable-triggers' => q{SET check_function_bodies = off; SELECT set_config('search_path', '', false);
		ALTER TABLE public.missed DISABLE TRIGGER ALL; INSERT INTO public.missed (card) VALUES (2);
		ALTER TABLE public.missed ENABLE TRIGGER ALL},
	'a prepared transaction' => q{BEGIN; SET LOCAL session_replication_role = replica; INSERT INTO missed (card) VALUES (2);
		PREPARE TRANSACTION 'x'; COMMIT PREPARED 'x'});
foreach my $way (sort keys %ways)
{
	ask($ways{$way});
	is(causes('missed'), 'missed_rows', "so is $way");
	ask(q{SELECT risk_alert.accept_cause('missed', 'missed_rows')});
}
ask('BEGIN; SAVEPOINT s; SET LOCAL session_replication_role = replica; INSERT INTO missed (card) VALUES (2); ROLLBACK TO s; COMMIT');
is(causes('missed'), '', 'a row that was rolled back is not');

create_stream('parted', 'PARTITION BY RANGE (id)');
ask('CREATE TABLE part1 (LIKE parted); ALTER TABLE parted ATTACH PARTITION part1 FOR VALUES FROM (0) TO (10)');
is(causes('parted'), '', 'nor is an empty partition that is attached');
ask(q{CREATE TABLE part2 (LIKE parted); INSERT INTO part2 VALUES (10, 1, 5000, '', now());
ALTER TABLE parted ATTACH PARTITION part2 FOR VALUES FROM (10) TO (20)});
is(causes('parted'), 'missed_rows', '  but one with rows is');

# ---- is a row stored that a rule denies? ----

create_stream('passed');
ask(q{SELECT risk_alert.alter_screen('passed', concurrency => 'committed', updates => false)});
ask(q{INSERT INTO passed (card, amount) VALUES (1, 10), (2, 10); UPDATE passed SET amount = 900 WHERE id = 1});
drain($node);
ask('UPDATE passed SET amount = 5000 WHERE id = 2');
is(alerted('passed') . causes('passed'), '2', 'an amount that is raised above a rule gives an alert, and one row is no cause');

ask(q{BEGIN; INSERT INTO passed (card, amount) VALUES (3, 900); PREPARE TRANSACTION 'slow';
INSERT INTO passed (card, amount) VALUES (3, 900); SELECT risk_alert.drain(); COMMIT PREPARED 'slow'});
is(alerted('passed'), '2 3', 'so does a payment that commits after a later one');

ask(q{CREATE FUNCTION inflate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.amount := 5000; RETURN NEW; END $$;
CREATE TRIGGER zz_inflate BEFORE INSERT ON passed FOR EACH ROW EXECUTE FUNCTION inflate();
INSERT INTO passed (card, amount) SELECT i, 1 FROM generate_series(11, 13) i});
is(alerted('passed') . ' ' . causes('passed'), '2 3 5 6 7 passed', 'rows that a later trigger keeps changing are also a cause');

create_stream('marked');
ask(q{SELECT risk_alert.alter_screen('marked', decision_column => 'note', on_deny => 'mark');
INSERT INTO marked (card, amount) SELECT i, 5000 FROM generate_series(1, 5) i; SELECT risk_alert.drain();
UPDATE marked SET amount = 6000});
is(causes('marked'), '', 'updates of denied rows are no cause');

create_stream('lowered');
ask(q{CREATE TABLE cards AS SELECT i AS card, 1000 AS most FROM generate_series(1, 10) i; ALTER TABLE cards ADD PRIMARY KEY (card);
SELECT risk_alert.create_reference('lowered', 'holder', 'cards', 'holder.card = event.card');
SELECT risk_alert.create_limit('lowered', 'daily', 'card', 'amount', '1 day', 'holder.most'::text);
BEGIN; INSERT INTO lowered (card, amount) SELECT card, 900 FROM cards; UPDATE cards SET most = 100; COMMIT});
$node->psql('postgres', 'INSERT INTO lowered (card, amount) VALUES (77, 1)');
is(causes('lowered') . alerted('lowered'), '', 'nor is a maximum that is lowered after a payment, or a refused unknown card');

create_stream('allowed');
like(($node->psql('postgres', q{SELECT risk_alert.create_rule('allowed', 'vip', 'note = ''vip''', decision => 'approve', priority => 1)}))[2],
	qr/lifts a rule on a sum.*create_limit/s, 'a rule that can lift a rule on a sum is warned of');
ask(q{INSERT INTO allowed (card, amount, note) SELECT i, 1, CASE WHEN i % 2 = 0 THEN 'vip' ELSE '' END FROM generate_series(1, 100) i});
is(causes('allowed'), '', '  approving half of the rows is normal');
ask(q{SELECT risk_alert.alter_rule('allowed', 'vip', condition => 'note IS NOT NULL');
INSERT INTO allowed (card, amount, note) SELECT i, 1, '' FROM generate_series(1, 100) i});
is(causes('allowed'), 'override', '  approving all is a cause');

# ---- does a limit take payments for refunds? ----

# No row has a parent, and only a few cards have a raised maximum
create_stream('shares');
ask(q{ALTER TABLE shares ADD parent int; CREATE TABLE raised (id int PRIMARY KEY, maximum int); INSERT INTO raised VALUES (-1, 5000);
SELECT risk_alert.create_reference('shares', 'p', 'raised', 'p.id = event.parent');
SELECT risk_alert.create_reference('shares', 'r', 'raised', 'r.id = event.card');
SELECT risk_alert.create_limit('shares', 'sent', 'card', 'amount', '1 day', 'COALESCE(r.maximum, 1000)'::text,
	filter => $$note = 'sent' AND p.id IS NULL$$);
SELECT risk_alert.create_limit('shares', 'typo', 'card', 'amount', '1 day', 1000, filter => $$note = 'SENT'$$);
INSERT INTO shares (card, amount, note) SELECT i, 1, 'sent' FROM generate_series(1, 200) i;
INSERT INTO shares (card, amount, note, at) VALUES (1, 900, 'draft', now() - interval '3 days')});
is(causes('shares'), 'uncounted:typo', 'a filter that matches nothing is a cause, but no reference that rows rightly lack');
ask(q{UPDATE shares SET note = 'sent' WHERE note = 'draft'});
is(causes('shares'), 'late_rows:sent uncounted:typo', '  and so is a row that begins to count after its window');
ask(q{SELECT risk_alert.unwatch('shares')});

# Seven in ten amounts of the ledger are money out, and negative
my $ledger = 'SELECT i, CASE WHEN i % 10 < 7 THEN -5 ELSE 5 END FROM generate_series(1, 120) i';
create_stream('signs');
ask(q{CREATE TABLE rates AS SELECT i AS card, 2 AS eur FROM generate_series(1, 200) i; ALTER TABLE rates ADD PRIMARY KEY (card);
SELECT risk_alert.create_reference('signs', 'fx', 'rates', 'fx.card = event.card');
SELECT risk_alert.create_limit('signs', 'converted', 'card', 'amount * fx.eur * 0.01', '1 day', 1000);
SELECT risk_alert.create_limit('signs', 'money_out', 'card', '-amount', '1 day', 1000);
SELECT risk_alert.create_limit('signs', 'money_in', 'card', 'amount', '1 day', 1000, filter => 'amount > 0');
SELECT risk_alert.create_limit('signs', 'never', 'card', 'amount', '1 day', 1000, filter => 'amount < 0');
SELECT risk_alert.create_limit('signs', 'zeros', 'card', 'GREATEST(amount, 0)', '1 day', 1000);
SELECT risk_alert.create_limit('signs', 'shadow', 'card', 'amount', '1 day', 1000, status => 'shadow');
SELECT risk_alert.create_limit('signs', 'number', 'card', within => '1 day', maximum => 1000)});
ask("INSERT INTO signs (card, amount) $ledger");
is(causes('signs'), 'negative_amounts:converted', 'a limit whose amounts are mostly negative is a cause');
ask("INSERT INTO signs (card, amount) $ledger");
is(causes('signs'), 'negative_amounts:converted negative_amounts:never', '  once 100 rows have passed its filter');
is(ask(q{CREATE ROLE exporter IN ROLE pg_monitor; SET ROLE exporter; SELECT state FROM risk_alert.protection WHERE stream = 'signs'}),
	'degraded', '  also for a monitor');
ask(q{SELECT risk_alert.accept_cause('signs', 'negative_amounts', l) FROM unnest('{converted,never}'::text[]) l});
is(ask(q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'negative_amounts' AND accepted_by IS NOT NULL}),
	2, '  it can be accepted');
ask(q{SELECT risk_alert.alter_limit('signs', 'converted', amount => '-amount * fx.eur');
SELECT risk_alert.alter_limit('signs', 'never', amount => '-amount')});
ask("INSERT INTO signs (card, amount) $ledger") foreach 1, 2;
is(causes('signs'), '', '  negating the amount ends it');

# ---- do the rules get their inputs? ----

create_stream('blind');
ask(q{INSERT INTO blind (card, amount, note) SELECT i, 1, 'x' FROM generate_series(1, 200) i;
INSERT INTO blind (card, amount) SELECT i, 1 FROM generate_series(1, 200) i});
is(causes('blind'), '', 'a column that no rule reads may turn NULL');
ask('INSERT INTO blind (amount) SELECT 1 FROM generate_series(1, 30)');
is(causes('blind'), 'null_input:card', 'the entity of a rule may not');
ask('INSERT INTO blind (card, amount) VALUES (1, 1)');
is(causes('blind'), '', '  the cause ends when it has values again');

ask(q{CREATE TABLE bare (id int PRIMARY KEY, at timestamptz); SELECT risk_alert.watch('bare', 'at');
SELECT risk_alert.add_screen('bare', on_deny => 'error', on_failure => 'closed')});
is(causes('bare'), 'rules', 'a fail-closed screen without rules does not protect');

# ---- a healthy week ----

ask(q{
CREATE TABLE week (id int PRIMARY KEY, card int, amount int, device text, declined bool, decision text, at timestamptz);
CREATE INDEX ON week (card, at);
SELECT risk_alert.watch('week', 'at');
SELECT risk_alert.create_limit('week', 'daily', 'card', 'amount', '1 day', 1000, filter => 'declined IS NOT TRUE');
SELECT risk_alert.alter_screen('week', decision_column => 'decision', on_deny => 'mark');
SELECT risk_alert.create_rule('week', 'stolen_device', 'device = ''d13''', decision => 'deny');
SELECT risk_alert.create_rule('week', 'staff', 'card < 5', decision => 'approve', priority => 1);
SELECT risk_alert.create_rule('week', 'share', 'daily / amount > 50', points => 10);
CREATE PROCEDURE run_day(day int) LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN day * 300 .. day * 300 + 299 LOOP
        -- a third of the payments have no device, some are refunds, and each is sent twice
        INSERT INTO week SELECT i, random() * 40, CASE WHEN i = 1000 THEN 0 WHEN i % 20 = 0 THEN -20 ELSE 1 + 300 * random() END,
                                CASE WHEN random() < 0.67 THEN 'd' || i % 97 END, NULL, NULL,
                                now() - interval '7 days' + i * interval '288 s'
                           FROM generate_series(1, 2) ON CONFLICT DO NOTHING;
        COMMIT;
        UPDATE week SET declined = random() < 0.05, amount = amount - (i % 50 = 1)::int WHERE id = i;
        COMMIT;
    END LOOP;
    DELETE FROM week WHERE id < (day - 4) * 300;
END $$});
my @causes;
foreach my $day (0 .. 6)
{
	ask("SELECT setseed(0.$day); CALL run_day($day); VACUUM ANALYZE week");
	push @causes, causes('week');
}
is(join('', @causes), '', 'a healthy week has no cause');
is(ask(q{SELECT count(*) FILTER (WHERE lead_rule = 'daily') > 0, count(*) FILTER (WHERE lead_rule = 'protection' AND reason !~ 'worker')
           FROM risk_alert.alerts WHERE stream = 'week'}),
	't|0', '  and only its denied payments raise alerts');

done_testing();
