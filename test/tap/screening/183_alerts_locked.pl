# A payment does not wait for a lock on the tables of alerts.  The worker writes its alert afterwards.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('alerts_locked');
$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now(), decision text);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 100', points => 60);
SELECT risk_alert.add_screen('pay', decision_column => 'decision')});

my $locker = $node->background_psql('postgres');
my $id = 0;

foreach my $table (qw(alert alert_event alert_change))
{
	$id++;
	$locker->query_safe("BEGIN; LOCK risk_alert.$table");
	is($node->safe_psql('postgres', "INSERT INTO pay VALUES ($id, 500) RETURNING decision",
			timeout => $PostgreSQL::Test::Utils::timeout_default),
		'review', "a payment is decided while $table is locked");
	$locker->query_safe('COMMIT');
	drain($node);
	is($node->safe_psql('postgres', "SELECT score FROM risk_alert.alerts WHERE event_key = '$id'"), 60,
		'  and gets one alert');
}

$locker->quit;
$node->stop;
done_testing();
