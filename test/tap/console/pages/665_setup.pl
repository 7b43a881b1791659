# In a browser: from a bare table in cents to a refused payout, and from nothing to a gate.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'setup');

done_testing();
