# Hits: an alert shows every listed entry that matches, no hit hides another, and analysts can clear a pair.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('hits', conf => "search_path = 'public, risk_alert'");

sub login { return $_[0] ? (extra_params => [ '-U', $_[0] ]) : (); }
sub query { return $node->safe_psql('postgres', $_[0], login($_[1])); }

# Errors, warnings and notices
sub said { return ($node->psql('postgres', $_[0], login($_[1])))[2]; }

# Make a stream with a rule on the names of a list
sub stream
{
	my ($name, %option) = @_;
	my %o = (list => 'listed', decision => 'review', watch => ", entity => 'customer'", type => 'int',
		match => 'name_score(event.payee, hit.name) >= 0.7', %option);

	return query(qq{
CREATE TABLE $name (id serial PRIMARY KEY, customer $o{type}, payee text, amount int DEFAULT 1, at timestamptz DEFAULT now());
SELECT watch('$name', 'at' $o{watch});
SELECT create_reference('$name', 'hit', table_name => '$o{list}', match => \$\$$o{match}\$\$,
	order_by => 'name_score(event.payee, hit.name) DESC');
SELECT create_rule('$name', 'sanctioned', 'hit.name IS NOT NULL', decision => '$o{decision}', reason => 'like {hit.name}')});
}

sub pay
{
	my ($stream, $customer, @payees) = @_;

	return query("INSERT INTO $stream (customer, payee) VALUES " . join(', ', map { "($customer, '$_')" } @payees)
		  . '; SELECT drain()');
}

# Each alert of a stream as "events:entries"
sub alerts
{
	return query(qq{SELECT string_agg(events || ':' || concat((SELECT string_agg(COALESCE(entry, '+' || omitted), ',' ORDER BY entry)
		FROM hits h WHERE h.alert_id = a.alert_id)), ' ' ORDER BY alert_id) FROM alerts a WHERE stream = '$_[0]'});
}

sub latest { return query("SELECT max(alert_id) FROM alerts WHERE stream = '$_[0]'"); }
sub decision { return query(qq{SELECT decision FROM risk_assess('$_[0]', '{"customer": $_[1], "payee": "$_[2]"}')}); }
sub states { return query("SELECT string_agg(state, ' ' ORDER BY clearance_id) FROM clearances WHERE stream = '$_[0]'"); }

my $fill = q{INSERT INTO listed (entry, name, born, secret) VALUES (1, 'VELDANOV, Timur Ilyich', '{1970}', 's'),
	(1, 'Timur Weldanov', '{1970}', 's'), (2, 'NORTHWIND SHIPPING CO.', NULL, NULL),
	(3, 'Ivan Petrov', '{1961}', NULL), (4, 'PETROV, Ivan Ilyich', '{1980}', NULL)};
query(qq{
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst; CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE eve LOGIN IN ROLE risk_alert_admin; CREATE ROLE rae LOGIN IN ROLE risk_alert_reader;
CREATE EXTENSION citext;
CREATE TABLE listed (id serial PRIMARY KEY, entry int, name text, born text[], secret text, loaded timestamptz DEFAULT now());
$fill});

# ---- what an alert shows ----

stream('shown');
pay('shown', 7, 'Timur Weldanow', 'Ivan Petrov');
is(query(q{SELECT hit, entity, name, entry, listed_name, score = name_score(name, listed_name),
	explanation = explain_name_score(name, listed_name), attributes -> 'born' FROM hits ORDER BY alert_id, hit}),
	qq{1|customer=7|Timur Weldanow|1|Timur Weldanov|t|t|["1970"]
1|customer=7|Ivan Petrov|3|Ivan Petrov|t|t|["1961"]
2|customer=7|Ivan Petrov|4|PETROV, Ivan Ilyich|t|t|["1980"]}, 'each entry has a line with its best name, also within one batch');
pay('shown', 7, 'Timur Weldanow', 'Northwind Shipping', 'Northwind Shipping', 'Timur Veldanov');
is(alerts('shown'), '2:1 1:3,4 2:2 1:1', 'the same pair is deduplicated; another entry or name is not');

