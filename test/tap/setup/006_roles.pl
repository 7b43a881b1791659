# The list of privileges in doc/exact/servers.md is true: each role may call, read and use what it says, and
# nothing else of the extension.  A new function or view needs a place there.

use strict;
use warnings FATAL => 'all';

use Calls;
use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

# A role may call a helper if something that the table gives it calls that with the caller's rights.
# These are the others:
my @backtest = qw(_aggregate_parts _feature_check _proposed_rule_set
  _judged_anywhere _refused_anywhere _judged_events _refused_payments _key_digest _shared_actions
  _search_all _node_of_row _event_outcome _held_status
  _rule_firings);	# the queries of backtests, figures(), searches, checks and the console use them
my %helpers = (
	# Recovery, the Paxos register, nodes that catch up (src/cluster/), src/scale/ and run_once() call them on
	# other nodes, as a member of that role.
	risk_alert_admin => [ qw(_adopt_rule_set _branch_fate _claim_run _coordinator_alive _hear_by_hand
		  _local_outcome _part_committed _parts_with _paxos_accept _paxos_decided _paxos_forget
		  _paxos_learn _paxos_promise _paxos_votes _publications _published
		  _node_answers _number_nodes _parts_missing _votes_to_commit _lift_hold
		  _read_rows _serve _actions_to_copy _deliveries_of _items_of _changed_rule_set _scorable_name _withdraw_copy
		  _reviews_for_node _approval_for_node _pass_for_node _try_pack), @backtest ],
	# Functions of the alert queue call these on other nodes, as the same user.
	risk_alert_analyst => [ qw(_claim_alert _clear_hits _withdraw_copy _changed_rule_set
		  _open_case _add_to_case _remove_from_case _alter_case _add_case_note _close_case _close_case_alerts
		  _reopen_case _decide_review _change_subjects _hold_review _release_review _settle_review), @backtest ],
	risk_alert_reader => [ '_items_of', @backtest ],
	# event_status() calls them on other nodes
	risk_alert_scorer => [qw(_event_outcome _held_status)],
	# cluster_health calls it on each node
	risk_alert_monitor => ['_shared_actions'],
	# Views and check_setup() call them, which users may have granted to others; see base/rights.sql.
	public => [ qw(_check_setup _go_live _citus_kind _distribution_column _event_id _parties _expression_terms
		  _currencies _alert_amount _claims_since _rule_kind _parse_screen _trigger_arguments _is_refused _is_gate
		  _currency_of _proposal_conflict _queued _reviews_of_workers _sees_values _ticket) ]);

my @groups = qw(risk_alert_admin risk_alert_analyst risk_alert_monitor risk_alert_locker
  risk_alert_scorer risk_alert_transactor risk_alert_reader risk_alert_delivery);
my $node = new_node('roles');
create_payments($node);
$node->safe_psql('postgres', 'CREATE ROLE db_owner; ALTER DATABASE postgres OWNER TO db_owner');

# ---- what doc/exact/servers.md says: names and patterns, and who may ----

my ($section) = slurp_file('doc/exact/servers.md') =~ /^### Privileges of each role\n(.*?)^#/ms;

