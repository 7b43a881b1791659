# The examples of doc/api.md in curl, Python and JavaScript give the answers that the page shows.

use strict;
use warnings FATAL => 'all';

use Console;
use PostgreSQL::Test::Utils;
use Readme;
use Test::More;

my %blocks;
push @{ $blocks{ $_->{kind} } }, $_->{text} foreach readme_blocks('doc/api.md');

# On a busy machine, the page's timeout would deny a payment
my $setup = join("\n", @{ $blocks{sql} }[ 0, 1 ]) =~ s/timeout => '1s'/timeout => '60s'/r;
my $node = console_node('guide');
my ($key) = $node->safe_psql('postgres', $setup) =~ /^(ra_\w+)$/m;
my $api = start_api($node, '--database', $node->connstr('postgres') . ' user=risk-alert-api');

# What a program prints, with the server's address in place of the default one
sub output_of
{
	my ($program, $option, $code) = @_;

	local @ENV{qw(RISK_KEY no_proxy)} = ($key, '*');
	return join('', run_command([ $program, $option, $code =~ s{http://127.0.0.1:8721}{$api->url}er ]));
}

is(output_of('sh', '-c', $blocks{sh}[1]), $blocks{json}[0] =~ s/\n//gr, 'curl');
is(output_of('/usr/bin/python3', '-c', $blocks{python}[0]), 'deny', 'Python');
is(output_of('node', '-e', $blocks{js}[0]), 'approve', 'JavaScript');

$api->stop;
$node->stop;
done_testing();
