# Analysts try and propose changes, approvers backtest them, and nothing in a proposal is lost.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('proposals', conf => "risk_alert.require_approval = on\n");

sub as { my ($role, $sql) = @_; return $node->safe_psql('postgres', "SET SESSION AUTHORIZATION $role; $sql"); }

sub errors
{
	my ($role, $sql) = @_;

	return ($node->psql('postgres', "\\set VERBOSITY verbose\nSET SESSION AUTHORIZATION $role; $sql"))[2];
}

sub propose { my ($change) = @_; return "SELECT risk_alert.propose_changes('pay', \$change\$$change\$change\$)"; }
sub approve { my ($id) = @_; return "SELECT risk_alert.approve_changes($id)"; }

as('postgres', q{
CREATE ROLE ann IN ROLE risk_alert_analyst;
CREATE ROLE bob IN ROLE risk_alert_analyst;
CREATE ROLE maker IN ROLE risk_alert_admin;
CREATE ROLE checker IN ROLE risk_alert_admin;
CREATE TABLE pay (id int PRIMARY KEY, card int, amount numeric, fraud bool, at timestamptz);
CREATE TABLE other (LIKE pay INCLUDING ALL);
CREATE INDEX ON pay (card, at);
INSERT INTO pay SELECT n, n % 50, n * 37 % 1000 + 0.25, CASE WHEN n % 13 > 0 THEN n * 37 % 1000 > 700 AND n % 3 > 0 END,
	timestamptz '2026-03-01Z' + n * interval '7 minutes' FROM generate_series(1, 2000) n;
GRANT SELECT ON pay TO ann, checker;
GRANT ALL ON pay, other TO maker;
GRANT CREATE ON SCHEMA public TO maker;
SELECT risk_alert.watch('pay', 'at', amount => 'amount', label => 'fraud'), risk_alert.watch('other', 'at');
SELECT risk_alert.create_feature('pay', 'n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 800', 60);
SELECT risk_alert.create_rule('pay', 'often', 'n > 100', 60);
SELECT risk_alert.create_list('stolen');
SELECT risk_alert.add_screen('pay', on_deny => 'error')});

# ---- trying a change ----

my $change = q{SELECT risk_alert.alter_rule('pay', 'large', condition => 'amount BETWEEN 700 AND 900', points => 70)};
my $expected = as('postgres', q{
SELECT item, count(*), count(*) FILTER (WHERE fraud), count(*) FILTER (WHERE NOT fraud), sum(amount) FILTER (WHERE fraud)
  FROM pay, LATERAL (SELECT amount > 800, amount BETWEEN 700 AND 900) a (old, new),
	   LATERAL (VALUES ('all', true), ('present', old), ('changed', new), ('gained', new AND NOT old),
					   ('lost', old AND NOT new)) i (item, counts)
 WHERE counts GROUP BY item ORDER BY item});
my $figures = 'SELECT item, events, frauds, legitimate, fraud_amount FROM';
is(as('ann', "$figures risk_alert.backtest_changes('pay', \$\$$change\$\$) ORDER BY item"), $expected,
	"an analyst's comparison equals plain SQL");
