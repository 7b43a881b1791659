# Circuit breakers: a rule that suddenly fires for far more events than usual becomes a shadow rule,
# and no other rule does.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('breaker');

# The worker needs no approval for what a breaker does
$node->safe_psql('postgres', q{
ALTER SYSTEM SET risk_alert.require_approval = on;
SELECT pg_reload_conf();
CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, amount int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 1000', points => 100);
SELECT risk_alert.create_rule('payments', 'round', 'amount % 50 = 0', points => 1);
SELECT risk_alert.create_rule('payments', 'free', 'amount > 1000', points => 1);
SELECT risk_alert.set_breaker('payments', name, 10) FROM unnest('{large,round}'::text[]) name;
SELECT risk_alert.add_screen('payments', on_deny => 'skip');
});

sub pay
{
	my ($rows, $amount) = @_;
	$node->safe_psql('postgres', "INSERT INTO payments (amount) SELECT $amount FROM generate_series(1, $rows) AS i");
	return;
}

sub value
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', $sql);
}

my $statuses = q{SELECT string_agg(rule || ' ' || status, ', ' ORDER BY rule) FROM risk_alert.rules};

# What is known of the two rules that have a breaker, since their histories began
my $history = 'risk_alert.rule JOIN risk_alert.rule_stat USING (rule_id, usual_since) HAVING count(*) = 2';

sub known
{
	my ($rows) = @_;
	ok(wait_until($node, "SELECT min(usual_evaluated + evaluated - judged_evaluated) > $rows - 1 FROM $history"),
		"$rows events are known");
	return;
}

# Events become usual ones when they are a minute old
sub let_a_minute_pass
{
	my ($rows) = @_;
	value(q{UPDATE risk_alert.rule_stat SET judged_at = judged_at - interval '1 minute' WHERE judged_at IS NOT NULL});
	pay(1, 1);
	ok(wait_until($node, "SELECT min(usual_evaluated) > $rows - 1 FROM $history"), "$rows events are usual ones");
	return;
}

pay(10, 1);
known(0);

# No history, no trip
pay(500, 2001);
known(500);
is(value($statuses), 'free active, large active, round active', 'a rule without a history may fire as often as it likes');
value(q{SELECT risk_alert.alter_rule('payments', 'large', 'amount >= 1000')});
pay(1, 1);
known(0);

# One event in a hundred is large, and one in fifty round
pay(5000, 'CASE WHEN i % 100 = 1 THEN 2001 WHEN i % 50 = 0 THEN 50 ELSE 1 END');
known(5000);
let_a_minute_pass(5000);
is(value(q{SELECT string_agg(rule || ' ' || round(usual_share::numeric, 3), ', ' ORDER BY rule) FROM risk_alert.stat_rules WHERE usual_share IS NOT NULL}),
	'large 0.010, round 0.018', 'stat_rules shows the usual shares: 50 of 5001, and 100 of 5502');
pay(1000, 'CASE WHEN i % 20 = 1 THEN 2001 WHEN i % 50 = 0 THEN 50 ELSE 1 END');
known(6000);
is(value($statuses), 'free active, large active, round active', 'a rule stays active that fires for five times as many events');

# After a restart, all payments are refused: the worker sees no event.  Several sessions pay at once.
$node->restart;
my $listener = $node->background_psql('postgres');
$listener->query('LISTEN risk_alert');
my $script = $node->basedir . '/refused.sql';
append_to_file($script, "INSERT INTO payments (amount) SELECT 2001 FROM generate_series(1, 10);\n");
my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;
while (value('SELECT count(tripped_at) FROM risk_alert.rules') == 0 && time < $deadline)
{
	$node->command_ok([ 'pgbench', '-n', '-c', 4, '-t', 10, '-f', $script, $node->connstr('postgres') ], 'four sessions pay');
}
is(value($statuses), 'free active, large shadow, round active', 'a rule that denies everything becomes shadow, and no other one');
is(value('INSERT INTO payments (amount) VALUES (2001) RETURNING amount'), 2001, 'payments pass again');

like(value(q{SELECT concat_ws(' ', stream, event_key, entity, lead_rule, severity, decision, reasons->0->>'text') FROM risk_alert.open_alerts WHERE event_key IS NULL}),
	qr/^payments large high review rule "large" fired for \d+\.\d\d % of the latest \d+ events, and usually for \d\.\d\d %; its breaker has made it shadow$/,
	'an alert tells why');
like($listener->query('SELECT 1'), qr/"stream": "payments", "event": "raised"/, 'and a notification');
is(value(q{SELECT made_by, r->>'status' FROM risk_alert.rule_set_history, jsonb_array_elements(definition->'rules') r
	WHERE r->>'name' = 'large' ORDER BY version DESC LIMIT 1}), 'risk_alert worker|shadow', 'so does the history of the rule set');
is(value(q{SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'rule' AND object = 'payments.large' AND remediation LIKE '%alter_rule%'}), 1, 'and check_setup()');
$listener->quit;

# Who activates it again accepts what it does
value(q{SELECT risk_alert.alter_rule('payments', 'large', status => 'active')});
is(value(q{SELECT count(tripped_at), count(usual_share) FILTER (WHERE rule = 'large') FROM risk_alert.stat_rules}), '0|0', 'its history begins anew');
pay(1, 1);
known(0);
pay(2000, 1);
known(2000);
let_a_minute_pass(2000);

# While somebody changes the stream, the worker does not wait, and decides afterwards
my $admin = $node->background_psql('postgres');
$admin->query(q{BEGIN; SELECT risk_alert.alter_rule('payments', 'free', points => 2)});
pay(500, 2001);
ok(wait_until($node, q{SELECT fired - judged_fired >= 500 FROM risk_alert.rule_stat JOIN risk_alert.rule USING (rule_id) WHERE name = 'large'}),
	'500 payments were refused');
drain($node);
is(value($statuses), 'free active, large active, round active', 'somebody changes the stream: the worker does not wait');
$admin->query('COMMIT');
$admin->quit;
pay(1, 1);
ok(wait_until($node, q{SELECT count(tripped_at) FROM risk_alert.rules}, 1), 'it decides afterwards');

$node->stop;
done_testing();
