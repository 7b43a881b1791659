# In a browser: an analyst works the queue by keyboard, and a colleague sees it without reloading.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'queue');

done_testing();
