# find_events() lists stored and refused events with the decisions that were recorded, however it is paged.
# What is expected follows from the amounts: above 50 is a review, and above 90 a denial.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('events');

sub run { my ($sql) = @_; return $node->safe_psql('postgres', "SET search_path = public, risk_alert; $sql"); }
sub rita { my ($sql) = @_; return run("SET ROLE rita; SET timezone = 'Asia/Tokyo'; SET datestyle = 'SQL, DMY'; $sql"); }
sub messages { my ($sql) = @_; return ($node->psql('postgres', "SET ROLE rita; SET search_path = risk_alert; $sql"))[2]; }

# Seven events share each day.  The first 20 are older than the streams.
run(q{
SET timezone = 'UTC';
CREATE ROLE rita IN ROLE risk_alert_reader;
CREATE TABLE sent AS SELECT n AS id, n % 4 AS card, 'shop ' || n % 3 AS shop, n * 37 % 100 AS amount,
	date '2020-01-01' + n / 7 AS at FROM generate_series(1, 120) n;
CREATE TABLE watched (LIKE sent, PRIMARY KEY (shop, id));
CREATE TABLE marked (id int PRIMARY KEY, card int, shop text, amount int, at timestamp, "Risk" jsonb);
CREATE TABLE skipped (id int PRIMARY KEY, card int, shop varchar, amount int, at timestamptz, score int, decision text DEFAULT 'approve');
GRANT SELECT ON ALL TABLES IN SCHEMA public TO rita;
CREATE FUNCTION all_pages(arguments text) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
	r record;
	after text;
BEGIN
	LOOP
		FOR r IN EXECUTE format('SELECT * FROM find_events(%s, after => $1)', arguments) USING after LOOP
			RETURN QUERY SELECT concat_ws(' ', r.event_key, r.source, r.decision) WHERE r.source <> 'unsearched';
			after := r.cursor;
		END LOOP;
		EXIT WHEN NOT FOUND;
	END LOOP;
END $$});

my %screens = (watched => '', marked => q{result_column => '"Risk"'}, skipped => q{'score', 'decision', on_deny => 'skip'});
my %filters = (
	'NULL' => 'true',
	q{'card', ' 3'} => 'card = 3',
	q{'shop', 'shop 1', rule => 'large'} => q{shop = 'shop 1' AND id > 20 AND amount > 50},
	q{rule => 'huge'} => 'id > 20 AND amount > 90',
	q{decision => 'review'} => q{decision = 'review'},
	q{decision => 'deny'} => q{decision = 'deny'},
	q{from_time => '2020-01-03Z', to_time => '2020-01-09Z'} => q{at BETWEEN '2020-01-03' AND '2020-01-08'});

foreach my $stream (sort keys %screens)
{
	run(qq{SET timezone = 'UTC'; INSERT INTO $stream SELECT * FROM sent WHERE id <= 20;
		SELECT watch('$stream', 'at', entity => 'card');
		SELECT create_rule('$stream', 'large', 'amount > 50 AND shop <> ''x''', points => 60, reason => '{amount} is much');
		SELECT create_rule('$stream', 'huge', 'amount > 90', points => 40)});
	run("SELECT add_screen('$stream', $screens{$stream})") if $screens{$stream};
	run("SET timezone = 'UTC'; INSERT INTO $stream SELECT * FROM sent WHERE id > 20 ORDER BY id; SELECT drain()");
	wait_until($node, 'SELECT count(*) FROM risk_alert.refused_events', 9) if $stream eq 'skipped';

	my $key = $stream eq 'watched' ? 'ROW(shop, id)::text' : 'id::text';
	my $expected = qq{SELECT concat_ws(' ', $key, source, decision) FROM sent, LATERAL (SELECT
		CASE WHEN '$stream' = 'skipped' AND id > 20 AND amount > 90 THEN 'refused' ELSE 'stored' END AS source,
		CASE WHEN id <= 20 THEN NULL WHEN amount > 90 THEN 'deny' WHEN amount > 50 THEN 'review'
			 WHEN '$stream' <> 'watched' THEN 'approve' END AS decision) d};
	my %own = ("event_key => (SELECT $key FROM sent WHERE id = 27)" => 'id = 27', %filters);

	foreach my $filter (sort keys %own)
	{
		my $rows = run("$expected WHERE $own{$filter} ORDER BY at DESC, source, (source = 'refused')::int * id DESC, $key DESC");

		is_same_data(rita("SELECT all_pages(\$\$'$stream', $filter, $_\$\$)"), $rows, "$stream where $own{$filter}, with $_")
		  foreach 'max_rows => 11', 'max_rows => 3, max_scan => 2';
	}
}

