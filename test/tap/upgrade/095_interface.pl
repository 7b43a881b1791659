# Released is released: today's functions, views, settings, HTTP API and command line are compatible
# with those of the last release, and the released scripts have not changed.  The console need not be built.

use strict;
use warnings FATAL => 'all';

use Digest::SHA 'sha256_hex';
use HttpInterface;
use Interface;
use JSON::PP;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Storable 'dclone';
use Test::More;

is(join('', map { sha256_hex(slurp_file($_)) . "  $_\n" } sort glob('sql/released/*')),
	slurp_file('test/released/SHA256SUMS'), 'the released scripts have their checksums');

my $node = new_node('interface');
my $query = slurp_file('test/tap/fixtures/interface.sql');
my $today = $node->safe_psql('postgres', $query);
my $version = (released_versions())[-1];

# The defaults that were changed on purpose: [ function, argument, released default, today's default ].  A setting has
# no argument.  The changelog must name each.
my @changed_defaults = (
	[ 'add_screen', 'concurrency', "'committed'::text", "'pending'::text" ],
	[ 'add_screen', 'on_deny', "'mark'::text", 'NULL::text' ],
	[ 'add_screen', 'on_failure', "'open'::text", "'safe'::text" ],
	[ 'add_screen', 'updates', 'false', 'true' ],
	(map { [ $_, 'cluster', 'false', 'NULL::boolean' ] } qw(drop_list list_add list_remove replace_list)),
	[ 'match_names', 'version', '1', '3' ],
	[ 'name_score_version', 'version', '1', '3' ],
	[ 'risk_alert.update_at_start', undef, 'off', 'on' ],
);
my %applied;

my $released = slurp_file("test/released/$version.interface");
foreach my $change (@changed_defaults)
{
	my ($name, $argument, $old, $new) = @$change;
	my $place = defined $argument ? qq{.*"name": "$argument"} : '';

	$applied{$change} = 1 if $released =~ s/("name": "\Q$name\E"${place}[^}\n]*"default": )"\Q$old\E"/$1"$new"/g;
}
# The changelog must name each of these, with its successor
$released =~ s/^.*"name": "$_", "columns".*\n//m or die "$version has no $_"
  foreach qw(configuration configure recheck rule_firings rule_impact rule_performance);
$released =~ s/^.*"name": "resolve", .*"name": "gid".*\n//m or die "$version has no resolve(gid)";
is(join("\n", incompatibilities($released, $today)), '', "the interface is compatible with that of $version");
is(join(' ', map { $_->[0] } grep { !$applied{$_} } @changed_defaults), '', 'each changed default is that of the release');

# The comparison itself, on objects of our own: what it allows, and what it finds
my %sample = (
	function => q{FUNCTION risk_alert.sample(a int, b text DEFAULT 'x') RETURNS TABLE (c int, d text)},
	view => q{VIEW risk_alert.sample AS SELECT 1 AS a, 'x'::varchar(5) AS b});

sub described
{
	my @objects = map { /^FUNCTION/ ? "CREATE $_ LANGUAGE plpgsql AS 'BEGIN END';" : "CREATE $_;" } @_;
	my $list = $node->safe_psql('postgres', "BEGIN; @objects $query ROLLBACK");
	return join("\n", grep { /"name": "sample"/ } split(/\n/, $list));
}

