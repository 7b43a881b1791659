# Pages and counts of the queue equal plain SQL over the view alerts, and colleagues learn of each other's work.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('queue', conf => "max_prepared_transactions = 2\n");

sub as { my ($role, $sql) = @_; return $node->safe_psql('postgres', "SET ROLE $role; $sql"); }
sub messages { my ($role, $sql) = @_; return ($node->psql('postgres', "\\set VERBOSITY verbose\nSET ROLE $role; $sql"))[2]; }

# Many ties in severity, score and time
as('postgres', q{
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE gone LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE rita LOGIN IN ROLE risk_alert_reader;
CREATE TABLE pay (id int PRIMARY KEY, card int, amount numeric, at timestamptz DEFAULT now());
CREATE TABLE tap (LIKE pay INCLUDING ALL);
SELECT risk_alert.watch(t::regclass, 'at', entity => 'card', amount => 'amount') FROM unnest('{pay,tap}'::text[]) t;
SELECT risk_alert.create_rule(t, 'r' || n, format('card %% 5 = %s', n), 55 + n % 2 * 5,
		('{low,medium,high,critical}'::text[])[1 + n % 4]) FROM unnest('{pay,tap}'::text[]) t, generate_series(0, 4) n;
SELECT risk_alert.create_rule('pay', 'more', 'card % 3 = 0', 10, 'low');
SELECT risk_alert.create_rule('tap', 'embargo', 'card % 7 = 0', -50, 'low', decision => 'deny');
SELECT risk_alert.set_deadline('high', '2 days'), risk_alert.set_deadline('low', '1 hour');
INSERT INTO pay SELECT n, (n * n) % 211, n FROM generate_series(1, 700) n;
INSERT INTO tap SELECT n, n, n FROM generate_series(1, 60) n;
SELECT risk_alert.drain();
UPDATE risk_alert.alert SET raised_at = date_trunc('hour', now()) - alert_id % 7 * interval '13 hours';
SELECT risk_alert.assign(alert_id, ('{ann,bob,gone}'::text[])[1 + alert_id % 3]) FROM risk_alert.alerts WHERE alert_id % 4 <> 1;
SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'false_positive', take_over => true) FROM risk_alert.alerts
 WHERE alert_id % 11 < 2;
SELECT risk_alert.reopen(11), risk_alert.reopen(22);
SELECT risk_alert.resolve(11, 'true_positive');
DROP ROLE gone;
SELECT risk_alert.add_note(alert_id, 'Called: 100% sure') FROM risk_alert.alerts WHERE alert_id % 5 = 0;
CREATE FUNCTION all_pages(queue text, stream text, severity text, rule text, search text, assignee text = NULL,
	from_time timestamptz = NULL, to_time timestamptz = NULL, containing text = NULL) RETURNS SETOF bigint
LANGUAGE plpgsql AS $$
DECLARE
	r record;
	after text;
BEGIN
	LOOP
		FOR r IN SELECT * FROM risk_alert.alert_queue(queue, stream, severity, rule, search, after, 7, NULL,
				assignee, from_time, to_time, containing, 1000) LOOP
			RETURN NEXT r.alert_id;
			after := r.cursor;
		END LOOP;
		EXIT WHEN NOT FOUND;
	END LOOP;
END $$});

my $ranking = q{array_position('{critical,high,medium,low}', severity), decision = 'deny' DESC, score DESC};

foreach my $view ('open_alerts', 'cluster_alerts')
{
	is_same_data(as('postgres', "SELECT severity, decision, score FROM risk_alert.$view"),
		as('postgres', "SELECT severity, decision, score FROM risk_alert.alerts WHERE status <> 'resolved' ORDER BY $ranking"),
		"$view has denials before reviews with a higher score");
}
is_same_data(
	as('ann', q{BEGIN; RESET ROLE; DELETE FROM risk_alert.alert_deadline; SET LOCAL ROLE ann;
		SELECT n.severity, n.decision, n.score FROM generate_series(1, 9) i, risk_alert.next_alert(left('tap', 3 + i)) n; ROLLBACK}),
	as('ann', "SELECT severity, decision, score FROM risk_alert.alert_queue('unassigned', 'tap', max_rows => 9)"),
	'next_alert() has the order of the queue');

my $worst = 'FROM (SELECT row_number() OVER () AS place, * FROM risk_alert.open_alerts) a WHERE';
my %queues = (
	open => [ "$worst true", 'place' ],
	mine => [ "$worst assignee = 'ann'", 'place' ],
	unassigned => [ "$worst COALESCE(assignee, '') NOT IN ('ann', 'bob')", 'place' ],
	overdue => [ "$worst due_at < now()", 'due_at, alert_id' ],
	resolved => [ "FROM risk_alert.alerts WHERE status = 'resolved'", 'resolved_at DESC, alert_id DESC' ]);
