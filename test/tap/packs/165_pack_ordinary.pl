# No rule of the packs mule_accounts, ach_credits and merchant_disputes fires in a month of ordinary traffic.
# The months before May are history, and the worker scores May.  Afterwards some frauds are added, to show
# that the same set-up does raise alerts.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('ordinary');

$node->safe_psql('postgres', slurp_file('test/tap/fixtures/ordinary_traffic.sql'));

test_month('mule_accounts', 'ledger', [qw(account device)], '{}');
test_month('ach_credits', 'entries', [ 'account', 'account, originator' ], q{{
	"corporate": "sec_code IN ('CCD', 'CTX')", "payroll": "entry_description LIKE 'PAYROLL%'",
	"unemployment": "entry_description = 'UI BENEFIT'"}});
test_month('merchant_disputes', 'records', [qw(merchant acquirer)], q{{
	"sale": "kind = 'sale'", "fraud_report": "kind = 'fraud_report'", "dispute": "kind = 'dispute'"}});

is( alerts_after(q{
	INSERT INTO mule_accounts (at, account, amount, counterparty, personal)
	VALUES ('2026-06-03 10:00Z', 50, 2400, 'victim', true), ('2026-06-03 10:20Z', 50, -2300, 'next mule', true)}),
	'mules_rapid_dispersal|account=50', 'a customer who passes on the money of a stranger raises an alert');
is( alerts_after(q{
	UPDATE mule_accounts SET reported_at = '2026-06-05 09:00Z' WHERE counterparty = 'victim';
	INSERT INTO mule_accounts (at, account, amount) VALUES ('2026-06-05 10:00Z', 50, 800)}),
	'mules_reported_account|account=50', '  and so does the next receipt after the report of the scam');
is($node->safe_psql('postgres', q{
	SELECT count(*) FROM risk_alert.backtest_events('mule_accounts') WHERE 'mules_reported_account' = ANY (rules)}),
	1, '  which a backtest does not know any earlier');
is( alerts_after(q{
	INSERT INTO ach_credits (at, account, amount, originator, sec_code, consumer)
	VALUES ('2026-06-03', 50, 8200, 'victim', 'CCD', true)}),
	'ach_corporate_to_consumer|account=50', 'a diverted invoice raises an alert');
is( alerts_after(q{
	INSERT INTO merchant_disputes (at, merchant, kind)
	SELECT '2026-06-01 02:00Z', 5, 'fraud_report' FROM generate_series(1, 25)}),
	'vamp_surge|merchant=5', 'a wave of fraud reports raises one alert');

$node->stop;
done_testing();

# Installs the pack on a table of its name, and feeds it May of the table $traffic.
sub test_month
{
	my ($pack, $traffic, $entities, $mapping) = @_;
	my $indexes = join '', map { "CREATE INDEX ON $pack ($_, at);" } @$entities;

	$node->safe_psql('postgres', qq{
		CREATE TABLE $pack AS SELECT * FROM $traffic WHERE at < '2026-05-01' ORDER BY at;
		ALTER TABLE $pack ADD id serial PRIMARY KEY;
		$indexes
		SELECT risk_alert.watch('$pack', 'at');});
	is($node->safe_psql('postgres', qq{
		SET client_min_messages = error;
		SELECT rule FROM risk_alert.install_pack('$pack', '$pack', \$\$$mapping\$\$, '0') WHERE NOT added}),
		'', "$pack: no rule is left out");
	$node->safe_psql('postgres', qq{
		SELECT risk_alert.alter_rule(stream, rule, status => 'active') FROM risk_alert.rules WHERE stream = '$pack'});

	is(alerts_after("INSERT INTO $pack SELECT * FROM $traffic WHERE at >= '2026-05-01' ORDER BY at"),
		'', "$pack: May raises no alert");
	my $rows = $node->safe_psql('postgres', "SELECT count(*) FROM $traffic WHERE at >= '2026-05-01'");
	is($node->safe_psql('postgres', qq{
		SELECT scored, (SELECT sum(errors) FROM risk_alert.stat_rules r WHERE r.stream = s.stream)
		  FROM risk_alert.stat_streams s WHERE stream = '$pack'}),
		"$rows|0", "$pack: all $rows rows were scored, and no rule failed");
	return;
}

# Runs the statements, and returns the rules and the entity of each alert that they raise.
sub alerts_after
{
	my ($sql) = @_;
	my $last = $node->safe_psql('postgres', 'SELECT COALESCE(max(alert_id), 0) FROM risk_alert.alerts');

	$node->safe_psql('postgres', $sql);
	drain($node);
	return $node->safe_psql('postgres',
		"SELECT array_to_string(rules, ','), entity FROM risk_alert.alerts WHERE alert_id > $last ORDER BY alert_id");
}
