# Everywhere.pm
#	Limits, reviews and the actions about parties on a stream over several nodes, used from one node.
#	The same story runs on plain nodes and on Citus.

package Everywhere;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use RiskAlert;
use Spread;
use Test::More;

our @EXPORT = qw(everywhere_table works_everywhere);

sub everywhere_table
{
	return q{
CREATE TABLE pay (id int, card int, shop int, amount numeric, status text DEFAULT 'pending', decision text,
	at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (card, id));
CREATE INDEX ON pay (card, at); CREATE INDEX ON pay (shop, at); CREATE INDEX ON pay (at);
GRANT SELECT ON pay TO ann; GRANT ALL ON pay TO app;};
}

# works_everywhere(nodes, node_of, options of watch()): the roles ann and app work on the first node.  node_of returns
# the node that takes the payments of a card.
sub works_everywhere
{
	my ($nodes, $node_of, $options) = @_;
	my $entry = $nodes->[0];
	my $pay = sub {
		my ($id, $card, $shop, $amount, $status) = @_;
		return errors($node_of->($card), "SET ROLE app; INSERT INTO pay VALUES ($id, $card, $shop, $amount, '" . ($status // 'pending') . "')");
	};
	my $pay_out = sub { return errors($node_of->($_[0]), "SET ROLE app; UPDATE pay SET status = 'paid' WHERE card = $_[0]"); };
	my $as = sub {
		my ($role, $sql) = @_;
		my (undef, $out, $err) = $entry->psql('postgres', "SET ROLE $role; $sql");
		return $out . $err;
	};
	my $ann = sub { return $as->('ann', @_); };

	# history from before the limits: card 1 is over its own, and shop 7 only with the rows of two cards
	$pay->(@$_, 'paid') foreach [ 1, 1, 7, 900 ], [ 2, 1, 7, 900 ], [ 3, 2, 7, 5 ];
	run($entry, qq{SET client_min_messages = error;
SELECT risk_alert.watch('pay', 'at' $options);
SELECT risk_alert.alter_stream('pay', amount => 'amount', entity => 'card');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.create_rule('pay', 'odd', 'amount = 13', decision => 'deny');
SELECT risk_alert.add_screen('pay', decision_column => 'decision', on_deny => 'error', concurrency => 'pending');
SELECT risk_alert.create_limit('pay', 'by_card', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.create_limit('pay', 'by_shop', 'shop', 'amount', '1 day', 1800);
SELECT risk_alert.set_lifecycle('pay', paid => \$\$status = 'paid'\$\$, void => \$\$status = 'void'\$\$);
SELECT risk_alert.alter_stream('pay', review_within => '4 hours', on_review_timeout => 'deny');
SELECT risk_alert.publish_cluster('pay')});
	drain($_) foreach @$nodes;

	# ---- limits ----

	is($ann->(q{SELECT name, event_key, used FROM risk_alert.check_limits('pay') ORDER BY 1}),
		"by_card|(1,2)|1800\nby_shop|(2,3)|1805", 'check_limits() sums the rows of all nodes');
	is($ann->(q{SELECT name, used FROM risk_alert.check_limits('pay', (SELECT max(event_time) FROM risk_alert.entity_events('pay', 'shop', '7')));
		SELECT count(*) FROM risk_alert.check_limits('pay', now())}), "by_shop|1805\n0", '  also those before its period, and twice in a session');
	like($pay->(13, 1, 8, 10), qr/RA001.*by_card/s, 'a limit on a local entity refuses');
	like($pay->(18, 3, 7, 1), qr/RA001.*by_shop/s, 'and so does one on a shared entity');

	# ---- reviews ----

	is($pay->(10, 4, 8, 600) . $pay->(11, 5, 9, 700), '', 'two payments wait in their rows');
	like($pay->(14, 7, 10, 600, 'paid'), qr/RA003/, 'one that would be paid at once is held');
	like($pay_out->(4), qr/RA003/, 'a waiting payment cannot be paid out');
	like($pay->(12, 8, 8, 13), qr/RA001/, 'a rule refuses another');
	drain($_) foreach @$nodes;
	is($as->('app', q{SELECT string_agg(COALESCE(risk_alert.event_status('pay', k) #>> '{review,state}', '-'), ' ')
		FROM unnest('{"(4,10)","(5,11)","(7,14)","(2,3)"}'::text[]) k; SELECT risk_alert.event_status('pay', '(9,9)') IS NULL}),
		"waiting waiting waiting -\nt", 'event_status() tells an application of reviews on other nodes');
	is($ann->(q{SELECT count(*) FROM risk_alert.on_all_nodes('SELECT * FROM risk_alert.reviews')}), 3, 'each review is on one node');
	is($ann->(q{SELECT event_key, claimed_by FROM risk_alert.next_review()}), '(4,10)|ann', 'next_review() takes the earliest of all nodes');
	is($ann->(q{SELECT risk_alert.settle_review('pay', '(4,10)', 'approve'), risk_alert.deny_event('pay', '(5,11)')}), 't|t', 'verdicts reach them');
	is($pay_out->(4), '', 'the approved payment can be paid out');
	like($pay_out->(5), qr/RA001.*has been denied/s, 'the denied one cannot');

	# ---- parties ----

	is($ann->(q{SELECT entity, value, step, events FROM risk_alert.linked_entities('pay', 'card', '1')}),
		"card|1|0|2\nshop|7|1|3\ncard|2|2|1", 'linked_entities() follows the rows of all nodes');
	is($ann->(q{SELECT value, alerts, frauds FROM risk_alert.linked_entities('pay', 'shop', '9')}), "9|1|1\n5|1|1", '  with their alerts and frauds');
	is($ann->(q{SELECT found, value FROM risk_alert.search('8') UNION ALL SELECT found, value FROM risk_alert.search('(8,12)') ORDER BY 1, 2 LIMIT 1;
		SELECT found FROM risk_alert.search('(8,12)')}), "party|8\npayment", 'search() finds a refused payment of another node');
	is($ann->(q{SELECT event_key, fate, rules, alert_id IS NOT NULL FROM unnest('{1,5}'::text[]) c, risk_alert.party_payments('card', c)}),
		"(1,13)|refused|{by_card}|f\n(1,2)|paid||f\n(1,1)|paid||f\n(5,11)|denied|{large}|t", 'party_payments() has the fates and alerts');
	is($ann->(q{SELECT payments, paid, waiting, refused, denied, money_stopped ->> 'pay' FROM risk_alert.figures('pay')}),
		'9|4|1|3|1|700', 'figures() counts each payment once');
	is($ann->(q{SELECT risk_alert.override_limit('pay', 'by_card', '1', 5000, note => 'a kitchen'), risk_alert.block_party('card', '20', note => 'stolen')}),
		'active|active', 'an analyst raises a limit and blocks a card');
	is($pay->(16, 1, 8, 10), '', 'the override applies');
	like($pay->(17, 20, 8, 10), qr/RA001.*blocked_party/s, 'and so does the block');
	is($as->('ann', q{SELECT count(*) FROM risk_alert.check_limits('pay') WHERE event_key = '(1,16)'}), 0, 'check_limits() knows the override');
	return ($pay, $ann);
}

1;