my %before = map { $_ => described($sample{$_}) } keys %sample;
foreach my $case (
	[ 'function', q{'x')}, q{'x', e int DEFAULT 1)}, qr/^$/ ],
	[ 'function', 'd text', 'd text, e int', qr/^$/ ],
	[ 'function', 'a int', 'a int DEFAULT 1', qr/^$/ ],
	[ 'function', 'a int', 'e int', qr/argument 1 was/ ],
	[ 'function', 'a int', 'a bigint', qr/argument 1 was/ ],
	[ 'function', q{'x'}, q{'y'}, qr/argument 2 was/ ],
	[ 'function', q{, b text DEFAULT 'x'}, '', qr/argument 2 was/ ],
	[ 'function', 'c int, d text', 'd text, c int', qr/result column 1 was/ ],
	[ 'function', 'TABLE (c int, d text)', 'void', qr/result was/ ],
	[ 'function', 'sample', 'other', qr/is gone/ ],
	[ 'view', 'AS b', 'AS b, 2 AS c', qr/^$/ ],
	[ 'view', 'AS a', 'AS a, 2 AS c', qr/column 2 was/ ],
	[ 'view', '(5)', '(4)', qr/column 2 was/ ])
{
	my ($kind, $from, $to, $expected) = @$case;
	like(join("\n", incompatibilities($before{$kind}, described($sample{$kind} =~ s/\Q$from\E/$to/r))),
		$expected, "$kind: \"$from\" becomes \"$to\"");
}
like(join("\n", incompatibilities(map { described("FUNCTION risk_alert.sample($_) RETURNS void") } 'a int', 'a int, b int')),
	qr/new argument b has no default/, 'function: a new argument needs a default');
like(join("\n", incompatibilities($before{function}, described($sample{function}, $sample{function} =~ s/'x'/'x', e int = 1/r))),
	qr/ambiguous/, 'function: a second one that takes the same calls');

foreach my $case (
	[ 'batch_size', '"max": "1000000"', '"max": "2000000"', qr/^$/ ],
	[ 'batch_size', '"max": "1000000"', '"max": "999999"', qr/maximum was/ ],
	[ 'batch_size', '"min": "1"', '"min": "2"', qr/minimum was/ ],
	[ 'batch_size', '"default": "10000"', '"default": "1000"', qr/default was/ ],
	[ 'batch_size', '"integer"', '"real"', qr/type was/ ],
	[ 'batch_size', '"sighup"', '"postmaster"', qr/context was/ ],
	[ 'rule_timeout', '"ms"', '"s"', qr/unit was/ ],
	[ 'lock_provider', '"redis"', '"redis", "etcd"', qr/^$/ ],
	[ 'lock_provider', '"redis"', '"etcd"', qr/value redis is gone/ ])
{
	my ($name, $from, $to, $expected) = @$case;
	my ($old) = grep { /"risk_alert\.$name"/ } split(/\n/, $released);
	my $new = $old;

	$new =~ s/\Q$from\E/$to/ or die "$name has no $from";
	like(join("\n", incompatibilities($old, $new)), $expected, "setting: $from becomes $to");
}

# ---- the HTTP API and the command line ----

my $openapi = decode_json($node->safe_psql('postgres', slurp_file('test/tap/fixtures/openapi.sql'),
	extra_params => [ '-v', 'statement=' . slurp_file('console/api/openapi.sql') ]));
my ($console, $errors) = run_command([ $^X, 'test/released/console.pl', 'console' ]);
is($errors, '', 'the source of the console has the tables that console.pl reads');

# The description is written by hand, so the routes' statements are run too: [ operation, route, arguments ]
my %statements = slurp_file('console/api/routes.sql') =~ /^-- route: \w+ (\w+)\(.*?\)\n(.*?;)$/msg;
my %replies;
$node->safe_psql('postgres', q{SELECT risk_alert.create_rule('sample', 'large', 'amount > 10', reason => '{amount}'), risk_alert.create_list('blocked');
	SELECT risk_alert.alter_stream('sample', reads_decision => true, review_within => '1 day')});