my %filters = (
	'NULL, NULL, NULL, NULL' => 'true',
	"'tap', NULL, NULL, NULL" => "stream = 'tap'",
	"NULL, 'low', NULL, NULL" => "severity = 'low'",
	"'pay', NULL, 'r2', NULL" => "stream = 'pay' AND lead_rule = 'r2'");

foreach my $queue (sort keys %queues)
{
	my ($from, $order) = @{ $queues{$queue} };

	foreach my $filter (sort keys %filters)
	{
		is_same_data(as('ann', "SELECT all_pages('$queue', $filter)"),
			as('ann', "SELECT alert_id $from AND $filters{$filter} ORDER BY $order"), "$queue where $filters{$filter}");
	}
	next if $queue eq 'resolved';
	is_same_data(
		as('ann', "SELECT facet, value, alerts FROM risk_alert.alert_counts('$queue', 'pay', 'low') WHERE facet <> 'queue' ORDER BY 1, 2"),
		as('ann', "SELECT 'rule', lead_rule, count(*) $from AND stream = 'pay' AND severity = 'low' GROUP BY 2
			UNION ALL SELECT 'severity', severity, count(*) $from AND stream = 'pay' GROUP BY 2
			UNION ALL SELECT 'stream', stream, count(*) $from AND severity = 'low' GROUP BY 2 ORDER BY 1, 2"),
		"each facet of $queue applies the other filters");
	is(as('ann', "SELECT alerts FROM risk_alert.alert_counts(stream => 'pay') WHERE value = '$queue'"),
		as('ann', "SELECT count(*) $from AND stream = 'pay'"), "the size of $queue");
}

my ($since, $until) = split /\|/, as('ann', q{SELECT min(raised_at) + '13 hours', max(raised_at) FROM risk_alert.alerts});
my %narrow = (
	"assignee => 'ann'" => "assignee = 'ann'",
	"from_time => '$since', to_time => '$until'" => 'alert_id % 7 BETWEEN 1 AND 5',
	"containing => 'MORE'" => "'more' = ANY (rules)",
	"containing => 'd=1'" => "entity LIKE 'card=1%'",
	"containing => '%'" => 'alert_id % 5 = 0');

foreach my $queue (qw(open mine overdue resolved))
{
	my ($from, $order) = @{ $queues{$queue} };

	foreach my $filter (sort keys %narrow)
	{
		my $rows = "$from AND $narrow{$filter}";

		is_same_data(as('ann', "SELECT all_pages('$queue', NULL, NULL, NULL, NULL, $filter)"),
			as('ann', "SELECT alert_id $rows ORDER BY $order"), "$queue where $narrow{$filter}");
		is(as('ann', "SELECT alerts, exact FROM risk_alert.alert_counts($filter, max_scan => 1000) WHERE value = '$queue'"),
			as('ann', "SELECT count(*), true $rows"), '  and its size') if $queue ne 'resolved';
	}
}
like(messages('ann', "SELECT risk_alert.alert_queue($_, max_scan => 2)"), qr/WARNING: .* not all alerts were searched/,
	"a search that max_scan ends says so: $_")
  foreach q{containing => 'x'}, q{'mine'}, q{'overdue', 'tap'}, q{'resolved', rule => 'none'};
is(as('ann', "SELECT bool_or(exact) FROM risk_alert.alert_counts($_, max_scan => 2) WHERE facet = 'queue'"), 'f',
	"and so does a count: $_")
  foreach 'NULL', q{containing => 'x'};

my $matches = q{(alert_id = 16 OR entity = 'card=16'
	OR alert_id IN (SELECT alert_id FROM risk_alert.alert_events WHERE event_key = '16'))};
is_same_data(as('rita', q{SELECT all_pages('open', NULL, NULL, NULL, ' 16 ')}),
	as('rita', "SELECT alert_id $worst $matches ORDER BY place"), 'a search finds ids, keys and entities');
is(as('rita', q{SELECT alerts FROM risk_alert.alert_counts(search => '16') WHERE value = 'open'}),
	as('rita', "SELECT count(*) $worst $matches"), 'and counts them');
like(messages('ann', q{SELECT risk_alert.alert_queue('overdue', after => '1,2,3,4,5')}), qr/22023: "after" is not a cursor/,
	'a cursor of another queue is refused');
like(messages('rita', q{SELECT risk_alert.resolve(2, 'inconclusive')}), qr/42501/, 'a reader cannot resolve');

# ---- a colleague's alerts ----

my @bobs = split /\n/, as('ann', q{SELECT alert_id FROM risk_alert.open_alerts WHERE assignee = 'bob' LIMIT 4});
like(messages('ann', "SELECT risk_alert.resolve($bobs[0], 'inconclusive', take_over => false)"),
	qr/ERROR:  55006: alert $bobs[0] is assigned to "bob"/, "a colleague's alert can be refused");
like(messages('ann', "SELECT risk_alert.resolve_alerts('{2,$bobs[0]}', 'inconclusive', take_over => false)"),
	qr/ERROR:  55006/, 'also among others');
like(messages('ann', "SELECT risk_alert.resolve($bobs[0], 'inconclusive')"), qr/^[^\n]*ERROR:  55006/, 'also by default');
is(messages('ann', "SELECT risk_alert.resolve($bobs[1], 'inconclusive', take_over => true)"), '', 'or can be taken over');
is(messages('bob', "SELECT risk_alert.resolve($bobs[2], 'inconclusive', take_over => false)"), '', 'its assignee is not asked');

as('postgres', "CREATE ROLE team IN ROLE risk_alert_analyst ROLE bob; SELECT risk_alert.assign($bobs[3], 'team')");
is( as('bob', q{SELECT count(*), min(c.alerts) FROM risk_alert.alert_queue('mine', max_rows => 1000), risk_alert.alert_counts() c
		WHERE c.value = 'mine'}),
	as('bob', q{SELECT count(*), count(*) FROM risk_alert.open_alerts WHERE assignee IN ('bob', 'team')}),
	"a group's alerts are in the queues of its members");
as('postgres', "SELECT risk_alert.assign($bobs[3], 'bob')");

# ---- notifications ----

sub heard
{
	my ($sql) = @_;

	return join ' ', map { s/["{} ]//gr } as('ann', "LISTEN risk_alert_changes; $sql; SELECT 1") =~ /payload "(.*)" received/g;
}

is(heard(q{SELECT risk_alert.assign(2, 'ann')}), 'alert_id:2,stream:pay,event:assigned,by:ann', 'an action is notified');
is( heard(q{SELECT risk_alert.unassign(2); SELECT risk_alert.acknowledge(2); SELECT risk_alert.add_note(2, 'x');
		SELECT risk_alert.resolve(2, 'false_positive', snooze => '1 day'); SELECT risk_alert.reopen(2);
		SELECT risk_alert.unsnooze(snooze_id) FROM risk_alert.snoozes}) =~ s/\S*event:(\w+)\S*/$1/gr,
	'unassigned acknowledged noted resolved snoozed reopened unsnoozed', 'and so is every other kind');
is( heard(q{BEGIN; SELECT risk_alert.add_note(2, 'x'); SAVEPOINT s; SELECT risk_alert.add_note(3, 'x'); ROLLBACK TO s; COMMIT}),
	'alert_id:2,stream:pay,event:noted,by:ann', 'but not what was rolled back');
is( as('ann', q{BEGIN; SELECT FROM risk_alert.resolve(3, 'inconclusive'); PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p';
		SELECT status FROM risk_alert.alerts WHERE alert_id = 3}), 'resolved', 'a transaction that resolves can be prepared');
is(heard(q{SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'inconclusive', take_over => true) FROM risk_alert.open_alerts}),
	'alert_id:null,stream:null,event:resolved,by:ann', 'many alerts make one notification');

# ---- acting on what was seen ----

as('postgres', q{SELECT risk_alert.add_screen('tap');
INSERT INTO tap VALUES (101, 1002, 1), (102, 1003, 1), (103, 1004, 1); SELECT risk_alert.drain();
CREATE TABLE seen AS SELECT jsonb_agg(q) AS page FROM risk_alert.alert_queue() q; GRANT SELECT ON seen TO ann;
INSERT INTO tap VALUES (104, 1003, 1), (105, 1005, 1); SELECT risk_alert.drain();
SELECT risk_alert.assign(alert_id, 'bob') FROM risk_alert.alerts WHERE entity = 'card=1004'});

my $ann = session($node, 'ann');
answer($ann, q{BEGIN; SELECT risk_alert.resolve_alerts(risk_alert.unchanged_alerts(page), 'inconclusive') FROM seen});
as('postgres', 'INSERT INTO tap VALUES (106, 1002, 1); SELECT risk_alert.drain()');
answer($ann, 'COMMIT');
$ann->quit;
is(as('ann', q{SELECT string_agg(event_key, ' ' ORDER BY event_key) FROM risk_alert.open_alerts}), '102 103 105 106',
	'only unchanged alerts are resolved, and a payment meanwhile neither waits nor loses its alert');

done_testing();
