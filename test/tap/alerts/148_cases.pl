# Cases on one server: which alerts they have, closing, legal holds, erasure and evidence.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('main', conf => q{search_path = 'public, risk_alert'});

sub run { return $node->safe_psql('postgres', $_[0]); }

# The output and messages of a role's statements
sub as
{
	my (undef, $out, $err) = $node->psql('postgres', "SET ROLE $_[0]; $_[1]");
	return $out . $err;
}

sub ann { return run("SET ROLE ann; $_[0]"); }
sub pay { return run("INSERT INTO payments VALUES ('$_[0]', '$_[1]', 500, now() + '$_[2] days'); SELECT drain('2 min')"); }
sub members { return ann("SELECT jsonb_path_query(case_details($_[0]), '\$.alerts.alert_id') #>> '{}'") =~ tr/\n/ /r; }
sub fingerprint { return ann("SELECT case_details($_[0]) ->> 'fingerprint'"); }
sub evidence { return ann("SELECT case_evidence($_[0])") =~ s/Exported from .*//r; }
sub forget { return as('ada', "SELECT * FROM forget('$_[0]', 'email', '$_[1]')"); }
sub dumped { return (run_command([ 'pg_dump', '-T', 'public.*', $node->connstr('postgres') ]))[0]; }

my ($eve, $joe, $kim) = map { "$_\@example.com" } qw(eve joe kim);

run(q{
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst; CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE ada IN ROLE risk_alert_admin; CREATE ROLE rita IN ROLE risk_alert_reader;
CREATE TABLE payments (id text PRIMARY KEY, email text, amount numeric, at timestamptz, memo text DEFAULT 'private memo',
	decision text);
CREATE TABLE logins (LIKE payments INCLUDING ALL);
GRANT SELECT ON payments, logins TO ann, ada;
SELECT watch(t::regclass, 'at', entity => 'email', amount => 'amount'),
	   create_rule(t, 'large', 'amount > 100', points => 60, reason => '{email} pays {amount}')
  FROM unnest('{payments,logins}'::text[]) t;
SELECT add_screen('payments')});

# Membership
pay('a', $eve, -9);
ann(q{SELECT resolve(1, 'false_positive')});
pay("order of $eve", $eve, -8);
pay('c', $eve, -7);
pay('d', $joe, -7);
is(ann(q{SELECT open_case('{2}')}), 1, 'an analyst opens a case');
is(members(1), '2 3', 'unresolved alerts of its entity are in it, and those resolved before are not');
run("INSERT INTO logins VALUES ('x', '$eve', 200, now()); SELECT drain('2 min')");
is(members(1), '2 3 5', 'a new alert of another stream joins');
is(ann('SELECT count(*) FROM alert_queue()'), 4, '  and all stay in the queue');
is(ann('SELECT unchanged_alerts(jsonb_agg(q)) FROM alert_queue() q'), '{4}', '  where acting on all leaves them out');
ann(q{SELECT resolve(5, 'false_positive'), remove_from_case(1, 3), add_to_case(1, '{4,4}')});
is(members(1), '2 4 5', 'a resolved alert stays, a removed one stays out, and one of another entity can be added');
is(ann(q{SELECT string_agg(a::text, ' ') FROM generate_series(1, 5) a, alert_cases(a)}), '2 4 5', 'alert_cases() agrees');

my $shown = fingerprint(1);
my $other = session($node);
answer($other, 'BEGIN; LOCK case_file, case_alert, case_change, legal_hold');
run("SET lock_timeout = '1min'; BEGIN ISOLATION LEVEL SERIALIZABLE;
	INSERT INTO payments VALUES ('e', '$eve', 500, now() - '6 days'::interval); COMMIT; SELECT drain('2 min')");
is(run('SELECT max(alert_id) FROM alerts'), 6, 'a payment raises its alert while all tables of cases are locked');
answer($other, 'COMMIT');

# Refusals
like(as('ann', "SELECT close_case(1, 'reported', if_fingerprint => '$shown')"), qr/has changed since it was shown/,
	'a case with a new alert is not closed');
$shown = fingerprint(1);
pay('f', $eve, -6);
is(members(1), '2 4 5 6', 'an event joins an alert');
like(as('ann', "SELECT close_case(1, 'reported', if_fingerprint => '$shown')"), qr/has changed/, '  which counts too');
$shown = fingerprint(1);
ann(q{SELECT assign(6, 'bob')});
like(as('ann', "SELECT close_case(1, 'reported', NULL, true, '$shown')"), qr/has changed/, '  as does a new assignee');
like(as($_->[0], "SELECT $_->[1]"), qr/ERROR: .*$_->[2]/, "$_->[0]: $_->[1] is refused")
  foreach [ bob => q{close_case(1, 'reported')}, 'case 1 is assigned to "ann"' ],
  [ ann => q{close_case(1, 'reported')}, 'alert 6 is assigned to "bob"' ],
  [ bob => q{resolve_alerts('{6}', 'inconclusive', take_over => false)}, 'in case 1, which is assigned to "ann"' ],
  [ ann => q{close_case(1, 'done')}, 'not known' ], [ ann => q{open_case('{}')}, 'between 1 and 1000' ],
  [ ann => q{open_case('{NULL}')}, 'must not be NULL' ], [ ann => q{add_to_case(1, '{99}')}, 'does not exist' ],
  [ ann => q{alter_case(1, repeat('x', 201))}, 'too long' ], [ ann => q{alter_case(1, assignee => 'rita')}, 'cannot work' ],
  [ ann => q{add_case_note(1, ' ')}, 'empty' ], [ ann => 'case_details(9)', 'does not exist' ],
  [ ann => 'remove_from_case(1, 1)', 'not in case' ], [ ann => 'reopen_case(1)', 'not closed' ],
  [ ann => q{lift_hold(1, 'x')}, 'permission denied' ], [ rita => q{open_case('{1}')}, 'permission denied' ],
  [ ada => q{lift_hold(1, 'x')}, 'not under a legal hold' ], [ rita => 'case_list(max_rows => 0)', 'between' ];

# Closing, while a purge has an older snapshot
answer($other, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SAVEPOINT s');
ann("SELECT add_case_note(1, '<script>$kim knows her'), add_note(2, 'called $eve'), alter_case(1, external_id => 'SAR-77');
	SELECT close_case(1, 'reported', 'filed', true, '@{[ fingerprint(1) ]}')");
like(answer($other, "$_; ROLLBACK TO s"), qr/40001/, "$_ cannot miss a new hold")
  foreach 'DELETE FROM alert WHERE alert_id = 5', 'TRUNCATE alert', "SELECT forget('logins', 'email', '$eve')";
answer($other, 'ROLLBACK');
is(run(q{SELECT string_agg(COALESCE(left(outcome, 1), '-'), '' ORDER BY alert_id) FROM alerts}), 'ft-tft',
	'closing resolves the unresolved alerts of the case, and no others');
pay('g', $eve, -5);
is(members(1), '2 4 5 6', 'a closed case no longer grows');
like(as('ann', "SELECT $_"), qr/case 1 is (closed|under a legal hold)/, "$_ is refused")
  foreach 'remove_from_case(1, 2)', q{add_to_case(1, '{7}')}, 'reopen_case(1)', q{close_case(1, 'inconclusive')};
is(ann("SELECT case_id FROM case_list('held', '$_')"), 1, "it is found by $_") foreach '#1', 'sar-77', $eve;

my $evidence = evidence(1);
like($evidence, qr/legal hold.*SAR-77.*&lt;script&gt;.*amount &gt; .*order of.*private memo.*called eve/s,
	'the evidence has notes, conditions, events and rows');
unlike($evidence, qr/<script|src=|href=/, '  and runs or loads nothing');
like(as('rita', 'SELECT case_evidence(1)'), qr/\A(?!.*private memo).*row is not included: permission denied/s,
	'rows need SELECT');

# Erasure
ann("SELECT open_case('{3}', 'Eve Miller'), add_case_note(2, 'lives in Leeds'), resolve_alerts('{3,7}', 'inconclusive')");
pay('h', 'max@example.com', -5);
ann("SELECT open_case('{8}', 'paid by $eve'), add_case_note(3, 'ask $eve')");
my ($hint) = forget('payments', $eve) =~ /case 2 about it is not closed.*HINT: +([^\n]*)/s;
is(as('bob', $hint), '', 'forget() refuses an open case, and its hint closes it');
like(forget('payments', $eve), qr/alerts made anonymous\|3.*cases made anonymous\|1.*kept: case 1 .* legal hold/s,
	'forget() erases what is not held, and names the hold');
like(forget('payments', $_), qr/kept: case 1 /, "also for $_, who only appears in the case") foreach $joe, $kim;
unlike(forget('payments', 'nobody@example.com'), qr/kept/, 'but not for a stranger');
is(run('SELECT title FROM cases WHERE NOT held ORDER BY case_id'), "(forgotten)\npaid by (forgotten)",
	'other cases lose the value');
unlike(dumped(), qr/Miller|Leeds|ask eve/, '  also in their histories');

# Deletion
like(as('NONE', q{DELETE FROM alert WHERE status = 'resolved'}), qr/alert 2 is kept: case 1/, 'a purge names what it keeps');
like(evidence(2), qr/no longer exist: 3, 7/, '  and deletes the rest');
run('DELETE FROM case_file WHERE outcome IS NOT NULL');
is(run('SELECT array_agg(DISTINCT case_id) FROM case_change'), '{1,3}', 'so does a purge of cases');
like(as('NONE', "TRUNCATE $_"), qr/case 1 is under a legal hold/, "TRUNCATE $_ is refused") foreach qw(alert case_file);
is(evidence(1), $evidence, 'after all that, the evidence is the same');

run('CREATE DATABASE restored');
$node->safe_psql('restored', (run_command([ 'pg_dump', $node->connstr('postgres') ]))[0]);
is($node->safe_psql('restored', q{SELECT open_case('{8}'); DELETE FROM alert; SELECT count(*) FROM alerts}), "4\n4",
	'a dump has the holds, and the numbers of cases go on');
is($node->safe_psql('restored', 'SELECT case_details(1)'), run('SELECT case_details(1)'), '  and the case');
$node->safe_psql('restored', q{SELECT unwatch('logins')});
like($node->safe_psql('restored', 'SELECT case_evidence(1)'), qr/Alert 5.*amount &gt;.*no longer watched/s,
	'the evidence outlasts its stream');

like(as('ada', q{SELECT lift_hold(1, '')}), qr/reason is empty/, 'lifting a hold needs a reason');
is(as('ada', q{SELECT lift_hold(1, 'five years are over')}), '', 'an administrator lifts it');
forget($_, $eve) foreach qw(payments logins);
unlike(dumped(), qr/\Q$eve/, 'then the value can be erased everywhere');
is(ann(q{SELECT changed_by, action, note FROM audit_log('case', max_rows => 1)}), 'ada|lifted hold|five years are over',
	'the lifting stays on record');

# Later changes
ann(q{SELECT close_case(3, 'false_positive'), reopen_case(3), alter_case(3, assignee => 'bob')});
is(as('bob', q{SELECT case_id FROM case_list('mine')}) . ann(q{SELECT case_list('mine')}), 3, 'a case is reopened for bob');
is(run('DROP ROLE bob; SELECT assignee IS NULL FROM case_list()'), 't', 'it is unassigned when he leaves');
run(q{INSERT INTO logins SELECT n, 'max@example.com', 500, now() - n * interval '2 days' FROM generate_series(1, 1000) n;
	SELECT drain('2 min')});
like(as('ann', q{SELECT close_case(3, 'inconclusive'); SELECT count(*) FROM open_alerts}), qr/^1\D.*case 3 is full/m,
	'a full case says so, and leaves further alerts in the queue');
like(evidence(3), qr/It has the events of its alerts.*The case is full/s, '  and its evidence says what it lacks');

pay('i', 'sue@example.com', 0);
my $last = ann('SELECT open_case(ARRAY[max(alert_id)]) FROM alerts');
answer($other, "BEGIN; SELECT close_case($last, 'reported', take_over => true)");
run(q{SET lock_timeout = '1min'; INSERT INTO payments VALUES ('j', 'sue@example.com', 500, now())});
answer($other, 'COMMIT');
drain($node);
is(run(q{SELECT status, events FROM alerts WHERE entity ~ 'sue' ORDER BY alert_id}), "resolved|1\nopen|1",
	'a payment does not wait for the closing of its case, and its alert is in the queue');

# Two tables whose entity is their own key
run(q{
CREATE TABLE people (LIKE payments INCLUDING ALL); CREATE TABLE shops (LIKE payments INCLUDING ALL);
SELECT watch(t::regclass, 'at', entity => 'id', amount => 'amount'), create_rule(t, 'large', 'amount > 100', points => 60)
  FROM unnest('{people,shops}'::text[]) t;
INSERT INTO people VALUES (7, NULL, 500, now()); INSERT INTO shops TABLE people; SELECT drain('2 min')});
my ($person, $shop) = split(/\n/, run(q{SELECT alert_id FROM alerts WHERE entity = 'id=7' ORDER BY stream}));
$last = ann("SELECT open_case('{$person}')");
is(members($last) . ann("SELECT alert_cases($shop)"), $person, 'the same id in another table is another entity');

ann("SELECT close_case($last, 'reported')");
$evidence = evidence($last);
run(q{SELECT create_rule('people', 'new', 'amount > 200', decision => 'deny'); SELECT rescan('people', rules => '{new}')});
is(run("SELECT count(*) FROM alert_events WHERE alert_id = $person"), 0, 'a rescan moves an event to a new alert');
is(evidence($last), $evidence, '  but the evidence of its held case stays the same');

# Snoozes of alerts that turn out to be fraud
sub snoozed_alert
{
	pay($_[0], $_[0], 0);
	my $id = run("SELECT alert_id FROM alerts WHERE entity = 'email=$_[0]'");
	ann("SELECT resolve($id, 'false_positive', snooze => '30 days')");
	return $id;
}

my ($one, $two, $three) = map { snoozed_alert($_) } qw(one two three);
like(as('ann', "SELECT reopen($one), resolve($one, 'true_positive')"), qr/NOTICE: +the snooze of alert $one has ended/,
	'a true positive ends its snooze');
ann("SELECT reopen($two), resolve_alerts('{$two,$three}', 'true_positive')");
pay("$_ again", $_, 1) foreach qw(one two three);
is(run("SELECT entity FROM alerts WHERE alert_id > $three ORDER BY 1"), "email=one\nemail=two", '  and no other');
is(ann(q{SELECT entity FROM alert_queue(containing => 'email two')}), 'email=two', 'an entity is found as pages show it');
$last = ann("SELECT open_case('{$three}')");
is(ann(q{SELECT case_id FROM case_list(search => 'email three')}), $last, '  also that of a case');
ann("SELECT snooze($one, now() + '1 day', 'card is blocked'), close_case($last, 'reported')");
is(run('SELECT alert_id FROM snoozes'), $one, 'a reported case ends those of its resolved alerts; a later snooze holds');
is(run(q{SELECT count(*) FROM alert_history WHERE action = 'unsnoozed' AND changed_by = 'ann'}), 3, 'all are on record');

$other->quit;
done_testing();
