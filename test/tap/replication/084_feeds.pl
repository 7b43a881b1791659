# A subscription that was made by hand shows in view protection when it does not deliver, and rules
# that wait do not take the missing rows for rows that never came.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Session;
use Test::More;

my ($source, $risk) = feed_nodes();
my $table = q{
CREATE TABLE pay (card int, step text, at timestamptz DEFAULT now(), PRIMARY KEY (card, step)) PARTITION BY LIST (step);
CREATE TABLE opened PARTITION OF pay FOR VALUES IN ('open');
CREATE TABLE closed PARTITION OF pay FOR VALUES IN ('close');};
my $causes = q{SELECT string_agg(concat_ws(' ', name, state, substring(cause FROM '^[a-z ]*[a-z]')), '; ') FROM risk_alert.protection_causes};
my $gap = 'feed_gap degraded rows or changes of a table may be missing';
my $cards = 0;

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', $sql); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }
sub accept_all { return sql('SELECT risk_alert.accept_cause(stream, name, object) FROM risk_alert.protection_causes'); }
sub remedy { return sql(sql('SELECT remedy FROM risk_alert.protection')); }

# Ten cards open, and nine close in time, while the feed is broken.
sub survives
{
	my ($what, $break, $cause, $repair, $step) = @_;
	my ($first, $last) = ($cards + 1, $cards += 10);
	my $alerted = "SELECT string_agg(entity, ' ') FROM risk_alert.alerts WHERE substr(entity, 6)::int >= $first";

	# no wait may end before the feed breaks, however slow this test is
	my $worker = stop_worker($risk);
	at_source("INSERT INTO pay SELECT n, 'open' FROM generate_series($first, $last) n");
	wait_until($risk, "SELECT count(*) FROM pay WHERE card >= $first", 10);
	$break->($first);
	at_source("INSERT INTO pay SELECT card, '@{[ $step // 'close' ]}', at + '1 s' FROM pay WHERE card >= $first AND card < $last")
	  if $source->{_pid};
	kill 'CONT', $worker;
	wait_until($risk, $causes, $cause);
	wait_until($risk, "SELECT now() > max(at) + '4 s' FROM pay");
	drain($risk) foreach 1 .. 3;
	sql(q{SELECT risk_alert.rescan('pay')});
	is(sql($alerted), '', "$what: it is a cause, and the rule that waits does not fire, nor in a rescan");
	$repair->($first, $last);
	wait_until($risk, "SELECT count(*) FROM risk_alert.timer", 0);
	is(sql($alerted), "card=$last", '  afterwards it fires only for the card that did not close');
	wait_until($risk, $causes, '');
	return;
}

at_source("$table CREATE PUBLICATION pay FOR TABLE pay");
sql(qq{$table
CREATE EXTENSION risk_alert;
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', event_time => 'at', entity => 'card');
SELECT risk_alert.create_feature('pay', 'closes', 'card', 'count(*)', '1 hour', filter => \$\$step <> 'open'\$\$);
SELECT risk_alert.create_rule('pay', 'left_open', \$\$step = 'open' AND closes = 0\$\$, 60, wait => '3 s');
CREATE SUBSCRIPTION pay CONNECTION '@{[ $source->connstr ]} dbname=postgres' PUBLICATION pay});

ok(wait_until($risk, $causes, 'subscription off rows that arrive by logical replication are not captured'),
	'a trigger that does not fire for replicated rows is a cause');
remedy();
is(sql($causes), '', '  which its remedy ends');

sql(q{BEGIN; DROP TRIGGER risk_alert_capture ON pay; SELECT risk_alert.alter_stream('pay'); COMMIT});
is(sql(q{SELECT DISTINCT tgenabled FROM pg_trigger WHERE tgname = 'risk_alert_capture'}), 'A',
	'alter_stream() recreates the trigger for replicated rows too');

sql('ALTER TABLE closed DISABLE TRIGGER ALL; ALTER TABLE closed ENABLE TRIGGER ALL');
is(sql($causes), '', 'ENABLE TRIGGER ALL needs no repair');
sql('ALTER TABLE closed ENABLE TRIGGER risk_alert_capture');
is(sql($causes), 'feed_trigger degraded replicated rows of a partition are not captured', "a partition's ordinary trigger is a cause");
remedy();

