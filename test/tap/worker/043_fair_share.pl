# A large transaction gets a share of the worker's time while other streams keep the worker busy.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('fair_share', conf => "risk_alert.batch_size = 10\nrisk_alert.workers = 1");

$node->safe_psql('postgres', q{
CREATE FUNCTION takes(seconds float) RETURNS bool LANGUAGE plpgsql IMMUTABLE
	AS 'BEGIN PERFORM pg_sleep(seconds); RETURN true; END'});
$node->safe_psql('postgres', qq{
CREATE TABLE $_ (id serial PRIMARY KEY, seconds float, last bool, at timestamptz DEFAULT now());
SELECT risk_alert.watch('$_', 'at');
SELECT risk_alert.create_rule('$_', 'last', 'takes(seconds) = last', 60)}) foreach qw(large busy);
drain($node);

# The backlog lasts for 50 batches.  With 10 ms after each of them, the large transaction would need about 100.
my $worker = stop_worker($node);
$node->safe_psql('postgres', 'INSERT INTO large (seconds, last) SELECT 0.02, i = 120 FROM generate_series(1, 120) i');
$node->safe_psql('postgres', 'INSERT INTO busy (seconds, last) SELECT 0.1, false FROM generate_series(1, 10);' x 50
	  . 'INSERT INTO busy (seconds, last) VALUES (0, true)');
kill('CONT', $worker);

wait_until($node, q{SELECT count(*) > 0 FROM risk_alert.alerts WHERE rules = '{last}'});
is($node->safe_psql('postgres', q{SELECT stream FROM risk_alert.alerts WHERE rules = '{last}' ORDER BY alert_id LIMIT 1}),
	'large', 'the large transaction does not wait for the end of the backlog');

$node->stop;
done_testing();
