# A pack keeps a card's sums apart for each currency, also when its payments are on several nodes.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '100s'");

run($_, q{CREATE TABLE pay (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), card int, amount numeric, currency text,
		at timestamptz DEFAULT now());
	CREATE INDEX ON pay (card, at)}) foreach @nodes;
run($nodes[0], q{SET client_min_messages = error;
	SELECT risk_alert.watch('pay', 'at', scope => 'cluster');
	SELECT FROM risk_alert.install_pack('pay', 'card_payments', backtest => '0');
	SELECT risk_alert.publish_cluster('pay')});
settle($_) foreach @nodes;

run($nodes[0], q{INSERT INTO pay (card, amount, currency) VALUES (1, 100, 'EUR'), (1, 9000, 'JPY'), (1, 3, NULL)});
run($nodes[1], q{INSERT INTO pay (card, amount, currency) VALUES (1, 20, 'eur'), (1, 700, 'JPY')});
drain($_) foreach @nodes;

is(run($_, q{SELECT a.features -> 'cards_sum_24h' FROM unnest('{EUR,JPY,NULL}'::text[]) c,
		risk_alert.risk_assess('pay', jsonb_build_object('card', 1, 'amount', 1, 'currency', c)) a}),
	"121\n9701\n4", $_->name . ' adds up each currency over both nodes') foreach @nodes;

done_testing();
