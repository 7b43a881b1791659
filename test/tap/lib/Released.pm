# Released.pm
#	Databases as released versions of the extension made them.
#
#	create_released($node, '0.1', $db);		# CREATE EXTENSION with the script of 0.1
#	my $node = released_node('0.2');		# a server whose database "bank" has test/released/0.2.*
#	my $expected = catalog($node, $db);		# what the catalogs say, as a text of many lines
#
# The SQL objects are those of the released version, the library is today's: so it is after a package
# was upgraded and the server restarted, before ALTER EXTENSION ... UPDATE.

package Released;

use strict;
use warnings FATAL => 'all';
use feature 'state';

use ControlFile ();
use Exporter 'import';
use JSON::PP;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

our @EXPORT = qw(released_versions sampled_versions is_since create_released released_node restore catalog same_catalog same_rows
  has_derived_data);

# What _migrate() changes on purpose in the views of the released data: "view stream column".  The stream or
# the column can be *.  If it is the column, the rows of that stream are not compared at all.
my @converted = (
	'rules guests condition', 'stream_references guests match', 'stream_references guests order_by',
	'rule_set_history guests definition',
	'rule_set_history topups *', 'streams topups version',    # its limit gets a screen, which makes a version
	'rules * alert_on_refusal', 'limits * filter', 'limits spendings amount');

