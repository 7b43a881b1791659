# Under row-level security, a refusal shows no values, and a row that the policy rejects counts for nobody.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('policies', conf => "search_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }
sub as_user { return join '', ($node->psql('postgres', "SET ROLE web; SET app.name = '$_[0]'; $_[1]"))[ 1, 2 ]; }

query(q{
CREATE ROLE web IN ROLE risk_alert_scorer;
CREATE TABLE transfers (id int, owner text, shop int, amount numeric, result jsonb, at timestamptz NOT NULL DEFAULT now(),
                        PRIMARY KEY (id)) PARTITION BY HASH (id);
CREATE TABLE transfers_0 PARTITION OF transfers FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE INDEX ON transfers (owner, at);
CREATE INDEX ON transfers (shop, at);
ALTER TABLE transfers ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON transfers USING (owner = current_setting('app.name'));
GRANT SELECT, INSERT, UPDATE ON transfers TO web;
SELECT watch('transfers', 'at');
SELECT add_screen('transfers', result_column => 'result', on_deny => 'error', concurrency => 'serial', timeout => '1 min');
SELECT create_limit('transfers', 'daily', entity => 'owner', amount => 'amount', within => '1 day', maximum => 1000);
SELECT create_limit('transfers', 'of_shop', entity => 'shop', amount => 'amount', within => '1 day', maximum => 1200);
INSERT INTO transfers VALUES (1, 'ann', 1, 777), (2, 'bob', 2, 500)});

my $policy = qr/violates row-level security policy/;

like(as_user('bob', "INSERT INTO transfers VALUES (3, 'ann', 3, $_)"), $policy, "naming another user with $_ gets the policy's error") foreach 1, 1000;
like(as_user('bob', q{UPDATE transfers SET owner = 'ann' WHERE id = 2}), $policy, '... also in an UPDATE');
query(q{SELECT alter_screen('transfers', on_deny => 'skip')});
like(as_user('bob', q{INSERT INTO transfers VALUES (3, 'ann', 3, 1000)}), $policy, '... and where a refusal would skip the row');
is(query('SELECT FROM drain(); SELECT count(*) FROM refused_events') =~ s/\n//r, 0, 'none of this is logged as a refusal of her');

query(q{SELECT alter_screen('transfers', on_deny => 'error')});
my $refusal = as_user('bob', q{INSERT INTO transfers VALUES (3, 'bob', 1, 450)});
like($refusal, qr/is refused.*of_shop/s, "a limit on the shop refuses a user's own row");
unlike($refusal, qr/1227/, '... without the sum of rows that he may not see');
ok(wait_until($node, q{SELECT reasons::text ~ '1227' FROM refused_events}), '... which analysts see');

query(q{SELECT alter_screen('transfers', on_deny => 'mark')});
my $answer = as_user('bob', q{SELECT * FROM decide('transfers', '{"id": 4, "owner": "bob", "shop": 1, "amount": 450}'); TABLE transfers});
like($answer, qr/deny.*of_shop/, 'decide() names the limit');
unlike($answer, qr/1227/, '... and neither it nor the stored row has the sum');
like(query(q{INSERT INTO transfers VALUES (5, 'eve', 1, 450) RETURNING result}), qr/1227/, 'a writer without a policy sees it');

query(q{
SELECT alter_screen('transfers', updates => true);
CREATE FUNCTION transfer(id int) RETURNS jsonb SECURITY DEFINER BEGIN ATOMIC
    INSERT INTO transfers VALUES (id, 'bob', 1, 450) RETURNING result;
END;
CREATE VIEW bobs AS SELECT * FROM transfers WHERE owner = 'bob' WITH CHECK OPTION;
GRANT INSERT ON bobs TO web});
like(as_user('bob', $_), $policy, 'where the screen marks, moving a row to another user gets the error too')
  foreach q{UPDATE transfers SET owner = 'ann' WHERE id = 2},
  q{INSERT INTO transfers VALUES (2, 'bob', 2, 1) ON CONFLICT (id) DO UPDATE SET owner = 'ann'};
like(as_user('bob', 'SELECT transfer(6)'), qr/^(?!.*1227).*of_shop/s, 'a SECURITY DEFINER function shows its caller no sum');
query(q{SELECT alter_screen('transfers', on_deny => 'error')});
like(as_user('bob', q{INSERT INTO bobs VALUES (7, 'ann', 3, 1000)}), qr/violates check option/, "a view's CHECK OPTION comes first too");

query(q{
CREATE TABLE notes (shop int PRIMARY KEY, note text);
INSERT INTO notes VALUES (8, 'secret');
SELECT create_reference('transfers', 'n', 'notes', 'n.shop = event.shop');
SELECT create_rule('transfers', 'fails', 'n.note::int > 1', 60)});
like(as_user('bob', q{INSERT INTO transfers VALUES (8, 'bob', 8, 1)}), qr/^(?!.*secret).*SQLSTATE 22P02/s, "a rule's failure shows no value");

$node->stop;
done_testing();
