# The commands and examples of README.md and of the pages under doc/ do what the text says.
#
# Each page runs by itself, in a new database "app", so it has to create the tables and roles that
# it uses.  The extension is there already, unless the page has a CREATE EXTENSION of its own.  A page
# that links to the tutorial's section "The example table" starts with what that section creates.
# All pages share one server.  PAGES="doc/rules.md doc/alerts.md" runs only these.
#
# A page's sql blocks run in one session.  What a block commits is processed before the next one
# starts.  A text block directly after an sql block must be the output of its last statement (column
# widths aside).  The sh blocks come afterwards: a make target must exist, psql is run, and a few
# other commands are only recognised.
#
# "<!-- not run -->" before a block exempts it.  Blocks that need several nodes are run by
# tap/nodes/250_readme_cluster.pl.  With "not run: it fails", the statement after "=>" must fail with
# the error that follows it.  With "not run: ... notifications", the text must be a notification that
# the page's examples have sent.  With "not run: repeated below", the page must have the same block
# again, where it is checked.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;

# Later versions may print more than the README of a released version shows.
my $released = defined $ENV{RISK_ALERT_README};

my @pages = $ENV{PAGES} && !$released ? split(' ', $ENV{PAGES}) : readme_pages();

my $node = new_node(
	'readme',
	extension => 0,
	conf => "risk_alert.node_name = 'node_a'\nwal_level = logical\n");

# For the files that a page's psql commands write
my $files = PostgreSQL::Test::Utils::tempdir();

# Copying a database is much cheaper than CREATE EXTENSION
$node->safe_psql('postgres', 'CREATE DATABASE installed IS_TEMPLATE true');
$node->safe_psql('installed', 'CREATE EXTENSION risk_alert');
my $initial_roles = $node->safe_psql('postgres', q{SELECT string_agg(oid::text, ', ') FROM pg_roles});

