# The examples in the README of version 0.6 still work, with the output that it shows.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;	# (has to be loaded before the other script is)
use PostgreSQL::Test::Utils;

local $ENV{RISK_ALERT_README} = 'test/released/0.6.README.md';
do './test/readme.pl' or die $@ || $!;
