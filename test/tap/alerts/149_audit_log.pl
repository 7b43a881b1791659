# The audit log has each action once, and a page of it or of cases costs the same however much is stored.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('main', conf => q{search_path = 'public, risk_alert'});

sub run { return $node->safe_psql('postgres', $_[0]); }

create_payments($node);
run(q{
CREATE ROLE ann IN ROLE risk_alert_analyst; CREATE ROLE ada IN ROLE risk_alert_admin;
GRANT SELECT ON payments TO ann, ada;
INSERT INTO payments VALUES (1, 1, 2000, now());
SELECT drain('2 min'), create_list('a'), create_list('b'), create_list('c');
SET SESSION AUTHORIZATION ann;
SELECT open_case('{1}', 'ring');
SELECT close_case(1, 'reported');
SELECT propose_changes('payments', $$SELECT risk_alert.alter_rule('payments', 'large', points => 65)$$, 'more');
SET SESSION AUTHORIZATION ada;
SELECT reject_changes(1, 'no');
SELECT alter_rule('payments', 'large', points => 70);
SELECT list_add(l, v, note => 'why') FROM unnest('{a,b,c}'::text[]) l, unnest('{x,y}'::text[]) v;
SELECT list_remove('a', 'x');
SELECT create_api_key('shop', 'ada');
SELECT revoke_api_key('shop');
SELECT forget('payments', 'card_id', '99')});

my $columns = 'changed_by, kind, object, action, detail, note';
is(run("SET ROLE ada; SELECT $columns FROM audit_log() WHERE changed_by <> session_user") . "\n", <<'LOG', 'who did what');
ada|erasure|payments|requested erasure|a value of card_id|
ada|key|shop|revoked|for role ada|
ada|key|shop|created|for role ada|
ada|list|a|removed|x|
ada|list|a|added|x, y|why
ada|list|b|added|x, y|why
ada|list|c|added|x, y|why
ada|rules|payments|changed|Version 6. Changes rule "large": points becomes 70 instead of 60.|
ada|proposal|1|rejected|payments|no
ann|proposal|1|proposed|payments|more
ann|case|1|closed|reported|
ann|alert|1|resolved|true_positive|closed with case 1
ann|case|1|added alerts|1|
ann|case|1|opened||ring
LOG
is(run(q{SET ROLE ann; SELECT count(*) FROM audit_log('key')}), 0, 'keys are only for those who may read them');
is(run(q{SELECT count(*) FROM audit_log('case', 'ann'); SELECT count(*) FROM audit_log(of_role => 'an')}), "3\n0",
	'filters are exact');
is_same_data(run(qq{
WITH RECURSIVE page (before) AS (
	SELECT 'infinity'::timestamptz
	UNION SELECT l.changed_at FROM page p, audit_log(before => p.before, max_rows => 1) l)
SELECT $columns FROM page p, audit_log(before => p.before, max_rows => 1)}), run("SELECT $columns FROM audit_log()"),
	'pages lose and repeat nothing, although changes have the same time');

# Single changes by three roles, and a list that is loaded and half replaced at once
run(q{
CREATE TEMP VIEW made AS
	SELECT n, 'role' || n % 3 AS role, now() - n * interval '1 minute' AS at FROM generate_series(10, 30000) n;
INSERT INTO alert_change (alert_id, changed_by, changed_at, action) SELECT n, role, at, 'acknowledged' FROM made;
INSERT INTO case_file (case_id, title, first_alert, stream, entity, opened_at, outcome)
	SELECT n, 'title', n, 'payments', 'card_id=' || n, at, 'inconclusive' FROM made;
INSERT INTO case_alert SELECT n, n, '', false FROM made;
INSERT INTO case_change (case_id, changed_by, changed_at, action) SELECT n, role, at, 'opened' FROM made;
INSERT INTO list_entry (list_id, value, added_by, added_at) SELECT 2, n, role, at FROM made;
SELECT replace_list('a', ARRAY(SELECT n::text FROM made));
SELECT replace_list('a', ARRAY(SELECT n::text FROM made WHERE n % 2 = 0), max_removed => 15000);
VACUUM ANALYZE alert_change, case_file, case_alert, case_change, list_entry, list_past});

# The rows and index entries of the extension's tables that a call reads
sub cost
{
	my $read = q{SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relnamespace = 'risk_alert'::regnamespace};
	my ($before, undef, $after) = split /\n/, run("BEGIN; $read; SELECT count(*) FROM $_[0]; $read; COMMIT");
	return $after - $before;
}

cmp_ok(cost($_), '<', 2000, "$_ reads few of 30,000 rows")
  foreach 'audit_log()', q{audit_log('list')}, q{audit_log(of_role => 'ann')},
  q{audit_log(before => now() - interval '10 days')}, 'case_list()', q{case_list('closed')}, q{case_list('held')},
  q{case_list('closed', '29000')}, 'case_details(1)', 'alert_cases(1)';

done_testing();