is(rita(q{SELECT count(*) FROM find_events('watched', decision => 'approve')}), 0, 'an event without an alert is not approved');
run(q{SELECT alter_rule(stream, 'large', condition => 'false') FROM streams});
is( rita(q{SELECT decision, recorded_by, reasons @> '[{"text": "99 is much"}]', event -> 'amount'
		FROM unnest('{marked,skipped}'::text[]) s, find_events(s, event_key => '27')}),
	"deny|screen|t|99\ndeny|screen|t|99", 'a changed rule changes no decision or reason');
like(messages("SELECT find_events('marked', $_->[0])"), qr/ERROR: .*$_->[1]/, "$_->[0] is refused")
  foreach [ q{after => 'x'}, 'not a cursor' ], [ q{decision => 'x'}, 'not known' ], [ q{'card'}, 'together' ],
  [ 'max_scan => 0', 'between' ], [ q{'card', 'x'''}, 'invalid input' ];

# ---- where else an entity occurs ----

run(q{CREATE TABLE cards (number bigint PRIMARY KEY, holder text, pin text);
CREATE TABLE fees (shop varchar, since date, fee int, PRIMARY KEY (shop, since));
CREATE TABLE logins (id int PRIMARY KEY, who int, card text, at timestamptz);
INSERT INTO cards VALUES (3, 'Ann', '1234'), (2, 'Bob', '4321');
INSERT INTO fees VALUES ('shop 1', '2019-01-01', 1), ('shop 1', '2020-01-01', 2), ('shop 1', '2999-01-01', 3);
SELECT create_reference('skipped', 'owner', 'cards', 'owner.number = event.card');
SELECT create_reference('skipped', 'tariff', 'fees', 'event.shop = tariff.shop', valid_from => 'since');
SELECT watch('logins', 'at');
SELECT create_feature('skipped', 'logins_1h', 'who', 'count(*)', '1 hour', source => 'logins', lookup => 'card');
GRANT SELECT (number, holder) ON cards TO rita});
is(rita(q{SELECT * FROM entity_streams('skipped', 'card')}), "logins|who\nmarked|card\nwatched|card", 'other streams of an entity');
is(rita(q{SELECT * FROM entity_references('skipped', 'card', '3')}), 'owner|public.cards|{"holder": "Ann", "number": 3}',
	'its referenced row has the columns that the caller may read');
is(run(q{SELECT referenced_row -> 'fee' FROM entity_references('skipped', 'shop', 'shop 1')}), 2, 'and is the one that applies now');
like(messages(q{SELECT entity_references('skipped', 'shop', 'shop 1')}), qr/WARNING.*needs SELECT/s, 'a missing privilege is named');

# ---- privileges and indexes ----

run(q{REVOKE SELECT ON marked, skipped FROM rita; GRANT SELECT (id, at) ON marked TO rita;
ALTER TABLE watched ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON watched USING (card = 1)});
is(rita(q{SELECT decision, event FROM find_events('marked', event_key => '28')}), '|{"at": "2020-01-05T00:00:00", "id": 28}',
	'columns that the caller may not read are not used');
is(rita("SELECT DISTINCT event -> 'card' FROM find_events('watched', rule => $_)"), 1, "policies apply with rule $_")
  foreach 'NULL', q{'large'};
like(messages(q{SELECT find_events('skipped')}), qr/WARNING:  only refused events/, 'without SELECT, refused events remain');

run(q{CREATE TABLE wide (id int PRIMARY KEY, at date, pad text) WITH (fillfactor = 10); GRANT SELECT ON wide TO rita;
INSERT INTO wide SELECT n, date '2020-01-01' + n, repeat('x', 900) FROM generate_series(1, 2100) n; SELECT watch('wide', 'at')});
my $bounded = q{SELECT count(*) FROM find_events('wide', max_scan => 100)};
my ($hint) = messages($bounded) =~ /HINT:  (.*)/;
is(rita($bounded), 0, 'a bounded search does not scan a large table');
like(messages(q{SELECT entity_events('wide', 'pad', 'x', require_index => true)}), qr/ERROR.*ON public.wide \(pad, at\)/s,
	'nor does entity_events(), if told so');
run($hint);
is(rita($bounded), 50, 'but names the index that it needs');

done_testing();
