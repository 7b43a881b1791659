# All tests of the Python package, with the libraries of the Python that RISK_ALERT_PYTHON names.

use strict;
use warnings FATAL => 'all';

use ModelPackage;
use RiskAlert;
use Test::More;

my $python = current_python();
my $node = new_node('libraries');

run_python_tests($node, $python, qw(test_load test_train test_advice test_suggest test_more_libraries));

$node->stop;
done_testing();
