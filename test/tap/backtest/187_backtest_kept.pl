# Kept features give the results and warnings of the same call without them.  They go stale visibly,
# expire, obey privileges, and are dropped by forget() and unwatch().

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('kept', init => { allows_streaming => 1 }, conf => 'fsync = off');

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Return the output of SQL, followed by its messages
sub outcome
{
	my ($sql, $on) = @_;
	my (undef, $stdout, $stderr) = ($on // $node)->psql('postgres', $sql);

	return join "\n", $stdout, $stderr =~ s/^psql:<stdin>:\d+: //mgr;
}

# The call has "KEPT" as its last argument.  Returns the outcome with kept features.
sub same
{
	my ($call, $claim) = @_;
	my $expected = outcome($call =~ s/KEPT/kept => NULL/r);

	die "$claim: $expected" if $expected =~ /ERROR/;
	is(outcome($call =~ s/KEPT/kept => 'days'/r), $expected, $claim);
	return $expected;
}

sql(q{
CREATE FUNCTION day(float8) RETURNS timestamptz RETURN '2026-01-01'::timestamptz + $1 * interval '1 day';
CREATE FUNCTION large(numeric) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 > 200; END';
CREATE FUNCTION twice(numeric) RETURNS numeric IMMUTABLE RETURN 2 * $1;
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz, card int, payee int, shop text, amount numeric,
	fraud bool DEFAULT false, score int, decision text, memo text);
CREATE TABLE login (id serial PRIMARY KEY, at timestamptz, card int);
CREATE TABLE rate (since timestamptz PRIMARY KEY, usd numeric);
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (payee, at);
CREATE INDEX ON login (card, at);
CREATE PROCEDURE pay(first int, last int, step int, offset_days float8 DEFAULT 0) BEGIN ATOMIC
	INSERT INTO pay SELECT n, day(n / 2 / 150.0 + offset_days), NULLIF(n * n % 53, 4), n % 53, 'shop ' || n * 7 % 23,
		n * 37 % 1000 / 4.0, n % 9 = 0, NULL, NULL, 'memo ' || n % 5 FROM generate_series(first, last, step) n;
END;
INSERT INTO rate VALUES (day(-100), 1.1), (day(4), 1.2);
SELECT risk_alert.watch('pay', 'at'), risk_alert.watch('login', 'at');
SELECT risk_alert.create_reference('pay', 'fx', 'rate', 'true', valid_from => 'since');
SELECT risk_alert.create_feature('pay', name, entity, aggregate, within::interval)
FROM (VALUES ('n', 'card', 'count(*)', '6 hours'),
	('spent', 'card', 'sum(amount * fx.usd)', '1 day'),
	('last_shop', 'card', 'lag(shop)', '1 day'),
	('frauds', 'payee', 'count(*) FILTER (WHERE fraud)', '2 days'),
	('undecided', 'card', 'count(*) FILTER (WHERE decision IS NULL)', '1 day'),
	('coded', 'card', 'sum(twice(amount)) FILTER (WHERE large(amount))', '1 day')) f (name, entity, aggregate, within);
SELECT risk_alert.create_feature('pay', 'cycle', 'card', 'hops(payee, event.card, 3, 12)', '12 hours', lookup => 'payee');
SELECT risk_alert.create_feature('pay', 'shops', 'card', 'array_agg(shop)', '1 day', last => 3);
SELECT risk_alert.create_feature('pay', 'busiest', 'payee', 'max(n)', '1 day', last => 2);
SELECT risk_alert.create_feature('pay', 'attempts', 'card', 'count(*)', '1 day', counts => 'refused');
SELECT risk_alert.create_feature('pay', 'logins', 'card', 'count(*)', '1 day', source => 'login');
SELECT risk_alert.create_rule('pay', 'busy', 'n > 2 AND undecided > 0 AND spent > 1500', points => 60);
SELECT risk_alert.create_rule('pay', 'huge', 'amount > 249', points => 100);
SELECT risk_alert.create_rule('pay', 'never', 'attempts + logins < 0');		-- all calls get the warnings of these features
SELECT risk_alert.create_rule('pay', 'later', 'n > 3', points => 60, wait => '1 hour');
SELECT risk_alert.add_screen('pay', score_column => 'score', decision_column => 'decision', on_deny => 'skip');
INSERT INTO login (at, card) SELECT day(n / 30.0), n % 53 FROM generate_series(1, 300) n;
CALL pay(1, 2400, 2);
CALL pay(2, 2400, 2);
INSERT INTO rate VALUES (day(5), 1.3);
UPDATE login SET card = 1 WHERE id = 100;
UPDATE pay SET amount = 1 WHERE id = 401;
CREATE ROLE ann IN ROLE risk_alert_analyst;
CREATE ROLE bob IN ROLE risk_alert_analyst;
CREATE ROLE rita IN ROLE risk_alert_reader;
GRANT SELECT ON pay TO ann, rita;
GRANT SELECT (amount) ON pay TO bob;});
drain($node);

