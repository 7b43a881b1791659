# Receiver.pm
#	Receivers of webhooks, Slack messages and e-mail on the loopback address; Receiver.cjs has the servers.
#
#	my $receiver = Receiver->start;
#	$receiver->url('cases');						# any name is a receiver; e-mail goes to NAME@example.com
#	$receiver->behave('cases', [ 200, 500, 'hang', 'drop' ]);
#	my @messages = $receiver->wait_for_messages('cases', 3);
#
# The npm package standardwebhooks checks each request with both @Receiver::secrets.  "verified" is "10" if only the
# first one fits.

package Receiver;

use strict;
use warnings FATAL => 'all';

use Encode qw(decode);
use File::Spec;
use IPC::Run;
use JSON::PP;
use MIME::Base64;
use PostgreSQL::Test::Utils;
use RiskAlert;

our @secrets = map { 'whsec_' . encode_base64($_, '') } ('a key for tests only, 32 bytes..', "\0\xff" x 12);

my $node_path = join(':', File::Spec->rel2abs('console/web/node_modules'), $ENV{NODE_PATH} // ());

sub missing
{
	return 'node is not installed' if !grep { -x "$_/node" } split(/:/, $ENV{PATH});
	return 'standardwebhooks is not installed; run "npm ci" in console/web'
	  if !grep { -d "$_/standardwebhooks" } split(/:/, $node_path);
	return '';
}

# start(pem => file): with a key and certificate, there are also servers for HTTPS and STARTTLS.  They end when the
# object does.
sub start
{
	my ($class, %option) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir('receiver');
	local $ENV{NODE_PATH} = $node_path;

	write_file("$dir/options", encode_json({ secrets => \@secrets, %option }));
	my $pid = open(my $input, '|-', 'node', 'test/tap/lib/Receiver.cjs', $dir)	## no critic (RequireBriefOpen)
	  or die "could not start node: $!";
	wait_for { -e "$dir/ports" } 'the receiver to listen';
	return bless { dir => $dir, input => $input, pid => $pid, parent => $$,
		ports => decode_json(slurp_file("$dir/ports")) }, $class;
}

sub url
{
	my ($self, $name, $scheme) = @_;
	$scheme //= 'http';
	return "$scheme://127.0.0.1:$self->{ports}{$scheme}/$name/t0ken-in-path";
}

sub smtp_url
{
	my ($self, $server) = @_;
	return 'smtp://127.0.0.1:' . $self->{ports}{ $server // 'smtp' };
}

# behave(name, answers, header => value ...): how that receiver answers from now on
sub behave
{
	my ($self, $name, $answers, %headers) = @_;
	my $path = "$self->{dir}/$name.behavior";

	write_file("$path.new", encode_json({ answers => $answers, headers => \%headers }));
	rename("$path.new", $path) or die "could not rename \"$path.new\": $!";
	return;
}

sub _lines
{
	my ($self, $name) = @_;
	my $path = "$self->{dir}/$name.log";
	return -e $path ? slurp_file($path) =~ /^(.*)\n/mg : ();
}

sub count
{
	my ($self, $name) = @_;
	my @lines = $self->_lines($name);
	return scalar @lines;
}

# All that the receiver has got, accepted or not.  A request has answer, headers, verified, body and json.  An e-mail
# has answer, greeting, from, to, login, encrypted, data, and decoded from that: headers and text.
sub messages
{
	my ($self, $name) = @_;
	return map { _decode(decode_json($_)) } $self->_lines($name);
}

sub wait_for_messages
{
	my ($self, $name, $count) = @_;
	wait_for { $self->count($name) >= $count } "$count messages to $name";
	return $self->messages($name);
}

sub _decode
{
	my ($message) = @_;

	return { %$message, json => JSON::PP->new->decode($message->{body}) } if defined $message->{body};

	my ($head, $body) = split(/\r\n\r\n/, $message->{data}, 2);
	my %headers = map { /^([\w-]+): (.*)$/s ? (lc $1, decode('MIME-Header', "$2")) : die "not a header: $_" }
	  split(/\r\n/, $head =~ s/\r\n / /gr);
	my ($boundary) = $headers{'content-type'} =~ m{^multipart/mixed; boundary=(\S+)$} or die 'not multipart';
	my $part = "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n";

	($body) = $body =~ /^--\Q$boundary\E\r\n\Q$part\E([^-]*)--\Q$boundary\E--\s*\z/ or die "not one text: $message->{data}";
	return { %$message, headers => \%headers, text => decode('UTF-8', decode_base64($body), Encode::FB_CROAK) };
}

sub DESTROY
{
	my ($self) = @_;
	local $? = 0;

	return if $$ != $self->{parent};
	kill('KILL', $self->{pid});
	close $self->{input};
	return;
}

1;
