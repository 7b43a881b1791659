# The routes for rule packs: a backtest leaves nothing behind, and an installation needs no approval.

use strict;
use warnings FATAL => 'all';

use Console;
use RiskAlert;
use Test::More;

my $node = console_node('main', conf => 'risk_alert.require_approval = on');

create_login($node, $_, "risk_alert_$_") foreach qw(admin analyst reader);

# One payment a day for 10 days, each of 3,000 in cents, and an active rule for approval to protect
$node->safe_psql('postgres', q{
CREATE TABLE charges (id int PRIMARY KEY, "Card No" int, cents bigint, merchant text, at timestamptz);
INSERT INTO charges
SELECT n, n, 300000, 'shop', timestamptz '2026-01-01Z' + n * interval '24 hours' FROM generate_series(1, 10) n;
GRANT SELECT ON charges TO admin, analyst, reader;
SELECT risk_alert.watch('charges', event_time => 'at');
SELECT risk_alert.create_rule('charges', 'large', 'cents > 900000');});

my $console = start_console($node);
my $admin = $console->login('admin');
my %columns = (card => '"Card No"', amount => 'cents * 0.01', merchant => undef);
my %arguments = (stream => 'charges', pack => 'card_payments', columns => \%columns);
my $statuses = 'SELECT status, count(*) FROM risk_alert.rules GROUP BY 1 ORDER BY 1';

sub by_rule
{
	my ($reply) = @_;
	return map { $_->{rule} => $_ } @{ $reply->{rows} // die $reply->{content} };
}

my $reply = $admin->call('backtest_pack', \%arguments);
my %tried = by_rule($reply);

is($tried{cards_high_spend}{alerts_per_day}, '1.00', 'the backtest counts one alert a day');
is_deeply([ @{ $tried{cards_new_merchant} }{qw(status missing)} ], [ 'left out', ['merchant'] ],
	'null does without a column that the table has');
like(join("\n", map { $_->{hint} } grep { $_->{severity} eq 'WARNING' } @{ $reply->{notices} }),
	qr/CREATE INDEX .*"Card No", at/, 'a warning has the statement for the missing index');
is($node->safe_psql('postgres', $statuses), 'active|1', 'the backtest installs nothing');

foreach my $role (qw(analyst reader))
{
	my $client = $console->login($role);

	is($client->call($_, \%arguments)->{status}, 403, "$_ is refused to the $role")
	  foreach qw(backtest_pack install_pack);
}

$reply = $admin->call('install_pack', { %arguments, columns => { card => 'Card No' } });
is($reply->{error}{sqlstate}, '42703', 'a required column must be mapped');
like("$reply->{error}{detail} $reply->{error}{hint}", qr/has these columns: id, Card No.*the argument columns/,
	'  and the error has its detail and hint');

my %installed = by_rule($admin->call('install_pack', \%arguments));
my @added = sort grep { $tried{$_}{added} } keys %tried;

is_deeply([ sort grep { $installed{$_}{added} } keys %installed ], \@added, 'the rules of the backtest are installed');
is($node->safe_psql('postgres', $statuses), "active|1\nshadow|" . @added, '  as shadow rules, without approval');
like($admin->call('alter_rule', { stream => 'charges', rule => 'cards_high_spend', status => 'active' })
	  ->{error}{message},
	qr/approv/, 'activating one needs approval');

$node->safe_psql('postgres', q{
CREATE TABLE transfers (id int PRIMARY KEY, payer text, payee text, amount numeric, at timestamptz);
GRANT SELECT ON transfers TO admin;
SELECT risk_alert.watch('transfers', event_time => 'at');});
%installed = by_rule($admin->call('install_pack', { stream => 'transfers', pack => 'transfers', columns => {} }));
ok($installed{aml_cycle}{added}, 'columns of the same names need no mapping');
$reply = $admin->call('entity_features', { stream => 'transfers', entity_column => 'payee', value => 'ann' });
ok(@{ $reply->{rows} } && !(grep { $_->{feature} eq 'aml_hops_back' } @{ $reply->{rows} }),
	"an account's features leave out hops(), which needs two accounts");

$console->stop;
done_testing();
