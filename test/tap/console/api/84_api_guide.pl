# The example of doc/api.md in curl gives the answer that the page shows.

use strict;
use warnings FATAL => 'all';

use Console;
use PostgreSQL::Test::Utils;
use Readme;
use Test::More;

my %blocks;
push @{ $blocks{ $_->{kind} } }, $_->{text} foreach readme_blocks('doc/api.md');

# On a busy machine, the page's timeout would deny a payment
my $setup = join("\n", @{ $blocks{sql} }[ 0, 1 ], grep { /IN ROLE risk_alert_api/ } @{ $blocks{sql} })
  =~ s/timeout => '1s'/timeout => '60s'/r;
my $node = console_node('guide');
my ($key) = $node->safe_psql('postgres', $setup) =~ /^(ra_\w+)$/m;
my $api = start_api($node, '--database', $node->connstr('postgres') . ' user=risk-alert-api');

# With the server's address in place of the default one
my $command = $blocks{sh}[1] =~ s{http://127.0.0.1:8721}{$api->url}er;
local @ENV{qw(RISK_KEY no_proxy)} = ($key, '*');
is(join('', run_command([ 'sh', '-c', $command ])), $blocks{json}[0] =~ s/\n//gr, 'curl');

$api->stop;
$node->stop;
done_testing();
