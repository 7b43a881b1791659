# In a browser: the forms for a stream's objects and the rule builder, while approval is required.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'settings');

done_testing();