foreach my $call (
	[ 'decide_sample', 'decide', q{('sample', '{"id": "a", "card": 1, "amount": 11}')} ],
	[ 'assess_sample', 'assess', q{('sample', '{"amount": 11}')} ],
	[ 'ingest_sample', 'ingest', q{('sample', '[{"id": "b", "card": 1}]')} ],
	[ 'update_sample', 'update_event', q{('sample', 'b', '{"declined": true}')} ],
	[ 'list_alerts', 'alerts', q{(NULL, NULL, NULL)} ],
	[ 'get_alert', 'alert', q{('1')} ],
	[ 'status_sample', 'event', q{('sample', 'a')} ],
	[ 'resolve_alert', 'resolve', q{('1', 'inconclusive', NULL, NULL, NULL)} ],
	[ 'add_entry', 'list_add', q{('blocked', '7', NULL, NULL, NULL)} ],
	[ 'remove_entry', 'list_remove', q{('blocked', '7', NULL)} ],
	[ 'health', 'protection', q{('true')} ],
	[ 'plain_health', 'health', '(NULL)' ])
{
	my ($operation, $route, $arguments) = @$call;

	drain($node) if $route eq 'alerts';
	$replies{$operation} = decode_json($node->safe_psql('postgres', "PREPARE route AS $statements{$route} EXECUTE route $arguments"));
}
ok(@{ $replies{list_alerts}{alerts} } && @{ $replies{decide_sample}{reasons} } && @{ $replies{get_alert}{reviews} },
	'the replies have an alert, a reason and a review');
is($replies{plain_health}{status}, 'ok', 'the check of health also has a status if it does not ask for protection');

# Two replies share the schema of a review, and each has always lacked one of its optional fields
$replies{get_alert}{reviews}[0]{timed_out} //= JSON::PP::false;
$replies{status_sample}{review}{event_key} //= 'a';

my $described = decode_json(slurp_file("test/released/$version.openapi"));

is(join("\n", openapi_incompatibilities($described, $openapi)), '', "the API's description is compatible with that of $version");
is(join("\n", reply_incompatibilities($described, $_, $replies{$_})), '', "  and so is the reply of $_")
  foreach sort map { $_->{operationId} } values %{ operations($described) };
is(join("\n", console_incompatibilities(slurp_file("test/released/$version.console"), $console)), '',
	'  and so are the commands, options, requests and statuses');

