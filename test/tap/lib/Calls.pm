# Calls.pm
#	Calls of the extension's functions, made from what the catalog says about them.
#
#	foreach my $function (functions($node))
#	{
#		my @values = values_of($function, 'usual');		# for a database with create_payments()
#		$values[0] = value('null', $function->{arguments}[0]);
#		print call($function, @values), ";\n";			# SELECT risk_alert.unwatch((NULL)::text);
#	}

package Calls;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Cluster;

our @EXPORT = qw(functions value values_of call);

# For each type a usual value, an empty one and a huge one
my $long = q{repeat('x', 10000000)};
my %values = (
	'text' => [ q{'x'}, q{''}, $long ],
	'text[]' => [ q{'{node_a}'}, q{'{}'}, q{array_fill('x'::text, ARRAY[100000])} ],
	'"char"' => [ q{'x'}, q{''}, q{'\377'} ],
	'name' => [ q{'created_at'}, q{''}, q{repeat('x', 63)} ],
	'name[]' => [ q{'{card_id}'}, q{'{}'}, q{array_fill('x'::name, ARRAY[100000])} ],
	'cstring' => [ q{textout('postgres')}, q{textout('')}, qq{textout($long)} ],
	'jsonb' => [ q{'{"amount": 1}'}, q{'{}'}, qq{jsonb_build_object('amount', $long)} ],
	'bigint' => [ 1, 0, '9223372036854775807' ],
	'integer' => [ 1, 0, 2147483647 ],
	'integer[]' => [ q{'{1}'}, q{'{}'}, 'array_fill(1, ARRAY[100000])' ],
	'bigint[]' => [ q{'{1}'}, q{'{}'}, 'array_fill(1::bigint, ARRAY[100000])' ],
	'smallint' => [ 1, 0, 32767 ],
	'smallint[]' => [ q{'{1}'}, q{'{}'}, q{'{0,NULL,32767}'} ],
	'numeric' => [ 1, 0, q{('1' || repeat('0', 100000))} ],
	'double precision' => [ 1, 0, q{'Infinity'} ],
	'double precision[]' => [ q{'{1}'}, q{'{}'}, q{array_fill('Infinity'::float8, ARRAY[100000])} ],
	'bytea' => [ q{'x'}, q{''}, "convert_to($long, 'UTF8')" ],
	'boolean' => [ 'false', 'false', 'true' ],
	'interval' => [ q{'10 ms'}, q{'0'}, q{'178000000 years'} ],
	'timestamp with time zone' => [ q{'2026-01-01'}, q{'-infinity'}, q{'infinity'} ],
	'timestamp with time zone[]' => [ q{'{2026-01-01}'}, q{'{}'}, q{array_fill('infinity'::timestamptz, ARRAY[100000])} ],
	'timestamp without time zone' => [ q{'2026-01-01'}, q{'-infinity'}, q{'infinity'} ],
	'xml' => [ q{'<x/>'}, q{''}, qq{xmlelement(NAME x, $long)} ],
	'xid' => [ q{'3'}, q{'0'}, q{'4294967295'} ],
	'oid[]' => [ q{'{10}'}, q{'{}'}, q{'{NULL,4294967295}'} ],
	'pg_lsn' => [ q{'0/1000000'}, q{'0/0'}, q{'FFFFFFFF/FFFFFFFF'} ],
	'oid' => [ q{'postgres'::regrole}, 0, '4294967295' ],
	'regclass' => [ q{'payments'}, 0, '4294967295' ],
	'regclass[]' => [ q{'{payments}'}, q{'{}'}, q{array_fill('payments'::regclass, ARRAY[100000])} ],
	'regrole' => [ q{'postgres'}, 0, '4294967295' ],
	'uuid' => [ q{'6ba7b810-9dad-11d1-80b4-00c04fd430c8'}, q{'00000000-0000-0000-0000-000000000000'},
		q{'ffffffff-ffff-ffff-ffff-ffffffffffff'} ],
	'inet' => [ q{'192.0.2.1'}, q{'::/0'}, q{'::ffff:255.255.255.255'} ],
	'regtype' => [ q{'integer'}, 0, '4294967295' ],
	'risk_alert_internal._event_search' => [ map { "jsonb_populate_record(NULL::risk_alert_internal._event_search, '$_')" }
		'{"stream": "payments", "max_rows": 1}', '{}', '{"stream": "payments", "max_scan": 2147483647}' ],
	'regtype[]' => [ q{'{integer}'}, q{'{}'}, q{array_fill('integer'::regtype, ARRAY[100000])} ],
	(map { my $type = "risk_alert_internal.$_"; ($type => [ ("jsonb_populate_record(NULL::$type, '{\"stream\": \"payments\"}')") x 3 ]) }
		  qw(_tuned_rule)),
	'risk_alert_internal._tuned_rule[]' => [ q{'{}'}, q{'{}'}, q{'{NULL}'} ],
	'boolean[]' => [ q{'{t}'}, q{'{}'}, q{'{NULL}'} ],
	'risk_alert_internal._event_row' => [ map { "jsonb_populate_record(NULL::risk_alert_internal._event_row, '$_')" }
		'{"event_key": "1", "decision": "deny", "event": {}}', '{}', '{"decision": "deny", "event": [1]}' ],
	'risk_alert_internal._event_row[]' => [ q{'{}'}, q{'{}'}, q{'{NULL}'} ],
	'risk_alert_internal._finding[]' => [ q{'{"(index,warning,payments,x,x,CREATE INDEX ON x)"}'}, q{'{}'},
		q{array_fill('(key,ok,payments,x,x,x)'::risk_alert_internal._finding, ARRAY[10000])} ],
	'risk_alert_internal._item_alert[]' => [ q{'{}'}, q{'{}'}, q{'{NULL}'} ],
	'risk_alert_internal._role' => [ q{'postgres'}, q{'-'}, q{'postgres'} ],
	'risk_alert_internal._subject' => [ q{risk_alert_internal._find_subject('payments', 'card_id', '{1}')},
		q{jsonb_populate_record(NULL::risk_alert_internal._subject, '{}')},
		q{jsonb_populate_record(NULL::risk_alert_internal._subject, '{"type": 4294967295, "value": "x"}')} ],
	'risk_alert.kept_set' => [ map { "jsonb_populate_record(NULL::risk_alert.kept_set, '$_')" } '{"stream_id": 1, "name": "x"}', '{}',
		'{"owner": 4294967295}' ],
	'anyelement' => [ 1, q{'{}'::jsonb}, "to_jsonb($long)" ],
	'anycompatible' => [ 1, q{''::text}, $long ],
	'record' => [ 'ROW(1, 1, 1, now())::payments', 'ROW()', "ROW($long)" ],
	'internal' => [ 'NULL', 'NULL', 'NULL' ]);

