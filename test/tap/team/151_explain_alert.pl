# An alert is explained with the rules, lists, clock and features of its time, whatever has changed since.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('explain');

sub run { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

run(q{
CREATE ROLE ann IN ROLE risk_alert_analyst;
CREATE TABLE pay (shop text, id int, card int, amount numeric, secret text, at timestamptz DEFAULT now(), PRIMARY KEY (shop, id));
CREATE INDEX ON pay (card, at);
GRANT SELECT (shop, id, card, amount) ON pay TO ann;
SELECT risk_alert.watch('pay', 'at', amount => 'amount');
SELECT risk_alert.create_list('stolen');
SELECT risk_alert.list_add('stolen', '7');
SELECT risk_alert.create_feature('pay', 'spent', 'card', 'sum(amount)', '1 hour');
SELECT risk_alert.create_rule('pay', 'much', 'spent > 100 AND in_list(''stolen'', card) AND at > now() - interval ''1 day''', 60);
SELECT risk_alert.create_rule('pay', 'huge', 'amount > 1000', 30);
INSERT INTO pay VALUES ('a', 1, 7, 90);
INSERT INTO pay VALUES (E'b, "c" \\\\', 2, 7, 20);
SELECT risk_alert.drain()});

my $explanation = 'SET ROLE ann; SELECT * FROM risk_alert.explain_alert(1)';
my $then = run($explanation);
is_same_data(run("$explanation WHERE part <> '3'"),
	run(q{SELECT x.* FROM risk_alert.alerts, risk_alert.explain_event(stream, event_key) x WHERE part <> '3'}),
	'a new alert is explained as its event is');
like($then, qr/^much\|1\|[^|]*spent > [^|]*\|t\|\{"spent": 110\}/m, 'part by part');

run(q{SELECT risk_alert.list_remove('stolen', '7');
	SELECT risk_alert.alter_rule('pay', 'much', 'spent > 500');
	SELECT risk_alert.create_rule('pay', 'later', 'amount > 5', 1);
	DELETE FROM pay WHERE id = 1;
	SELECT risk_alert.drain()});
is(run($explanation), $then, 'changes of rules, lists and windows do not alter the explanation');

is( run('SET ROLE ann; SELECT column_name, value, used FROM risk_alert.alert_row(1)'),
	"shop|b, \"c\" \\|f\nid|2|f\ncard|7|t\namount|20|t", 'its row has the readable columns, and those in use are marked');

run(q{SELECT risk_alert.alter_stream('pay', rescore => 'id'); UPDATE pay SET amount = 5000});
like(run(q{SELECT error FROM risk_alert.explain_alert(1) WHERE rule = 'huge'}), qr/did not fire/,
	'a rule that a change of the row would fire says so');

run(q{INSERT INTO pay VALUES ('a', 3, 7, 2000); SELECT risk_alert.drain(); SELECT risk_alert.add_note(1, 'seen')});
is(run(q{SELECT value FROM risk_alert.alert_row(1) WHERE column_name = 'id'}), 3, 'an escalated alert shows the worse event');
is( run(q{SELECT string_agg(rule, ' ' ORDER BY rule) FROM risk_alert.explain_alert(1) WHERE part = '' AND holds AND error IS NULL}),
	'huge later much', 'with the rules of that event');
is( run(q{SELECT d -> 'alert_id', d -> 'amount', d -> 'deny_at', jsonb_path_query_array(d, '$.history[*].action'),
		jsonb_array_length(d -> 'event_list') FROM risk_alert.alert_details(1) d}),
	'"1"|"2020"|80|["raised", "escalated", "noted"]|2', 'alert_details() has its history and events');

run('DELETE FROM pay');
is(run('SELECT count(*) FROM risk_alert.alert_row(1)'), 0, 'a row that is gone has no columns');
run(q{SELECT risk_alert.unwatch('pay'); SELECT risk_alert.watch('pay', 'at')});
like(($node->psql('postgres', $explanation))[2], qr/no longer watched/, 'another stream of the same name is not used');

done_testing();