# The comparisons themselves.  A case sets the member at a path of the description, or deletes it.
my ($alerts, $decide, $schemas) = ('paths /v1/alerts get', 'paths /v1/streams/sample/decisions post', 'components schemas');
foreach my $case (
	[ 'paths /v1/cases', '{"get": {}}', qr/^$/ ],
	[ 'paths /v1/alerts', undef, qr{^GET /v1/alerts: is gone$} ],
	[ 'paths /v1/alerts', '{"post": {}}', qr{^GET /v1/alerts: is gone$} ],
	[ 'paths /healthz get security', undef, qr/security was \[\], is null/ ],
	[ 'components securitySchemes key scheme', '"basic"', qr/^security was/ ],
	[ "$alerts summary", '"Other words"', qr/^$/ ],
	[ "$alerts operationId", '"alerts"', qr/operationId was/ ],
	[ "$alerts parameters 3", '{"name": "stream", "in": "query"}', qr/^$/ ],
	[ "$alerts parameters 3", '{"name": "stream", "in": "query", "required": true}', qr/parameter stream: is now required/ ],
	[ "$alerts parameters 0 name", '"after"', qr/query parameter cursor: is gone/ ],
	[ "$alerts parameters 0 in", '"header"', qr/query parameter cursor: is gone/ ],
	[ "$alerts parameters 1 schema maximum", 2000, qr/^$/ ],
	[ "$alerts parameters 1 schema maximum", 999, qr/limit: maximum was/ ],
	[ "$alerts parameters 1 schema minimum", 2, qr/limit: minimum was/ ],
	[ "$alerts requestBody", '{"required": true}', qr/body: is now required/ ],
	[ "$decide requestBody content application/json", undef, qr{application/json: is gone} ],
	[ "$decide responses 429", '{}', qr/^$/ ],
	[ "$decide responses 200", undef, qr/status 200: is gone/ ],
	[ "$schemas Entry properties reason", '{"type": "string"}', qr/^$/ ],
	[ "$schemas Entry properties note", undef, qr/field note: is gone/ ],
	[ "$schemas Entry properties note maxLength", 10, qr/field note: maxLength was null/ ],
	[ "$schemas Entry required", '[]', qr/^$/ ],
	[ "$schemas Entry required 1", '"note"', qr/required was/ ],
	[ "$schemas Resolution properties outcome enum 3", '"reported"', qr/^$/ ],
	[ "$schemas Resolution properties outcome enum 2", '"unknown"', qr/field outcome: enum was/ ],
	[ "$schemas sample_event properties id type 1", '"integer"', qr/^$/ ],
	[ "$schemas sample_event properties card type", '"integer"', qr/items: field card: type was/ ],
	[ "$schemas Decision properties rule", '{"type": "string"}', qr/^$/ ],
	[ "$schemas Decision properties score", undef, qr/status 200: .*field score: is gone/ ],
	[ "$schemas Decision properties score type", '"integer"', qr/^$/ ],
	[ "$schemas Decision properties decision type", '["string", "null"]', qr/field decision: type was/ ],
	[ "$schemas Decision required 3", '"score"', qr/^$/ ],
	[ "$schemas Decision required", '["decision"]', qr/required was/ ],
	[ "$schemas Alert properties happened_at format", '"date"', qr/items: field happened_at: format was/ ],
	[ "$schemas Problem properties sqlstate", undef, qr/status default: .*field sqlstate: is gone/ ])
{
	my ($path, $value, $expected) = @$case;
	my $new = dclone($described);
	my @steps = split(/ /, $path);
	my $last = pop @steps;
	my $parent = $new;

	$parent = (ref $parent eq 'ARRAY' ? $parent->[$_] : $parent->{$_}) // die "there is no $path" foreach @steps;
	if (!defined $value) { delete $parent->{$last} // die "there is no $path" }
	elsif (ref $parent eq 'ARRAY') { $parent->[$last] = decode_json($value) }
	else { $parent->{$last} = decode_json($value) }
	like(join("\n", openapi_incompatibilities($described, $new)), $expected, "description: $path " . (defined $value ? "becomes $value" : 'is removed'));
}

foreach my $case (
	[ '{"alerts": [], "next_cursor": "", "more": true}', qr/^$/ ],
	[ '{"alerts": []}', qr/next_cursor: is gone/ ],
	[ '{"alerts": [{"alert_id": 1}], "next_cursor": ""}', qr/alert_id: 1 is no string/ ])
{
	my ($reply, $expected) = @$case;
	like(join("\n", reply_incompatibilities($described, 'list_alerts', decode_json($reply))), $expected, "reply: $reply");
}

$released = slurp_file("test/released/$version.console");
foreach my $case (
	[ 'command api', "command api\ncommand export", qr/^$/ ],
	[ 'command follow', 'command subscribe', qr/^command follow: is gone$/ ],
	[ 'api --pool VALUE', 'api --connections VALUE', qr/--pool VALUE: is gone/ ],
	[ 'sanctions --force', 'sanctions --force VALUE', qr/--force: is gone/ ],
	[ 'PATCH', 'PUT', qr/PATCH .*: is gone/ ],
	[ '/v1/alerts limit', '/v1/alerts max_rows', qr/limit: is gone/ ],
	[ 'refusal 415', 'refusal 400', qr/415 08P01: is gone/ ],
	[ 'sqlstate 22*', "sqlstate 22007* 422\nsqlstate 22*", qr/^$/ ],
	[ 'sqlstate 22*', "sqlstate 22007* 400\nsqlstate 22*", qr/22007\* was 422, is 400/ ],
	[ "sqlstate 55P03* 503\n", '', qr/55P03\* was 503, is 409/ ])
{
	my ($from, $to, $expected) = @$case;
	my $new = $released;

	$new =~ s/\Q$from\E/$to/ or die "there is no $from";
	like(join("\n", console_incompatibilities($released, $new)), $expected, one_line("console: \"$from\" becomes \"$to\""));
}

$node->stop;
done_testing();
