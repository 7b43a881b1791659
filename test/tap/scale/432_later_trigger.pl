# On several nodes too, a trigger after the screen cannot give a row a value that the rules deny.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '100s'");

run($_, q{CREATE TABLE pay (id serial PRIMARY KEY, card int, amount int, ip text, country text, at timestamptz DEFAULT now());
	CREATE INDEX ON pay (card, at);
	CREATE FUNCTION locate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.country := upper(NEW.ip); RETURN NEW; END';
	CREATE TRIGGER set_country BEFORE INSERT OR UPDATE ON pay FOR EACH ROW EXECUTE FUNCTION locate()}) foreach @nodes;
run($nodes[0], q{SET client_min_messages = error;
	SELECT risk_alert.watch('pay', 'at');
	SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000);
	SELECT risk_alert.create_rule('pay', 'embargo', $$country = 'XX'$$, decision => 'deny');
	SELECT risk_alert.publish_cluster('pay')});
settle($_) foreach @nodes;

# Makes a payment of one card, and returns its errors
sub pay
{
	my ($node, $amount, $ip) = @_;

	return errors($node, "INSERT INTO pay (card, amount, ip) VALUES (1, $amount, '$ip')");
}

like(pay($_, 400, 'xx'), qr/RA001.*embargo/s, $_->name . ' refuses the changed row') foreach @nodes;
is(pay($_, 500, 'de'), '', $_->name . ' accepts a row whose new value no rule denies') foreach @nodes;
like(pay($nodes[0], 1, 'de'), qr/RA001.*daily/s, 'the limit has counted exactly the accepted rows');
like(errors($nodes[1], q{UPDATE pay SET ip = 'xx'}), qr/RA001.*embargo/s, 'an UPDATE is refused too');

done_testing();