is( as('ann', "SELECT count(*), bool_and(p.amount > 900 AND p.fraud AND p.amount = e.amount)
		FROM risk_alert.backtest_changes('pay', \$\$$change\$\$), jsonb_to_recordset(examples) e (event_key int, amount numeric), pay p
		WHERE item = 'lost' AND p.id = e.event_key"), '20|t', 'and shows frauds that would be lost');
is(as('ann', q{SELECT points FROM risk_alert.rules WHERE rule = 'large'}), 60, 'it changes nothing');
is_same_data(
	as('ann', q{SELECT fired, new_alerts, true_positives, amount_caught
		FROM risk_alert.rule_variants('pay', ARRAY(SELECT 'amount > ' || t FROM generate_series(600, 900, 50) t))}),
	as('ann', q{SELECT count(*), count(*) FILTER (WHERE amount <= 800), count(*) FILTER (WHERE fraud),
		sum(amount) FILTER (WHERE fraud) FROM generate_series(600, 900, 50) t JOIN pay ON amount > t GROUP BY t ORDER BY t}),
	'variants of a condition equal plain SQL');
is(as('bob', q{SET client_min_messages = warning; SELECT fired > 0, recall FROM risk_alert.backtest('pay') WHERE rule IS NULL}),
	't|', "a role that cannot read the table gets no figures from the stream's label");

$node->safe_psql('postgres', q{SELECT risk_alert.alter_stream('pay', reads_decision => true)});
my $decisions = 'SELECT approved, challenged, review, denied FROM';
foreach my $case (
	[ q{alter_rule('pay', 'large', reason => 'a large payment')}, q{CASE WHEN amount > 800 THEN 'review' END} ],
	[ q{alter_rule('pay', 'large', decision => 'deny')}, q{CASE WHEN amount > 800 THEN 'deny' END} ],
	[ q{create_rule('pay', 'half', 'amount < 500', decision => 'challenge')},
	  q{CASE WHEN amount > 800 THEN 'review' WHEN amount < 500 THEN 'challenge' END} ],
	[ q{create_rule('pay', 'later', 'amount > 900 OR amount < 100', 100, wait => '1 hour')},
	  q{CASE WHEN amount > 900 OR amount < 100 THEN 'deny' WHEN amount > 800 THEN 'review' END} ])
{
	my ($call, $decision) = @$case;

	is( as('ann', "$decisions risk_alert.backtest_changes('pay', \$\$SELECT risk_alert.$call\$\$) WHERE denied IS NOT NULL"),
		as('ann', "SELECT count(*) FILTER (WHERE d IS NULL), count(*) FILTER (WHERE d = 'challenge'),
			count(*) FILTER (WHERE d = 'review'), count(*) FILTER (WHERE d = 'deny')
			FROM pay, LATERAL (VALUES (1, CASE WHEN amount > 800 THEN 'review' END), (2, $decision)) v (n, d)
			GROUP BY n ORDER BY n"),
		"events are counted by decision, before and after $call");
}

# ---- what analysts may propose ----

foreach my $statement ('DELETE FROM pay', q{SELECT risk_alert.drop_rule('pay', current_user)}, 'SELECT pg_sleep(0)',
	q{SELECT public.drop_rule('pay', 'large')}, q{SELECT risk_alert.drop_rule('pay', 'large') FROM pg_authid},
	q{SELECT risk_alert.drop_screen('pay')})
{
	like(errors('ann', propose($statement)), qr/42501: only administrators can propose/, "an analyst cannot run $statement");
}
like(errors('bob', propose($change)), qr/42501/, 'nor write a rule on columns that the analyst cannot read');
like(errors('ann', $change), qr/42501/, 'nor change a rule directly');

my $first = as('ann', propose($change));
my $second = as('ann', propose(q{SELECT alter_stream('pay', review_at => 55, suppress => interval '2 hours')}));
my $rival = as('maker', propose(q{SELECT risk_alert.alter_rule('pay', 'large', points => 10)}));
my $user = as('ann', propose(q{SELECT risk_alert.create_rule('pay', 'busy', 'n > 50', 5)}));
as('checker', approve($second));
is(as('checker', "$figures risk_alert.backtest_proposal($first) ORDER BY item"), $expected, 'an approver backtests a proposal');
as('checker', approve($first));
is( as('ann', q{SELECT review_at, suppress, r.points, r.owner FROM risk_alert.streams JOIN risk_alert.rules r USING (stream)
		WHERE rule = 'large'}), '55|02:00:00|70|ann', 'a proposal survives an unrelated change, and undoes none');
is(as('ann', "SELECT string_agg(attribute, ' ') FROM risk_alert.proposal_diff($first)"), 'condition owner points',
	'its diff has only its own changes');

as('checker', approve(as('maker', propose(q{SELECT risk_alert.alter_feature('pay', 'n', within => '1 hour')}))));
is(as('ann', q{SELECT conflict FROM risk_alert.proposals WHERE status = 'open' ORDER BY proposal_id}),
	qq{rule "large"\nfeature "n"}, 'a change of the same rule, or of a feature that it uses, is a conflict');
like(errors('checker', approve($rival)), qr/55000: .*have changed since.*conflict in rule "large"/s, 'which stops approval');

like(errors('bob', "SELECT risk_alert.reject_changes($user)"), qr/42501/, "an analyst cannot reject a colleague's proposal");
as('ann', "SELECT risk_alert.reject_changes($user)");
as('checker', "SELECT risk_alert.reject_changes($rival, 'too weak')");
is(as('ann', q{SELECT decided_by, reason FROM risk_alert.proposals WHERE status = 'rejected' ORDER BY proposal_id}),
	"checker|too weak\nann|", 'a proposal is rejected with a reason, or withdrawn');

foreach my $role (qw(ann maker))
{
	my $call = q{SELECT risk_alert.propose_changes('pay', $$SELECT risk_alert.drop_rule('pay', 'often')$$, NULL, };
	my $id = as($role, "$call '2026-03-02Z', '2026-03-04Z')");
	my $events = "SELECT events FROM risk_alert.backtest_proposal($id%s) WHERE item = 'all'";

	is( as('checker', sprintf $events, ''),
		as('checker', "SELECT count(*) FROM pay, risk_alert.proposals WHERE proposal_id = $id AND at >= from_time AND at < to_time"),
		"an approver backtests the period that $role chose");
	like(errors('checker', 'SET timezone = UTC;' . sprintf $events, ''), qr/NOTICE: .* from 2026-03-02 .* to 2026-03-04 /, '  is told so');
	is(as('checker', sprintf $events, ", from_time => '-infinity'"), 2000, '  and can choose another');
	like(errors($role, "$call '2026-03-04Z', '2026-03-02Z')"), qr/22023: from_time must be before/, '  an empty period is refused');
	as($role, "SELECT risk_alert.reject_changes($id)");
}

my $forge = q{SELECT risk_alert_internal._propose_changes('pay', 'x', NULL, jsonb_build_object('base', definition,
		'definition', jsonb_set(definition, '{rules,1,condition}', '"pg_backend_pid() > 0"')), NULL, NULL,
		risk_alert_internal._ticket())
	FROM risk_alert.rule_set_history WHERE stream = 'pay' ORDER BY version DESC LIMIT 1};
like(errors('ann', $_), qr/42501/, 'an analyst cannot forge a proposal or lock a stream')
  foreach $forge, q{SELECT risk_alert_internal._begin_trial('pay')};
my $forged = as('maker', $forge);
is(as('checker', "SELECT definition #>> '{rules,1,owner}' FROM risk_alert_internal._proposed_rule_set($forged)"), 'maker',
	"a changed condition runs as its proposer, whatever owner the proposal names");

# A cast of the analyst's own type would run inside the rules of others
as('postgres', q{CREATE SCHEMA scratch AUTHORIZATION ann; GRANT USAGE ON SCHEMA scratch TO PUBLIC});
as('ann', q{CREATE TYPE scratch.t AS ENUM ('a');
	CREATE FUNCTION scratch.to_int(scratch.t) RETURNS bigint IMMUTABLE RETURN 1;
	CREATE CAST (scratch.t AS bigint) WITH FUNCTION scratch.to_int AS IMPLICIT;
	CREATE FUNCTION scratch.f(int) RETURNS int IMMUTABLE RETURN 1;
	CREATE TABLE scratch.cards (card int PRIMARY KEY, kind scratch.t)});
my $own_type = qr/only administrators can make a feature of type scratch.t/i;
like(errors('ann', propose(q{SELECT alter_feature('pay', 'n', aggregate => 'mode(''a''::scratch.t)')})), $own_type,
	"an analyst's feature cannot have the analyst's type");
my $swapped = as('ann', propose(q{SELECT alter_feature('pay', 'n', aggregate => 'mode(scratch.f(card))')}));
as('ann', q{DROP FUNCTION scratch.f; CREATE FUNCTION scratch.f(int) RETURNS scratch.t IMMUTABLE RETURN 'a'::scratch.t});
like(errors('checker', "SELECT risk_alert.$_($swapped)"), $own_type, "nor get it before $_()")
  foreach qw(backtest_proposal approve_changes);
my $with_reference = as('postgres', q{BEGIN; SELECT FROM risk_alert.create_reference('pay', 'c', 'scratch.cards', 'c.card = event.card');
	SELECT risk_alert.export_rules('pay'); ROLLBACK});
like(errors('ann', propose($with_reference)), qr/42501: only administrators can create .* reference "c"/,
	'nor can an analyst import a reference');

my @thresholds = map { as('maker', propose("SELECT risk_alert.alter_stream('other', $_)") =~ s/'pay'/'other'/r) }
  'deny_at => 60', 'review_at => 75';
as('maker', propose(q{SELECT risk_alert.create_rule('other', 'new', 'amount > 7')}) =~ s/'pay'/'other'/r);
as('checker', approve($thresholds[1]));
as('postgres', 'ALTER TABLE other RENAME amount TO euros; ALTER TABLE other ADD amount numeric');
is(as('ann', q{SELECT conflict FROM risk_alert.proposals WHERE stream = 'other' AND status = 'open' ORDER BY proposal_id}),
	qq{the thresholds\ncolumn "amount"}, 'thresholds that cross, and a renamed column, are conflicts');

# ---- nothing is dropped silently ----

foreach my $statement (q{SELECT risk_alert.list_add('stolen', '7')}, q{SELECT risk_alert.create_list('new')},
	q{SELECT risk_alert.create_rule('other', 'r', 'amount > 1')}, q{SELECT risk_alert.add_screen('other')},
	q{SELECT risk_alert.set_deadline('low', '1 day')}, q{SELECT risk_alert.set_rule_alarm('pay', 'large', factor => 5)},
	'INSERT INTO other VALUES (1)', 'CREATE TABLE new (a int)', 'CREATE FUNCTION f() RETURNS int RETURN 1',
	'TRUNCATE other', 'GRANT SELECT ON other TO bob', 'DO $$ BEGIN CREATE TABLE new (a int); END $$')
{
	like(errors('maker', propose("$statement; SELECT risk_alert.alter_rule('pay', 'often', points => 1)")),
		qr/0A000: a proposal can change only/, "refused: $statement");
}

as('postgres', q{SELECT risk_alert.create_rule('pay', 'never', 'amount < 0', 100)});
errors('postgres', 'INSERT INTO pay VALUES (0, 1, -1, NULL, now())');
wait_until($node, 'SELECT count(*) = 1 FROM risk_alert.refused_events');
like(errors('ann', q{SELECT risk_alert.backtest_changes('pay', $$SELECT drop_rule('pay', 'never')$$)}),
	qr/WARNING: .*screening has refused.*period has 1 of them/s, 'a comparison says that it lacks refused rows');

my $screen = q{SELECT substring(pg_get_triggerdef(oid), 'screen\(.*') FROM pg_trigger WHERE tgname = 'risk_alert_screen'};
my ($hint) = errors('maker', q{SELECT risk_alert.drop_screen('pay')}) =~ /42501: dropping .* approval.*HINT: +(\N*)/s;
ok($hint, 'dropping a screen needs approval');
like(errors('maker', q{BEGIN; SET CONSTRAINTS ALL IMMEDIATE; SELECT risk_alert.drop_screen('pay'); COMMIT}), qr/42501: dropping/,
	'also with immediate constraints');
is( errors('maker', q{BEGIN; SELECT risk_alert.drop_screen('pay'); SELECT risk_alert.add_screen('pay', on_deny => 'error'); COMMIT}),
	'', 'unless the transaction puts it back');
my $weaker = as('maker', propose(q{SELECT risk_alert.drop_screen('pay'); SELECT risk_alert.add_screen('pay', on_deny => 'skip')}));
is(as('checker', "SELECT kind, new FROM risk_alert.proposal_diff($weaker)"), 'screen|skip',
	'a proposal shows a change of the screen');
like(errors('checker', "SELECT FROM risk_alert.backtest_proposal($weaker)"), qr/WARNING: .*changes the screen/,
	'its backtest says that it leaves that out');
as('checker', approve($weaker));
is(as('postgres', $screen), "screen('', '', 'on_deny=skip')", 'and makes it');
as('checker', approve(as('maker', $hint)));
is(as('postgres', $screen), '', 'the hint proposes to drop it');

# ---- lists ----

my $add = q{SELECT risk_alert.list_add('stolen', '7')};
($hint) = errors('ann', $add) =~ /42501: permission denied for list.*HINT: +(\N*)/s;
as('maker', $hint);
is( as('ann', qq{$add; SELECT added FROM risk_alert.replace_list('stolen', '{7,8}'); SELECT risk_alert.list_remove('stolen', '8');
		SELECT DISTINCT changed_by, risk_alert.may_change_list(list) FROM risk_alert.list_history}), "t\n1\nt\nann|t",
	'an analyst changes a list that was granted');
like(errors('bob', $_), qr/42501/, "another cannot: $_") foreach $add, q{SELECT risk_alert.list_remove('stolen', '7')},
  q{SELECT risk_alert.replace_list('stolen', '{1}')}, q{SELECT risk_alert.list_add('stolen', '1', cluster => true)};
as('postgres', 'CREATE ROLE staff ROLE bob');
like(errors('bob', q{CREATE TEMP VIEW t AS SELECT risk_alert_internal._ticket(); GRANT SELECT ON t TO staff;
		BEGIN; SET ROLE staff; SELECT * FROM t \gset
		RESET ROLE; SELECT risk_alert_internal._list_remove('stolen', '7', NULL, :_ticket)}),
	qr/42501: permission denied for list/, 'nor in the name of a role that is no analyst');
is( as('maker', q{SET risk_alert_list.time = '2020-01-01'; SELECT FROM risk_alert.list_add('stolen', '9');
		SELECT min(changed_at) > now() - interval '1 hour' FROM risk_alert.list_history}), 't', 'nobody can backdate the history');
as('maker', q{SELECT risk_alert.revoke_list('stolen', 'ann')});
like(errors('ann', $add), qr/42501/, 'a grant can be revoked');

done_testing();
