# Whatever happens to a stream, a payment that was denied before is still denied, or its rule is
# unknown: on_failure then applies, the payment is counted and marked, and the view protection says
# why.  The disturbances are listed in test/tap/fixtures/disturbances.txt.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;
use Time::HiRes ();

# The decision of each option on_failure, which is also the name of a schema and of its stream
my %on_failure = (open => 'approve', review => 'review', closed => 'deny');
my @modes = sort keys %on_failure;

# A harmless payment, and how each rule's payment differs from it.  Card 2 has spent 900 already.
my %harmless = (card => 1, amount => 10, merchant => 1, country => "'DE'", risk => 0, at => 'now()',
	payload => q{'{"amount": "10"}'});
my %denied = (
	large => { amount => 9999 },
	limit => { card => 2, payload => q{'{"amount": "200"}'} },
	merchant => { merchant => 2 },
	function => { country => "'XX'" },
	listed => { card => 666 },
	model => { risk => 100 });

my $node = new_node('disturbances', conf => 'risk_alert.protection_delay = 5s');

sub ask { my ($query) = @_; return $node->safe_psql('postgres', "SET client_min_messages = error; $query"); }

# Repeat statements for the three schemas
sub for_each_mode
{
	my (@statements) = @_;
	my $sql = join(";\n", @statements);

	return join '', map { "SET search_path = $_; " . ($sql =~ s/STREAM/$_/gr) . ";\n" } @modes;
}

