# Each rule of each pack fires for exactly the events that its description in doc/pack-rules.md names.  The
# descriptions are written again here, as plain SQL over random rows.  These have bursts, pauses and
# equal times, NULL in every column, zero and negative amounts, and transfers to the same account.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

# An aggregate over the rows x of a view that share a key with the event e, within a period.  "a=b"
# compares x.a with e.b.  Options: before (without the event), where, last (only so many rows).
sub over
{
	my ($view, $key, $period, $aggregate, %options) = @_;
	my ($of_row, $of_event) = split /=/, $key;

	return sprintf(
		q{(SELECT %s FROM (SELECT * FROM %s x WHERE x.%s = e.%s AND x.at > e.at - interval '%s'
			AND x.id %s e.id AND (%s) ORDER BY id DESC LIMIT %s) x)},
		$aggregate, $view, $of_row, $of_event // $of_row, $period,
		$options{before} ? '<' : '<=', $options{where} // 'true', $options{last} // 'ALL');
}

my @before = (before => 1);
my $km = 'risk_alert.distance_km(x.lat, x.lon, e.lat, e.lon)';
my @placed = (where => 'risk_alert.distance_km(lat, lon, 0, 0) IS NOT NULL', @before);
my $too_fast = "bool_or($km > 500 AND $km > 900 * extract(epoch FROM e.at - x.at) / 3600)";
my $alike = 'count(*) FILTER (WHERE amount BETWEEN 0.9 * e.amount AND 1.1 * e.amount)';
my $aged = q{+ interval '90 days' <= at};

# For each rule, the view of the events that it judges, and its condition
my %cards = (
	hourly_velocity => [ payment => over('payment', 'card', '1h', 'count(*) > 3') ],
	daily_velocity => [ payment => over('payment', 'card', '24h', 'count(*) > 10') ],
	high_spend => [ payment => over('card_payments', 'card', '24h', 'sum(amount) > 2000') ],
	above_average => [ payment =>
		over('paid', 'card', '30d', 'count(*) >= 5 AND e.amount > 5 * avg(amount)', @before) ],
	outlier => [ payment =>
		over('paid', 'card', '30d', 'count(*) >= 10 AND e.amount >= 1.5 * avg(amount)
		AND e.amount - avg(amount) > 4 * stddev(amount)', @before) ],
	new_merchant => [ payment => 'amount >= 500 AND merchant IS NOT NULL AND '
		. over('paid', 'card', '30d',
			'count(*) >= 5 AND count(*) FILTER (WHERE merchant = e.merchant) = 0', @before) ],
	tiny_payments => [ payment =>
		'amount <= 1 AND ' . over('payment', 'card', '1h', 'count(*) >= 3', where => 'amount <= 1') ],
	test_then_take => [ payment =>
		'amount >= 100 AND ' . over('payment', 'card', '1h', 'min(amount) <= 1') ],
	declines_in_a_row => [ decline => over('attempt', 'card', '7d', 'sum(declined::int) = 4',
		where => 'declined IS NOT NULL', last => 4) ],
	merchant_declines => [ decline =>
		over('attempt', 'merchant', '10min', 'count(*) >= 20 AND sum(declined::int) > count(*) / 2.0') ],
	merchant_testing => [ attempt => 'amount <= 1 AND '
		. over('attempt', 'merchant', '10min', 'count(DISTINCT card) >= 10', where => 'amount <= 1') ],
	bin_attack => [ decline => over('decline', 'bin', '10min', 'count(DISTINCT card) >= 10') ],
	ip_velocity => [ payment => over('payment', 'ip', '90min', 'count(*) > 5') ],
	many_on_device => [ attempt => over('attempt', 'device', '24h', 'count(DISTINCT card) > 3') ],
	many_of_customer => [ attempt =>
		over('attempt', 'customer', '30d', 'count(DISTINCT card) > 2') ],
	shared_card => [ attempt => over('attempt', 'card', '30d', 'count(DISTINCT customer) > 2') ],
	country_mismatch => [ attempt => 'card_country <> ip_country' ],
	impossible_travel => [ attempt =>
		over('accepted', 'card', '1 year', $too_fast, @placed, last => 1) ],
	large_prepaid => [ payment => 'prepaid AND amount > 1000' ],
	wrong_cvc => [ attempt => 'cvc_failed' ],
	compromised_merchant => [ payment => over('paid', 'merchant', '14d',
		'sum(fraud::int) >= 3 AND sum(fraud::int) > count(*) / 2.0', where => q{x.at <= e.at - interval '7d'}) ]);

# The event and the rows of its window meet the same condition
sub among
{
	my ($where, @window) = @_;
	return "$where AND " . over('transfer', @window, where => $where);
}

# Amounts are added up and compared within the event's currency, and so is the history that a comparison needs
my @same = (where => 'x.currency IS NOT DISTINCT FROM e.currency');
my $in = "FILTER (WHERE $same[1])";
my $received = over('done', 'payee=payer', '48h', "sum(amount) $in");
my %transfers = (
	large => 'amount >= 10000',
	structuring => among('amount >= 9000 AND amount < 10000', 'payer', '7d', 'count(*) >= 3'),
	split_amount => among('amount < 10000', 'payer', '24h', "sum(amount) $in > 10000"),
	funnel => among('amount < 3000', 'payee', '7d', "count(DISTINCT payer) >= 3 AND sum(amount) $in > 10000"),
	round_amounts => among('amount >= 5000 AND amount = round(amount, -3)', 'payer', '7d', 'count(*) >= 3'),
	fan_in => over('transfer', 'payee', '24h', 'count(DISTINCT payer) >= 5'),
	fan_out => 'amount >= 500 AND ' . over('transfer', 'payer', '4d', 'count(DISTINCT payee) >= 5', where => 'amount >= 500'),
	rapid_transfers => over('transfer', 'payer', '5min', 'count(*) >= 3'),
	pass_through => "$received > 5000 AND $received * 0.8 <= " . over('transfer', 'payer', '48h', "sum(amount) $in"),
	mirrored => 'amount >= 1000 AND ' . over('done', 'payee=payer', '24h', "$alike = 1", @same, last => 1),
	similar_sent => 'amount >= 1000 AND ' . over('done', 'payer', '7d', "$alike = 3", @before, @same, last => 3),
	similar_received => over('transfer', 'payee', '24h', "$alike >= 4", @before, @same, last => 20),
	above_maximum => 'amount >= 1000 AND '
	  . over('done', 'payer', '90d', "count(*) $in >= 5 AND e.amount >= 1.5 * max(amount) $in", @before),
	unusual_receipt => 'amount >= 1000 AND ' . over('done', 'payee', '90d', "count(*) $in >= 10
		AND e.amount >= 1.5 * avg(amount) $in AND e.amount - avg(amount) $in > 3 * stddev(amount) $in", @before),
	unfamiliar_payee => 'amount >= 5000 AND payee IS NOT NULL AND '
	  . over('done', 'payer', '90d', 'count(*) >= 5 AND count(*) FILTER (WHERE payee = e.payee) = 0', @before),
	dormant_payer => "amount >= 1000 AND payer_opened $aged AND payer IS NOT NULL AND "
	  . over('done', 'payer', '90d', 'count(*) = 0', @before),
	dormant_payee => "amount >= 1000 AND payee_opened $aged AND payee IS NOT NULL AND "
	  . over('done', 'payee', '90d', 'count(*) = 0', @before),
	new_account => q{amount >= 1000 AND payee IS NOT NULL AND at - payee_opened < interval '1 day'},
	risky_country => 'amount >= 1000 AND high_risk_country',
	cycle => q{amount >= 1000 AND EXISTS (
		WITH RECURSIVE chain (account, at, seen) AS (
			SELECT e.payee, e.at - interval '20d', ARRAY[e.payee]
			UNION ALL
			SELECT x.payee, x.at, seen || x.payee FROM chain c JOIN transfer x ON x.payer = c.account
			WHERE x.at > c.at AND x.at < e.at AND 2 * x.amount >= e.amount AND x.payee <> ALL (seen)
			  AND cardinality(seen) < 5)
		SELECT FROM chain WHERE account = e.payer AND cardinality(seen) >= 3)});
$_ = [ transfer => $_ ] foreach values %transfers;

my @decided = (where => 'success IS NOT NULL');
my $sprayed = over('failure', 'ip', '20min', 'count(DISTINCT account) >= 5');
my %logins = (
	failures_in_a_row => [ failure =>
		over('logins', 'account', '1h', 'sum(1 - success::int) = 6', @decided, last => 6) ],
	slow_guessing => [ failure =>
		over('logins', 'account', '30d', 'sum(1 - success::int) = 100', @decided, last => 100) ],
	rapid_attempts => [ logins => over('logins', 'account', '1min', 'count(*) >= 20') ],
	success_after_failures => [ success => over('failure', 'account', '10min', 'count(*) >= 5') ],
	distributed_guessing => [ failure =>
		over('failure', 'account', '24h', 'count(*) > 30 AND count(DISTINCT ip) >= 3') ],
	password_spray => [ failure => $sprayed ],
	spray_success => [ success => $sprayed ],
	failing_address => [ failure => over('failure', 'ip', '24h', 'count(*) >= 100') ],
	failure_elsewhere => [ failure => over('success', 'account', '10min', 'bool_or(ip <> e.ip)') ],
	shared_device => [ logins => over('logins', 'device', '24h', 'count(DISTINCT account) > 3') ],
	mfa_fatigue => [ success =>
		over('logins', 'account', '5min', 'sum(mfa_denied::int) > 10', @before) ],
	two_countries => [ success =>
		over('success', 'account', '1h', 'min(country) <> max(country)', where => 'anonymous_ip IS NOT TRUE') ],
	new_country => [ success => over('success', 'account', '90d', 'every(country <> e.country)',
		@before, where => 'country IS NOT NULL', last => 10) ],
	new_device => [ success => over('success', 'account', '90d', 'every(device <> e.device)',
		@before, where => 'device IS NOT NULL', last => 20) ],
	new_place => [ success =>
		over('success', 'account', '90d', "every($km > 20)", @placed, last => 20) ],
	impossible_travel => [ success =>
		over('success', 'account', '1 year', $too_fast, @before, last => 1,
			where => 'risk_alert.distance_km(lat, lon, 0, 0) IS NOT NULL AND anonymous_ip IS NOT TRUE') ],
	anonymous_address => [ success => 'anonymous_ip' ],
	dormant_account => [ success => "account_created $aged AND " . over('success', 'account', '90d', 'count(*) = 1') ]);

my $node = new_node('oracle', conf => "jit = off\ntimezone = 'UTC'\n");

# Events come in episodes of 150.  Each episode has its own pace, and its own spread of entities.
$node->safe_psql('postgres', q{
SELECT setseed(0.39);
CREATE FUNCTION pick(VARIADIC anycompatiblearray) RETURNS anycompatible LANGUAGE sql
	AS 'SELECT $1[1 + floor(random() * cardinality($1))::int]';
CREATE FUNCTION one_of(n int) RETURNS int RETURN CASE WHEN random() > 0.06 THEN floor(n * random() ^ 2) END;
CREATE FUNCTION chance(p float8) RETURNS bool RETURN CASE WHEN random() > 0.06 THEN random() < p END;
CREATE TABLE times AS
SELECT id, spread, bad, timestamptz '2020-01-01Z' + sum(pace * pick(0, 1, 1, 2)) OVER (ORDER BY id) AS at,
	pick(0, 0, 0, 0, 0.1, one_of(60), 999, NULL) AS lat, pick(0, 0, 0, 0, 0, 0, 180, 359, -361, NULL) AS lon
FROM unnest('{1s,6h,10s,1min,2d,1s,10min,1h,3s,1d,30min,5s}'::interval[], '{1,8,40,3,30,25,6,12,2,15,20,1}'::int[],
	'{1,.6,.8,.3,.1,.7,.5,.8,.7,.2,.4,.2}'::float8[]) WITH ORDINALITY e (pace, spread, bad, n),
	generate_series(n::int * 150, n::int * 150 + 149) id;

CREATE TABLE card_payments AS
SELECT id, at, one_of(spread) AS card,
	CASE WHEN random() < 0.05 THEN pick(500, 1000, 1500, -1500)
		 ELSE pick(NULL, -20, 0, 0, 0.5, 1, 20, 20, 20, 30, 100) END AS amount,
	one_of(pick(2, 2, 30)) AS merchant, chance(bad) AS declined, one_of(pick(spread, 300)) AS customer, one_of(9) AS ip,
	one_of(20) AS device, one_of(2) AS bin, one_of(2) AS card_country, one_of(2) AS ip_country, lat, lon,
	chance(0.5) AS prepaid, chance(0.1) AS cvc_failed, chance(bad) AS fraud
FROM times;
CREATE VIEW attempt AS SELECT * FROM card_payments WHERE amount >= 0;
CREATE VIEW payment AS SELECT * FROM attempt WHERE amount <> 0;
CREATE VIEW accepted AS SELECT * FROM attempt WHERE declined IS NOT TRUE;
CREATE VIEW paid AS SELECT * FROM accepted WHERE amount <> 0;
CREATE VIEW decline AS SELECT * FROM attempt WHERE declined;

CREATE TABLE transfers AS
SELECT id, at, one_of(3 * spread) AS payer, one_of(3 * spread) AS payee,
	CASE WHEN random() < 0.1 THEN pick(5000, 9000, 9000, 9500, 10000, 30000)
		 ELSE pick(NULL, -1000, 0, 20, 900, 1000, 1000, 1000, 1100, 2500, 3000) END AS amount,
	at - one_of(4) * interval '45d' AS payer_opened, at - pick(NULL, 0, 1, 89, 90, 500) * interval '1d' AS payee_opened,
	chance(0.1) AS high_risk_country, one_of(3) AS currency, NULLIF(id % 9, 1) = 0 AS declined
FROM times;
CREATE VIEW transfer AS SELECT * FROM transfers WHERE amount > 0 AND COALESCE(payer <> payee, true);
CREATE VIEW done AS SELECT * FROM transfer WHERE declined IS NOT TRUE;

CREATE TABLE logins AS
SELECT id, at, one_of(spread) AS account, chance(1 - bad) AS success, one_of(pick(1, 1, 6)) AS ip, one_of(30) AS device,
	one_of(pick(1, 1, 9)) AS country, lat, lon, chance(bad) AS mfa_denied, chance(0.1) AS anonymous_ip,
	at - one_of(4) * interval '45d' AS account_created
FROM times;
CREATE VIEW success AS SELECT * FROM logins WHERE success;
CREATE VIEW failure AS SELECT * FROM logins WHERE NOT success;});

prepare_table('card_payments', qw(card merchant customer ip device bin));
prepare_table('transfers', qw(payer payee));
prepare_table('logins', qw(account ip device));
compare('card_payments', 'cards_', \%cards);
compare('transfers', 'aml_', \%transfers);
compare('logins', 'logins_', \%logins);
is($node->safe_psql('postgres', q{
SELECT rule FROM risk_alert.rules
EXCEPT SELECT rule FROM (TABLE cards_fired UNION TABLE aml_fired UNION TABLE logins_fired) f}),
	'', 'each rule fires for some event');

# With amounts that a reference converts, a rule is either right or left out
$node->safe_psql('postgres', q{
CREATE TABLE rates (currency int PRIMARY KEY, usd numeric);
INSERT INTO rates VALUES (0, 1), (1, 1.05), (2, 2.5);
SELECT risk_alert.unwatch('transfers');
SELECT risk_alert.watch('transfers', 'at');
SELECT risk_alert.create_reference('transfers', 'fx', 'rates', 'fx.currency = event.currency');
DROP VIEW done, transfer;
CREATE TABLE transfer AS
SELECT id, at, payer, payee, amount * usd AS amount, payer_opened, payee_opened, high_risk_country, declined,
	0 AS currency
FROM transfers JOIN rates USING (currency) WHERE amount > 0 AND COALESCE(payer <> payee, true);
CREATE VIEW done AS SELECT * FROM transfer WHERE declined IS NOT TRUE;
CREATE INDEX ON transfer (payer, at);
CREATE INDEX ON transfer (payee, at);
ANALYZE transfer});
delete @transfers{qw(similar_sent similar_received cycle)};
compare('transfers', 'usd_', \%transfers, '{"amount": "amount * fx.usd"}');

$node->stop;
done_testing();

sub prepare_table
{
	my ($table, @entities) = @_;

	$node->safe_psql('postgres', join('', map { "CREATE INDEX ON $table ($_, at);" } @entities)
		  . "ALTER TABLE $table ADD PRIMARY KEY (id); ANALYZE $table; SELECT risk_alert.watch('$table', 'at')");
	return;
}

# Installs a pack on the table of the same name, and compares a backtest with the queries
sub compare
{
	my ($pack, $prefix, $rules, $columns) = @_;

	$columns //= '{}';
	$node->safe_psql('postgres', qq{
		SET client_min_messages = error;
		SELECT FROM risk_alert.install_pack('$pack', '$pack', '$columns', '0', '$prefix');
		SELECT risk_alert.alter_rule(stream, rule, status => 'active') FROM risk_alert.rules WHERE stream = '$pack';
		CREATE TABLE ${prefix}fired AS
		SELECT event_key::int AS id, unnest(rules) AS rule FROM risk_alert.backtest_events('$pack')});
	is($node->safe_psql('postgres', qq{
		SELECT rule FROM risk_alert.rules WHERE stream = '$pack' ORDER BY rule COLLATE "C"}),
		join("\n", map { "$prefix$_" } sort keys %$rules), "$prefix: each rule has a query");

	my %wrong = map { split /\|/, $_, 2 } split /\n/, $node->safe_psql('postgres', join ';', map { qq{
		SELECT '$_', string_agg(id || CASE WHEN fired THEN ' fires' ELSE ' is missed' END, ', ' ORDER BY id)
		FROM (SELECT id, true AS expected FROM $rules->{$_}[0] e WHERE $rules->{$_}[1]) e
		FULL JOIN (SELECT id, true AS fired FROM ${prefix}fired WHERE rule = '$prefix$_') f USING (id)
		WHERE expected IS NULL OR fired IS NULL} } sort keys %$rules);
	is($wrong{$_}, '', "$prefix$_ is as described") foreach sort keys %$rules;
	return;
}