my $attributes = q{SELECT string_agg(k, ',' ORDER BY k) FROM (SELECT attributes FROM hits WHERE entry = '1'
	ORDER BY alert_id DESC LIMIT 1) h, jsonb_object_keys(attributes) k};
is(query($attributes, 'ann'), '', 'an analyst sees no attribute without the privilege');
query('GRANT SELECT (name, born) ON listed TO ann');
is(query($attributes, 'ann'), 'born,name', '... and then the granted columns');
query('ALTER TABLE listed ENABLE ROW LEVEL SECURITY');
is(query($attributes, 'ann'), '', '... unless row-level security applies');
query(q{ALTER TABLE listed DISABLE ROW LEVEL SECURITY; GRANT SELECT ON shown TO eve; GRANT SELECT (entry, name) ON listed TO eve});
query(q{SELECT alter_rule('shown', 'sanctioned', condition => 'hit.entry > 0', reason => 'listed')}, 'eve');
pay('shown', 8, 'Timur Weldanow');
is(query($attributes), 'entry,name', 'an alert keeps only what the rule\'s owner may read');
query('REVOKE SELECT (name) ON listed FROM eve');
pay('shown', 9, 'Timur Weldanow');
is(query(q{SELECT name, listed_name, entry, explanation FROM hits WHERE entity = 'customer=9'}),
	"||1|the rule's owner may not read the names", '... which goes for the names too');
query('REVOKE risk_alert_admin FROM eve');
pay('shown', 10, 'Timur Weldanow');
is(query(q{SELECT listed_name FROM hits WHERE entity = 'customer=10'}), 'Timur Weldanov', 'they are shown after the owner has left');
query('GRANT risk_alert_admin TO eve');

# ---- other rules, and snoozes ----

stream('led');
query(q{SELECT create_rule('led', 'large', 'amount > 100', decision => 'deny')});
my $large = 'INSERT INTO led (customer, payee, amount) VALUES (%d, \'%s\', 500); SELECT drain()';
query(sprintf $large, 7, $_) foreach 'Ann Lee', 'Timur Weldanow', 'Northwind Shipping', 'Timur Weldanow', 'Bob Ray';
is(alerts('led') =~ s/\d+://gr . query(q{SELECT count(*), sum(events) FROM alerts WHERE lead_rule = 'large'}), ' 1 23|5',
	'hits are not folded into the alert of another rule');
query(q{SELECT snooze(alert_id, now() + '1 day', 'known') FROM hits WHERE stream = 'led' AND entry = '1'}, 'ann');
pay('led', 7, 'Timur Weldanow', 'Ivan Petrov', 'Timur Veldanov');
is(query(q{SELECT name FROM hits JOIN alerts USING (alert_id, stream) WHERE stream = 'led' AND lead_rule = 'sanctioned' AND hit = 1
	ORDER BY alert_id}), "Ivan Petrov\nTimur Veldanov", 'a snooze covers only the pairs of its alert');

# ---- scoring a row again ----

query(q{CREATE TABLE few (entry text, name text, country text); INSERT INTO few VALUES ('a', 'Ivan Petrov', 'RU')});
stream('people', list => 'few');
pay('people', $_, 'Ivan Petrov') foreach 1, 2;
query(q{SELECT resolve(min(alert_id), 'false_positive') FROM alerts WHERE stream = 'people'}, 'ann');
foreach my $how ('', ", rules => '{sanctioned}'", ', as_of => now()')
{
	my $rescan = "SELECT raised, added FROM rescan('people' $how)";

	is(query($rescan), '0|0', "rescan($how) raises no pair again");
	query(q{INSERT INTO few SELECT 'n' || count(*), 'PETROV, Ivan' FROM few});
	is(query("$rescan; $rescan"), "2|0\n0|0", '... a new entry once, whether the alert is open or resolved');
	query(q{UPDATE few SET country = country || '.' WHERE entry = 'a'});
	is(query("$rescan; $rescan"), "2|0\n0|0", '... and a changed entry once');
	query(q{SELECT resolve_alerts(array_agg(alert_id), 'false_positive') FROM alerts WHERE entity = 'customer=1'}, 'ann');
}

