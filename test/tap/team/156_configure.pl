# configure() changes only what it is given, and never over a colleague's change.  retry_on_lock() lets payments pass.

use strict;
use warnings FATAL => 'all';

use JSON::PP;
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

sub call { return "SELECT risk_alert.configure('pay', \$j\$" . encode_json([@_]) . '$j$)'; }
sub configure { return sqlstate_of(call(@_)); }
sub objects { return @{ decode_json(query(q{SELECT jsonb_agg(c) FROM risk_alert.configuration('pay') c})) }; }
sub screen { return query(q{SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'risk_alert_screen'}); }
sub everything { return query(q{SELECT risk_alert.export_rules('pay'); TABLE risk_alert.deadlines}) =~ s/^--.*//mgr . screen(); }

query(q{
CREATE ROLE ada LOGIN IN ROLE risk_alert_admin;
CREATE ROLE abe LOGIN IN ROLE risk_alert_admin;
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst;
CREATE TABLE pay (id serial PRIMARY KEY, "Card" int, other int, "Sum" numeric, fraud bool, at timestamptz DEFAULT now(),
				  "a=B" int, decision text, skipped text, result jsonb);
CREATE TABLE cards (id int, "From" timestamptz, PRIMARY KEY (id, "From"));
GRANT SELECT, TRIGGER ON pay, cards TO ada, ann;
SET SESSION AUTHORIZATION ada;
SELECT risk_alert.watch('pay', 'at', review_at => 40, suppress => '2 days', entity => '"Card", other', amount => '"Sum"',
						label => 'fraud', label_delay => '7 days');
SELECT risk_alert.alter_stream('pay', rescore => 'other');
SELECT risk_alert.create_reference('pay', 'c', 'cards', 'c.id = event."Card"', valid_from => '"From"');
SELECT risk_alert.create_feature('pay', '"It''s"', '"Card"', 'sum("Sum")', '3 days', 'NOT fraud', false, 'other',
								 delay => '1 day');
SELECT risk_alert.create_feature('pay', 'few', 'other % 10', 'count(*)', '1 day', last => 3);
SELECT risk_alert.create_feature('pay', 'seen', 'other', 'first_seen()');
SELECT risk_alert.create_feature('pay', 'today', '"Card"', 'count(*)', since => 'day in UTC', counts => 'all');
SELECT risk_alert.create_rule('pay', 'A rule', 'today > 5', 70, 'high', 'many', decision => 'review', entity => 'other');
SELECT risk_alert.add_screen('pay', '"a=B"', 'decision', 'error', 'serial', '60 s', 'review', ARRAY['"Card"', 'other'],
							 'skipped', 'result');
SELECT risk_alert.set_deadline('low', '2 days')});

my $before = everything();
my @objects = objects();

is(configure({ kind => 'deadlines', set => { low => undef } }, { kind => 'stream', drop => \1 }), 'ok', 'a stream is dropped');
sqlstate_of(q{SELECT risk_alert.watch('pay', 'at')});
is(configure(map { { kind => $_->{kind}, name => $_->{name}, set => $_->{options} } } @objects), 'ok',
	'  and rebuilt from its configuration()');
is_same_data(everything(), $before, '  with every option');

# Each edit, and the only difference that it may make
foreach my $case (
	[ 'stream', '', { review_at => 45 }, '"review_at": 40', '"review_at": 45' ],
	[ 'feature', "It's", { within => '4 days' }, '3 days', '4 days' ],
	[ 'rule', 'A rule', { points => 71 }, '"points": 70', '"points": 71' ],
	[ 'screen', '', { on_deny => 'skip' }, 'on_deny=error', 'on_deny=skip' ],
	[ 'deadlines', '', { low => '5 days' }, 'low|2 days', 'low|5 days' ])
{
	my ($kind, $name, $set, $old, $new) = @$case;
	my ($object) = grep { $_->{kind} eq $kind && $_->{name} eq $name } @objects;
	my $change = { kind => $kind, name => $name, set => $set, expect => $object->{options} };

	$before = everything();
	is(configure($change), 'ok', "$kind: an edit is applied");
	is_same_data(everything(), $before =~ s/\Q$old/$new/r, '  and changes nothing else');
	is(configure($change), '55000', '  an outdated one is refused');
	is(sqlstate_of(call($change) =~ s/\)$/, propose => true)/r, 'ann'), '55000', '  also as a proposal');
}

