# Data_0_4.pm
#	Tests that today's version can work with the data of test/released/0.4.make.sql.
#
#	data_of_0_4_works($node, $db);		# after an update or a restore
#
# The tests change the data, so each database can be tested once.

package Data_0_4;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use RiskAlert;
use Test::More;

our @EXPORT = qw(data_of_0_4_works);

my ($node, $db);

sub data_of_0_4_works
{
	($node, $db) = @_;

	_check_keys();
	_check_deliveries();
	_check_decisions();
	_check_cases();
	_check_holds();
	_check_hits();
	_check_customers();
	_check_protection();
	return;
}

# The output of statements that role bank runs, without that of functions that return nothing
sub _bank
{
	my ($sql) = @_;
	return $node->safe_psql($db, "SET client_min_messages = warning; SET ROLE bank; $sql") =~ s/^\n+|\n+$//gr;
}

sub _error
{
	my ($sql) = @_;
	return ($node->psql($db, "SET ROLE bank; $sql"))[2];
}

sub _check_keys
{
	my %keys = split(/[|\n]/, _bank('TABLE issued_keys'));
	my $request = sub {
		my ($label) = @_;
		my (undef, $out, $err) = $node->psql($db,
			"BEGIN; SELECT FROM risk_alert.begin_api_request(sha256('$keys{$label}')); SELECT current_user; COMMIT",
			extra_params => [ '-U', 'api_server' ]);
		return $out . $err;
	};

	$node->safe_psql($db, 'CREATE ROLE api_server LOGIN IN ROLE risk_alert_api; CREATE ROLE former_partner');
	is($request->('valid'), 'bank', 'a key of 0.4 opens a request as its role');
	like($request->($_), qr/ERROR:  the API key is $_$/m, "  but not one that is $_") foreach qw(revoked expired unusable);
	_bank(q{SELECT risk_alert.revoke_api_key('shop')});
	like($request->('valid'), qr/ERROR:  the API key is revoked$/m, '  and it can be revoked');
	$node->safe_psql($db, 'DROP ROLE api_server, former_partner');
	return;
}

sub _check_deliveries
{
	$node->safe_psql($db, q{INSERT INTO orders (id, card, amount) VALUES ('m3', 33, 900)});
	drain($node, $db);
	is($node->safe_psql($db, q{SELECT risk_alert.retry_deliveries('desk') \gset
		SELECT part, COALESCE(a.event_key, l.content) FROM risk_alert.lease_deliveries('desk', 1, '1 minute') l
		  LEFT JOIN risk_alert.alerts a USING (alert_id) WHERE part IN ('alert', 'reached') ORDER BY 1}),
		"alert|m2\nreached|first\@bank.example", 'an e-mail of 0.4 is retried for the recipients that it has not reached');
	is($node->safe_psql($db, q{SELECT risk_alert.queue_deliveries('desk') \gset
		SELECT string_agg(a.event_key, ' ' ORDER BY a.event_key) FROM risk_alert.deliveries d JOIN risk_alert.alerts a USING (alert_id)
		 WHERE d.status = 'pending'}), 'm2 m3', '  and its destination goes on with the next alert');
	return;
}