# An entry is "- **role, role**: `object`, `object`".  Roles outside @groups are not checked here.
my %says;
while ($section =~ /^- \*\*([\w, ]+)\*\*: (.*(?:\n  .*)*)/mg)
{
	my ($who, $what) = ($1, $2);
	my %named = map { ("risk_alert_$_" => 1) } split(/, /, $who);
	my %may = map { $_ => 1 } $who eq 'PUBLIC' ? (@groups, 'public') : grep { $named{$_} } @groups;
	$says{$_} = { may => \%may, used => 0 } foreach $what =~ /`([^`]+)`/g;
}
cmp_ok(scalar(keys %says), '>', 100, 'doc/exact/servers.md lists what each role may use');

# readme(name, argument): who may, as a hash; undef if it is not there.  resolve(gid), which names
# the first argument, counts more than the name alone, and that more than a pattern.
sub readme
{
	my ($name, $argument) = @_;
	my ($line) = grep { $says{$_} } "$name($argument)", $name;
	($line) = grep { /\*/ && $name =~ ('^' . s/\*/.*/gr . '$') } sort keys %says if !defined $line;
	return if !defined $line;
	$says{$line}{used} = 1;
	return $says{$line}{may};
}

# ---- what there is, and who has which rights on it ----

my %object;		# by OID
my %by_name;	# OIDs by schema.name, which several functions may share
foreach (split(/\n/, $node->safe_psql('postgres', q{
WITH object (class, oid, kind, schema, name, argument, definer, body, rights) AS (
	SELECT 'pg_proc'::regclass, oid, 'function', pronamespace::regnamespace::text, proname::text,
		   proargnames[1], prosecdef,
		   CASE WHEN prosqlbody IS NULL THEN regexp_replace(prosrc, '\s+', ' ', 'g') END,
		   '{EXECUTE}'::text[]
	  FROM pg_proc
	UNION ALL
	SELECT 'pg_class'::regclass, oid,
		   CASE relkind WHEN 'v' THEN 'view' WHEN 'S' THEN 'sequence' ELSE 'table' END,
		   relnamespace::regnamespace::text, relname, NULL, false, NULL,
		   CASE relkind WHEN 'S' THEN '{SELECT,UPDATE,USAGE}'
		   ELSE '{SELECT,INSERT,UPDATE,REFERENCES,DELETE,TRUNCATE,TRIGGER}' END::text[]
	  FROM pg_class
	UNION ALL
	SELECT 'pg_type'::regclass, oid, 'type', typnamespace::regnamespace::text, typname, NULL, false,
		   NULL, '{USAGE}'
	  FROM pg_type
	UNION ALL
	SELECT 'pg_namespace'::regclass, oid, 'schema', nspname, nspname, NULL, false, NULL,
		   '{USAGE,CREATE}'
	  FROM pg_namespace
	UNION ALL
	SELECT 'pg_foreign_data_wrapper'::regclass, oid, 'wrapper', 'risk_alert', fdwname, NULL, false,
		   NULL, '{USAGE}'
	  FROM pg_foreign_data_wrapper
), role (role) AS (
	VALUES ('public'), ('risk_alert_admin'), ('risk_alert_analyst'), ('risk_alert_monitor'),
		   ('risk_alert_locker'), ('risk_alert_scorer'), ('risk_alert_transactor'), ('pg_monitor'),
		   ('risk_alert_reader'), ('risk_alert_delivery'), ('db_owner')
)
SELECT o.oid, o.kind, o.schema, o.name, o.argument, o.definer, r.rights,
	   o.oid = ANY (e.extconfig::oid[]) AS dumped,
	   o.oid IN (SELECT fdwvalidator FROM pg_foreign_data_wrapper) AS validator, o.body
  FROM object o
  JOIN pg_depend d ON d.classid = o.class AND d.objid = o.oid AND d.deptype = 'e'
  JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'risk_alert'
 CROSS JOIN LATERAL (
	SELECT string_agg(role || ':' || ARRAY(
			   SELECT p
				 FROM unnest(o.rights) x CROSS JOIN unnest(ARRAY[x, x || ' WITH GRANT OPTION']) p
				WHERE CASE o.kind
					  WHEN 'function' THEN has_function_privilege(role, o.oid, p)
					  WHEN 'sequence' THEN has_sequence_privilege(role, o.oid, p)
					  WHEN 'type' THEN has_type_privilege(role, o.oid, p)
					  WHEN 'schema' THEN has_schema_privilege(role, o.oid, p)
					  WHEN 'wrapper' THEN has_foreign_data_wrapper_privilege(role, o.oid, p)
					  ELSE has_table_privilege(role, o.oid, p) OR p ~ '^(SELECT|INSERT|UPDATE|REF)'
						   AND has_any_column_privilege(role, o.oid, p) END)::text, ';') AS rights
	  FROM role) r
 WHERE d.refclassid = 'pg_extension'::regclass})))
{
	my %o;
	@o{qw(oid kind schema name argument definer rights dumped validator body)} =
	  split(/\|/, $_, 10);
	$o{rights} = { map { /(.*):\{(.*)\}/ } split(/;/, $o{rights}) };
	$o{is_public} = $o{schema} eq 'risk_alert' && ($o{kind} =~ /function|view|wrapper/ || $o{name} =~ /^(?:sanctioned_names|sanctions_cause)$/ && $o{kind} eq 'table');
	$o{uses} = [];
	$object{ $o{oid} } = \%o;
	push @{ $by_name{"$o{schema}.$o{name}"} }, $o{oid} if $o{kind} =~ /function|view/;
}

# what views and parsed functions use
foreach (split(/\n/, $node->safe_psql('postgres', q{
SELECT DISTINCT COALESCE(w.ev_class, d.objid), d.refobjid
  FROM pg_depend d LEFT JOIN pg_rewrite w ON d.classid = 'pg_rewrite'::regclass AND w.oid = d.objid
 WHERE (w.ev_class IS NOT NULL OR d.classid = 'pg_proc'::regclass)
   AND d.refclassid IN ('pg_proc'::regclass, 'pg_class'::regclass)})))
{
	my ($user, $used) = split(/\|/);
	push @{ $object{$user}{uses} }, $used if $object{$user} && $object{$used} && $user != $used;
}

# and what the text of others names
foreach my $o (values %object)
{
	push @{ $o->{uses} }, map { @{ $by_name{$_} // [] } } $o->{body} =~ /\b(risk_alert\w*\.\w+)/g;
}

# ---- who needs which rights ----

my %needs;		# by role and OID: what the table gives, and what that uses with the caller's rights
my %looks_up;	# by role: finds helpers by their names
foreach my $role ('public', @groups)
{
	my %helper = map { $_ => 1 } @{ $helpers{$role} }, @{ $helpers{public} };
	my @todo = grep {
		my $o = $object{$_};
		my $may = $o->{is_public} ? readme($o->{name}, $o->{argument}) // {} : {};
		$may->{$role} || $may->{public} || $o->{kind} =~ /function|view/ && $helper{ $o->{name} }
	} keys %object;

	while (defined(my $oid = shift @todo))
	{
		my $o = $object{$oid};
		next if $needs{$role}{$oid}++ || $o->{definer} eq 't';
		$looks_up{$role} = 1 if $o->{body} =~ /risk_alert_internal\./ && $o->{name} ne '_reviews_of_workers';

		# a view reads others with its owner's rights, but calls their functions with the reader's
		my @uses = @{ $o->{uses} };
		while (defined(my $used = shift @uses))
		{
			my $kind = $object{$used}{kind};

			# this one asks other nodes only for members of a role that may
			next if $o->{name} eq '_reviews_of_workers';

			# these check first whether the caller may
			next if $role ne 'risk_alert_admin'
			  && "$o->{name} $object{$used}{name}" =~ /^(?:_publish_entries\ _publish_list
				|_apply_tuning\ alter_rule
				|_try_changes\ (?:drop_rule|_propose_changes)
				|_try_statements\ (?:drop_rule|_begin_trial|_end_trial|_check_proposed_statements))$/x;
			if ($kind eq 'view' && $o->{kind} eq 'view')
			{
				push @uses, @{ $object{$used}{uses} };
			}
			elsif ($kind =~ /function|view/)
			{
				push @todo, $used;
			}
		}
	}
}
$needs{pg_monitor} = $needs{risk_alert_monitor};
$needs{db_owner} = $needs{public};

my @wrong;
foreach my $o (sort { "$a->{kind} $a->{name}" cmp "$b->{kind} $b->{name}" } values %object)
{
	push @wrong, "$o->{kind} $o->{name} is not in the list"		# (the server calls validators)
	  if $o->{is_public} && $o->{validator} eq 'f' && !readme($o->{name}, $o->{argument});
	foreach my $role (sort keys %{ $o->{rights} })
	{
		my $right = '';
		if ($needs{$role}{ $o->{oid} })
		{
			my %use = (function => 'EXECUTE', view => 'SELECT', table => 'SELECT', wrapper => 'USAGE');
			$right = $use{ $o->{kind} };

			# who may change all lists may also do it in this view
			$right .= ',INSERT,UPDATE,DELETE'
			  if $o->{name} eq 'list_entries' && readme('grant_list', 'list')->{$role};
		}
		elsif ($o->{kind} eq 'type' || $o->{name} eq 'risk_alert'
			|| $o->{name} eq 'risk_alert_internal' && $looks_up{$role})
		{
			$right = 'USAGE';
		}
		elsif ($role eq 'db_owner' && $o->{dumped} eq 't')
		{
			$right = 'SELECT';
		}
		push @wrong, "$role has \"$o->{rights}{$role}\" on $o->{kind} $o->{name}, not \"$right\""
		  if $o->{rights}{$role} ne $right;
	}
}
cmp_ok(scalar(keys %object), '>', 300, 'the catalog names the objects');
is(join("\n", @wrong), '', 'each role has the rights that doc/exact/servers.md says, and no others');
is(join(' ', grep { !$says{$_}{used} } sort keys %says), '', '  which names nothing else');

# ---- the same by trying, as somebody who has logged in ----

$node->safe_psql('postgres', join('; ', 'CREATE ROLE as_public LOGIN',
		map { "CREATE ROLE as_$_ LOGIN IN ROLE $_; GRANT ALL ON payments TO as_$_" } @groups));
my %call = map { $_->{oid} => call($_, values_of($_, 'usual')) } functions($node);
my @tried = sort { "$a->{name} $a->{oid}" cmp "$b->{name} $b->{oid}" }
  grep { $_->{is_public} && $_->{kind} ne 'wrapper' } values %object;
foreach my $role ('public', @groups)
{
	my @calls = map { $call{ $_->{oid} } // "SELECT * FROM risk_alert.$_->{name}" } @tried;
	my $file = write_file($node->basedir . "/$role.sql",
		join('', map { "BEGIN; $_; ROLLBACK;\n" } @calls));
	my (@refused, @helpers);
	my $err = '';

	IPC::Run::run([ 'psql', '-X', '-d', $node->connstr('postgres') . " user=as_$role",
			'-o', '/dev/null', '-f', $file ], '<', \undef, '2>', \$err);
	while ($err =~ /:(\d+): ERROR:  permission denied for (?:function|view|schema|table) (\w+)$/mg)
	{
		my $name = $tried[ $1 - 1 ]{name};
		push @refused, $name if $2 eq $name;
		push @helpers, "$name: $2" if $2 ne $name;
	}
	is("@refused", join(' ', map { $_->{name} } grep { !$needs{$role}{ $_->{oid} } } @tried),
		"$role: may call and read that");
	is("@helpers", '', '  with the helpers that it takes');
}

# ---- the roles are the same in all databases ----

my $watch = q{SELECT risk_alert.watch('pay', 'at')};
$node->safe_psql('postgres', 'CREATE ROLE tenant; CREATE DATABASE "Tenant" OWNER tenant');
$node->safe_psql('Tenant', 'CREATE EXTENSION risk_alert; CREATE TABLE pay (id int PRIMARY KEY, at timestamptz NOT NULL)');
my $refusal = ($node->psql('Tenant', $watch))[2];
like($refusal, qr/database "postgres" has streams too.*HINT:  REVOKE CONNECT ON DATABASE "Tenant", postgres FROM PUBLIC/s,
	'watch() fails while a database of another owner has streams, and everybody may connect');
is($node->psql('Tenant', 'BEGIN; ALTER DATABASE "Tenant" OWNER TO db_owner;' . "$watch; ROLLBACK"), 0, '  but not if the owner is the same');
like(($node->psql('Tenant', qq{BEGIN; REVOKE CONNECT ON DATABASE "Tenant" FROM PUBLIC; $watch}))[2],
	qr/HINT:  REVOKE CONNECT ON DATABASE postgres FROM/, '  it is not enough to close one of them');
is($node->psql('Tenant', 'BEGIN;' . ($refusal =~ /HINT:  (.*)/)[0] . "\n; $watch; ROLLBACK"), 0, '  the hint works');
$node->safe_psql('postgres', 'SELECT risk_alert.unwatch(stream) FROM risk_alert.streams');
is($node->psql('Tenant', $watch), 0, '  and a database whose streams are gone does not count');

# ---- the server's log ----

$node->safe_psql('Tenant', q{SELECT risk_alert.create_rule('pay', 'odd', 'id % 2 = 1', decision => 'deny', reason => 'number {id}');
	SELECT risk_alert.add_screen('pay', on_deny => 'error')});
like(($node->psql('Tenant', 'INSERT INTO pay VALUES (4700 + 11, now())'))[2], qr/odd \(\d+\): number 4711/,
	'a role that may read the table sees the values of a refusal');
like(slurp_file($node->logfile), qr/odd \(\d+\): number \?$/m, '  and the log does not');

$node->stop;
done_testing();
