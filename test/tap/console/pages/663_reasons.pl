# In a browser: each payment's own reason and verdict, fates, the search, and changes in words.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'reasons');

done_testing();