configure({ kind => 'feature', name => "It's", set => { filter => '', delay => undef, lookup => '' } },
	{ kind => 'reference', name => 'c', set => { valid_from => '', order_by => 'c."From"' } });
is(query(q{SELECT filter, delay, lookup, valid_from FROM risk_alert.features, risk_alert.stream_references
		   WHERE feature = 'It''s'}), '||{Card}|', 'empty values remove options');

my $mark = { kind => 'screen', set => { on_deny => 'mark' } };

$before = everything();
is(configure({ kind => 'feature', name => 'few', expect => undef, set => { last => 4 } }), '55000',
	'a new object does not replace one of its name');
is(configure({ kind => 'screen', set => { on_deny => 'never' } }), '22023', 'a screen with a wrong option is refused');
is(configure(@$_), '22023', 'refused: ' . substr(JSON::PP->new->canonical->encode($_), 0, 70))
  foreach [], [1], [ {} ], [ { kind => 'stream' } ], [ { kind => 'stream', drop => \0 } ], [ +{ %$mark, expected => {} } ],
  [ $mark, $mark ], [ { kind => 'list', name => 'a', set => {} } ], [ { kind => 'feature', name => 'few', set => { within => '' } } ];
is(sqlstate_of(call($mark), 'ann'), '42501', 'an analyst cannot apply a change');
is(sqlstate_of(call($mark), 'abe'), '42501', 'a screen needs privileges on the table');
query('ALTER TABLE pay DISABLE TRIGGER risk_alert_screen');
is(configure($mark), '0A000', 'a trigger that was altered by hand is not replaced');
query('ALTER TABLE pay ENABLE TRIGGER risk_alert_screen');
is_same_data(everything(), $before, 'the refused calls have changed nothing');

my ($holder, $ada) = (session($node), session($node, 'ada'));
my $is_waiting = q{SELECT count(*) FROM pg_stat_activity WHERE usename = 'ada' AND wait_event IN ('relation', 'transactionid', 'PgSleep')};

sub retried { return 'SELECT risk_alert.retry_on_lock($s$' . call($mark) . "\$s\$, $_[0])"; }

answer($holder, 'BEGIN; SELECT count(*) FROM pay');
is(sqlstate_of(retried(2)), '55P03', 'a change gives up while a report reads the table');
begin($ada, retried(10000));
wait_until($node, $is_waiting, 1);
is(query(q{SET lock_timeout = '100s'; INSERT INTO pay ("Card", other) VALUES (1, 1) RETURNING decision}), 'approve',
	'a payment is screened while a change keeps trying');
answer($holder, 'COMMIT');
outcome($ada);
like(screen(), qr/'decision', 'concurrency/, '  which succeeds after the report');

my ($seen) = grep { $_->{kind} eq 'screen' } objects();

answer($holder, q{BEGIN; SELECT risk_alert.drop_screen('pay'); SELECT risk_alert.add_screen('pay')});
begin($ada, call({ kind => 'screen', set => { on_deny => 'skip' }, expect => $seen->{options} }));
wait_until($node, $is_waiting, 1);
answer($holder, 'COMMIT');
like(outcome($ada), qr/55000/, 'a change that commits during the call is not overwritten');
$_->quit foreach $holder, $ada;

query(q{
ALTER TABLE pay ADD country text, ADD lat int, ADD holder int, ADD risk int;
CREATE TABLE holders AS SELECT 0 AS id, 1 AS risk;
ALTER TABLE holders ADD PRIMARY KEY (id);
GRANT SELECT, TRIGGER ON holders TO ada, ann;
SET SESSION AUTHORIZATION ada;
SELECT risk_alert.create_reference('pay', 'h', 'holders', 'h.id = event.holder');
SELECT risk_alert.create_feature('pay', 'north', 'other', 'max(lat)', '1 day');
SELECT risk_alert.create_rule('pay', 'risky', $$country = 'risk' OR h.risk > 0$$)});
foreach my $set ({ decision_column => 'country' }, map { { score_column => $_ } } qw(LAT holder "Sum"))
{
	my $sql = call({ kind => 'screen', set => $set });

	is(sqlstate_of($sql), '22023', 'a screen does not overwrite what is read: ' . encode_json($set));
	is(sqlstate_of($sql =~ s/\)$/, propose => true)/r, 'ann'), '22023', '  nor is that proposed');
}
is(configure({ kind => 'screen', set => { score_column => 'risk' } }), 'ok',
	'a text or a referenced column of the same name is no obstacle');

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
