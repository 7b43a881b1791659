# InitdbCache.pm
#	Initializes a test server from a copy of an earlier initdb's result, which saves about a second
#	of CPU time for each server.
#
# The extension tells nodes apart by their system identifiers, so the servers of one test must not
# share a template: the n-th server of every test is a copy of the n-th template.
#
# A template's hash seeds depend on n and RISK_ALERT_SEED alone, so they are the same in every run.

package InitdbCache;

use strict;
use warnings FATAL => 'all';

use ControlFile ();
use Digest::MD5 'md5_hex';
use Fcntl ':flock';
use PostgreSQL::Test::Utils ();

my $run = \&PostgreSQL::Test::Utils::system_or_bail;
my $servers = 0;

# init(node, parameters): like $node->init(parameters).  Templates are kept in the folder that
# RISK_ALERT_TEMPLATES names; without that variable, initdb runs for each server.
sub init
{
	my ($node, @parameters) = @_;

	no warnings 'redefine';    ## no critic (ProhibitNoWarnings)
	local *PostgreSQL::Test::Utils::system_or_bail = sub {
		return $_[0] eq 'initdb' && $ENV{RISK_ALERT_TEMPLATES} ? _copy_template($node->data_dir, @_) : $run->(@_);
	};
	return $node->init(@parameters);
}

sub _copy_template
{
	my ($data_dir, @initdb) = @_;
	# PATH decides which version of PostgreSQL this is
	my $template = "$ENV{RISK_ALERT_TEMPLATES}/"
	  . md5_hex(join("\n", $servers++, $ENV{PATH}, grep { $_ ne $data_dir } @initdb));

	open(my $lock, '>', "$template.lock") or die "could not create \"$template.lock\": $!";
	flock($lock, LOCK_EX) or die "could not lock \"$template.lock\": $!";
	if (!-d $template)
	{
		$run->(map { $_ eq $data_dir ? "$template.$$" : $_ } @initdb);
		ControlFile::set_nonce("$template.$$", md5_hex($servers) . md5_hex($ENV{RISK_ALERT_SEED} || 1));
		rename("$template.$$", $template) or die "could not rename \"$template.$$\": $!";
	}
	close $lock;
	return $run->('cp', '-a', $template, $data_dir);
}

1;