foreach my $page (@pages)
{
	my @blocks = readme_blocks($page);
	my @sql = sql_blocks(example_blocks($page), @blocks);
	my @commands = grep { $_->{kind} eq 'sh' && !$_->{not_run} } @blocks;

	ok(@sql && @commands, "$page has examples and commands") if $released || $page eq 'README.md';
	next if !@sql && !@commands;

	my $installs = grep { $_->{text} =~ /^CREATE EXTENSION (?:IF NOT EXISTS )?risk_alert\b/m } sql_blocks(@blocks);
	$node->safe_psql('postgres', 'CREATE DATABASE app' . ($installs ? '' : ' TEMPLATE installed'));

	my $listener = $node->background_psql('app');
	$listener->query_safe('LISTEN risk_alert');
	run_sql(@sql);
	my $notifications = $listener->query_safe('SELECT');
	$listener->quit;

	check_errors($_) foreach @sql;
	check_output(@blocks[ $_ - 1, $_ ]) foreach 1 .. $#blocks;
	check_notification($_, $notifications)
	  foreach grep { ($_->{not_run} // '') =~ /notifications/ } @blocks;
	check_repeated($_, @blocks) foreach grep { ($_->{not_run} // '') eq 'not run: repeated below' } @blocks;
	check_commands($_) foreach @commands;
	check_round_trip($page) if !$released && grep { $_->{text} =~ /risk_alert\./ } sql_blocks(@blocks);
	reset_server();
}

$node->stop;
done_testing();

# Each stream that the page has set up survives an export and an import on its bare table.  A stream that is the source of
# another one cannot be ended for that.
sub check_round_trip
{
	my ($page) = @_;
	my ($status, $out, $err) = $node->psql(
		'app', slurp_file('test/tap/fixtures/round_trip.sql') . <<'SQL');
SET risk_alert.require_approval = off;
SELECT p FROM (SELECT s.stream FROM risk_alert.streams s EXCEPT SELECT f.source FROM risk_alert.features f) s,
              pg_temp.round_trip(s.stream) p WHERE p IS NOT NULL
SQL

	is($status ? $err : $out, '', "$page: an export reproduces its streams");
	return;
}

# The blocks to send to psql.  Those that are to fail get "statement" and "fails_with".
sub sql_blocks
{
	my @blocks = @_;

	# the README of 0.1 takes a lock in a cluster without a coordination service, which is refused since 0.7
	@blocks = grep { $_->{where} !~ /0\.1\.README/ || $_->{text} !~ /risk_alert\.advisory_xact_lock/ } @blocks;
	foreach my $block (grep { ($_->{not_run} // '') eq 'not run: it fails' } @blocks)
	{
		@$block{ 'statement', 'fails_with' } = $block->{text} =~ /^=> (.*?;)\n(.*)/s
		  or die "$block->{where}: no statement";
	}
	return grep { $_->{fails_with} || ($_->{kind} eq 'sql' && !$_->{not_run}) } @blocks;
}

# Runs the blocks in one psql, and stores what each has printed in its "output" and "errors".
sub run_sql
{
	my @blocks = @_;
	my $script = "\\set ON_ERROR_STOP off\n\\pset null ''\n";
	my $drain = <<'PSQL';
\o /dev/null
SELECT to_regproc('risk_alert.drain') IS NOT NULL AS installed \gset
\if :installed
SELECT risk_alert.drain();
\endif
\o
PSQL
	my ($out, $err) = ('', '');

	foreach my $i (0 .. $#blocks)
	{
		my $statements = $blocks[$i]{statement} // $blocks[$i]{text};

		# The README of 0.1 resolves an alert that it has assigned to somebody else, which needs take_over since 0.7
		$statements =~ s/\);(?= +-- or false_positive)/, take_over => true);/ if $released;
		$script .= "\\warn BLOCK $i\n\\echo BLOCK $i\n$statements\n";
		$script .= "\\warn BLOCK -\n\\echo BLOCK -\n$drain";
	}
	my @psql = ('psql', '-Xq', '-d', $node->connstr('app'), '-f', '-');
	IPC::Run::run(\@psql, '<', \$script, '>', \$out, '2>', \$err);
	unlink 'blocked.csv';    # an example writes it

	foreach my $i (0 .. $#blocks)
	{
		my $between_marks = qr/^BLOCK $i\n(.*?)^BLOCK -$/ms;
		($blocks[$i]{output}) = $out =~ $between_marks;
		($blocks[$i]{errors}) = $err =~ $between_marks;
		die "$blocks[$i]{where}: psql did not get to its end:\n$err" if !defined $blocks[$i]{errors};
	}
	return;
}

sub check_errors
{
	my ($block) = @_;

	if ($block->{fails_with})
	{
		my $error = $block->{errors} =~ s/^psql:\S+ //mgr =~ s/^(?:QUERY|CONTEXT):.*//msr;
		$error =~ s/^Event: .*\n//m if $released && $block->{fails_with} !~ /^Event: /m;
		return is($error, $block->{fails_with}, "$block->{where}: fails with this error");
	}
	my @errors = grep { /(?:ERROR|FATAL|WARNING):|^psql/ && !/: NOTICE:  / } split /\n/, $block->{errors};
	return is(join("\n", @errors), '', "$block->{where}: runs without errors");
}

# If "shown" is the output of the block before it, compares it with the last result of that block.
sub check_output
{
	my ($before, $shown) = @_;

	return if $shown->{kind} !~ /^(?:text)?$/ || $shown->{not_run} || !$shown->{follows};
	return if !defined $before->{output} || $before->{fails_with};

	my $is = normalize($before->{output});
	my $should = normalize($shown->{text});
	$is = as_released($is, $should) if $released;
	$is = substr($is, -length($should)) if length($is) > length($should);
	return is($is, $should, "$shown->{where}: shows what comes out");
}

# Output with single blanks, without rulers, row counts and empty lines
sub normalize
{
	my ($text) = @_;
	my @lines = grep { !/^[-+\s]*$/ && !/^\(\d+ rows?\)$/ } split /\n/, $text;

	return join("\n", map { s/\s+/ /gr =~ s/^ | $//gr } @lines);
}

# Output without what later versions have added: columns at the end, and escalations
sub as_released
{
	my ($is, $should) = @_;
	my @should = split /\n/, $should;
	my @is = grep { !/^escalated / } split /\n/, $is;

	splice(@is, 0, @is - @should) if @is > @should;
	foreach my $i (0 .. $#is)
	{
		$is[$i] = $should[$i] if index($is[$i], "$should[$i] |") == 0;
	}
	return join("\n", @is);
}

sub check_notification
{
	my ($block, $notifications) = @_;

	chomp(my $payload = $block->{text});
	$payload =~ s/\n\s*/ /g;
	$payload =~ s/"severity".*// if $released;	# since 0.7, a notification only identifies the alert
	ok(index($notifications, qq("risk_alert" with payload "$payload)) >= 0,
		"$block->{where}: this notification has come")
	  or diag($notifications);
	return;
}

sub check_repeated
{
	my ($block, @blocks) = @_;

	return ok(scalar(grep { !$_->{not_run} && $_->{text} eq $block->{text} } @blocks),
		"$block->{where}: is repeated");
}

sub check_commands
{
	my ($block) = @_;
	my $recognised = qr{
		^(?:sudo[ ])?
		(?:git[ ]clone|cd|apt-get|dpkg-buildpackage|docker|test/install-deps|systemctl|service|echo
			|pg_ctlcluster|pg_ctl)\b
	}x;

	foreach my $text (split /\n/, $block->{text})
	{
		my $line = $text =~ s/\s+#.*//r;
		next if $line =~ /^\s*(?:#|$)/;
		my $where = "$block->{where}: \"$line\"";

		if ($line =~ /^(?:sudo )?make\b([^&|;<>]*)$/)
		{
			my @arguments = split ' ', $1;
			is(system("make -n @arguments >/dev/null 2>&1"), 0, "$where is a target");
		}
		elsif ($line =~ s/^(?:sudo -u postgres )?(?=psql\b)//)
		{
			local %ENV = (%ENV, $node->_get_env(), PGDATABASE => 'app');
			is(system("cd '$files' && $line >/dev/null"), 0, "$where works");
		}
		else
		{
			like($line, $recognised, "$where is of a known kind");
		}
	}
	return;
}

# Removes what a page has left in the server: slots, databases, roles and settings.
sub reset_server
{
	$node->safe_psql('postgres', <<'PSQL', extra_params => [ '-v', "initial_roles=$initial_roles" ]);
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots;
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname), format('DROP DATABASE %I (FORCE)', datname)
  FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1', 'installed') \gexec
SELECT format('DROP OWNED BY %I', rolname), format('DROP ROLE %I', rolname)
  FROM pg_roles WHERE oid NOT IN (:initial_roles) \gexec
ALTER SYSTEM RESET ALL;
SELECT pg_reload_conf();
PSQL
	return;
}
