# In a browser: from an empty database to an exported case, without psql.

use strict;
use warnings FATAL => 'all';

use Browser;
use Test::More;

run_in_browser(browser_node(undef, empty => 1), 'first-hour');

done_testing();
