# ModelPackage.pm
#	Runs the Python package in python/, and its tests, against a node.

package ModelPackage;

use strict;
use warnings FATAL => 'all';

use Cwd 'abs_path';
use Exporter 'import';
use IPC::Run;
use Test::More;

our @EXPORT = qw(debian_python current_python package_environment run_python_tests);

# Returns Debian's Python, whichever comes first in PATH.  Skips the file if it lacks a library.
sub debian_python
{
	my $python = '/usr/bin/python3';
	plan skip_all => 'python3-xgboost, python3-sklearn or python3-psycopg is not installed'
	  if system($python, '-c', 'import psycopg, sklearn, xgboost');
	return $python;
}

# Returns a Python that has all supported libraries.  Skips the file if none is named.
sub current_python
{
	plan skip_all => 'RISK_ALERT_PYTHON does not name a Python with XGBoost, LightGBM and CatBoost'
	  unless $ENV{RISK_ALERT_PYTHON};
	return $ENV{RISK_ALERT_PYTHON};
}

# Returns the environment variables with which the package is found and connects to the node
sub package_environment
{
	my ($node) = @_;
	return (
		PGHOST => $node->host,
		PGPORT => $node->port,
		PGDATABASE => 'postgres',
		PYTHONPATH => abs_path('python'),
		PYTHONDONTWRITEBYTECODE => 1,
		OMP_NUM_THREADS => 1,
		OPENBLAS_NUM_THREADS => 1);
}

# Runs modules of python/tests, and reports each of their tests as one of ours
sub run_python_tests
{
	my ($node, $python, @modules) = @_;
	local %ENV = (%ENV, package_environment($node));

	my $output;
	my $passed = IPC::Run::run([ $python, qw(-m unittest -v -b), map { "tests.$_" } @modules ], '>&', \$output);
	pass($1 =~ tr/_/ /r) while $output =~ /^test_(\w+) .* ok$/mg;
	ok($passed && $output =~ /^Ran [1-9].*\n\nOK$/m, "all tests of @modules pass") or diag $output;
	return;
}

1;
