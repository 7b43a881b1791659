# make, make install, make installcheck and the like, as for any PGXS extension:
# in a copy of the source tree, and into a directory of its own.

use strict;
use warnings FATAL => 'all';

use File::Find;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $pg_config = $ENV{PG_CONFIG} // 'pg_config';
my $tree = PostgreSQL::Test::Utils::tempdir;
my $root = PostgreSQL::Test::Utils::tempdir;

# as a user would call it, and not as part of the tests' own make
delete local @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS PGPORT PGHOST)};

# files under a directory, without what is in test/results and the like
sub files
{
	my ($directory) = @_;
	my @files;
	find(sub { push @files, substr($File::Find::name, 1 + length $directory) if -f }, $directory);
	return join "\n", sort @files;
}

sub make
{
	my ($claim, @arguments) = @_;
	my $log = "$tree.log";
	my $rc = system("make -C '$tree' PG_CONFIG='$pg_config' @arguments >'$log' 2>&1 </dev/null");
	is($rc, 0, $claim) or diag(slurp_file($log));
	return slurp_file($log);
}

# what is in the repository, and what has been built from it
system("tar -cf - Makefile *.control packs sql src test expected | tar -C '$tree' -xf -") == 0 or die 'could not copy the source tree';
make('make clean', 'clean');
my $source = files($tree);
unlike($source, qr/\.(?:o|bc|so)$/m, '  leaves nothing that was built');

# Each is one call.  (PGXS's files are of the server that "make check" was started for)
# Optimizing takes most of the time, and suite build-gcc does that.
my @compiled = grep { / -c .*\.c$/ } split /\n/, make('make', '-j2', 'COPT=-O0', 'BITCODE_CFLAGS=-O0');
is_same_data(scalar(grep { / -ffp-contract=off / } @compiled), scalar(@compiled), '  without fused multiply-add');
make('make install', 'install', "DESTDIR='$root'");
my $installed = files($root);
my ($version) = slurp_file('risk_alert.control') =~ /default_version = '([^']+)'/;
like($installed, qr{/lib/risk_alert\.so$}m, '  the library');
like($installed, qr{/extension/risk_alert\.control$}m, '  the control file');
like($installed, qr{/risk_alert/packs/card_payments\.sql$}m, '  the rule packs');
like($installed, qr{/extension/risk_alert--\Q$version\E\.sql$}m, '  the script of the version that it names');
like(make('make again', '-n', 'all'), qr/^(?!.*\b(?:gcc|clang|cc)\b)/s, 'and there is nothing left to do');

# A header that few files include, and only directly
my $header = 'base/stop_point.h';
my @rebuilt = make("make after a change of $header", '-n', "-W src/$header", 'all') =~ / -c .*-o \S+\.o (\S+\.c)$/mg;
is_same_data(join("\n", sort map { s{^\./}{}r } @rebuilt), `grep -rlF '#include "$header"' src | sort` =~ s/\n\z//r,
	'  compiles the files that include it, and no others');
rename("$tree/src/$header", "$tree/gone.h") or die "could not move $header: $!";
is(scalar(() = make('make without that header', '-n', 'all') =~ / -c .*-o \S+\.o /g), scalar(@rebuilt), '  tries the same files');
rename("$tree/gone.h", "$tree/src/$header") or die "could not move $header back: $!";

make('make uninstall', 'uninstall', "DESTDIR='$root'");
is(files($root), '', '  leaves nothing');

# installcheck: the tests by name, against a server that runs
my $node = new_node('pgxs', extension => 0, start => 0, conf => slurp_file('test/regress.conf'));
$node->start;
{
	local %ENV = (%ENV, $node->_get_env());
	my $out = make('make installcheck', 'installcheck', 'REGRESS="streams lists"', 'ISOLATION=config-versions');
	# up to PostgreSQL 15 "test streams ... ok", then "ok 1 - streams"
	my @ok = map { /^test (\S+) .*\bok\b/ || /^ok \d+ +- (\S+)/ ? $1 : () } split /\n/, $out;
	is("@ok", 'streams lists config-versions', '  runs regression and isolation tests');

	# without names it would run all
	my $all = make('make -n installcheck', '-n', 'installcheck');
	my @missing = grep { $all !~ /\s\Q$_\E(?=\s)/ } map { /([^\/]+)\.(?:sql|spec)$/ } glob('test/sql/*.sql test/isolation/specs/*.spec');
	is("@missing", '', '  which would run all of them');
}
make('make clean', 'clean');
is(files($tree), $source, '  leaves what was there before');

$node->stop;
done_testing();