# Usual values of arguments by their names, with which a function gets further than with those above
my %texts = (
	acceptors => 'risk_alert:node_a',
	action => 'add',
	aggregate => 'count(*)',
	'alter_rule.name' => 'large',
	assignee => 'postgres',
	condition => 'amount > 1',
	condition_text => 'amount > 1',
	decision => 'abort',
	entity => 'card_id',
	entity_columns => 'card_id',
	event_time => 'created_at',
	function => 'count',
	gid => 'ra:risk_alert:node_a:l:5:1:1:1',
	key_columns => 'payment_id',
	kind => 'paxos',
	list => 'listed',
	list_name => 'listed',
	node => 'node_a',
	outcome => 'true_positive',
	query => 'SELECT 1',
	result => 'true_positive',
	rule_name => 'large',
	rule_severity => 'high',
	rule_status => 'active',
	search_path => 'public',
	severity => 'high',
	sql => 'SELECT 1',
	status => 'active',
	strategy => 'hash',
	stream => 'payments',
	stream_name => 'payments',
	time_column => 'created_at',
	value => 'amount');
my $new = q{'x' || md5(random()::text)};
my %others = (
	catalog => q{'pg_foreign_server'::regclass},
	'create_feature.name' => $new,
	'create_list.name' => $new,
	'create_rule.name' => $new,
	extension => q{'risk_alert'},
	feature => q{'card_n'},
	index => q{'payments_pkey'::regclass},
	lists => q{'{listed}'},
	options => q{'{host=localhost}'},
	params => q{'{}'},
	'global_execute_all.sql' => q{'{SELECT 1}'},
	ticket => 'risk_alert_internal._ticket()');

# All functions of the extension's schemas
sub functions
{
	my ($node, $db) = @_;
	my @functions;

	foreach my $line (split(/\n/, $node->safe_psql($db // 'postgres', q{
SELECT p.oid, p.pronamespace::regnamespace, p.proname, p.proretset,
	   p.prorettype = 'record'::regtype AND p.proallargtypes IS NULL, p.provariadic <> 0,
	   (SELECT string_agg(format('%s=%s', format_type(t, NULL), p.proargnames[n]), ';' ORDER BY n)
		  FROM unnest(p.proargtypes::oid[]) WITH ORDINALITY a (t, n))
  FROM pg_proc p
 WHERE p.pronamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace)
 ORDER BY p.oid::regprocedure::text COLLATE "C"})))
	{
		my %f;
		@f{qw(oid schema name in_from needs_columns variadic arguments)} = split(/\|/, $line, -1);
		$f{arguments} = [ map { { function => $f{name}, type => s/=.*//r, name => s/.*=//r } }
			  split(/;/, $f{arguments}) ];
		push @functions, \%f;
	}
	return @functions;
}

# value(kind, argument), as SQL: usual, null, empty, huge, or holes (an array that holds NULL)
sub value
{
	my ($kind, $argument) = @_;
	my ($type, $name) = @$argument{qw(type name)};
	$type = 'integer[]' if $type eq '"any"';	# passed as VARIADIC
	my ($usual, $empty, $huge) = @{ $values{$type} // [] };
	my $value = 'NULL';

	if ($type =~ /^risk_alert\./ || $type eq 'risk_alert_internal._limits')
	{
		$usual = "(SELECT r FROM $type r LIMIT 1)";
		$empty = $huge = "jsonb_populate_record(NULL::$type, '{}')";
	}
	die "Calls.pm has no values of type $type\n" if !defined $usual;
	foreach my $known ($name, "$argument->{function}.$name")
	{
		$usual = $others{$known} if defined $others{$known};
		$usual = "'$texts{$known}'" if defined $texts{$known} && $type eq 'text';
	}
	$value = $usual if $kind eq 'usual';
	$value = $empty if $kind eq 'empty';
	$value = $huge if $kind eq 'huge';
	$value = q{'{NULL,NULL}'} if $kind eq 'holes' && $type =~ /\[\]$/;
	return $type =~ /^(anyelement|anycompatible|record|internal|cstring)$/ ? $value : "($value)::$type";
}

sub values_of
{
	my ($function, $kind) = @_;
	return map { value($kind, $_) } @{ $function->{arguments} };
}

sub call
{
	my ($function, @values) = @_;
	my $call;

	$values[-1] = "VARIADIC $values[-1]" if $function->{variadic} eq 't';
	$call = "$function->{schema}.$function->{name}(" . join(', ', @values) . ')';
	return "SELECT $call" if $function->{in_from} eq 'f';
	return "SELECT * FROM $call" . ($function->{needs_columns} eq 't' ? ' AS t (a text)' : '');
}

1;
