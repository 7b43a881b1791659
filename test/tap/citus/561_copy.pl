# A statement with many rows cannot exceed a limit whose entity is in several shards, and a refused payment counts once.

use strict;
use warnings FATAL => 'all';

use Citus;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator, @workers) = citus_cluster(qw(one two));

run($coordinator, q{CREATE TABLE pay (card int, id serial, shop int, amount numeric, at timestamptz DEFAULT now(), PRIMARY KEY (card, id));
	CREATE INDEX ON pay (shop, at);
	SELECT create_distributed_table('pay', 'card');
	SELECT risk_alert.watch('pay', 'at');
	SET client_min_messages = error;
	SELECT risk_alert.create_limit('pay', 'daily', entity => 'shop', amount => 'amount', within => '1 day', maximum => 1000);
	SELECT risk_alert.publish_cluster('pay')});

# One payment of 100 for each of so many cards
sub copy
{
	my ($shop, $cards) = @_;

	return errors($coordinator, "COPY pay (card, shop, amount) FROM STDIN;\n" . join('', map { "$_\t$shop\t100\n" } 1 .. $cards) . "\\.\n");
}

is(copy(1, 10), '', 'a file that fits is stored');
like(copy($_, 11), qr/is refused/, 'one payment more is refused') foreach 2 .. 6;
like(errors($coordinator, 'INSERT INTO pay (card, shop, amount) SELECT g, 7, 100 FROM generate_series(1, 11) g'),
	qr/is refused/, 'so it is by INSERT with SELECT');
like(errors($coordinator, 'INSERT INTO pay (card, shop, amount) VALUES ' . join(', ', map { "($_, 8, 100)" } 1 .. 11)),
	qr/is refused/, '  and with VALUES');
is(run($coordinator, 'SELECT shop, sum(amount) FROM pay GROUP BY 1'), '1|1000', 'no shop has more than the maximum');

run($coordinator, 'TRUNCATE pay');
like(errors($coordinator, 'INSERT INTO pay VALUES (1, 900, 9, 2000)'), qr/RA001/, 'a payment is refused');
drain($_) foreach @workers;
my $fates = q{SELECT fate FROM risk_alert.payment_fates('pay') WHERE event_key = '(1,900)'};
is(run($coordinator, $fates), 'refused', '  and counted');
run($coordinator, 'INSERT INTO pay VALUES (1, 900, 9, 20)');
is(run($coordinator, $fates), 'paid', 'once its key is stored, it counts only as paid');

done_testing();
