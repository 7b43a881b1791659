# In a browser: from an alert to a reported and exported case, and the audit log.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(), 'cases');

done_testing();
