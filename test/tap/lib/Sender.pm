# Sender.pm
#	Runs "risk-alert-console deliver", and makes the alerts that it is to send.
#
#	prepare_database($node);
#	my $sender = Sender->start(database_section($node) . webhook_section($receiver, 'cases'));
#	pay($node, 3, 'high');
#	$sender->stop;

package Sender;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run;
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Test::More;

our @EXPORT = qw(prepare_database pay database_section webhook_section slack_section email_section run_deliver
  wait_until_delivered);

my $program = $ENV{RISK_ALERT_CONSOLE} // 'console/risk-alert-console';
my $dir;
my $files = 0;

sub missing { return -x $program ? Receiver::missing() : "$program is not built"; }

# prepare_database(node, db): role "sender", and stream "payments" with a rule for each severity
sub prepare_database
{
	my ($node, $db) = @_;
	$node->safe_psql($db // 'postgres', q{
SET client_min_messages = warning;
CREATE EXTENSION IF NOT EXISTS risk_alert;
SELECT 'CREATE ROLE sender LOGIN IN ROLE risk_alert_delivery' WHERE to_regrole('sender') IS NULL \gexec
CREATE TABLE payments (payment_id bigserial PRIMARY KEY, kind text, payee text, created_at timestamptz DEFAULT now());
SELECT risk_alert.watch('payments', event_time => 'created_at', suppress => '0');
SELECT risk_alert.create_rule('payments', 'is_' || s, format('kind = %L', s), points => 60, severity => s,
							  reason => 'paid to {payee}')
  FROM unnest('{low,medium,high,critical}'::text[]) s;});
	return;
}

# pay(node, count, severity, db => name, payee => SQL expression): raises that many alerts
sub pay
{
	my ($node, $count, $severity, %option) = @_;
	my $payee = $option{payee} // q{'Cu5tomer'};

	$node->safe_psql($option{db} // 'postgres',
		"INSERT INTO payments (kind, payee) SELECT '$severity', $payee FROM generate_series(1, $count)");
	drain($node, $option{db});
	return;
}

# Waits until a destination has had that many deliveries in all, and has no more to send
sub wait_until_delivered
{
	my ($node, $destination, $count, $db) = @_;
	return wait_until($node,
		"SELECT delivered, pending FROM risk_alert.stat_deliveries WHERE destination = '$destination'",
		"$count|0", $db);
}

sub database_section
{
	my ($node, $db) = @_;
	$db //= 'postgres';
	return "[database $db]\nconnection = @{[ $node->connstr($db) ]} user=sender\n"
	  . "console_url = https://risk.example.com/\n";
}

# These three take further lines of the section as their last arguments.
sub webhook_section
{
	my ($receiver, $name, @lines) = @_;
	return join("\n", "[webhook $name]", 'url = ' . $receiver->url($name), "secret = $Receiver::secrets[0]",
		@lines, '');
}

sub slack_section
{
	my ($receiver, $name, @lines) = @_;
	return join("\n", "[slack $name]", 'url = ' . $receiver->url($name), @lines, '');
}

sub email_section
{
	my ($receiver, $name, @lines) = @_;
	return join("\n", "[email $name]", 'url = ' . $receiver->smtp_url, 'from = risk@example.com',
		"to = $name\@example.com, lead\@example.com", @lines, '');
}

sub _write_config
{
	my ($text) = @_;
	$dir //= PostgreSQL::Test::Utils::tempdir('sender');
	return write_file("$dir/" . ++$files . '.conf', $text, oct(600));
}

# run_deliver(text of the file, options ...): exit status and all output, with "FILE" for the file's path
sub run_deliver
{
	my ($text, @options) = @_;
	my $path = _write_config($text);
	my $output = '';

	IPC::Run::run([ $program, 'deliver', '--config', $path, @options ], '<', \undef, '>&', \$output);
	return ($? & 127 ? -1 : $? >> 8, $output =~ s/\Q$path\E/FILE/gr);
}

# start(text of the file, wait => 0): a sender that, unless "wait" is 0, has declared all its destinations
sub start
{
	my ($class, $text, %option) = @_;
	my $path = _write_config($text);
	my $threads = (() = $text =~ /^\[database/mg) * (() = $text =~ /^\[(?!database)/mg);
	my $self = bless { log => write_file("$path.log", ''), parent => $$ }, $class;

	$self->{run} = IPC::Run::start([ $program, 'deliver', '--config', $path ], '<', \undef, '>>', $self->{log}, '2>&1');
	wait_for { (() = $self->output =~ /: connected$/mg) >= $threads }
	sub { return 'the sender to connect: ' . $self->output } if $option{wait} // 1;
	return $self;
}

sub output { my ($self) = @_; return slurp_file($self->{log}); }

# Tests that it ends properly at SIGTERM.  A sanitizer's finding makes that fail.
sub stop
{
	my ($self) = @_;
	my $run = delete $self->{run};
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$run->signal('TERM');
	$run->finish;
	return is(($run->full_results)[0], 0, 'the sender ends at SIGTERM') || diag($self->output);
}

# SIGKILL
sub crash
{
	my ($self) = @_;
	my $run = delete $self->{run};

	$run->signal('KILL');
	$run->finish;
	die 'the sender had ended by itself: ' . $self->output if ($run->full_results)[0] != 9;
	return;
}

sub DESTROY
{
	my ($self) = @_;
	local $? = 0;

	$self->crash if $$ == $self->{parent} && $self->{run};
	return;
}

1;
