# "make dist" creates a source archive that builds and installs on its own, in a directory next to a
# read-only source tree.  Its package metadata has the right version.

use strict;
use warnings FATAL => 'all';

use File::Find;
use JSON::PP;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $pg_config = $ENV{PG_CONFIG} // 'pg_config';
my $directory = PostgreSQL::Test::Utils::tempdir;
my ($tree, $build, $root) = map { "$directory/$_" } qw(tree build root);
my ($version) = slurp_file('risk_alert.control') =~ /default_version = '([^']+)'/;

# as a user would call it, and not as part of the tests' own make
delete local @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS)};

# An archive's files have the time of their commit.  With the tests' clock, that would be in the future.
delete local $ENV{LD_PRELOAD};

sub run
{
	my ($claim, $command) = @_;
	my $rc = system("{ $command ; } >'$directory/log' 2>&1 </dev/null");
	is($rc, 0, $claim) or diag(slurp_file("$directory/log"));
	return slurp_file("$directory/log");
}

# all that is under a directory, links included, but for repositories
sub names
{
	my ($under) = @_;
	my @names;
	find(sub { push @names, substr("$File::Find::name/", 1 + length $under) }, $under);
	return join "\n", sort grep { $_ ne '' && !/^\.git\// } @names;
}

# PGXN's rules for META.json (specification 1.0.0)
{
	my $meta = decode_json(slurp_file('META.json'));
	my $semantic = qr/^(?:0|[1-9]\d*)(?:\.(?:0|[1-9]\d*)){2}$/;
	my %known = map { $_ => 1 } qw(abstract maintainer license meta-spec name version provides
		description generated_by release_status tags no_index prereqs resources);
	my @required = qw(abstract maintainer license meta-spec name version provides);
	my $extension = $meta->{provides}{risk_alert};
	my @versions = ($meta->{version}, $extension->{version});

	is(join(' ', grep { !$meta->{$_} } @required), '', 'META.json has what PGXN requires');
	is(join(' ', grep { !$known{$_} } keys %$meta), '', '  and no key that it does not know');
	is($meta->{'meta-spec'}{version}, '1.0.0', '  by its specification 1.0.0');
	is(join(' ', grep { !/$semantic/ } @versions, values %{ $meta->{prereqs}{runtime}{requires} }),
		'', '  versions have three numbers');
	is(join(' ', grep { !-f } @$extension{qw(file docfile)}), '', '  and files exist');
	is("@versions", "$version.0 $version.0", '  its version is that of the control file');
}
like(slurp_file('debian/changelog'), qr/\Arisk-alert \(\Q$version\E-/,
	'and so is that of the Debian packages');
is(slurp_file('debian/control'), slurp_file('debian/control.in') =~ s/PGVERSION/15/gr,
	'  whose control file is up to date');

# The tree with a file that was not added, and what building, tests and profiling leave
mkdir $tree;
my @parts = qw(.gitignore Makefile LICENSE *.json *.md *.control console debian doc packs python site sql src test expected);
run('copy the tree', "tar -cf - --exclude='*.o' --exclude='*.bc' --exclude='*.so' --exclude='.*_cache'"
	. " --exclude=__pycache__ --exclude=node_modules --exclude='build-*' @parts | tar -C '$tree' -xf -");
run('make clean', "make -C '$tree' PG_CONFIG='$pg_config' clean");
my $source = names($tree);
foreach my $pattern (grep { /^[*\/]/ && !/demo_data|\.env/ } split /\n/, slurp_file('.gitignore'))
{
	foreach my $folder ($pattern =~ /^\*/ ? qw(src src/core src/provider src/output) : '.')
	{
		my $name = "$tree/$folder/$pattern" =~ s/\*/left/gr =~ s/\/$//r;
		system('mkdir', '-p', $name =~ s/\/[^\/]*$//r);
		write_file($name, '');
	}
}
isnt(names($tree), $source, 'files that building and testing leave');

# Without a repository, and then with one
my $dist = "make -C '$tree' dist && tar -C '$directory' -xzf '$tree/risk_alert-$version.tar.gz'";
run('make dist', $dist);
is(names("$directory/risk_alert-$version"), $source, '  the archive has none of them');
run('make clean', "make -C '$tree' PG_CONFIG='$pg_config' clean");
is(names($tree), $source, '  removes them');
if (system('git --version >/dev/null 2>&1') == 0)
{
	my $git = 'git -c user.name=a -c user.email=a@example.org';
	run('a repository', "cd '$tree' && $git init -q && $git add . && $git commit -q -m a"
		. " && touch notes && rm -r '$directory/risk_alert-$version'");
	run('make dist', $dist);
	is(names("$directory/risk_alert-$version"), $source, '  the archive has what was committed');
}
$tree = "$directory/risk_alert-$version";

# Nobody may write to the tree, nor, once all is built, to where it was built
my $make = "make -C '$build' -f '$tree/Makefile' PG_CONFIG='$pg_config' with_llvm=no COPT=-O0";
mkdir $build;
symlink "$tree/Makefile", "$build/Makefile" or die "no link: $!";
like(`make -C '$build' PG_CONFIG='$pg_config' 2>&1`, qr/no sources in "\."/,
	'where no sources are found, nothing is built');
unlink "$build/Makefile";
run('make in another directory', "chmod -R a-w '$tree' && $make -j2");
is(run('make VPATH=...', "$make -s VPATH='$tree' all"), '', '  is the same: nothing left to do');
run('make install without the right to write there',
	"chmod -R a-w '$build' && $make VPATH='$tree' install DESTDIR='$root'");

# as the installation that all tests use has it, where other versions may be installed besides
my $bindir = `'$pg_config' --bindir` =~ s/\n//r;
my ($tested) = map { s/\Q$bindir\E$//r } grep { /\Q$bindir\E$/ } split /:/, $ENV{PATH};
my $ours = qr/risk_alert.*(?:\.so|\.control|--\Q$version\E\.sql|--[\d.]+--[\d.]+\.sql|packs\/\w+\.sql)\/$/;
my @installed = grep { !-d "$root/$_" } map { s/\/$//r } split /\n/, names($root);
is(join("\n", @installed), join("\n", map { s/\/$//r } grep { /$ours/ } split /\n/, names($tested)),
	'it installs the same files');
sub functions { return scalar `nm -D --defined-only '$_[0]' | sed 's/.* //' | sort`; }
foreach my $library (grep { /\.so$/ } @installed)
{
	is(functions("$root/$library"), functions("$tested/$library"), "  its functions: $library");
}

# and what an earlier version has installed
my ($scripts) = map { s/[^\/]*$//r } grep { /\.control$/ } @installed;
write_file("$root/${scripts}risk_alert--0.1.sql", '');
run('make uninstall', "$make uninstall DESTDIR='$root'");
is(join("\n", grep { /risk_alert/ } split /\n/, names($root)), '', '  leaves nothing');
run('make clean', "chmod -R u+w '$build' && $make clean");
is(names($build), '', '  leaves an empty directory');

system('chmod', '-R', 'u+w', $tree);
done_testing();
