# Each route of the pages gives each role what the route's own "sql" gives that role in psql.
#
# Reads are compared in one database.  For writes, psql works in a twin of it, and in the end both
# databases must be in the same state.

use strict;
use warnings FATAL => 'all';

use Console;
use JSON::PP;
use PostgreSQL::Test::Utils;
use POSIX qw(strftime);
use RiskAlert;
use Test::More;

my $json = JSON::PP->new->canonical->allow_nonref;
my @roles = qw(reader admin analyst);
my ($last_week, $yesterday, $tomorrow) = map { strftime('%F', gmtime(time + $_ * 86400)) } -7, -1, 1;

# Arguments by the name of the parameter; others are NULL
my %sample = (
	alert_id => 3, alert_ids => [2], assignee => 'analyst', before => $last_week, cluster => 'false',
	columns => { card => 'card_id' }, pack => 'card_payments',
	condition => 'amount > 900', conditions => [ 'amount > 900', 'amount > 1500' ], days => 7, duration => '1 day',
	by_day => 'true', case_id => 1, event_key => '2', exact => 'false', kind => 'card_id', state => 'open', words => '4',
	entity => 'card_id=4', entity_column => 'card_id', event_time => "$yesterday 00:01Z",
	fields => { condition => 'amount > 1500', points => 70 }, file => 'NwoxMQo=', first_day => $yesterday,
	delimiter => ',', encoding => 'UTF-8', column_number => 1, first_row => 1,
	from_time => $last_week, from_version => 3, is_new => 'false', list => 'blocked', max_rows => 50,
	note => q{it's a \ "note" <b>}, outcome => 'false_positive', points => 55, proposal_id => 1, queue => 'open',
	seen => [ { alert_id => 4, events => 0 } ],
	reason => 'known customer', role => 'analyst', rule => 'large', snooze_id => 1, stream => 'payments',
	take_over => 'false', to_time => $tomorrow, to_version => 5, value => '4', version => 5);

# Arguments for single routes
my %special = (
	accept_cause => { name => 'unmatched' },
	add_to_case => { alert_ids => [5] },
	approve_action => { action_id => '00000000-0000-0000-0000-000000000000' },
	audit_log => { before => undef },
	cases => { before => undef },
	claim_review => { stream => 'orders' },
	clear_hits => { any_entity => 'false' },
	clearances => { before => undef, state => undef },
	close_case => { outcome => 'reported', take_over => 'true' },
	create_list => { list => 'trusted' },
	create_rule => {
		rule => 'new_rule', entity => 'card_id', severity => 'low', status => 'shadow', rollout => 100, priority => 0 },
	explain_stored => { event_key => '4' },
	import_rules => { stream => 'visits', rules => '{"features": [], "rules": [{"name": "any", "condition": "id > 0"}]}' },
	keep_features => { to_time => "$yesterday 12:00Z" },
	linked_entities => { within => '30 days', max_entities => 100 },
	open_case => { alert_ids => [3] },
	override_limit => { stream => 'orders', name => 'few', entity => { id => 1 }, maximum => 5 },
	party_actions => { limits => [] },
	propose_rules => { stream => 'visits', rules => '{"features": [], "rules": [{"name": "any", "condition": "id > 1"}]}' },
	propose_version => { version => 6, seen => undef },
	reject => { proposal_id => 2 },
	reject_action => { action_id => '00000000-0000-0000-0000-000000000000' },
	release_review => { stream => 'orders' },
	reopen => { alert_id => 1 },
	report_fraud => { withdraw => 'false' },
	rescan => { to_time => $yesterday },
	resolve => { alert_id => 1, if_events => 100 },
	resolve_alerts => { if_events => [100] },
	restore_version => { seen => undef },
	retry_deliveries => { destination => 'hook' },
	search_sanctions => { name => 'Ann' },
	set_deadlines => { deadlines => { low => '3 days' } },
	set_up_sanctions => { stream => 'orders', upgrade => 'false', fields => { party => 'decision' }, propose => 'false' },
	settle_review => { stream => 'orders', decision => 'deny' },
	skip_review => { stream => 'orders', event_key => '3' },
	create_gate => { name => 'checkout', columns => 'card text', parties => { card => 'card' }, amount => 'amount' },
	currencies => { wanted => [ { event_key => '1' }, { alert_id => 1 } ] },
	minor_units => { currencies => [qw(EUR JPY)] },
	preview_stream => { table_name => 'public.payments', rules => { event_time => 'created_at', amount => 'amount' } },
	table_profile => { table_name => 'public.payments' },
	table_columns => { table_name => 'public.payments' },
	trust_party => { value => '44' },
	try_limit => { stream => 'visits',
		rules => '{"features": [], "rules": [], "limits": [{"name": "few", "entity": "id", "within": "1 day", "maximum": 3, "status": "shadow"}]}' },
	unwatch => { stream => 'spare' },
	waiting_payments => { stream => undef, alert_ids => undef },
	withdraw_clearances => { clearances => [ { name => 'Ann' } ] });

# Routes that fail for all roles here, because they need more than one server and its data, or would undo unseen changes
my %refused = ((map { $_ => '55000' } qw(propose_version publish_rules restore_version tune_rules)),
	map { $_ => '42704' } qw(accept_cause approve_action clear_hits pass_once reject_action retry_deliveries));

my $node = console_node('main');

$node->safe_psql('postgres', 'CREATE DATABASE twin');
$node->safe_psql('twin', 'CREATE EXTENSION risk_alert');
create_login($node, $_, "risk_alert_$_") foreach @roles;
create_login($node, 'author', 'risk_alert_admin');

foreach my $db (qw(postgres twin))
{
	create_payments($node, $db);
	$node->safe_psql($db, qq{
ALTER TABLE payments ADD fraud bool;
CREATE TABLE visits (id int PRIMARY KEY, at date);
CREATE TABLE spare (LIKE visits INCLUDING ALL);
SELECT risk_alert.watch('spare', 'at'), risk_alert.watch('visits', 'at');
GRANT SELECT, TRIGGER ON payments, visits, spare TO reader, admin, analyst, author;
GRANT CREATE ON SCHEMA public TO admin;
CREATE EXTENSION citext;
SELECT risk_alert.alter_stream('payments', entity => 'card_id', amount => 'amount', label => 'fraud');
SELECT risk_alert.set_deadline('medium', '1 day');
SELECT risk_alert.create_list('blocked');
SELECT risk_alert.list_add('blocked', '4');
INSERT INTO payments SELECT n, n % 5, 150.25 * n, '$yesterday'::timestamptz + n * interval '1 minute', n % 3 = 0
FROM generate_series(1, 20) n;
SELECT risk_alert.drain();
CREATE TABLE orders (id int PRIMARY KEY, decision text, at timestamptz DEFAULT now());
SELECT risk_alert.watch('orders', 'at'), risk_alert.create_rule('orders', 'each', 'id > 0', decision => 'review');
SELECT risk_alert.add_screen('orders', decision_column => 'decision');
SELECT risk_alert.alter_stream('orders', reads_decision => true, review_within => '1 day');
SELECT risk_alert.create_limit('orders', 'few', 'id', within => '1 day', maximum => 9);
GRANT SELECT, TRIGGER ON orders TO admin;
INSERT INTO orders VALUES (1), (2), (3);
SELECT risk_alert.drain();
SET SESSION AUTHORIZATION author;
SELECT risk_alert.propose_changes('payments',
	\$\$SELECT risk_alert.alter_rule('payments', 'large', points => 65)\$\$, 'a');
SELECT risk_alert.propose_changes('payments', \$\$SELECT risk_alert.drop_rule('payments', 'velocity')\$\$, 'b');});
}

# What psql gives: { sqlstate => ... }, or { rows => [ { column => text } ] }
sub run_in_psql
{
	my ($db, $role, $sql) = @_;
	my ($out, $err) = ('', '');

	local $ENV{PGOPTIONS} = '-c IntervalStyle=iso_8601';
	IPC::Run::run([ 'psql', '-XAq', '-F', "\x01", '-R', "\x02", '-P', "null=\x03", '-P', 'footer=off',
		'-v', 'VERBOSITY=sqlstate', '-d', $node->connstr($db), '-U', $role ], '<', \$sql, '>', \$out, '2>', \$err);
	return { sqlstate => $1 } if $err =~ /ERROR: +(\w+)/;

	utf8::decode($out);
	my ($names, @lines) = map { [ $_ eq '' ? '' : split(/\x01/, $_, -1) ] } split(/\x02/, $out =~ s/\n\z//r, -1);
	return { rows => [ map { my %row; @row{@$names} = map { $_ eq "\x03" ? undef : $_ } @$_; \%row } @lines ] };
}

# Is this value of a JSON row what psql shows as this text?
sub is_same_value
{
	my ($value, $text) = @_;

	return !defined $value && !defined $text if !defined $value || !defined $text;
	return $text eq ($value ? 't' : 'f') if JSON::PP::is_bool($value);
	return $value eq $text || $value eq $text =~ s/^([\d-]{10}) (.*\+00)$/$1T$2:00/r || is_same_float($value, $text)
	  if !ref $value;
	return $json->encode($value) eq $json->encode($json->decode($text)) if ref $value eq 'HASH' || $text =~ /^\[/;
	return $text =~ s/"//gr eq '{' . join(',', map { $_ // 'NULL' } @$value) . '}';
}

# Perl prints a JSON number with fewer digits than PostgreSQL
sub is_same_float
{
	my ($value, $text) = @_;
	return $json->encode($value) !~ /^"/ && $text =~ /^[-\d.e+]+$/ && $value == $text;
}

# How the reply differs from psql's result, or ''.  A second reply shows which values change by themselves.
sub difference
{
	my ($reply, $again, $expected) = @_;
	my ($got, $wanted) = ($reply->{error} ? $reply->{error}{sqlstate} : 'success', $expected->{sqlstate} // 'success');

	return "$got instead of $wanted" if $got ne $wanted;
	return '' if $reply->{error};
	return 'another number of rows' if @{ $reply->{rows} } != @{ $expected->{rows} };
	foreach my $i (0 .. $#{ $reply->{rows} })
	{
		my ($row, $text) = ($reply->{rows}[$i], $expected->{rows}[$i]);

		return 'other columns' if join(',', sort keys %$row) ne join(',', sort keys %$text);
		foreach my $column (sort keys %$row)
		{
			# A duration can be the same in both replies by chance
			next if 2 == grep { ($_->{$column} // '') =~ /^It took \d+ ms\.$/ } $row, $text;
			next if $json->encode($row->{$column}) ne $json->encode($again->{rows}[$i]{$column});
			return "$column is " . $json->encode($row->{$column}) . ' instead of ' . ($text->{$column} // 'NULL')
			  if !is_same_value($row->{$column}, $text->{$column});
		}
	}
	return '';
}

my $console = start_console($node);
my %client = map { $_ => $console->login($_) } @roles;
my @headers = map { slurp_file($_) =~ /^-- route: (\w+ \w+\([^)]*\))/mg } glob('console/routes/*.sql');

cmp_ok(scalar @headers, '>', 50, 'the route files were found');

# The reads come last, so that they see what the writes have left
foreach my $header ((grep { /^write/ } @headers), (grep { !/^write/ } @headers))
{
	my ($kind, $route, @parameters) = $header =~ /\w+/g;
	my %arguments = ((map { $_ => $sample{$_} } @parameters), %{ $special{$route} // {} });
	my (%reply, @differences);

	$arguments{proposal_id} = 3 if $kind ne 'write' && $arguments{proposal_id};
	foreach my $role (@roles)
	{
		my $reply = $reply{$role} = $client{$role}->call($route, \%arguments);
		my $sql = $reply->{sql} // die $reply->{content};
		my $expected = run_in_psql($kind eq 'write' ? 'twin' : 'postgres', $role,
			$kind eq 'slow' ? "BEGIN; $sql; ROLLBACK" : $sql);
		my $difference = difference($reply, $reply, $expected);

		$difference = difference($reply, $client{$role}->call($route, \%arguments), $expected)
		  if $difference && $kind ne 'write';
		push @differences, "$role: $difference" if $difference;
	}
	is("@differences", '', "$route gives what psql gives");

	# Two errors would be equal too
	my @outcomes = map { $_->{error} ? $_->{error}{sqlstate} : 'success' } @reply{@roles};
	ok((grep { $_ eq ($refused{$route} // 'success') } @outcomes), "  and works: @outcomes")
	  or diag(join("\n", map { $_->{content} } @reply{@roles}));
	is($reply{reader}{status}, 403, '  but not for a reader') if $kind eq 'write';
}

my $state = q{
SELECT alert_id, status, assignee, outcome FROM risk_alert.alerts ORDER BY 1;
SELECT alert_id, action, changed_by, note FROM risk_alert.alert_history ORDER BY 1, changed_at;
SELECT rule, condition, points, status, owner FROM risk_alert.rules ORDER BY 1;
SELECT proposal_id, status, change, note FROM risk_alert.proposals ORDER BY 1;
SELECT list, value, note, added_by FROM risk_alert.list_entries ORDER BY 1, 2;};
is_same_data($node->safe_psql('postgres', $state), $node->safe_psql('twin', $state),
	'the writes have had the same effects');

my $claimed = q{SELECT claimed_by FROM risk_alert.reviews WHERE (stream, event_key) = ('orders', '9')};
$node->safe_psql('postgres', 'INSERT INTO orders VALUES (9); SELECT risk_alert.drain()');
$node->safe_psql('postgres', q{SELECT risk_alert.unassign(alert_id) FROM risk_alert.open_alerts WHERE assignee IS NOT NULL});
$client{analyst}->call('claim_review', { stream => 'orders', event_key => '9' });
is($node->safe_psql('postgres', $claimed), 'analyst', 'a payment is claimed');
$client{analyst}->call('logout');
is($node->safe_psql('postgres', $claimed), '', '  until its analyst logs out');

$console->stop;
done_testing();
