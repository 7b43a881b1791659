# In a browser: every screen keeps hostile values as text, is accessible, and shows each role what it may do.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'screens');

done_testing();
