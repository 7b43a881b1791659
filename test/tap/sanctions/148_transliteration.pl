# Sessions inherit ICU's rules from the postmaster, so that no payment has to compile them.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('transliteration');

# The score of a session's first Chinese name, and the kilobytes by which that lets the process grow
sub first_name
{
	my $size = q{SELECT substring(pg_read_file('/proc/self/status') FROM 'VmData:\s*(\d+)')};
	my (undef, $before, $score, $after) = split(/\n/, $node->safe_psql('postgres', qq{
SELECT risk_alert.name_score('a', 'b', 2); $size; SELECT risk_alert.name_score(U&'\\738B\\4F1F', 'Wang Wei', 2); $size}));

	return ($score, $after - $before);
}

my ($score, $growth) = first_name();

$node->append_conf('postgresql.conf', 'risk_alert.preload_transliteration = on');
$node->restart;
my ($preloaded_score, $preloaded_growth) = first_name();

is_same_data($preloaded_score, $score, 'preloading does not change the score');
cmp_ok($preloaded_growth, '<', $growth / 2, "a session no longer compiles the rules: $preloaded_growth kB of $growth");

$node->stop;
done_testing();