sub _check_decisions
{
	my $decide = q{SELECT decision, duplicate, reasons -> 0 ->> 'text' FROM risk_alert.decide('orders', '%s')};
	my $version = _bank(q{SELECT version FROM risk_alert.streams WHERE stream = 'orders'});

	is($node->safe_psql($db, q{SET client_min_messages = error;
		SELECT risk_alert.approve_changes(proposal_id) FROM risk_alert.proposals WHERE to_time = '2026-01-02Z'}),
		$version + 1, 'a proposal of 0.4 can be approved');

	# With the card's limit free again, only the stored decision can deny
	_bank(q{SELECT risk_alert.update_event('orders', 'o1', '{"declined": true}')});
	is(_bank(sprintf($decide, '{"id": "o2", "card": 7, "amount": 500}')), 'deny|t|1100.00 in a day', 'a retry gets the decision of 0.4');
	like(_error(sprintf($decide, '{"id": "o2", "card": 7, "amount": 501}')), qr/ERROR: .*\bo2\b/s, '  unless it has other values');
	is(_bank(q{SELECT risk_alert.ingest('orders', '[{"id": "o4", "card": 7, "amount": 300}]')}), 0, '  and an event is not stored twice');
	is(_bank(sprintf($decide, '{"id": "o5", "card": 8, "amount": 995, "channel": "call", "email": "TOVI@shop.example"}')),
		'deny|f|1005.00 in a day', 'a new decision counts the events of 0.4');

	_bank(q{INSERT INTO orders (id, card, amount, channel, email) VALUES ('o6', 9, 10, 'call', 'tovi@SHOP.example')});
	drain($node, $db);
	is(_bank(q{SELECT a.event_key FROM risk_alert.alert_events e JOIN risk_alert.alerts a USING (alert_id) WHERE e.event_key = 'o6'}),
		'o3', 'an event joins the alert of 0.4 whose entity is an expression');
	is(_bank(q{SELECT bool_and(e.holds) FROM risk_alert.alerts a, risk_alert.explain_alert(a.alert_id) e
		WHERE a.event_key = 'o3' AND e.rule = 'by_phone'}), 't', '  which can be explained although an enum label was renamed');
	return;
}

sub _check_cases
{
	my $members = q{SELECT string_agg(a.event_key || ' ' || a.status, ', ' ORDER BY a.event_key)
		FROM jsonb_to_recordset(risk_alert.case_details(1) -> 'alerts') m (alert_id bigint) JOIN risk_alert.alerts a USING (alert_id)};

	_bank(q{INSERT INTO orders (id, card, amount, at) VALUES ('c21b', 21, 900, '2026-01-05Z')});
	drain($node, $db);
	is(_bank($members), 'c21 open, c21b open', 'an open case of 0.4 takes in a new alert, and not the one that was removed');
	is(_bank("SELECT risk_alert.add_case_note(1, 'The shop has answered.'); SELECT risk_alert.close_case(1, 'true_positive'); $members"),
		'c21 resolved, c21b resolved', '  its assignee can close it');
	like(_bank('SELECT risk_alert.case_evidence(1)'), qr/No answer yet\..*The shop has answered\./s, '  and its evidence has the old and new notes');
	my $next = _bank('SELECT max(case_id) + 1 FROM risk_alert.cases');
	is(_bank(q{SELECT risk_alert.open_case(ARRAY[alert_id]) FROM risk_alert.alerts WHERE event_key = 'c26'}), $next, 'a new case gets the next number');
	is(_bank(q{SELECT object, changed_by, note FROM risk_alert.audit_log(of_kind => 'case') WHERE action = 'lifted hold'}),
		'3|bank|The retention period is over.', 'the audit log has what was done in 0.4');
	return;
}

sub _check_holds
{
	my $forget = q{SELECT count(*) FROM risk_alert.forget('orders', 'card', '%d') WHERE kind LIKE 'kept: case%%legal hold';
		SELECT entity FROM risk_alert.alerts WHERE event_key = 'c%1$d'};

	is(_bank(sprintf($forget, 23)), "1\ncard=23", 'a legal hold of 0.4 keeps its alert from forget()');
	is($node->safe_psql($db, q{SET client_min_messages = warning;
		DELETE FROM risk_alert.alert WHERE event_key = 'c23' RETURNING 1; DELETE FROM risk_alert.case_file WHERE case_id = 2 RETURNING 1}),
		'', '  and the alert and its case from DELETE');
	like(_error('SELECT risk_alert.reopen_case(2)'), qr/ERROR: .*legal hold/, '  the case cannot be reopened');
	like(_bank('SELECT risk_alert.case_evidence(2)'), qr/REPORT-0042.*\bc23\b/s, '  and its evidence has the event');
	is(_bank(q{SELECT risk_alert.lift_hold(2, 'It is over.');} . sprintf($forget, 23)), 0, '  once the hold is lifted, forget() erases the card');
	is(_bank(sprintf($forget, 24)), 0, '  as it does where 0.4 has lifted the hold');
	return;
}

