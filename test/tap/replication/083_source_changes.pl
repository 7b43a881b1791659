# Changes of the source's tables that PostgreSQL does not report to a subscriber show in view protection.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Test::More;

my ($source, $risk) = feed_nodes();
my $causes = q{SELECT string_agg(concat_ws(' ', name, object, substring(cause FROM 'Left out: (.*)')), '; ')
	FROM risk_alert.protection_causes WHERE accepted_by IS NULL};

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', "SET ROLE app; $sql"); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }
sub remedy { return sql(sql(q{SELECT remedy FROM risk_alert.protection WHERE state <> 'protecting'})); }

# Returns the causes once a check has seen so many partitions of "pay"
sub causes_with
{
	my ($partitions) = @_;

	wait_until($risk, q{SELECT cardinality(partitions) FROM risk_alert.publication_fault WHERE relation = 'pay'::regclass}, $partitions);
	return sql($causes);
}

my $logins = q{
CREATE TABLE logins (id int PRIMARY KEY, at timestamptz) PARTITION BY RANGE (id);
CREATE TABLE logins_1 PARTITION OF logins FOR VALUES FROM (0) TO (10);};

at_source(qq{$logins
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz DEFAULT now(), amount int, note text) PARTITION BY RANGE (id);
CREATE TABLE pay_1 PARTITION OF pay FOR VALUES FROM (0) TO (10);
INSERT INTO pay VALUES (1);
CREATE PUBLICATION feed FOR TABLE pay, logins_1 WITH (publish_via_partition_root)});
sql(qq{$logins
CREATE EXTENSION risk_alert;
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz, amount int, note text, signal int);
SELECT risk_alert.watch('pay', event_time => 'at'), risk_alert.watch('logins', event_time => 'at');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 100 OR signal > 0', 60), risk_alert.create_rule('logins', 'odd', 'id < 0', 60);
ALTER TABLE pay ENABLE ALWAYS TRIGGER risk_alert_capture;
ALTER TABLE logins ENABLE ALWAYS TRIGGER risk_alert_capture;
CREATE SUBSCRIPTION feed CONNECTION \$\$@{[ $source->connstr ]} dbname=postgres user=app
	password='@{[ $Feed::PASSWORD =~ s/(['\\])/\\$1/gr ]}'\$\$ PUBLICATION feed});
causes_with(1);
ok(wait_until($risk, $causes, ''), 'a column that the source never had is no cause');

# ---- partitions that are attached ----

at_source(q{
BEGIN; CREATE TABLE pay_2 PARTITION OF pay FOR VALUES FROM (10) TO (20); INSERT INTO pay VALUES (10); COMMIT;
CREATE TABLE pay_3 (LIKE pay);
BEGIN; ALTER TABLE pay ATTACH PARTITION pay_3 FOR VALUES FROM (20) TO (30); INSERT INTO pay VALUES (20); COMMIT;
ALTER TABLE pay DROP note});
is(causes_with(3), '', 'nor are new partitions whose rows are replicated, or a dropped column that nothing reads');

my $partitions = 3;
foreach my $case (
	[ 'before', 'CREATE TABLE NEW (LIKE pay); INSERT INTO NEW VALUES (ID); ATTACH' ],
	[ 'in the same transaction', 'BEGIN; CREATE TABLE NEW (LIKE pay); INSERT INTO NEW VALUES (ID); ATTACH; COMMIT' ],
	[ 'by a role that keeps it to itself', 'RESET ROLE; CREATE TABLE NEW (LIKE pay); INSERT INTO NEW VALUES (ID); ATTACH' ])
{
	my ($when, $script) = @$case;
	my $id = 10 * $partitions++;

	$script =~ s/ATTACH/ALTER TABLE pay ATTACH PARTITION NEW FOR VALUES FROM (ID) TO (ID + 10)/;
	at_source($script =~ s/NEW/pay_$partitions/gr =~ s/ID/$id/gr);
	is(causes_with($partitions), 'feed_gap public.pay', "a partition that was filled $when leaves a gap");
	remedy();
}
is(sql('SELECT array_agg(id ORDER BY id) FROM pay'), '{1,10,20}', '  and its rows are indeed missing');

# ---- a partition that is neither published nor on the subscriber ----

my $second = 'CREATE TABLE logins_2 PARTITION OF logins FOR VALUES FROM (10) TO (20)';
at_source($second);
ok(wait_until($risk, $causes, 'feed_filter public.logins partition public.logins_2.'), 'an unpublished partition is a cause');
sql($second);
at_source('ALTER PUBLICATION feed ADD TABLE logins_2');
sql('ALTER SUBSCRIPTION feed REFRESH PUBLICATION');
ok(wait_until($risk, $causes, ''), '  until it is subscribed');

# ---- a dropped column ----

at_source('RESET ROLE; ALTER TABLE pay DROP amount');
ok(wait_until($risk, $causes, 'feed_filter public.pay column amount.'), 'a dropped column is a cause if a rule reads it');
$risk->restart;
at_source('CREATE TABLE pay_7 PARTITION OF pay DEFAULT');
causes_with(7);
ok(wait_until($risk, $causes, 'feed_filter public.pay column amount.'), '  also after a restart and further checks');
sql(q{SELECT risk_alert.alter_rule('pay', 'large', condition => 'signal > 0')});
ok(wait_until($risk, $causes, ''), '  until the rule does without it');

# ---- a lost slot ----

sql(q{CREATE ROLE feeder LOGIN SUPERUSER; ALTER SUBSCRIPTION feed OWNER TO feeder; ALTER SUBSCRIPTION feed DISABLE;
	GRANT ALL ON ALL TABLES IN SCHEMA public TO feeder});
wait_until($risk, 'SELECT count(pid) FROM pg_stat_subscription', 0);
wait_until($source, 'SELECT count(active_pid) FROM pg_replication_slots', 0);
at_source(q{SELECT pg_drop_replication_slot('feed')});
sql('ALTER SUBSCRIPTION feed ENABLE');
wait_until($risk, 'SELECT bool_and(slot_lost) FROM risk_alert.publication_fault');
sql('ALTER ROLE feeder NOSUPERUSER');
at_source(q{SELECT pg_create_logical_replication_slot('feed', 'pgoutput')});
ok(wait_until($risk, 'SELECT DISTINCT name FROM risk_alert.protection_causes', 'feed_gap'),
	'a new slot is noticed also if the owner is no superuser');

$_->stop foreach $risk, $source;
done_testing();
