# In a browser: waiting payments, a customer who calls, and the figures for the boss.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'parties');

done_testing();
