# Released is released: today's functions, views and settings are compatible with those of each
# release, and the released scripts have not changed.

use strict;
use warnings FATAL => 'all';

use Digest::SHA 'sha256_hex';
use Interface;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

is(join('', map { sha256_hex(slurp_file($_)) . "  $_\n" } sort glob('sql/released/*')),
	slurp_file('test/released/SHA256SUMS'), 'the released scripts have their checksums');

my $node = new_node('interface');
my $query = slurp_file('test/tap/fixtures/interface.sql');
my $today = $node->safe_psql('postgres', $query);
my $released;

foreach my $version (grep { $_ ne '0.1' } released_versions())
{
	$released = slurp_file("test/released/$version.interface");

	# Since 0.3 the default of create_rule()'s points is NULL, which means 50 unless the rule has a decision
	$released =~ s/("name": "create_rule".*"name": "points", "type": "integer", "default": )"50"/$1"NULL::integer"/;
	is(join("\n", incompatibilities($released, $today)), '', "the interface is compatible with that of $version");
}

# The comparison itself, on objects of our own: what it allows, and what it finds
my %sample = (
	function => q{FUNCTION risk_alert.sample(a int, b text DEFAULT 'x') RETURNS TABLE (c int, d text)},
	view => q{VIEW risk_alert.sample AS SELECT 1 AS a, 'x'::varchar(5) AS b});

sub described
{
	my @objects = map { /^FUNCTION/ ? "CREATE $_ LANGUAGE plpgsql AS 'BEGIN END';" : "CREATE $_;" } @_;
	my $list = $node->safe_psql('postgres', "BEGIN; @objects $query ROLLBACK");
	return join("\n", grep { /"name": "sample"/ } split(/\n/, $list));
}

my %before = map { $_ => described($sample{$_}) } keys %sample;
foreach my $case (
	[ 'function', q{'x')}, q{'x', e int DEFAULT 1)}, qr/^$/ ],
	[ 'function', 'd text', 'd text, e int', qr/^$/ ],
	[ 'function', 'a int', 'e int', qr/argument 1 was/ ],
	[ 'function', 'a int', 'a bigint', qr/argument 1 was/ ],
	[ 'function', q{'x'}, q{'y'}, qr/argument 2 was/ ],
	[ 'function', q{, b text DEFAULT 'x'}, '', qr/argument 2 was/ ],
	[ 'function', 'c int, d text', 'd text, c int', qr/result column 1 was/ ],
	[ 'function', 'TABLE (c int, d text)', 'void', qr/result was/ ],
	[ 'function', 'sample', 'other', qr/is gone/ ],
	[ 'view', 'AS b', 'AS b, 2 AS c', qr/^$/ ],
	[ 'view', 'AS a', 'AS a, 2 AS c', qr/column 2 was/ ],
	[ 'view', '(5)', '(4)', qr/column 2 was/ ])
{
	my ($kind, $from, $to, $expected) = @$case;
	like(join("\n", incompatibilities($before{$kind}, described($sample{$kind} =~ s/\Q$from\E/$to/r))),
		$expected, "$kind: \"$from\" becomes \"$to\"");
}
like(join("\n", incompatibilities(map { described("FUNCTION risk_alert.sample($_) RETURNS void") } 'a int', 'a int, b int')),
	qr/new argument b has no default/, 'function: a new argument needs a default');
like(join("\n", incompatibilities($before{function}, described($sample{function}, $sample{function} =~ s/'x'/'x', e int = 1/r))),
	qr/ambiguous/, 'function: a second one that takes the same calls');

foreach my $case (
	[ 'batch_size', '"max": "1000000"', '"max": "2000000"', qr/^$/ ],
	[ 'batch_size', '"max": "1000000"', '"max": "999999"', qr/maximum was/ ],
	[ 'batch_size', '"min": "1"', '"min": "2"', qr/minimum was/ ],
	[ 'batch_size', '"default": "10000"', '"default": "1000"', qr/default was/ ],
	[ 'batch_size', '"integer"', '"real"', qr/type was/ ],
	[ 'batch_size', '"sighup"', '"postmaster"', qr/context was/ ],
	[ 'rule_timeout', '"ms"', '"s"', qr/unit was/ ],
	[ 'lock_provider', '"redis"', '"redis", "etcd"', qr/^$/ ],
	[ 'lock_provider', '"redis"', '"etcd"', qr/value redis is gone/ ])
{
	my ($name, $from, $to, $expected) = @$case;
	my ($old) = grep { /"risk_alert\.$name"/ } split(/\n/, $released);
	my $new = $old;

	$new =~ s/\Q$from\E/$to/ or die "$name has no $from";
	like(join("\n", incompatibilities($old, $new)), $expected, "setting: $from becomes $to");
}

$node->stop;
done_testing();