# released_versions([first]): the released versions, oldest first
sub released_versions
{
	my ($first) = @_;
	return grep { is_since($_, $first // '0.1') } map { /risk_alert--(\d+\.\d+)\.sql$/ } sort glob('sql/released/*.sql');
}

# sampled_versions(old, ...): for tests that are expensive for each version.  Returns these old versions, whose update
# runs all later steps, and the latest release.  With RISK_ALERT_ALL_CASES, it returns all released versions.
sub sampled_versions
{
	my @old = @_;
	my @all = released_versions();
	return $ENV{RISK_ALERT_ALL_CASES} ? @all : (@old, $all[-1]);
}

# is_since(version, first): is it that version or a later one?
sub is_since
{
	my @versions = @_;
	my ($version, $first) = map { pack('n*', split(/\./)) } @versions;
	return $version ge $first;
}

# PostgreSQL does not create a function whose symbol the library lacks.  So such a function is created with another
# symbol, and gets its own afterwards.
sub create_released
{
	my ($node, $version, $db) = @_;
	my $scripts = `pg_config --sharedir` =~ s/\n//r . '/extension';
	my $library = slurp_file(`pg_config --pkglibdir` =~ s/\n//r . '/risk_alert.so');
	my %has = map { $_ => 1 } $library =~ /pg_finfo_(\w+)\0/g;
	my @statements = split(/^(?=CREATE FUNCTION )/m, slurp_file("sql/released/risk_alert--$version.sql"));
	my $repairs = '';

	foreach (@statements)
	{
		my ($name, $symbol) = /\ACREATE FUNCTION \w+\.(\w+)[^;]*'MODULE_PATHNAME',\s*'(\w+)'/ or next;
		next if $has{$symbol};
		s/'$symbol'/'ra_capture'/;
		$repairs .= "UPDATE pg_proc SET prosrc = '$symbol' WHERE (proname, prosrc) = ('$name', 'ra_capture');\n";
	}

	# other tests may be reading the script
	append_to_file("$scripts/new.$$", join('', @statements, $repairs));
	rename("$scripts/new.$$", "$scripts/risk_alert--$version.sql") or die "could not install the script of $version: $!";
	$node->safe_psql($db // 'postgres', "SET check_function_bodies = off; CREATE EXTENSION risk_alert VERSION '$version'");
	return;
}

# released_node(version): a running server.  Its database "bank" has what the real library of that
# version has stored.  With "refusals => 1", it also has that version's files of refused rows.
#
# The server's secret and the database's OID are made the same as in make.sh, since stored data depends on them.
sub released_node
{
	my ($version, %option) = @_;
	my $files = "test/released/$version";
	my $node = new_node("from_$version" =~ tr/./_/r, start => 0, conf => q{
risk_alert.node_name = 'node_a'
risk_alert.debug_fold_events = 128
risk_alert.window_check_interval = 0
});

	ControlFile::set_nonce($node->data_dir, slurp_file("$files.nonce") =~ s/\n//r) if -e "$files.nonce";
	$node->start;
	$node->safe_psql('postgres', 'CREATE DATABASE bank OID 16384');
	create_released($node, $version, 'bank');
	$node->safe_psql('bank', 'CREATE ROLE bank IN ROLE risk_alert_admin, risk_alert_analyst; CREATE ROLE auditor');
	{
		# the rows of the queued events are written without triggers, which must not be noticed
		local $ENV{PGOPTIONS} = '-c track_counts=off';
		restore($node, 'bank', $_) foreach "$files.dump.sql", "$files.rest.sql";
	}
	system_or_bail('cp', '-r', "$files.refusals", $node->data_dir . '/risk_alert_refusals')
	  if $option{refusals} && -d "$files.refusals";
	$node->restart;
	return $node;
}

sub restore
{
	my ($node, $db, $file) = @_;
	return $node->command_ok([ 'psql', '-Xqo', '/dev/null', '-v', 'ON_ERROR_STOP=1', '-d', $node->connstr($db), '-f', $file ],
		"restored: $file");
}

sub catalog
{
	my ($node, $db) = @_;
	return $node->safe_psql($db // 'postgres', slurp_file('test/tap/fixtures/catalog.sql'));
}

# same_catalog(node, db, expected, name): a test that shows the lines that differ
sub same_catalog
{
	my ($node, $db, $expected, $name) = @_;
	my %expected = map { $_ => 1 } split(/\n/, $expected);
	my %found = map { $_ => 1 } split(/\n/, catalog($node, $db));
	my @missing = grep { !$found{$_} } sort keys %expected;
	my @surplus = grep { !$expected{$_} } sort keys %found;

	return ok(!@missing && !@surplus, $name)
	  || diag(join("\n", (map { "only expected: $_" } @missing), (map { "only found: $_" } @surplus)));
}

# same_rows(found, version, name): a test that the views have the rows that they had in the released
# version.  "found" is the output of test/tap/fixtures/shown.sql; new columns and @converted are ignored.
sub same_rows
{
	my ($found, $version, $name) = @_;
	my $json = JSON::PP->new->canonical;
	my %columns;
	my $normalize = sub {
		my ($view, $row) = split(/\t/, $_[0], 2);
		$row = $json->decode($row);
		$columns{$view} //= [ keys %$row ];
		my @compared = grep { !_is_converted($view, $row->{stream} // '', $_) } @{ $columns{$view} };
		return @compared ? "$view " . $json->encode({ map { $_ => $row->{$_} } @compared }) : ();
	};
	my @expected = map { $normalize->($_) } split(/\n/, slurp_file("test/released/$version.shown"));
	my @found = map { $normalize->($_) } split(/\n/, $found);

	return is_deeply([ sort @found ], [ sort @expected ], $name);
}

# has_derived_data(node, db, version): tests that _migrate() has computed what that version did not store
sub has_derived_data
{
	my ($node, $db, $version) = @_;

	is($node->safe_psql($db, q{SELECT count(*) FROM risk_alert.confirmed_event JOIN risk_alert.stream USING (stream_id)
		WHERE name = 'logins'}), 1, "the true positive of $version is a confirmed fraud, once");
	is($node->safe_psql($db, 'SELECT rare_words FROM risk_alert.sanctioned_names WHERE rare_words IS NOT NULL ORDER BY 1'),
		"{marnoku}\n{odvarsk}", '  and its listed companies have their rare words') if is_since($version, '0.4');
	return;
}

sub _is_converted
{
	my ($view, $stream, $column) = @_;
	state %listed = map { $_ => 1 } @converted;

	return grep { $listed{"$view $_"} } "$stream $column", "$stream *", "* $column";
}

1;
