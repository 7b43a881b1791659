# In a browser: with single sign-on, the console opens without a login, and follows the proxy's user.

use strict;
use warnings FATAL => 'all';

use Browser;
use Console;
use Test::More;

my $node = browser_node();

local $ENV{PROXY_SECRET} = proxy_secret();
run_in_browser($node, 'sign-on', sign_on_options($node, qw(ann bob)), '--trusted-proxy', '127.0.0.1');

done_testing();