sql(q{SELECT risk_alert.add_screen('pay')});
is(sql($causes), 'feed_screen degraded the screen does not decide replicated rows', 'a screen that cannot fire is a cause');
remedy();

my $failing = 'feed off the subscription that feeds a table fails or cannot connect';
survives('disabled', sub { sql('ALTER SUBSCRIPTION pay DISABLE'); wait_until($risk, 'SELECT count(pid) FROM pg_stat_subscription', 0) },
	'feed off the subscription that feeds a table is disabled', \&remedy);
survives('a new column', sub { at_source('ALTER TABLE pay ADD channel text') }, $failing,
	sub { sql('ALTER TABLE pay ADD channel text') });

# the closing rows are committed before the source goes down
survives('the source is down', sub { sql('ALTER SUBSCRIPTION pay DISABLE');
		wait_until($risk, 'SELECT count(pid) FROM pg_stat_subscription', 0);
		at_source("INSERT INTO pay SELECT card, 'close', at + '1 s' FROM pay WHERE card BETWEEN $_[0] AND $_[0] + 8");
		$source->stop; sql('ALTER SUBSCRIPTION pay ENABLE') },
	$failing, sub { $source->start });

my $blocker = session($risk);
survives('far behind', sub { answer($blocker, "BEGIN; INSERT INTO pay VALUES ($_[0], 'close')") },
	'feed degraded the subscription that feeds a table is far behind', sub { answer($blocker, 'ROLLBACK') });
$blocker->quit;

survives('a new partition', sub { $_->(q{CREATE TABLE voided PARTITION OF pay FOR VALUES IN ('void')}) foreach \&sql, \&at_source },
	'feed_partition degraded no subscription feeds a partition', \&remedy, 'void');

sql('CREATE TABLE local PARTITION OF pay DEFAULT');
like(($risk->psql('postgres', q{SELECT risk_alert.rescan('pay', as_of => now())}))[2], qr/while a subscription is behind/,
	'a review is refused while rows may be missing');
sql(q{SELECT risk_alert.accept_cause('pay', 'feed_partition', 'public.local')});
at_source(q{INSERT INTO pay VALUES (1000, 'open')});
ok(wait_until($risk, q{SELECT count(*) FROM risk_alert.alerts WHERE entity = 'card=1000'}, 1),
	'a partition that is local on purpose holds no rule back');

at_source(q{ALTER PUBLICATION pay SET (publish = 'update')});
ok(wait_until($risk, "SELECT ($causes) ~ 'feed off the source no longer publishes'"), 'a publication without INSERTs is a cause');

sql('ALTER SUBSCRIPTION pay DISABLE; DROP TABLE opened, closed, voided; TRUNCATE pay');
at_source(q{ALTER PUBLICATION pay SET (publish = 'insert, update, delete', publish_via_partition_root);
	ALTER PUBLICATION pay SET TABLE pay (card, step, at)});
sql('ALTER SUBSCRIPTION pay ENABLE; ALTER SUBSCRIPTION pay REFRESH PUBLICATION WITH (copy_data = false)');
ok(wait_until($risk, $causes, $gap), '  and leaves a gap');
remedy();
is(sql($causes), '', '  until that is accepted');

# ---- a publication that leaves something out ----

my $left_out = q{SELECT string_agg(object || substring(cause FROM 'Left out(.*)'), ' ' ORDER BY object)
	FROM risk_alert.protection_causes WHERE accepted_by IS NULL AND name = 'feed_filter'};
my $held = q{SELECT risk_alert_internal._fed_until(stream_id) = '-infinity' FROM risk_alert.stream};
my $holders = 'CREATE TABLE holders (card int PRIMARY KEY, blocked bool, note text); ALTER TABLE pay ADD amount int;';

sql(qq{$holders SELECT risk_alert.create_reference('pay', 'h', 'holders', 'h.card = event.card');
	SELECT risk_alert.create_rule('pay', 'blocked', 'h.blocked', 60)});
