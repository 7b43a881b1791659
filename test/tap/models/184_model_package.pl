# The tests of the Python package that need no more than Debian's libraries.

use strict;
use warnings FATAL => 'all';

use ModelPackage;
use RiskAlert;
use Test::More;

my $python = debian_python();
my $node = new_node('package');

run_python_tests($node, $python, qw(test_load test_train test_advice test_suggest));

$node->stop;
done_testing();