stream('renamed');
pay('renamed', 1, 'Timur Weldanow');
query(q{UPDATE renamed SET payee = 'Northwind Shipping'; SELECT drain()});
is(alerts('renamed'), '0:1 1:2', 'a new name raises an alert');
my $worker = stop_worker($node);
query(q{INSERT INTO renamed (id, customer, payee) VALUES (9, 2, 'Timur Weldanow');
	UPDATE renamed SET payee = 'Ivan Petrov' WHERE id = 9; UPDATE renamed SET payee = 'Northwind Shipping' WHERE id = 9});
kill 'CONT', $worker;
drain($node);
is(alerts('renamed'), '0:1 1:2 0:1 0:3,4 1:2', '... also for each version of a row in one batch');

# ---- screens, and clearing ----

stream('held');
query(q{SELECT add_screen('held')});
query("BEGIN ISOLATION LEVEL $_; INSERT INTO held (customer, payee) VALUES (7, 'Timur Weldanow'), (7, 'Ivan Petrov'); COMMIT")
  foreach 'SERIALIZABLE', 'READ COMMITTED';
drain($node);
is(alerts('held'), '2:1 2:3,4', 'a screen deduplicates by pair too');

stream('wires', decision => 'deny');
query(q{SELECT alter_rule('wires', 'sanctioned', alert_on_refusal => false);
	SELECT add_screen('wires', on_deny => 'error', on_failure => 'closed')});
my $wire = q{INSERT INTO wires (customer, payee) VALUES (7, 'Ivan Petrov')};
like(said($wire), qr/is refused.*like Ivan Petrov/s, 'a namesake is refused');
drain($node);
my $refused = query(q{SELECT refused_id FROM hits WHERE entry = '4' AND stream = 'wires'});
my $clear = "SELECT entity, entry, state FROM clear_hits(refused_id => $refused, reason => 'born 1999', hit => %s)";
like(said(sprintf($clear, 1), $_), qr/permission denied/, "$_ cannot clear") foreach qw(eve rae);
like(said("SELECT clear_hits(refused_id => $refused, reason => $_)", 'ann'), qr/ERROR.*reason/, "the reason $_ is refused")
  foreach 'NULL', "' '";
like(said(sprintf($clear, 3), 'ann'), qr/has no hit 3/, '... and so is a wrong number');
is(query(sprintf($clear, 1), 'ann'), 'customer=7|3|active', 'an analyst clears one hit of the refused row');
like(said($wire), qr/like PETROV, Ivan Ilyich/, 'the other entry still matches');
is(query(sprintf($clear, 'NULL'), 'ann'), "customer=7|3|active\ncustomer=7|4|active", 'she clears all');
is(said("BEGIN ISOLATION LEVEL SERIALIZABLE; $wire; COMMIT; SELECT drain()") . alerts('wires'), '', 'the namesake can pay');
is(join(' ', decision('wires', 7, 'Ivan Petrov'), decision('wires', 8, 'Ivan Petrov'), decision('wires', 7, 'Ivan Petrof'),
	decision('held', 7, 'Ivan Petrov')), 'approve deny deny review', '... but no other customer, name or stream');
is(query(q{SELECT decision FROM backtest_events('wires', '-infinity', 'infinity');
	SELECT holds FROM explain_event('wires', (SELECT max(id)::text FROM wires)) WHERE part = '';
	SELECT raised FROM rescan('wires')}), "approve\nf\n0", 'backtests, explain_event() and rescan() agree');