at_source("$holders ALTER PUBLICATION pay ADD TABLE holders (card)");
sql('ALTER SUBSCRIPTION pay REFRESH PUBLICATION');
ok(wait_until($risk, $left_out, 'public.holders: column blocked.'), 'an unpublished column is a cause if a rule reads it');
sql(q{SELECT risk_alert.create_rule('pay', 'large', 'amount > 100', 60)});
ok(wait_until($risk, $left_out, 'public.holders: column blocked. public.pay: column amount.'), '  also in the watched table');
at_source('ALTER PUBLICATION pay SET TABLE pay (card, step, at, amount), holders');
ok(wait_until($risk, $causes, "$gap; $gap"), '  and leaves a gap when it is published');
accept_all();

sql('ALTER TABLE holders ENABLE TRIGGER risk_alert_reference');
is(sql($causes), 'reference degraded changes of a referenced table are not reported', 'an ordinary trigger on a referenced table is a cause');
remedy();
is(sql($causes), '', '  which its remedy ends');

at_source(q{ALTER PUBLICATION pay SET (publish = 'insert')});
ok(wait_until($risk, $left_out, 'public.holders: DELETE, UPDATE. public.pay: DELETE, UPDATE.'), 'a publication of only INSERTs is a cause');
is(sql($held), 't', '  which holds rules that wait');
accept_all();
ok(wait_until($risk, "SELECT state, ($held) FROM risk_alert.protection", 'protecting|f'), '  until it is accepted');
foreach my $least (0, 1)
{
	at_source("ALTER PUBLICATION pay SET TABLE pay (card, step, at, amount) WHERE (card > $least), holders");
	ok(wait_until($risk, "SELECT ($left_out) ~ '^public.pay: DELETE, UPDATE, rows outside filter'"), 'each new row filter is a cause');
	accept_all();
}
at_source(q{CREATE PUBLICATION whole FOR TABLE pay (card, step, at, amount), holders WITH (publish_via_partition_root)});
sql('ALTER SUBSCRIPTION pay ADD PUBLICATION whole');
ok(wait_until($risk, $causes, ''), 'a second publication can make up for the first, and what was accepted leaves no gap');
at_source(q{ALTER PUBLICATION pay SET (publish = 'insert, update, delete'); ALTER PUBLICATION pay SET TABLE pay (card, step, at, amount), holders});
sql(q{SELECT risk_alert.drop_rule('pay', 'blocked'); SELECT risk_alert.drop_reference('pay', 'h');
	ALTER SUBSCRIPTION pay DROP PUBLICATION whole WITH (refresh = false)});

# ---- a lost slot ----

sql('ALTER SUBSCRIPTION pay DISABLE');
wait_until($source, 'SELECT count(active_pid) FROM pg_replication_slots', 0);
at_source(q{SELECT pg_drop_replication_slot('pay')});
sql('ALTER SUBSCRIPTION pay ENABLE');
ok(wait_until($risk, $causes, 'feed off the source has lost the slot of the subscription that feeds a table'), 'a lost slot is named');
at_source(q{SELECT pg_create_logical_replication_slot('pay', 'pgoutput')});
ok(wait_until($risk, "SELECT ($causes), ($held)", "$gap|t"), '  and a new one leaves a gap, which holds rules that wait');
remedy();

at_source('DROP PUBLICATION whole; ALTER TABLE pay DROP CONSTRAINT pay_pkey, ADD id serial, ADD PRIMARY KEY (id, step)');
ok(wait_until($risk, q{SELECT state, cause ~ 'UPDATE and DELETE fail' FROM risk_alert.protection}, 'degraded|t'),
	'so is a key outside the column list');

# ---- a second source ----

at_source('CREATE DATABASE other');
$source->safe_psql('other', "$table CREATE PUBLICATION pay FOR TABLE pay WITH (publish_via_partition_root)");
my $other = "CONNECTION '@{[ $source->connstr ]} dbname=other'";
sql("CREATE SUBSCRIPTION other $other PUBLICATION pay WITH (enabled = false)");
sql("ALTER SUBSCRIPTION other @{[ $other =~ s/=other/=none/r ]}; ALTER SUBSCRIPTION other ENABLE");
ok(wait_until($risk, $causes, 'feed off the subscription that feeds a table has not started yet'),
	'a subscription that has yet to start is not said to fail');
