# Api.pm
#	A database for "risk-alert-console api", and clients with keys.
#
#	my $node = api_node('main');		# stream payments; roles api_server, shop and desk
#	my $api = start_api($node);			# of Console.pm
#	my $shop = with_key($api, new_key($node, 'shop'));
#	pay($shop, id => 'p1', card => 7, amount => 250)->{decision}
#
# A payment above 500 is reviewed, and a card may spend 1,000 a day.

package Api;

use strict;
use warnings FATAL => 'all';

use Console;
use Exporter 'import';

our @EXPORT = qw(api_node new_key with_key pay $DECISIONS);
our $DECISIONS = '/v1/streams/payments/decisions';

sub api_node
{
	my ($name, %option) = @_;
	my $node = console_node($name, %option);

	create_login($node, 'api_server', 'risk_alert_api');
	$node->safe_psql('postgres', q{
CREATE TABLE payments (id text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), card bigint NOT NULL,
	amount numeric NOT NULL, note text, extra jsonb, chargeback bool, risk jsonb);
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch('payments', event_time => 'at', entity => 'card', suppress => '0');
SELECT risk_alert.create_feature('payments', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_list('blocked');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 500', points => 60, reason => '{amount} at once');
SELECT risk_alert.create_rule('payments', 'limit', 'spent > 1000', points => 100);
SELECT risk_alert.create_rule('payments', 'blocked', $$risk_alert.in_list('blocked', card::text)$$, points => 100);
SELECT risk_alert.add_screen('payments', result_column => 'risk', concurrency => 'serial');
CREATE ROLE shop IN ROLE risk_alert_scorer;
GRANT SELECT, INSERT, UPDATE (chargeback) ON payments TO shop;
CREATE ROLE desk IN ROLE risk_alert_analyst;
SELECT risk_alert.grant_list('blocked', 'desk')});
	return $node;
}

# new_key(node, role [, name]): a key, which is named after its role by default
sub new_key
{
	my ($node, $role, $name) = @_;

	$name //= $role;
	return $node->safe_psql('postgres', "SELECT risk_alert.create_api_key('$name', '$role')");
}

sub with_key
{
	my ($api, $key) = @_;
	return $api->client(Authorization => "Bearer $key");
}

sub pay
{
	my ($client, %event) = @_;
	return $client->request('POST', $DECISIONS, \%event);
}

1;