query(q{SELECT create_feature('wires', 'near', entity => 'customer', aggregate => 'count(hit.name)', within => '1 day');
	SELECT create_rule('wires', 'counted', 'near > 0', points => 1, reason => '{near} {hit.name}')});
query("$wire; SELECT drain()");
is(query(q{SELECT score, reasons -> 0 ->> 'text' FROM risk_assess('wires', '{"customer": 7, "payee": "Ivan Petrov"}')}), '1|3 null',
	'features still count a cleared name');

query("BEGIN; TRUNCATE listed; $fill; COMMIT");
is(decision('wires', 7, 'Ivan Petrov') . ' ' . states('wires'), 'approve active active', 'a clearance survives a reload');
foreach my $change (q{UPDATE listed SET born = '{1999}' WHERE entry = 3}, q{INSERT INTO listed (entry, name) VALUES (3, 'The Fox')})
{
	query($change);
	is(decision('wires', 7, 'Ivan Petrov') . ' ' . states('wires'), 'deny ended active', "it ends with: $change");
	query("TRUNCATE listed; $fill");
}
query(q{SELECT withdraw_clearance(max(clearance_id), 'wrong passport') FROM clearances}, 'eve');
like(said($wire), qr/like PETROV, Ivan Ilyich/, 'after a withdrawal the entry matches again');
is(query(q{SELECT name, entry, state, reason, cleared_by, withdrawn_for, withdrawn_by FROM clearances ORDER BY entry}, 'rae'),
	"Ivan Petrov|3|active|born 1999|ann||\nIvan Petrov|4|withdrawn|born 1999|ann|wrong passport|eve", 'both are on record');

# ---- resolving, and approval ----

my $alert = latest('held');
like(said("SELECT resolve($alert, 'false_positive')", 'ann'), qr/NOTICE.*not cleared.*clear_hits/s, 'resolving points to clear_hits()');
is(decision('held', 7, 'Ivan Petrov'), 'review', '... and clears nothing');
query("SELECT reopen($alert); SELECT resolve($alert, 'true_positive')", 'ann');
like(said("SELECT clear_hits($alert, 'x')", 'ann'), qr/is a true positive/, 'a true positive is not cleared as a whole');
query("SELECT reopen($alert)", 'ann');

query('ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()');
wait_until($node, 'SHOW risk_alert.require_approval', 'on');
$clear = "SELECT DISTINCT state FROM clear_hits($alert, 'checked')";
query('GRANT bob TO ann');
is(query("$clear; $clear; SET ROLE bob; $clear", 'ann') . ' ' . decision('held', 7, 'Ivan Petrov'), "pending\npending\npending review",
	'with approval, one person cannot clear');