sql("ALTER SUBSCRIPTION other $other");
settle($risk);

my $hanging = session($source, undef, 'other');
answer($hanging, 'BEGIN; LOCK pg_publication');
wait_until($source, q{SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name ~ 'publication check' AND wait_event = 'relation'});
at_source('ALTER PUBLICATION pay SET TABLE pay; ALTER TABLE pay DROP CONSTRAINT pay_pkey, DROP id, ADD PRIMARY KEY (card, step)');
ok(wait_until($risk, $causes, ''), 'a source that hangs does not keep another from being checked');
$hanging->quit;

# ---- subscriptions that are gone ----

my $dropped = 'feed_dropped off a subscription no longer feeds a table';
my $open_alerts = q{SELECT count(*) FROM risk_alert.alerts WHERE entity IN ('card=2000', 'card=2001')};

sub is_held
{
	my ($card, $name) = @_;

	sql("INSERT INTO pay VALUES ($card, 'open', now() - interval '2 s')");
	wait_until($risk, "SELECT now() > max(at) + '4 s' FROM pay");
	drain($risk) foreach 1 .. 3;
	return is(sql("SELECT count(*) FROM risk_alert.alerts WHERE entity = 'card=$card'"), 0, $name);
}

wait_until($risk, 'SELECT subscriptions FROM risk_alert.known_table', 2);
sql('DROP SUBSCRIPTION other');
is(sql($causes), 'feed_dropped degraded one of the subscriptions of a table no longer feeds it', 'dropping one of two subscriptions is a cause');
like(sql('SELECT cause, remedy FROM risk_alert.protection'), qr/wait are held.*another one has taken over/, '  whose words fit a cut-over');
remedy();
is(sql($causes), '', '  until its remedy says that this was meant');

at_source('ALTER PUBLICATION pay DROP TABLE pay');
sql('ALTER SUBSCRIPTION pay REFRESH PUBLICATION');
is(sql($causes), $dropped, 'so is removing the table from its subscription');
wait_until($risk, q{SELECT gap IS NOT NULL FROM risk_alert.known_table});
at_source('ALTER PUBLICATION pay ADD TABLE pay');
sql('ALTER SUBSCRIPTION pay REFRESH PUBLICATION WITH (copy_data = false)');
ok(wait_until($risk, $causes, $gap), '  and subscribing without a copy leaves a gap');

my $subscribe = "DROP SUBSCRIPTION pay; CREATE SUBSCRIPTION pay CONNECTION '@{[ $source->connstr ]} dbname=postgres' PUBLICATION pay";
at_source('TRUNCATE pay');
sql("TRUNCATE pay; $subscribe");
ok(wait_until($risk, "SELECT ($causes), gap FROM risk_alert.known_table", '|'), '  which a new copy ends');
my $worker = stop_worker($risk);
sql("$subscribe WITH (copy_data = false)");
kill 'CONT', $worker;
ok(wait_until($risk, $causes, $gap), 'a subscription that is replaced at once leaves a gap too');
remedy();

sql('DROP SUBSCRIPTION pay');
is(sql($causes), $dropped, 'and so is dropping the last subscription');
is_held(2000, '  which holds the rule that waits');
wait_until($risk, 'SELECT dropped_at IS NOT NULL FROM risk_alert.known_table');
sql(q{UPDATE risk_alert.known_table SET dropped_at = dropped_at - interval '1 hour'});
ok(wait_until($risk, $open_alerts, 1), '  for an hour');
is(sql($causes), $dropped, '  while the cause stays');
sql(q{UPDATE risk_alert.known_table SET dropped_at = now()});
is_held(2001, '  within that hour');
remedy();
ok(wait_until($risk, "SELECT ($open_alerts), state FROM risk_alert.protection", '2|protecting'), '  the remedy ends both');

$_->stop foreach $risk, $source;
done_testing();
