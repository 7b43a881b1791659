# Browser.pm
#	Runs a script of console/web/test, which drives the console's pages in Chromium.
#
#	my $node = browser_node();			# with the data and roles of fixtures/console_pages.sql
#	run_in_browser($node, 'queue');		# each step of console/web/test/queue.ts is a test
#
# It needs node and chromium on PATH, "npm ci" in console/web, and a console that has its pages.

package Browser;

use strict;
use warnings FATAL => 'all';

use Console;
use Exporter 'import';
use File::Spec;
use IPC::Run;
use JSON::PP;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

our @EXPORT = qw(browser_node run_in_browser);

my $web = 'console/web';

sub find_program
{
	my ($name) = @_;
	my ($path) = grep { -x } map { "$_/$name" } File::Spec->path;
	return $path;
}

# browser_node(name, empty => 1): the name is also that of the node in a cluster.  An empty node has only the roles.
sub browser_node
{
	my ($name, %option) = @_;

	plan skip_all => "$_ is not on PATH" foreach grep { !find_program($_) } qw(node chromium);
	plan skip_all => "run \"npm ci\" in $web first" unless -d "$web/node_modules";

	my $node = console_node($name // 'main', conf => $name ? "risk_alert.node_name = '$name'" : '');

	create_login($node, $_, 'risk_alert_analyst') foreach qw(ann bob guest);
	create_login($node, 'ada', 'risk_alert_admin');
	create_login($node, 'rita', 'risk_alert_reader');
	create_login($node, 'nobody');
	$node->safe_psql('postgres', slurp_file('test/tap/fixtures/console_pages.sql')) unless $option{empty};
	return $node;
}

# run_in_browser(node, name, options of the console...)
sub run_in_browser
{
	my ($node, $name, @options) = @_;
	my $console = start_console($node, @options);
	my ($output, $errors) = ('', '');
	my @in_web = (init => sub { chdir $web or die "could not enter $web: $!" });

	local @ENV{qw(PGHOST PGPORT PGDATABASE)} = ($node->host, $node->port, 'postgres');
	local @ENV{qw(CONSOLE_URL CHROMIUM PASSWORD_SUFFIX)} = ($console->url, find_program('chromium'), password_of(''));
	local $ENV{TIMEOUT_SECONDS} = $PostgreSQL::Test::Utils::timeout_default;
	local $ENV{HOME} = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir);

	my $succeeded = IPC::Run::run([ 'node', "test/$name.ts" ], \undef, \$output, \$errors, @in_web);

	foreach my $step (map { decode_json($_) } split(/\n/, $output))
	{
		ok(!$step->{error}, $step->{claim}) or diag($step->{error});
	}
	ok($succeeded && $output ne '', "$name.ts has run to its end") or diag($errors);
	$console->stop;
	return;
}

1;