is(query($clear, 'bob') . ' ' . decision('held', 7, 'Ivan Petrov'), 'active approve', 'two can');
is(query("SELECT count(*), min(changed_by) FROM alert_history WHERE alert_id = $alert AND action = 'cleared';
	SELECT alert_details($alert) #>> '{hits,1,clearance,approved_by}'", 'rae'), "2|bob\nbob", 'the alert shows that');
like(said("SELECT resolve($alert, 'true_positive')", 'ann'), qr/WARNING.*are cleared/, 'a true positive with cleared hits warns');
query('ALTER SYSTEM RESET risk_alert.require_approval; SELECT pg_reload_conf()');
wait_until($node, 'SHOW risk_alert.require_approval', 'off');

# ---- other tables, matches and entities ----

query(q{CREATE TYPE colour AS ENUM ('red'); CREATE TABLE plain ("it's" colour, name citext, photo text);
	INSERT INTO plain VALUES ('red', 'Ivan Petrov', repeat('x', 100000)), (NULL, 'Ivan Petrov', NULL)});
stream('keyless', list => 'plain', watch => '', match => 'name_score(hit.name, event.payee) >= 0.7 OR hit.name::text = event.payee');
pay('keyless', 1, 'Ivan Petrov');
is(query(q{SELECT entry, attributes ->> 'it''s', length(attributes ->> 'photo') FROM hits WHERE stream = 'keyless' ORDER BY 2}),
	"Ivan Petrov|red|2003\nIvan Petrov||", 'without a key, each row is an entry');
$alert = latest('keyless');
like(said("SELECT clear_hits($alert, 'x')", 'ann'), qr/about no entity/, 'without an entity, clearing must say whom it covers');
query("SELECT clear_hits($alert, 'x', any_entity => true); CREATE TEMP TABLE t AS TABLE plain; TRUNCATE plain; INSERT INTO plain TABLE t");
is(decision('keyless', 2, 'Ivan Petrov') . ' ' . states('keyless'), 'approve active active', '... and then covers all');
query(q{UPDATE plain SET photo = photo || 'y'});
is(decision('keyless', 2, 'Ivan Petrov') . ' ' . states('keyless') =~ s/active ended/ended active/r, 'review ended active',
	'... until the row changes');

query(q{INSERT INTO sanctioned_names (list, entry, name) VALUES ('un', '1', 'Ivan Petrov'), ('eu', '1', 'Ivan Petrov')});
stream('spelt', list => 'sanctioned_names', type => 'citext',
	match => 'name_score_in_text(event.payee, hit.name) >= 0.7 AND hit.delisted_at IS NULL');
pay('spelt', "'Kim'", 'Ivan Petrov');
pay('spelt', "'KIM'", 'Ivan Petrov');
is(alerts('spelt'), '2:1,1', 'two lists can have the same number, and an entity two spellings');
query('SELECT clear_hits(' . latest('spelt') . q{, 'x'); UPDATE sanctioned_names SET delisted_at = now();
	INSERT INTO sanctioned_names (list, entry, name, edition) SELECT list, entry, name, 2 FROM sanctioned_names});
is(decision('spelt', '"kim"', 'Ivan Petrov'), 'approve', 'a clearance covers all spellings, and ignores delisted rows');
query(q{SELECT alter_rule('spelt', 'sanctioned', entity => 'substr(customer, 1, 1 / (amount - 2) + 2)')});
pay('spelt', "'Lee'", 'Ivan Petrov');
query('SELECT clear_hits(' . latest('spelt') . ", 'x')");
is(query(q{SELECT decision FROM unnest('{Lou,Max}'::text[]) c,
	risk_assess('spelt', jsonb_build_object('customer', c, 'payee', 'Ivan Petrov', 'amount', 1))}), "approve\nreview",
	'an entity can be computed');

query(q{CREATE TABLE many (id int PRIMARY KEY, name text, remark text);
	INSERT INTO many SELECT i, 'Ivan Petrov', repeat('x', 500) FROM generate_series(1, 60) i});
stream('common', list => 'many', decision => 'deny');
my $counts = q{SELECT count(entry), max(omitted) FROM hits WHERE stream = 'common' AND %s};
pay('common', 1, 'Ivan Petrov', 'Ivan Petrov');
is(query(sprintf $counts, 'true'), '50|10', 'an alert says when it has reached the limit');
query(q{INSERT INTO many VALUES (61, 'Ivan Petrov')});
pay('common', 1, 'Ivan Petrov');
is(query(sprintf $counts, 'alert_id = ' . latest('common')), '50|11', 'a new entry past the limit is not hidden');
query('SELECT clear_hits(' . latest('common') . ", 'x')");
query(q{UPDATE many SET remark = repeat('y', 500) WHERE id = 61});
pay('common', 1, 'Ivan Petrov');
is(query(sprintf $counts, 'alert_id = ' . latest('common')), '11|', 'their clearance ends when one of them changes');
query(q{SELECT add_screen('common', on_deny => 'skip')});
pay('common', 2, 'Ivan Petrov');
is(query(sprintf $counts, 'refused_id > 0'), '12|49', 'a refused row has as many as fit');

query(q{CREATE TABLE odd (entry json, name text); INSERT INTO odd VALUES ('1', 'Ivan Petrov')});
stream('unread', list => 'odd');
pay('unread', 1, 'Ivan Petrov', 'Ivan Petrov');
is(query(q{SELECT count(DISTINCT alert_id), min(explanation) FROM hits WHERE stream = 'unread'}),
	'2|the matching entries could not be read (SQLSTATE 42883)', 'if the entries cannot be read, each event has its own alert');

# ---- deleting, dumps and erasure ----

query(q{DELETE FROM risk_alert.alert WHERE stream = 'held'});
is(decision('held', 7, 'Ivan Petrov'), 'approve', 'a clearance outlives its alert');

my $all = 'SELECT h::text FROM hits h UNION ALL SELECT c::text FROM clearances c ORDER BY 1';
my $dump = $node->basedir . '/hits.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'pg_dump works');
query('CREATE DATABASE restored');
$node->command_ok([ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $dump, $node->connstr('restored') ], '... and so does the restore');
is($node->safe_psql('restored', $all), query($all), 'hits and clearances are as they were');

my $stored = q{SELECT count(*) FROM (SELECT stream, a::text FROM risk_alert.alert a UNION ALL SELECT stream, c::text
	FROM risk_alert.clearance c UNION ALL SELECT stream, r::text FROM risk_alert.refused_event r) t (stream, shown)
	WHERE stream = '%s' AND shown ~ '%s'};
query(q{SELECT resolve_alerts(array_agg(alert_id), 'inconclusive') FROM alerts; SELECT clear_hits(} . latest('renamed') . ", 'x')");
my $case = query(q{SELECT open_case(array_agg(alert_id)) FROM alerts WHERE stream = 'renamed'});
like(($node->psql('postgres', "BEGIN; SELECT risk_alert.close_case($case, 'reported'); ROLLBACK"))[2],
	qr/WARNING: +all hits of alert \d+ are cleared/, 'reporting a case warns of clearances that let its names pass');
my $before_hold = query("SELECT close_case($case, 'reported'); $all");
query("SELECT forget('renamed', $_)") foreach q{'id', '9'}, q{'payee', 'Timur Weldanow'};
like(query("SELECT case_evidence($case)"), qr{<h3>Hits</h3>.*listed name.*?Weldanov}s, 'the evidence of a case has hits');
is(query("SELECT lift_hold($case, 'over'); $all"), $before_hold, 'a legal hold keeps hits and clearances from forget()');
query(q{SELECT forget('renamed', 'id', '9')});
is(query(sprintf($stored, 'renamed', 'Ivan Petrov|,9,customer') . ';' . q{SELECT count(*) FROM hits WHERE stream = 'renamed'})
	  . states('renamed'), "0\n2", 'forget() erases hits, also of alerts that the event has left, and their clearances');
query(q{SELECT forget('renamed', 'payee', 'Timur Weldanow')});
is(query(sprintf $stored, 'renamed', '[Ww]eldanow'), 0, '... and a name that no row has any more');
pay('renamed', 3, 'Mr Timur Weldanow');
query(q{SELECT forget('renamed', 'payee', 'Timur Weldanow')});
is(query('SELECT name, entry, explanation FROM hits WHERE alert_id = ' . latest('renamed')), '|1|(forgotten)',
	'... but keeps the entry where the name is only mentioned');
like(query(q{SELECT * FROM forget('wires', 'customer', '7')}), qr/^clearances\|2$/m, '... and the clearances of refused rows');
is(query(sprintf $stored, 'wires', 'Petrov'), 0, '... and those rows');

query(q{SELECT unwatch('held')});
is(states('held'), 'ended ended', 'the clearances of a stream stay on record when it is unwatched');

done_testing();
