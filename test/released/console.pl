#!/usr/bin/perl
#
# console.pl
#	  Lists what scripts and applications can rely on in risk-alert-console, beyond its OpenAPI description.
#
# Usage: test/released/console.pl FOLDER		(the console's source)
#
#	command NAME
#	option COMMAND --NAME [VALUE]
#	request COMMAND METHOD PATH [PARAMETER]		a line for the request, and one for each named parameter
#	refusal STATUS SQLSTATE						an error that the API server raises itself
#	sqlstate PREFIX* STATUS						the status for an error of PostgreSQL; the first match counts
#
# It reads the tables in the source, so nothing has to be built.  The requests of the console's pages
# are private, except for the health check.

use strict;
use warnings FATAL => 'all';

my $folder = shift // die "usage: $0 FOLDER\n";

foreach my $command (find(source('main.c'), qr/strcmp\(command, "([\w-]+)"\)/))
{
	print "command $command->[0]\n";
}

my %options = (
	api => [ 'serve/options.c', 'api_options' ],
	serve => [ 'serve/options.c', 'console_options' ],
	map { $_ => [ "$_/$_.c", 'options' ] } qw(deliver follow sanctions));
foreach my $command (sort keys %options)
{
	foreach my $option (find(array(@{ $options{$command} }), qr/\{"([\w-]+)", (\w+)_argument/))
	{
		print "option $command --$option->[0]", $option->[1] eq 'required' ? " VALUE\n" : "\n";
	}
}

my %parameters = map { $_->[0] => [ split(/, /, $_->[1]) ] }
  find(source('api/routes.sql') . source('api/openapi.sql'), qr/^-- route: \w+ (\w+)\((.*)\)$/m);
foreach my $endpoint (find(array('api/endpoint.c', 'endpoints'), qr/\{"(\w+)", "([^"]+)", "(\w+)"/))
{
	my ($method, $path, $route) = @$endpoint;
	my @named = @{ $parameters{$route} };

	# the first ones come from the path, and "body" stands for events
	splice(@named, 0, $path =~ tr/*//);
	print "request api $method $path$_\n" foreach '', map { " $_" } grep { $_ ne 'body' } @named;
}
print "request serve GET $_->[0]\n" foreach find(source('serve/http.c'), qr/^#define HEALTH "(.*)"$/m);

my %refusals = map { ("@$_" => 1) }
  find(join('', map { source("api/$_.c") } qw(api endpoint pool problem webhook)), qr/\bRefusal \w+ = \{(\d+), "(\w+)"/);
print "refusal $_\n" foreach sort keys %refusals;
print "sqlstate $_->[0]* $_->[1]\n" foreach find(array('api/problem.c', 'statuses'), qr/\{"(\w*)", (\d+)\}/);

sub source
{
	my ($file) = @_;

	open(my $in, '<', "$folder/$file") or die "could not read $folder/$file: $!\n";
	local $/ = undef;
	return scalar(<$in>);
}

# The initializer of an array in a C file
sub array
{
	my ($file, $name) = @_;
	return (find(source($file), qr/\b$name\[\] =\s*\{(.*?)\};/s))[0][0];
}

# The groups of each match.  If there is none, the source has changed in a way that this script does not know.
sub find
{
	my ($text, $pattern) = @_;
	my @matches;

	push @matches, [ @{^CAPTURE} ] while $text =~ /$pattern/g;
	die "nothing matches $pattern\n" if !@matches;
	return @matches;
}