my $period = q{from_time => day(2), to_time => day(7), label => 'fraud', label_delay => '12 hours'};
my $keep = "SELECT risk_alert.keep_features('pay', 'days', $period)";
my $impact = "SELECT * FROM risk_alert.rule_variants('pay', ARRAY['n > 3 AND frauds > 0'], $period, KEPT)";
my $inputs = q{'{n,spent,last_shop,frauds,undecided,coded,shops::text,busiest,attempts,logins,memo,spent::text}'};
my $training = "SELECT count(*), md5(string_agg(t::text, '')) FROM risk_alert.training_data('pay', $inputs, $period, KEPT) t";
my $stale = q{SELECT stale FROM risk_alert.kept_features WHERE name = 'days'};

sub changes { my ($change) = @_; return "SELECT * FROM risk_alert.backtest_changes('pay', \$\$SELECT risk_alert.$change\$\$, $period, KEPT)"; }

is(sql($keep), sql('SELECT count(*) FROM pay WHERE at >= day(2) AND at < day(7)'), 'keep_features() counts the events');
is(sql(q{SELECT stream, name, from_time = day(2), label_delay, bytes > 0, expires_at - kept_at >= '1 day', stale
	FROM risk_alert.kept_features}), 'pay|days|t|12:00:00|t|t|', '  and the view shows the set');

my $warnings = same($training, 'training_data() gets the same values, for late and screened rows and all kinds of features');
like($warnings, qr/$_/, "  with the warning that $_")
  for 'rows of stream "login" have been updated', 'column "amount" was updated', 'screened before or after a refused',
  'rows of reference "fx" may have been stored after';
same($impact, 'so does rule_variants()');
like(same("SELECT * FROM risk_alert.rule_variants('pay', '{cycle > 0,1 / (n - 2) > 0,score IS NULL,memo > ''memo 2'' AND n > 1}', $period, KEPT)",
		'  and rule_variants(), also for hops(), errors and columns that no feature reads'), qr/exceeded its budget/, '  with its warning');
