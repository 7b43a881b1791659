# A payout does not wait for a locked table that has one of its parties, and keeps its approval.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('party', conf => 'autovacuum = off');

$node->safe_psql('postgres', q{SET client_min_messages = error;
CREATE TABLE journals (id int PRIMARY KEY, currency text);
CREATE TABLE wires (id int PRIMARY KEY, payee int, journal int, amount numeric, status text, decision text,
	at timestamptz DEFAULT now());
CREATE INDEX ON journals (currency);
CREATE INDEX ON wires (journal, at);
INSERT INTO journals VALUES (1, 'USD');
SELECT risk_alert.watch('wires', 'at', entity => 'payee', amount => 'amount');
SELECT risk_alert.set_lifecycle('wires', paid => $$status = 'paid'$$);
SELECT risk_alert.create_reference('wires', 'j', 'journals', 'j.id = event.journal');
SELECT risk_alert.create_limit('wires', 'daily', 'payee, j.currency', 'amount', '1 day', 10000);
SELECT risk_alert.create_rule('wires', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.alter_screen('wires', decision_column => 'decision', timeout => '1 s');
INSERT INTO wires VALUES (1, 7, 1, 900, 'open'), (2, 7, 1, 100, 'open');});
$node->safe_psql('postgres', q{SELECT risk_alert.drain(); SELECT risk_alert.approve_event('wires', '1')});

# Returns the decision of the paid row, or the SQLSTATE
sub pay
{
	my ($id) = @_;
	my (undef, $decision, $error) = $node->psql('postgres', "\\set VERBOSITY sqlstate
		SET statement_timeout = '100s'; UPDATE wires SET status = 'paid' WHERE id = $id RETURNING decision");

	return $error =~ /ERROR:\s+(\w+)/ ? $1 : $decision;
}

# A session that has loaded the rules compares the party.  A new one fails earlier, at the limit.
my $loaded = session($node);
answer($loaded, q{INSERT INTO wires VALUES (3, 8, 1, 100, 'open')});

my $migration = session($node);
answer($migration, 'BEGIN; LOCK TABLE journals');
like(answer($loaded, q{SET statement_timeout = '100s'; UPDATE wires SET status = 'paid' WHERE id = 1}),
	qr/RA001.*party j\.currency could not be read/s, 'an approved payment is refused while its party cannot be read');
is(pay(1), 'RA001', '  also in a new session');
is(pay(2), 'RA001', '  and so is one without a review, by its limit');
answer($migration, 'COMMIT');
is(pay(1) . ' ' . pay(2), 'approve approve', 'afterwards both pass, without a new review');

$node->stop;
done_testing();
