# In a browser: the console does only what the analyst has meant, and shows values as they are.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'intent');

done_testing();
