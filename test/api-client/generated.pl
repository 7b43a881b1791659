# The OpenAPI description passes a validator, and a client that is generated from it pays, retries and resolves.
# "test/run api-client" installs the tools and runs this.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use File::Copy;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $tools = $ENV{RISK_ALERT_API_TOOLS} // 'test/api-client/node_modules/.bin';
my $dir = PostgreSQL::Test::Utils::tempdir;
my $node = api_node('generated');

$node->safe_psql('postgres', q{
CREATE DOMAIN price AS numeric(12, 2);
CREATE TABLE "odd table" (id uuid PRIMARY KEY, at date, "a ""b""" price, tags text[], ip inet, x float8, "ü" smallint);
SELECT risk_alert.watch('"odd table"', 'at', name => 'odd {name}/ü');
GRANT ALL ON "odd table" TO shop;
CREATE ROLE both_jobs IN ROLE shop, desk});
my $api = start_api($node);
my $key = new_key($node, 'both_jobs');

write_file("$dir/openapi.json", with_key($api, $key)->get('/v1/openapi.json')->{content});
command_like([ "$tools/validate-api", "$dir/openapi.json" ], qr/"valid": true/, 'the description is valid OpenAPI');
command_ok([ "$tools/swagger-typescript-api", 'generate', '--path', "$dir/openapi.json", '--output', $dir ],
	'a client is generated');
copy('test/api-client/pay.ts', $dir) or die "could not copy pay.ts: $!";
command_ok([ "$tools/tsc", qw(--strict --target es2022 --module commonjs --skipLibCheck), "$dir/pay.ts" ],
	'  whose types fit the program');
is((run_command([ 'node', "$dir/pay.js", $api->url, $key ]))[0],
	"review 600.10 at once false\nreview 600.10 at once true\n409 23505\ntrue\ntrue", '  which pays, retries and resolves');
is($node->safe_psql('postgres', 'SELECT card, amount, chargeback, outcome FROM payments, risk_alert.alerts'),
	'9007199254740993|600.10|t|true_positive', '  one payment');

$api->stop;
$node->stop;
done_testing();
