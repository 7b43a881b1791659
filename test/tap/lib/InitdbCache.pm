# InitdbCache.pm
#	Initializes a test server from a copy of an earlier initdb's result, with the extension if it is
#	wanted.  Each of the two saves about a second of CPU time for each server.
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

# init(node, extension, parameters): like $node->init(parameters); with "extension", database postgres has
# risk_alert.  Templates are kept in the folder that RISK_ALERT_TEMPLATES names.
sub init
{
	my ($node, $extension, @parameters) = @_;

	no warnings 'redefine';    ## no critic (ProhibitNoWarnings)
	local *PostgreSQL::Test::Utils::system_or_bail = sub {
		return $run->(@_) if $_[0] ne 'initdb';
		my $template = _initdb_template($node->data_dir, @_);
		return $run->('cp', '-a', $extension ? _with_extension($template) : $template, $node->data_dir);
	};
	return $node->init(@parameters);
}

sub _initdb_template
{
	my ($data_dir, @initdb) = @_;
	my $folder = $ENV{RISK_ALERT_TEMPLATES} // PostgreSQL::Test::Utils::tempdir;
	# PATH decides which version of PostgreSQL this is
	my $name = md5_hex(join("\n", $servers++, $ENV{PATH}, grep { $_ ne $data_dir } @initdb));

	return _make_once("$folder/$name", sub {
		my ($new) = @_;
		$run->(map { $_ eq $data_dir ? $new : $_ } @initdb);
		ControlFile::set_nonce($new, md5_hex($servers) . md5_hex($ENV{RISK_ALERT_SEED} || 1));
	});
}

# No worker runs, so the template has only what the script has made.  Single-user mode would not do: it
# gives the objects the low OIDs of built-in ones.
sub _with_extension
{
	my ($template) = @_;

	return _make_once("$template.extension", sub {
		my ($new) = @_;
		my $sockets = PostgreSQL::Test::Utils::tempdir_short;
		my $options = "-F -h '' -k $sockets -p 5432 -c shared_preload_libraries=risk_alert -c max_worker_processes=0";

		$run->('cp', '-a', $template, $new);
		$run->('pg_ctl', '-D', $new, '-l', "$sockets/log", '-o', $options, 'start');
		$run->(qw(psql -X -p 5432 -h), $sockets, '-d', 'postgres', '-c', 'CREATE EXTENSION risk_alert');
		$run->('pg_ctl', '-D', $new, 'stop');
	});
}

# Return the folder, after calling the function to make it if no other test has done so
sub _make_once
{
	my ($folder, $make) = @_;

	open(my $lock, '>', "$folder.lock") or die "could not create \"$folder.lock\": $!";
	flock($lock, LOCK_EX) or die "could not lock \"$folder.lock\": $!";
	if (!-d $folder)
	{
		$make->("$folder.$$");
		rename("$folder.$$", $folder) or die "could not rename \"$folder.$$\": $!";
	}
	close $lock;
	return $folder;
}

1;
