# In a browser: from a false alert to a tested and approved rule, with the figures that plain SQL gives.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'workbench');

done_testing();
