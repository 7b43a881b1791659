# A monitoring role sees statistics, but no value from a watched table, no condition and no
# threshold.  The test plants marker values wherever an error or a finding could quote them, and
# searches for them in check_setup() and in every view that monitors may read.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($node) = new_cluster([ 'node_a' ], conf => q{
risk_alert.recovery_interval = '200ms'
});

# What tells of stream a, of stream b, and of the server: in "column is value"
my %telltale = (
	a => '4711471147114711|(review|deny)_at (is|=>) (43|97)',
	b => '4712471247124712|(review|deny)_at (is|=>) (44|98)',
	server => '4713471347134713');

$node->safe_psql('postgres', q{
CREATE ROLE monitor LOGIN IN ROLE pg_monitor;
CREATE ROLE reader_of_a LOGIN IN ROLE risk_alert_monitor;
CREATE ROLE reader_of_rows LOGIN IN ROLE risk_alert_monitor;
CREATE ROLE analyst LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE chosen LOGIN;
CREATE FUNCTION known(value text) RETURNS text IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN RETURN value; END'});

foreach (([ 'a', '4711471147114711', 43, 97 ], [ 'b', '4712471247124712', 44, 98 ]))
{
	my ($stream, $value, $review_at, $deny_at) = @$_;

	$node->safe_psql('postgres', qq{
SET client_min_messages = error;
CREATE TABLE $stream (id bigint PRIMARY KEY, card text, amount numeric, at timestamptz);
CREATE INDEX ON $stream (card, at);
SELECT risk_alert.watch('$stream', 'at', review_at => $review_at, deny_at => $deny_at);
SELECT risk_alert.create_feature('$stream', 'unreadable', 'card', 'sum(card::int)', '1 hour');
SELECT risk_alert.create_feature('$stream', 'long', 'card', 'sum(amount + $value)', '1 hour');
SELECT risk_alert.create_rule('$stream', 'suspended', 'card::int > 0');
SELECT risk_alert.create_rule('$stream', 'fails', 'CASE WHEN id = $value THEN card::int END > 0');
SELECT risk_alert.create_rule('$stream', 'no_list', 'id < 0 AND in_list(''$value'', card)');
SELECT risk_alert.create_rule('$stream', 'no_constant', 'card = known(''$value'')', points => 1);
INSERT INTO $stream
SELECT id, '$value', 123456789012345678.123456789, now() FROM unnest('{1,2,$value}'::bigint[]) id;
});
}
drain($node);

# a constant that is no longer one
$node->safe_psql('postgres', q{
CREATE OR REPLACE FUNCTION known(value text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
	RAISE EXCEPTION '% is not known', value;
END $$;
GRANT SELECT ON a TO reader_of_a;
GRANT SELECT ON a, b TO reader_of_rows;
ALTER TABLE a ENABLE ROW LEVEL SECURITY;
ALTER TABLE b ENABLE ROW LEVEL SECURITY;
ALTER ROLE reader_of_a BYPASSRLS;
INSERT INTO a VALUES (3, '0', 1, now());
INSERT INTO b VALUES (3, '0', 1, now());
GRANT SELECT ON risk_alert.streams, risk_alert.stat_streams, risk_alert.stat_rules,
	risk_alert.failed_evaluations TO chosen;
GRANT EXECUTE ON FUNCTION risk_alert.check_setup(), risk_alert_internal._qualified(regclass),
	risk_alert_internal._worker_status() TO chosen});
drain($node);

# Version 0.3 suspended rules for such errors, whose messages have values
$node->safe_psql('postgres', q{
UPDATE risk_alert.rule r SET suspended_at = now(), suspended_for = t.last_error, suspended_for_plain = t.last_error_plain
  FROM risk_alert.rule_stat t WHERE t.rule_id = r.rule_id AND r.name = 'suspended'});

# ---- where are they? ----

my @views = split(/\n/, $node->safe_psql('postgres', q{
SELECT oid::regclass FROM pg_class
 WHERE relkind = 'v' AND relnamespace = 'risk_alert'::regnamespace
   AND has_table_privilege('risk_alert_monitor', oid, 'SELECT') ORDER BY 1}));
cmp_ok(scalar(@views), '>=', 12, 'monitors may read views');

# places(telltale, role, before => 'statement;', views => ...): in which columns and findings a role
# that has logged in finds it
sub places
{
	my ($telltale, $role, %option) = @_;
	my $query = join(' UNION ', map { qq{
SELECT '$_.' || CASE WHEN '$_' ~ 'check_setup' THEN to_jsonb(v) ->> 'name' ELSE c.key END
  FROM $_ v CROSS JOIN jsonb_each_text(to_jsonb(v)) c
 WHERE c.key || ' is ' || c.value ~ '$telltale{$telltale}'} }
		  @{ $option{views} // \@views }, 'risk_alert.check_setup()');

	return $node->safe_psql('postgres', ($option{before} // '') . qq{
SELECT string_agg(replace(p, 'risk_alert.', ''), ' ' ORDER BY p COLLATE "C") FROM ($query) p (p)},
		extra_params => [ '-U', $role ]);
}

my @given = qw(risk_alert.streams risk_alert.stat_streams risk_alert.stat_rules
  risk_alert.failed_evaluations);
my @everywhere = qw(check_setup().activity check_setup().numbers check_setup().rule
	  check_setup().rules check_setup().thresholds
	  failed_evaluations.event_key failed_evaluations.message
	  stat_rules.last_error stat_rules.suspended_for stat_streams.last_skip stat_streams.problem
	  streams.deny_at streams.review_at);
foreach my $stream ('a', 'b')
{
	my $all = places($stream, 'postgres');
	is(join(' ', grep { " $all " !~ / \Q$_\E / } @everywhere), '',
		"stream $stream: a superuser sees values everywhere");
	is(places($stream, 'analyst'), $all, '  so does an analyst');
	is(places($stream, 'monitor'), '', '  a monitor does not');
	is(places($stream, 'postgres', before => 'SET ROLE monitor;'), '',
		'  nor does who has become one');
	is(places($stream, 'reader_of_a'), $stream eq 'a' ? $all : '',
		'  a monitor who may read table a sees those of a');
	is(places($stream, 'reader_of_rows'), '', '  one who may read some of its rows sees none');
	is(places($stream, 'chosen', views => \@given), '',
		'  nor does a role that was given the views');
}

# ---- what is left ----

sub monitor_sees
{
	my ($query, $expected, $name) = @_;
	is($node->safe_psql('postgres', $query, extra_params => [ '-U', 'monitor' ]), $expected, $name);
	return;
}

monitor_sees(q{
SELECT rule, last_error, suspended_for FROM risk_alert.stat_rules
 WHERE stream = 'a' AND last_error <> '' ORDER BY rule},
	"fails|SQLSTATE 22003|\nsuspended|SQLSTATE 22003|SQLSTATE 22003",
	'a monitor sees which rule fails, and the code');
monitor_sees(q{
SELECT DISTINCT rule, feature, sqlstate FROM risk_alert.failed_evaluations
 WHERE stream = 'a' ORDER BY 1, 2},
	"fails||22003\nsuspended||22003\n|unreadable|22003", '  each time');
my $skip = q{SELECT last_skip FROM risk_alert.stat_streams WHERE stream = 'a'};
monitor_sees($skip, 'feature "unreadable" could not be computed of an event: SQLSTATE 22003',
	'  which feature');
monitor_sees(q{SELECT problem FROM risk_alert.stat_streams WHERE stream = 'a'},
	'rule "no_constant": SQLSTATE P0001', '  and which rule cannot be used');
monitor_sees(q{
SELECT object, detail FROM risk_alert.check_setup()
 WHERE name = 'rule' AND object ~ '^a' ORDER BY 1},
	join("\n", 'a.fails|1 times, the last time with: SQLSTATE 22003',
		'a.no_constant|SQLSTATE P0001', 'a.no_list|', 'a.suspended|SQLSTATE 22003'),
	'  and so says check_setup()');

# ---- rules and features of a role that is gone, which somebody else can take over ----

$node->safe_psql('postgres', q{
CREATE ROLE leaver IN ROLE risk_alert_admin BYPASSRLS;
GRANT SELECT ON a TO leaver;
CREATE FUNCTION same(id bigint) RETURNS bigint IMMUTABLE RETURN id;
SET ROLE leaver;
SELECT risk_alert.create_feature('a', 'ownerless', 'card', 'count(*)', '1 hour',
								 filter => 'same(id) <> 4711471147114711');
SELECT risk_alert.create_rule('a', 'ownerless', 'same(id) = 4711471147114711', points => 1);
RESET ROLE;
UPDATE risk_alert.feature SET owner = 0::oid WHERE name = 'ownerless';
UPDATE risk_alert.rule SET owner = 0::oid WHERE name = 'ownerless'});
is($node->safe_psql('postgres', q{
SELECT name FROM risk_alert.check_setup() WHERE object = 'a.ownerless' ORDER BY name}),
	"feature\nrule", 'check_setup() tells of what belongs to nobody');
is(places('a', 'monitor'), '', '  and a monitor no condition');

# ---- an event that cannot be processed, for whatever reason ----

$node->safe_psql('postgres', q{
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	RAISE EXCEPTION 'no room for %', TG_ARGV[0];
END $$;
CREATE TRIGGER refuse BEFORE INSERT ON risk_alert.alert
	FOR EACH ROW EXECUTE FUNCTION refuse('4711471147114711');
SELECT risk_alert.create_rule('a', 'all', 'id > 0', points => 100);
INSERT INTO a VALUES (4, '1', 1, now())});
ok(wait_until($node, $skip, 'no room for 4711471147114711'), 'an event is skipped');
monitor_sees($skip, 'SQLSTATE P0001', '  a monitor sees the code');

# ---- errors of the worker, and of recovery ----

# (the worker starts recovery, so it fails last; recovery starts when a branch is left behind)
my $database = $node->safe_psql('postgres',
	'SELECT oid FROM pg_database WHERE datname = current_database()');
$node->safe_psql('postgres', qq{
CREATE TRIGGER refuse BEFORE UPDATE ON risk_alert.global_over
	FOR EACH STATEMENT EXECUTE FUNCTION refuse('4713471347134713');
BEGIN;
PREPARE TRANSACTION 'ra:risk_alert:node_a:l:$database:1:1:1'});
ok(wait_until($node, 'SELECT last_error FROM risk_alert.stat_recovery',
		'no room for 4713471347134713'), 'recovery fails');
$node->safe_psql('postgres', q{
CREATE TRIGGER refuse BEFORE INSERT OR UPDATE ON risk_alert.stream_stat
	FOR EACH ROW EXECUTE FUNCTION refuse('4713471347134713');
INSERT INTO b VALUES (4, '1', 1, now())});
ok(wait_until($node, 'SELECT state, last_error FROM risk_alert.stat_workers',
		'failed|no room for 4713471347134713'), 'the worker fails');
my $both = 'check_setup().worker cluster_health.detail protection.cause protection_causes.cause '
  . 'stat_recovery.last_error stat_workers.last_error';
is(places('server', 'postgres'), $both, '  a superuser sees a value in their errors');
is(places('server', 'analyst'), $both, '  so does an analyst');
is(places('server', 'monitor'), '', '  a monitor does not');
is(places('server', 'reader_of_a'), '', '  nor does one who may read a table');
monitor_sees(q{
SELECT w.last_error, r.last_error FROM risk_alert.stat_workers w, risk_alert.stat_recovery r},
	'SQLSTATE P0001|SQLSTATE P0001', '  but the code');

done_testing();
