# Rules and features that never end, and catch their cancellation: they time out all the same.
# In a screen without a timeout, they are reported.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('endless', conf => "risk_alert.rule_timeout = 20ms\n");
create_payments($node);

# in the worker only, so that sessions can define rules that call them
$node->safe_psql('postgres', q{
CREATE FUNCTION in_worker() RETURNS bool LANGUAGE sql STABLE AS $$ SELECT current_setting('application_name') = 'risk_alert worker' $$;
CREATE FUNCTION stubborn(x numeric) RETURNS numeric LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	WHILE public.in_worker() LOOP
		BEGIN
			PERFORM pg_sleep(60);
		EXCEPTION WHEN query_canceled THEN
			NULL;
		END;
	END LOOP;
	RETURN x;
END $$;
CREATE FUNCTION endless(x numeric) RETURNS numeric LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	WHILE public.in_worker() LOOP
		NULL;
	END LOOP;
	RETURN x;
END $$});

my $payment = 0;
sub scored
{
	my ($claim, $rules) = @_;
	$payment++;
	$node->safe_psql('postgres', "INSERT INTO payments VALUES ($payment, 1, 5000, timestamptz '2026-01-01Z' + $payment * interval '1 day')");
	drain($node);
	is($node->safe_psql('postgres', "SELECT rules FROM risk_alert.alerts WHERE event_key = '$payment'"), $rules, $claim);
	return;
}

scored('before', '{large}');
my $pid = worker_pid($node);

# a condition
$node->safe_psql('postgres', q{SELECT risk_alert.create_rule('payments', 'stubborn', 'stubborn(amount) > 0', points => 10)});
scored('a rule that catches each cancellation fails, and the others go on', '{large}');
is( $node->safe_psql('postgres', q{SELECT errors, last_error, suspended_at FROM risk_alert.stat_rules WHERE rule = 'stubborn'}),
	'1|took longer than risk_alert.rule_timeout (20 ms)|',
	'... and one event does not suspend it');
$node->safe_psql('postgres', q{SELECT risk_alert.drop_rule('payments', 'stubborn')});

# what planning evaluates
for my $function (qw(endless stubborn))
{
	$node->safe_psql('postgres', "SELECT risk_alert.create_rule('payments', 'folded', 'amount > $function(1)', points => 10)");
	scored("a rule whose constant part is $function is broken, and the others go on", '{large}');
	$node->safe_psql('postgres', q{SELECT risk_alert.drop_rule('payments', 'folded')});
}

# a feature
$node->safe_psql('postgres', q{
SELECT risk_alert.create_feature('payments', 'stubborn', entity => 'card_id', aggregate => 'sum(stubborn(amount))', within => '1 hour');
SELECT risk_alert.create_rule('payments', 'sum', 'stubborn >= 0', points => 10)});
scored('a feature that catches each cancellation fails for the event', '{large}');
is($node->safe_psql('postgres', q{SELECT DISTINCT sqlstate FROM risk_alert.failed_evaluations WHERE feature = 'stubborn'}),
	'57014', '... by a timeout');
is(worker_pid($node), $pid, 'the worker has survived all of this');

# a screen without a timeout
$node->safe_psql('postgres', q{
SELECT risk_alert.drop_rule('payments', 'sum'), risk_alert.drop_feature('payments', 'stubborn');
CREATE FUNCTION waits(x numeric) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN PERFORM pg_sleep(3600); RETURN false; END';
SELECT risk_alert.create_rule('payments', 'waits', 'waits(amount)', points => 10);
SELECT risk_alert.add_screen('payments')});
my $stalls = q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'stall'};
for my $ending (qw(pg_cancel_backend pg_terminate_backend))
{
	my $payer = $node->background_psql('postgres', on_error_stop => 0);
	my $backend = $payer->query_safe('SELECT pg_backend_pid()');

	$payer->query_until(qr/begun/, "\\echo begun\nINSERT INTO payments VALUES (0, 1, 1, now());\n");
	ok(wait_until($node, $stalls, 1), 'the view protection reports a payment that waits in the screen');
	$node->safe_psql('postgres', "SELECT $ending($backend)");
	ok(wait_until($node, $stalls, 0), "... until $ending ends it");
	$payer->{run}->kill_kill;
}

$node->stop;
done_testing();
