# A stream that has waited for a locked table loses no event if it has to wait again at the start of a batch.
# The moment is short, so referenced tables are reloaded and changed many times.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('held_again');

$node->safe_psql('postgres', q{
CREATE TABLE pay (id serial PRIMARY KEY, card int, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON pay (card, at);
CREATE TABLE holders (card int PRIMARY KEY, blocked bool);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT risk_alert.create_reference('pay', 'holder', 'holders', 'holder.card = event.card');
SELECT risk_alert.create_feature('pay', 'n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('pay', 'each', 'n > 0 AND holder.blocked IS NOT TRUE', points => 100)});

my $dir = PostgreSQL::Test::Utils::tempdir;

# Starts a client that runs the script so many times, at a rate per second
sub start_client
{
	my ($name, $times, $rate, $script) = @_;

	return IPC::Run::start(
		[ 'pgbench', '-n', '-t', $times, '-R', $rate, '-f', write_file("$dir/$name", $script), $node->connstr('postgres') ],
		'>', "$dir/$name.out");
}

my @clients = (
	start_client('pay', 3000, 500, 'INSERT INTO pay (card) VALUES (floor(random() * 5))'),
	start_client('change', 300, 50, q{
		BEGIN; TRUNCATE holders; INSERT INTO holders VALUES (1, false); COMMIT;
		GRANT SELECT ON holders TO PUBLIC}));
ok($_->finish, 'a client has run to its end') foreach @clients;
drain($node);

is($node->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.alert_events'), 3000, 'each row has its alert');
is( $node->safe_psql('postgres', q{
	SELECT sum((a.features ->> 'n')::int - 1) FROM generate_series(0, 4) card,
	       risk_alert.risk_assess('pay', jsonb_build_object('card', card)) a}),
	3000, '  and is in its window');

done_testing();