same(changes(q{alter_rule('pay', 'busy', 'n > 2 AND busiest > 3', points => 55)}), '  and backtest_changes()');
is(outcome(($training =~ s/from_time.*day\(7\), //r) =~ s/KEPT/kept => 'days'/r), $warnings, 'the kept period is the default');
is(sql(($training =~ s/day\(2\)/day(4.5)/r) =~ s/KEPT/kept => 'days'/r),
	sql(($training =~ s/day\(2\)/day(4.5)/r) =~ s/KEPT/kept => NULL/r), 'a part of it can be read');
like(outcome("BEGIN; SET LOCAL track_functions = 'all'; @{[ $impact =~ s/n > 3/coded > 3/r =~ s/KEPT/kept => 'days'/r ]};
	SELECT 'calls ' || count(*) FROM pg_stat_xact_user_functions WHERE funcname = 'large'; COMMIT"),
	qr/^calls 0$/m, 'features are not computed again');

# A call computes the features again, says why, and has the result of one without kept features
sub not_used
{
	my ($call, $cause, $claim) = @_;
	my $found = outcome($call =~ s/KEPT/kept => 'days'/r);
	my $said = $found =~ s/^NOTICE:  kept features "days" are not used: $cause.*\nDETAIL:.*(?:\nHINT:  (.*))?\n?//m;
	my $hint = $1;

	is(($said ? '' : 'no notice: ') . $found =~ s/\n+$//r, outcome($call =~ s/KEPT/kept => NULL/r) =~ s/\n+$//r, $claim);
	return $hint;
}

not_used(changes(q{alter_feature('pay', 'n', within => '1 hour')}), 'features', 'a change of a feature is compared correctly');
not_used($impact =~ s/12 hours/1 hour/r, 'they were kept with another label', 'another label_delay is noticed');
not_used("SET risk_alert.backtest_by_time = on; $impact", 'they were kept with another risk_alert', '  so is backtest_by_time');
sql(not_used($impact =~ s/day\(2\)/day(1)/r, 'they do not cover', '  and a longer period'));
same($impact =~ s/day\(2\)/day(1)/r, '  which the hint then keeps');

sql("$keep; CALL pay(3001, 3010, 1); INSERT INTO rate VALUES (day(8), 2); INSERT INTO login (at, card) VALUES (day(8), 1);
	SELECT risk_alert.alter_rule('pay', 'busy', points => 65); VACUUM (FREEZE) pay");
drain($node);
$node->restart;
is(sql($stale), '', 'later rows, a changed rule, VACUUM and a restart leave a set fresh');
same($training, '  and it is read');

for my $case (
	[ 'rows', 'a late row', 'CALL pay(4000, 4000, 1, -10)' ],
	[ 'rows', 'an UPDATE', 'UPDATE pay SET fraud = true WHERE id = 1000' ],
	[ 'rows', 'a DELETE before the period', 'DELETE FROM pay WHERE id = 599' ],
	[ 'rows', 'a row that is not captured', 'SET session_replication_role = replica; CALL pay(4002, 4002, 1, -10)' ],
	[ 'rows', 'a refused row', 'INSERT INTO pay (id, at, card, amount) VALUES (4004, day(3), 1, 999)' ],
	[ 'rows', 'a row of a source', 'INSERT INTO login (at, card) VALUES (day(3), 1)' ],
	[ 'rows', 'a row of a reference', 'UPDATE rate SET usd = 3 WHERE since = day(-100)' ],
	[ 'features', 'a changed feature', q{SELECT risk_alert.alter_feature('pay', 'n', within => '5 hours')} ],
	[ 'features', 'a new feature', q{SELECT risk_alert.create_feature('pay', 'more', 'card', 'min(amount)', '1 day')} ],
	[ 'features', 'a replaced function',
		q{CREATE OR REPLACE FUNCTION large(numeric) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 > 9; END'} ],
	[ 'features', 'a replaced function that is inlined', 'CREATE OR REPLACE FUNCTION twice(numeric) RETURNS numeric IMMUTABLE RETURN 3 * $1' ],
	[ 'features', 'a dropped screen', q{SELECT risk_alert.drop_screen('pay')} ])
{
	my ($cause, $what, $change) = @$case;

	sql($change);
	drain($node);
	like(sql($stale), qr/^$cause/, "$what makes the set stale");
	sql(not_used($impact, $cause, '  and it is not used'));
}
same($training, 'the hint refreshes it');

$node->backup('copy');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'copy', has_streaming => 1);
$standby->start;
like(outcome($impact =~ s/KEPT/kept => 'days'/r, $standby), qr/^n > 3 AND frauds > 0\|\d+\|.*not used: a standby/s, 'a standby computes the features');
like(outcome($keep, $standby), qr/features cannot be kept on a standby/, '  and cannot keep them');
$standby->stop;
$node->stop('immediate');
$node->start;
sql(not_used($impact, 'their values were lost', 'so does a server after a crash'));

# Privileges
same("SET ROLE rita; $impact", 'a reader can use a set');
like(outcome("SET ROLE rita; $keep"), qr/permission denied for function/, '  but not keep one');
like(outcome("SET ROLE ann; $_"), qr/"days" belong to role/, "an analyst cannot replace or drop another role's set")
  for $keep, q{SELECT risk_alert.drop_kept_features('pay', 'days')};
like(outcome("SET ROLE bob; $_"), qr/ERROR:  permission denied/, 'columns still take privileges')
  for $keep =~ s/days/bob/r, q{SELECT * FROM risk_alert.rule_variants('pay', ARRAY['memo > '''''], kept => 'days')};
like(outcome("SET ROLE ann; TABLE risk_alert.$_"), qr/permission denied/, "table $_ is private") for qw(kept_set kept_chunk);
like(outcome("BEGIN; ALTER TABLE $_->[0] ENABLE ROW LEVEL SECURITY; SET ROLE ann; $_->[1]"), qr/row-level security/,
	"row-level security of $_->[0] applies")
  for map { ([ $_, $keep =~ s/days/ann/r ], [ $_, $impact =~ s/KEPT/kept => 'days'/r ]) } qw(pay login);
is(sql(q{SET ROLE ann; SELECT risk_alert.keep_features('pay', 'ann', day(3), day(3));
	SELECT risk_alert.drop_kept_features('pay', 'ann'), risk_alert.drop_kept_features('pay', 'ann')}),
	"0\nt|f", 'an analyst drops a set of their own');

# Limits, and the end of a set
like(outcome(q{SELECT risk_alert.keep_features('pay', 's' || n, day(0), day(0)) FROM generate_series(1, 20) n}),
	qr/already has 20 sets/, 'the number of sets is limited');
like(outcome("SELECT risk_alert.keep_features('pay', $_)"), qr/ERROR:  .*(name|expires)"? must/, "$_ is refused")
  for 'NULL', q{''}, q{'x', expires => NULL}, q{'x', expires => '31 days'}, q{'x', expires => '0'};

my $left = 'SELECT (SELECT count(*) FROM risk_alert.kept_set) + (SELECT count(*) FROM risk_alert.kept_chunk)';
my $forget = q{SELECT removed FROM risk_alert.forget('%s', 'card', '999') WHERE kind = 'sets of kept features'};

# The worker looks for expired sets when it starts, and then once a minute
sub pruned { $node->restart; return wait_until($node, $left, '0'); }

sql($keep =~ s/\)$/, expires => '1 microsecond')/r);
like(outcome($impact =~ s/KEPT/kept => 'days'/r), qr/has no kept features "days"/, 'an expired set is gone');
pruned();
pass('  and the worker deletes it');

is(sql("$keep; " . sprintf($forget, $_) . "; $left") =~ s/.*\n//r, "1\n0", "forget() on $_ drops the set") for qw(pay login);
is(sql("SELECT risk_alert.watch('rate', 'since'); $keep; " . sprintf($forget =~ s/card/usd/r, 'rate')) =~ s/.*\n//sr, 1,
	'  also on a stream whose table is a reference');
my $session = $node->background_psql('postgres');
$session->query_safe("SET client_min_messages = error; BEGIN; $keep");
is(sql(sprintf $forget, 'pay'), '', 'forget() does not wait for a set that is being made');
$session->query_safe('COMMIT');
$session->quit;
pruned();
pass('  and the worker deletes that afterwards');

# Features that read no label, on rows that cause no warning
is(sql(q{SELECT risk_alert.keep_features('login', 'days', day(0), day(1)) > 0;
	SELECT fired FROM risk_alert.rule_variants('login', ARRAY['card = 1'], kept => 'days')}), "t\n1", 'a stream need not have features');
sql(q{SELECT risk_alert.create_feature('login', 'n', 'card', 'count(*)', '3 days');
	SELECT risk_alert.keep_features('login', 'days', day(8), day(10)); ALTER TABLE login ADD bad bool DEFAULT false});
same(q{SELECT * FROM risk_alert.rule_variants('login', ARRAY['n > 1'], day(8), day(10), 'bad', '1 day', KEPT)},
	'a label that features do not read can be any');
sql("$keep; SELECT risk_alert.drop_kept_features('login', 'days'); SET client_min_messages = error; DROP TABLE pay CASCADE");
pruned();
pass('a set ends with its table');
is(sql(qq{SELECT risk_alert.keep_features('login', 'days'); SELECT risk_alert.unwatch('pay'); SELECT risk_alert.unwatch('login');
	$left}) =~ s/.*\n//sr, 0, '  and with its stream');

# Dates as event times, in partitions
sql(q{CREATE TABLE ledger (id int, day date, account int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
	CREATE TABLE january PARTITION OF ledger FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
	SELECT risk_alert.watch('ledger', 'day');
	SELECT risk_alert.create_feature('ledger', 'n', 'account', 'count(*)', '2 days');
	INSERT INTO ledger SELECT n * 7919 % 5003, date '2026-01-01' + n / 1500, n % 11 FROM generate_series(1, 5000) n;
	SELECT risk_alert.keep_features('ledger', 'days', day(0.5), day(3.5));
	CREATE TABLE february PARTITION OF ledger FOR VALUES FROM ('2026-02-01') TO ('2026-03-01')});
same(q{SELECT md5(string_agg(t::text, '')) FROM risk_alert.training_data('ledger', '{n}', NULL, NULL, day(0.5), day(3.5), KEPT) t},
	'rows with equal times keep their features, and a new partition does not matter');
is(sql(qq{ALTER TABLE ledger DETACH PARTITION january;
	ALTER TABLE ledger ATTACH PARTITION january FOR VALUES FROM ('2026-01-01') TO ('2026-02-01'); $stale}),
	'rows have changed', 'one that was detached and attached again does');

done_testing();