sub read_disturbances
{
	my $text = slurp_file('test/tap/fixtures/disturbances.txt') =~ s/^#.*\n//mgr;
	my @disturbances;

	for my $paragraph (grep { /\S/ } split /\n\n+/, $text)
	{
		my ($name, @lines) = grep { /\S/ } split /\n/, $paragraph;
		my %keys = map { $_ => [] } qw(each once hold process undo timeout send only unknown unseen cause);

		for my $line (@lines)
		{
			my ($key, $value) = split /: /, $line, 2;

			push @{ $keys{$key} // die "unknown key in: $line" }, $value;
		}
		push @disturbances, { name => $name, %keys };
	}
	return @disturbances;
}

sub set_up
{
	my ($timeout) = @_;

	return ask(q{
BEGIN;
CREATE ROLE app IN ROLE risk_alert_admin;
CREATE ROLE leaver IN ROLE risk_alert_admin;
CREATE ROLE author IN ROLE risk_alert_admin;
SELECT risk_alert.create_list('stolen');
SELECT risk_alert.list_add('stolen', '666');
} . for_each_mode(q{
CREATE SCHEMA STREAM AUTHORIZATION app;
SET ROLE app;
CREATE TABLE payments (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, amount int, merchant int,
                       country text, risk float8, payload jsonb, at timestamptz DEFAULT now(), decision text, skipped text);
CREATE INDEX ON payments (card, at);
INSERT INTO payments (card, payload) VALUES (2, '{"amount": "900"}');
CREATE TABLE merchants (id int PRIMARY KEY, blocked bool);
INSERT INTO merchants VALUES (1, false), (2, true);
CREATE TABLE embargoes AS SELECT 'XX' AS country;
CREATE FUNCTION is_embargoed(c text) RETURNS bool STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN c IN (SELECT country FROM STREAM.embargoes); END';
GRANT USAGE ON SCHEMA STREAM TO leaver, author;
GRANT SELECT, TRIGGER ON payments, merchants, embargoes TO leaver, author;
SET ROLE author;
SELECT risk_alert.watch('payments', 'at', name => 'STREAM');
SELECT risk_alert.create_rule('STREAM', 'function', 'is_embargoed(country)', decision => 'deny');
SET ROLE leaver;
SELECT risk_alert.create_reference('STREAM', 'm', 'merchants', 'm.id = event.merchant');
SELECT risk_alert.create_feature('STREAM', 'spent', entity => 'card', within => '1 day',
                                 aggregate => $$sum((payload ->> 'amount')::numeric)$$);
SELECT risk_alert.load_model('STREAM', 'model', '{"features": ["risk"], "coef": {"risk": 1}, "intercept": -50}',
                             points => 100);
SELECT risk_alert.create_rule('STREAM', 'large', 'amount > 9000', points => 100);
SELECT risk_alert.create_rule('STREAM', 'limit', 'spent > 1000', points => 100);
SELECT risk_alert.create_rule('STREAM', 'merchant', 'm.blocked', decision => 'deny');
SELECT risk_alert.create_rule('STREAM', 'listed', $$in_list('stolen', card)$$, points => 100);
RESET ROLE}, "SELECT risk_alert.add_screen('STREAM', decision_column => 'decision', skipped_column => 'skipped',"
	  . " on_failure => 'STREAM', timeout => $timeout)") . 'COMMIT; SELECT risk_alert.drain()');
}

sub tear_down
{
	return ask(q{
BEGIN;
SELECT risk_alert.unwatch(stream, force => true) FROM risk_alert.streams;
DROP SCHEMA open, review, closed CASCADE;
SELECT risk_alert.drop_list(list) FROM risk_alert.lists;
DROP ROLE IF EXISTS app, leaver, author;
COMMIT});
}

# Try payments in all schemas and roll them back.  Returns "decision|skipped|failures counted" by schema and payment.
sub pay
{
	my ($session, $payments, $sent) = @_;
	my $failed = q{(SELECT COALESCE(sum(failed), 0) FROM risk_alert.stat_screen WHERE stream = 'STREAM')};
	my %results;

	for my $payment (@$payments)
	{
		my %row = (%harmless, %{ $denied{$payment} // {} }, %$sent);
		my @columns = sort keys %row;
		my $lines = $session->query_safe(for_each_mode(
				"SELECT $failed AS before \\gset\nBEGIN",
				'INSERT INTO payments (' . join(', ', @columns) . ') VALUES (' . join(', ', @row{@columns}) . ')'
				  . " RETURNING 'STREAM', decision, skipped, $failed - :before",
				'ROLLBACK'));

		for my $line (split /\n/, $lines)
		{
			my ($mode, $result) = split /\|/, $line, 2;

			$results{$mode}{$payment} = $result;
		}
	}
	return \%results;
}

sub connect_payer
{
	my $session = session($node);

	$session->query_safe("SET client_min_messages = error; SET application_name = 'payer'");
	return $session;
}

# Disturb a process.  Returns the ID of one that must be continued afterwards.
sub disturb_process
{
	my ($what) = @_;

	return stop_worker($node) if $what eq 'stop worker';
	if ($what eq 'kill worker')
	{
		my $worker = worker_pid($node);

		ask("SELECT pg_terminate_backend($worker)");
		wait_for_worker($node, 'postgres', $worker);
		return;
	}
	$node->stop($what eq 'crash' ? 'immediate' : 'fast');
	$node->start;
	return;
}

# Repeat a query until it gives the expected answer, or was sent after the deadline.  Returns the last answer.  The
# view compares times itself, so a busy machine can delay the answer but cannot make it wrong.
sub ask_until
{
	my ($query, $expected, $deadline) = @_;
	my $answer;

	wait_for {
		my $is_last = Time::HiRes::time() > $deadline;

		$answer = ask($query);
		$answer eq $expected || $is_last;
	}
	'the deadline';
	return $answer;
}

# What pay() must return for a payment
sub expected
{
	my ($disturbance, $mode, $payment) = @_;

	return qr/^(approve)?\|\|0$/ if grep { /\b$payment\b/ } @{ $disturbance->{unseen} };
	return qr/^$on_failure{$mode}\|.*\b$payment\b.*\|1$/ if grep { /\b$payment\b/ } @{ $disturbance->{unknown} };
	return @{ $disturbance->{unknown} } ? qr/^deny\|/ : qr/^deny\|\|0$/;
}

sub try_disturbance
{
	my ($disturbance) = @_;
	my @payments = @{ $disturbance->{only} } ? split(' ', $disturbance->{only}[0]) : sort keys %denied;
	my %sent = map { split / = /, $_, 2 } @{ $disturbance->{send} };
	my ($holder, @stopped, @wrong);

	set_up(@{ $disturbance->{timeout} } ? "'$disturbance->{timeout}[0]'" : 'NULL');
	my $payer = connect_payer();
	pay($payer, ['large'], {});    # the session has loaded the rules

	ask(for_each_mode(@{ $disturbance->{each} })) if @{ $disturbance->{each} };
	ask($_) for @{ $disturbance->{once} };
	if (@{ $disturbance->{hold} })
	{
		$holder = session($node);
		$holder->query_safe('BEGIN; ' . for_each_mode(@{ $disturbance->{hold} }));
	}
	for my $what (@{ $disturbance->{process} })
	{
		$payer->quit;
		push @stopped, disturb_process($what);
		$payer = connect_payer();
	}

	my $deadline = Time::HiRes::time() + 10;
	my $results = pay($payer, \@payments, \%sent);
	for my $mode (@modes)
	{
		push @wrong, map { "$mode, $_: $results->{$mode}{$_}" }
		  grep { $results->{$mode}{$_} !~ expected($disturbance, $mode, $_) } @payments;
	}
	is(join('; ', @wrong), '', "$disturbance->{name}: payments are denied, or on_failure applies visibly");

	# a single failure is no cause
	pay($payer, \@payments, \%sent);

	# only a worker's silence takes time to notice; all else must show at once
	my ($cause) = @{ $disturbance->{cause} };
	my $said = q{SELECT count(DISTINCT stream) FROM risk_alert.protection_causes JOIN risk_alert.protection p USING (stream)
                  WHERE p.state <> 'protecting' AND protection_causes.cause ~ $$} . ($cause // '') . '$$';
	wait_until($node, $said, 0) if @{ $disturbance->{process} } && !defined $cause;
	is(@stopped ? ask_until($said, scalar @modes, $deadline) : ask($said), defined $cause ? scalar @modes : 0,
		defined $cause ? '  protection says why within 10 seconds' : '  all streams are protected')
	  or diag(ask('SELECT stream, cause FROM risk_alert.protection_causes'));

	kill('CONT', @stopped);
	$_->quit for grep { defined } $holder, $payer;
	ask($_) for @{ $disturbance->{undo} };
	return tear_down();
}

my @disturbances = read_disturbances();

cmp_ok(scalar @disturbances, '>=', 25, 'the list of disturbances has been read');

set_up('NULL');
my $payer = connect_payer();
my $before = pay($payer, [ 'harmless', keys %denied ], {});
is_deeply($before, { map { $_ => { harmless => 'approve||0', map { $_ => 'deny||0' } keys %denied } } @modes },
	'undisturbed, each rule denies its payment, and a harmless one is approved');
$payer->quit;
tear_down();

try_disturbance($_) for @disturbances;

done_testing();
