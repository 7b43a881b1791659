# In a browser: pages tell the present truth, and no key surprises the analyst.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'desk');

done_testing();
