# In a browser: from a waiting payment through the picture of its ring to a case, and what refuses payments.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'reviews');

done_testing();
