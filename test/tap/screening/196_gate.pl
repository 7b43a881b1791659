# The Python example of doc/gate.md charges only what the gate approves, and each charge has its row.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;

# Debian's, whatever other one comes first in PATH
my $python = '/usr/bin/python3';
plan skip_all => 'python3-psycopg is not installed' if system($python, '-c', 'import psycopg');

my %blocks;
push @{ $blocks{ $_->{kind} } }, $_->{text} foreach readme_blocks('doc/gate.md');

my $node = new_node('gate');
$node->safe_psql('postgres', "CREATE EXTENSION IF NOT EXISTS risk_alert; $blocks{sql}[0]");

# The page's timeouts are too short for a busy machine
my $program = ($blocks{python}[0] =~ s/timeout=\d/timeout=60/gr) . <<'END';

import sys
gate, charges = connect(sys.argv[1]), {}

def provider(payment, idempotency_key):
    charges[idempotency_key] = payment["amount"]

def declining(payment, idempotency_key):
    raise Declined

def crashing(payment, idempotency_key):
    provider(payment, idempotency_key)
    raise TimeoutError

for key, amount, charge in [("a", 500, declining), ("a", 500, provider), ("b", 400, crashing), ("b", 400, provider),
                            ("c", 600, provider), ("d", 1, provider)]:
    try:
        print(pay(gate, key, {"amount": amount, "currency": "EUR", "email": "ann@example.org", "card": "fp"}, charge), end=" ")
    except TimeoutError:
        print("unknown", end=" ")
print(charges)
END

is(join('', run_command([ $python, '-c', $program, $node->connstr('postgres') . ' user=shop' ])),
	"declined cancelled unknown paid pending limit {'b': 400}", 'a decline frees room, a retry charges once, and the rules hold');
is($node->safe_psql('postgres', q{SELECT key, amount FROM checkout WHERE state = 'spent'}), 'b|400', 'the charge has its row');

$node->stop;
done_testing();
