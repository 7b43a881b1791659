# With four-eyes approval, alter_reference() needs a proposal if an active rule or another stream
# depends on the reference.  Widening a referenced column needs none.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('reference_approval', conf => "risk_alert.require_approval = on\n");

sub as { my ($role, $sql) = @_; return $node->safe_psql('postgres', "SET SESSION AUTHORIZATION $role; $sql"); }
sub errors { my ($role, $sql) = @_; return ($node->psql('postgres', "SET SESSION AUTHORIZATION $role; $sql"))[2]; }

as('postgres', q{
CREATE ROLE maker IN ROLE risk_alert_admin;
CREATE ROLE checker IN ROLE risk_alert_admin;
CREATE ROLE dba;
CREATE TABLE pay (id int PRIMARY KEY, card int, at timestamptz);
CREATE INDEX ON pay (card, at);
CREATE TABLE login (LIKE pay INCLUDING ALL);
INSERT INTO login VALUES (1, 1, '2026-01-01Z');
CREATE TABLE cards AS SELECT 1 AS id, 0 AS risk;
CREATE TABLE rebuilt AS SELECT 1 AS id, 1 AS risk;
ALTER TABLE rebuilt ADD PRIMARY KEY (id), OWNER TO dba;
GRANT ALL ON pay, login, cards, rebuilt TO maker;
SELECT risk_alert.watch('pay', 'at'), risk_alert.watch('login', 'at');
SELECT risk_alert.create_reference(s, 'c', 'cards', 'c.id = event.card') FROM unnest('{pay,login}'::text[]) s;
SELECT risk_alert.create_reference('pay', 'unused', 'cards', 'unused.id = event.card');
SELECT risk_alert.create_feature('pay', 'own', 'card', 'max(c.risk)', '1 day');
SELECT risk_alert.create_feature('pay', 'of_logins', 'card', 'max(c.risk)', '1 day', source => 'login');
SELECT risk_alert.create_rule('pay', 'own', 'own > 0', 10), risk_alert.create_rule('pay', 'of_logins', 'of_logins > 0', 20)});
my $score = q{SELECT risk_alert.risk_score('pay', '{"card": 1, "at": "2026-01-01 01:00Z"}')};

is(errors('maker', q{SELECT risk_alert.alter_reference('pay', 'unused', 'rebuilt')}), '', 'an unused reference needs no approval');
foreach my $case ([ 'pay', 'an active rule', 0, 10 ], [ 'login', 'another stream', 10, 30 ])
{
	my ($stream, $user, $before, $after) = @$case;
	my $change = "SELECT risk_alert.alter_reference('$stream', 'c', table_name => 'rebuilt')";

	like(errors('maker', $change), qr/need another role's approval/, "one that $user uses does");
	my $id = as('maker', "SELECT risk_alert.propose_changes('$stream', \$\$$change\$\$)");
	is(as('checker', "SELECT name, attribute, new FROM risk_alert.proposal_diff($id) WHERE kind = 'reference' AND attribute = 'table'"),
		'c|table|public.rebuilt', '  the proposal shows the change');
	is(as('postgres', $score), $before, '  and has no effect yet');
	as('checker', "SELECT risk_alert.approve_changes($id)");
	is(as('postgres', $score), $after, '  until it is approved');
}

is(errors('dba', 'ALTER TABLE rebuilt ALTER risk TYPE numeric; ALTER TABLE rebuilt RENAME risk TO level'), '',
	"the table's owner widens and renames a column without any privilege on the extension");
is(as('postgres', $score), 30, '  and the rules go on');

$node->stop;
done_testing();
