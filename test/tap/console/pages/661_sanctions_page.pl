# In a browser: the page of sanctions, and clearing the many hits of a common name.

use strict;
use warnings FATAL => 'all';

use Browser;
use Console;
use Test::More;

my $node = browser_node(undef, empty => 1);

create_login($node, 'adam', 'risk_alert_admin');
run_in_browser($node, 'sanctions');

done_testing();
