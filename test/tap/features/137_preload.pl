# The worker loads a screened stream's large windows before any payment needs them: after the screen
# is added, after the rules have changed, and after a restart.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('preload', conf => "autovacuum = off\nrisk_alert.window_check_interval = 0\nrisk_alert.startup_wait = 50000
risk_alert.warm_cache = off");
my $id = 100_000;

# Shops 1 and 2 have 20,000 and 10,000 rows, and each of the other shops has one.  The UPDATE
# moves old rows to the end of the table.
$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT now(), score int);
INSERT INTO pay SELECT n, CASE WHEN n % 2 = 0 THEN 1 WHEN n % 4 = 1 THEN 2 ELSE n END, 1,
	now() - interval '12 hours' + n * interval '1 second' FROM generate_series(1, 40000) n;
UPDATE pay SET amount = 1 WHERE id <= 20;
CREATE INDEX pay_shop ON pay (shop, at);
ANALYZE pay;
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_feature('pay', 'n', 'shop', 'count(*)', '1 day');
SELECT risk_alert.create_rule('pay', 'busy', 'n > 20000', 1)});

# Wait for the two large windows, and check that a payment at shop 1 then reads none of its rows
sub is_preloaded
{
	my ($windows, $score, $claim) = @_;

	local $Test::Builder::Level = $Test::Builder::Level + 1;
	drain($node);
	wait_until($node, "SELECT entities = $windows FROM risk_alert.stat_features WHERE entity = 'shop'");
	drain($node);
	$id++;
	return is($node->safe_psql('postgres', qq{
		BEGIN;
		INSERT INTO pay VALUES ($id, 1, 1) RETURNING score;
		SELECT pg_stat_get_xact_tuples_returned('pay_shop'::regclass) < 1000;
		ROLLBACK}), "$score\nt", $claim);
}

$node->safe_psql('postgres', q{SELECT risk_alert.add_screen('pay', 'score')});
is_preloaded(2, 1, 'the first payment after add_screen() finds its window');

$node->safe_psql('postgres', q{
SELECT risk_alert.create_feature('pay', 'total', 'shop', 'sum(amount)', '1 day', include_current => false);
SELECT risk_alert.create_rule('pay', 'exact', 'total = 20000', 2)});
is_preloaded(2, 3, 'so does the first one after a rule with a new feature');

# Only the windows that use a reference are in doubt while the worker has not seen its change
$node->safe_psql('postgres', q{
CREATE TABLE rates (since timestamptz PRIMARY KEY, eur int);
INSERT INTO rates VALUES ('2000-01-01', 1);
CREATE INDEX ON pay (at);
SELECT risk_alert.create_reference('pay', 'fx', 'rates', 'true', valid_from => 'since');
SELECT risk_alert.create_feature('pay', 'converted', 'amount', 'sum(amount * fx.eur)', '1 minute');
SELECT risk_alert.create_rule('pay', 'dear', 'converted = 70', 4);
INSERT INTO pay VALUES (-1, -1, 7)});
is_preloaded(3, 3, 'a feature of another entity leaves the large windows alone');
is($node->safe_psql('postgres', q{
	BEGIN;
	INSERT INTO rates VALUES (now() - interval '1 minute', 5);
	INSERT INTO pay VALUES (-2, 1, 7) RETURNING score;
	SELECT pg_stat_get_xact_tuples_returned('pay_shop'::regclass) < 1000;
	ROLLBACK}), "7\nt", 'a new rate counts at once, and the large window is not read for it');

# No drain() and no waiting here: the connection itself waits
$node->restart;
is($node->safe_psql('postgres', q{SELECT entities FROM risk_alert.stat_features WHERE entity = 'shop'}), 2,
	'after a restart, the first connection finds the windows loaded');
is_preloaded(2, 3, '  and so does its payment');

$node->append_conf('postgresql.conf', "max_worker_processes = 0\nrisk_alert.startup_wait = '2s'");
$node->restart;
is($node->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.stat_features'), 0,
	'without a worker, connections are let in after risk_alert.startup_wait');

$node->stop;
done_testing();