# Those of the wires that the screen lets pass.  Each is given as "customer, payee, bic".
sub _passing
{
	my @wires = @_;
	my $values = join(', ', map { "($_)" } @wires);

	return one_line(_bank(qq{INSERT INTO wires (id, customer, payee, bic)
		SELECT (SELECT max(id) FROM wires) + row_number() OVER (), * FROM (VALUES $values) v RETURNING customer}));
}

sub _check_hits
{
	my @namesakes = map { "$_, 'Zorvath Quillebrand', NULL" } 1 .. 4, 9;

	is(_passing(q{10, 'Fendrel Yarrowik', NULL}, q{11, 'Brunhart Wexmoor', NULL}, q{12, 'A shop', 'ODVAPAPA'}), 11,
		'a name or identifier that 0.4 has listed is a hit, and a delisted name is not');
	is(_passing(@namesakes), '1 4', 'a clearance of 0.4 clears its customer, unless it is withdrawn or pending');
	is(_passing(q{13, 'Marnoque Shipping', NULL}, q{6, 'Ilvane Tressomir', NULL}), 13, '  or all customers, unless its entry has changed');

	$node->safe_psql($db, q{SELECT risk_alert.clear_hits(refused_id => min(refused_id), reason => 'agreed') FROM risk_alert.hits WHERE entity = 'customer=3'});
	_bank(q{SELECT risk_alert.withdraw_clearance(clearance_id, 'a mistake') FROM risk_alert.clearances WHERE entity = 'customer=1'});
	is(_passing(@namesakes), '3 4', '  it can be approved or withdrawn');

	_bank(q{INSERT INTO wires (id, customer, payee, born) SELECT 100 + n, n, 'Zorvath Quillebrand', '1999-11-30' FROM generate_series(7, 9) n});
	drain($node, $db);
	is(_bank(q{SELECT e.event_key, a.event_key FROM risk_alert.alert_events e JOIN risk_alert.alerts a USING (alert_id)
		WHERE a.stream = 'wires' AND e.event_key IN ('107', '108', '109') ORDER BY 1}),
		"107|7\n109|109", 'a hit joins the alert of 0.4 that has it, or is silenced by its snooze');
	return;
}

sub _check_customers
{
	my $alerts = q{SELECT risk_alert.compare_customers(whole_lists => true) \g /dev/null
		SELECT string_agg(entity || ' ' || status, ', ' ORDER BY entity) FROM risk_alert.alerts WHERE stream = 'clients'};

	is(_bank($alerts), 'id=1 open, id=2 resolved', 'comparing the customers again repeats no alert of 0.4');
	is(_bank(q{BEGIN;
		SELECT risk_alert.add_sanctions_file('targets.simple.csv', convert_to(file || E'6,Person,"DUNMARROW, Halvix",,,,\n', 'UTF8'))
		  FROM editions WHERE edition = 2;
		SELECT added, changed, delisted FROM risk_alert.load_sanctions('opensanctions');
		COMMIT}), '1|0|0', 'the next edition of the list changes only what is new');
	is(_bank($alerts =~ s/whole_lists => true//r), 'id=1 open, id=2 resolved, id=3 open', '  finds a stored customer');
	is(_passing(q{4, 'Zorvath Quillebrand', NULL}), 4, '  and ends no clearance');
	return;
}

sub _check_protection
{
	is(_bank(q{SELECT stream, name, object, accepted_by FROM risk_alert.protection_causes WHERE stream IN ('copies', 'refunds') ORDER BY 1, 3}),
		"copies|feed|public.copies|\nrefunds|empty_list|closed_shops|bank\nrefunds|empty_list|risky_shops|",
		'protection knows the followed table, the emptied lists, and the cause that was accepted in 0.4');

	# The workers of test servers run no rounds.  It takes two to resolve an alert.
	my $round = "SELECT FROM risk_alert_internal._judge_protection();";
	my $status = q{SELECT status FROM risk_alert.alerts WHERE stream = 'refunds';};
	is($node->safe_psql($db, "$round $status SELECT FROM risk_alert.list_add('risky_shops', 'kiosk'); $round $round $status"),
		"open\nresolved", '  raises no second alert, and resolves that of 0.4 when the cause is over');
	return;
}

1;
