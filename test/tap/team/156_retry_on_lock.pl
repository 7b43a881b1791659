# retry_on_lock() lets payments pass.  A reference that never matches is reported.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('main', conf => 'autovacuum = off');

sub query { return $node->safe_psql('postgres', shift); }

# Returns the SQLSTATE with which a role's statement fails, or "ok"
sub sqlstate_of
{
	my ($sql, $role) = @_;
	my (undef, undef, $error) = $node->psql('postgres', "\\set VERBOSITY verbose\n$sql",
		extra_params => [ '-U', $role // 'ada' ]);

	note($error);
	return $error =~ /ERROR: +(\w+)/ ? $1 : 'ok';
}

sub screen { return query(q{SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'risk_alert_screen'}); }

query(q{
CREATE ROLE ada LOGIN IN ROLE risk_alert_admin;
CREATE TABLE pay (id serial PRIMARY KEY, "Card" int, other int, holder int, at timestamptz DEFAULT now(), decision text);
CREATE TABLE holders AS SELECT 0 AS id, 1 AS risk;
ALTER TABLE holders ADD PRIMARY KEY (id);
GRANT SELECT, TRIGGER ON pay, holders TO ada;
SET SESSION AUTHORIZATION ada;
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.add_screen('pay', decision_column => 'decision')});

my ($holder, $ada) = (session($node), session($node, 'ada'));
my $is_waiting = q{SELECT count(*) FROM pg_stat_activity WHERE usename = 'ada' AND wait_event IN ('relation', 'transactionid', 'PgSleep')};

sub retried
{
	return "SELECT risk_alert.retry_on_lock(\$\$SELECT risk_alert.drop_screen('pay')\$\$, $_[0])";
}

answer($holder, 'BEGIN; SELECT count(*) FROM pay');
is(sqlstate_of(retried(2)), '55P03', 'a change gives up while a report reads the table');
begin($ada, retried(10000));
wait_until($node, $is_waiting, 1);
is(query(q{SET lock_timeout = '100s'; INSERT INTO pay ("Card", other) VALUES (1, 1) RETURNING decision}), 'approve',
	'a payment is screened while a change keeps trying');
answer($holder, 'COMMIT');
outcome($ada);
is(screen(), '', '  which succeeds after the report');
$_->quit foreach $holder, $ada;

query(q{
SET SESSION AUTHORIZATION ada;
SELECT risk_alert.create_reference('pay', 'h', 'holders', 'h.id = event.holder');
SELECT risk_alert.create_rule('pay', 'risky', 'h.risk > 0')});
query(q{INSERT INTO pay ("Card", other, holder) SELECT n, n, n FROM generate_series(1, 300) n;
		SELECT risk_alert.drain('3 minutes')});
my $unmatched = q{FROM risk_alert.protection_causes WHERE name = 'unmatched' AND object = 'h'};
is((wait_for { query("SELECT state $unmatched") } 'the cause'), 'degraded', 'a reference that has never matched is a cause');
query(query("SELECT remedy $unmatched") =~ s/.*: SELECT/SELECT/r);
is(query("SELECT accepted_by IS NULL $unmatched"), 'f', '  which can be accepted');
query(q{SELECT risk_alert.alter_reference('pay', 'h', match => 'h.risk = event.holder')});
query('INSERT INTO pay ("Card", other, holder) SELECT n, n, n FROM generate_series(301, 600) n');
ok(wait_until($node, "SELECT accepted_by IS NULL $unmatched"), '  but only for that match');
query('INSERT INTO pay ("Card", other, holder) VALUES (1, 1, 1)');
ok(wait_until($node, "SELECT count(*) $unmatched", 0), '  and which the first hit ends');
query(q{SELECT risk_alert.alter_reference('pay', 'h', match => 'h.risk = -event.holder')});
query('INSERT INTO pay ("Card", other, holder) SELECT n, n, n FROM generate_series(601, 900) n');
ok(wait_until($node, "SELECT count(*) $unmatched", 1), 'a hit of a former match does not count');

$node->stop;
done_testing();
