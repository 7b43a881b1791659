# In a browser: events and their decisions, the queue's filters, acting on all matches, exports and snoozes.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'events');

done_testing();
