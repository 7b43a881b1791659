# With "rescore", an INSERT and later UPDATEs of its row are scored one by one, also if the worker gets them in one
# batch.  The windows must end up with the row's last version.  The oracle is plain SQL on the table.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('rescore');

# lag() makes the window of "shop" keep rows of one time in the order of their keys
$node->safe_psql('postgres', q{
CREATE TABLE p (id int PRIMARY KEY, card int, shop int, amount int, at timestamptz DEFAULT now());
CREATE INDEX ON p (card, at);
CREATE INDEX ON p (shop, at);
SELECT risk_alert.watch('p', 'at', suppress => '0');
SELECT risk_alert.create_feature('p', 'by_card', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('p', 'by_shop', 'shop', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('p', 'previous', 'shop', 'lag(amount)', '1 day');
SELECT risk_alert.create_rule('p', 'large', 'by_card > 5000 AND by_shop > 0 AND previous IS DISTINCT FROM -1');
SELECT risk_alert.alter_stream('p', rescore => 'amount');
INSERT INTO p SELECT -c, c, c, 1 FROM generate_series(1, 4) c});
settle($node);

# Cards 1 to 4 are cached, and 5 to 8 are not
my $worker = stop_worker($node);
foreach my $first (0, 4)
{
	my ($raised, $lowered, $moved, $earlier) = map { $first + $_ } 1 .. 4;

	$node->safe_psql('postgres', qq{
INSERT INTO p VALUES ($raised + 10, $raised, $raised, 1), ($raised, $raised, $raised, 2), ($lowered, $lowered, $lowered, 9000),
                     ($moved, $moved, $moved, 30), ($earlier, $earlier, $earlier, 40);
UPDATE p SET amount = 500 WHERE id = $raised + 10;
UPDATE p SET amount = 900 WHERE id = $raised + 10;
UPDATE p SET amount = 7 WHERE id = $lowered;
UPDATE p SET card = $raised, shop = $lowered WHERE id = $moved;
UPDATE p SET at = at - interval '1 minute' WHERE id = $earlier;});
}
kill 'CONT', $worker;
drain($node);

is_same_data(
	$node->safe_psql('postgres', q{
SELECT c, a.features ->> 'by_card', a.features ->> 'by_shop'
  FROM generate_series(1, 8) c, risk_alert.risk_assess('p', jsonb_build_object('card', c, 'shop', c, 'amount', 0)) a ORDER BY c}),
	$node->safe_psql('postgres', q{
SELECT c, (SELECT COALESCE(sum(amount), 0) FROM p WHERE card = c), (SELECT COALESCE(sum(amount), 0) FROM p WHERE shop = c)
  FROM generate_series(1, 8) c ORDER BY c}),
	'the windows have the last version of each row');
is(one_line($node->safe_psql('postgres', q{SELECT event_key, features ->> 'by_card' FROM risk_alert.alerts ORDER BY 1})),
	'2|9001 6|9000', 'a version that has been replaced is scored with its own values');

done_testing();
