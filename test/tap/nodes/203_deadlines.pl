# Which deadlines the node's end of a connection gets.  test/network shows that they work.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Spread;
use Test::More;

my ($node) = new_cluster(['node_a'], conf => "listen_addresses = '127.0.0.1'");

sub deadlines
{
	return run($node, q{SELECT * FROM risk_alert.on_node('node_a', $$SELECT concat_ws(' ', current_setting('tcp_keepalives_idle'),
		current_setting('tcp_keepalives_interval'), current_setting('tcp_keepalives_count'), current_setting('tcp_user_timeout'),
		current_setting('client_connection_check_interval'))$$) t (settings text)});
}

run($node, q{ALTER SERVER node_a OPTIONS (SET host '127.0.0.1')});
is(deadlines(), '5 1 5 10000 1s', 'there are deadlines by default');
run($node, q{ALTER SERVER node_a OPTIONS (ADD keepalives_idle '40', ADD tcp_user_timeout '60000')});
is(deadlines(), '40 1 5 60000 1s', "the foreign server's options win");
run($node, 'ALTER DATABASE postgres SET tcp_keepalives_idle = 70; ALTER DATABASE postgres SET client_connection_check_interval = 0');
is(deadlines(), '70 1 5 60000 0', "the node's own settings win over these");
run($node, q{ALTER SERVER node_a OPTIONS (ADD keepalives '0')});
like(deadlines(), qr/^70 \d+ \d+ 0 0$/, 'without keepalives, the node is left alone');

done_testing();
