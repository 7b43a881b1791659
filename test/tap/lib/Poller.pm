# Poller.pm
#	A session that repeats a query, so that polling starts neither a psql nor a backend each time.
#
#	my $poller = Poller->new($node, $db);
#	my ($output, $error) = $poller->ask($query);
#
# The session begins with the first query, and ends with the object.  It also ends after an error, as
# when the server is down or restarts; the next query then connects again.

package Poller;

use strict;
use warnings FATAL => 'all';

use IO::Select;
use IPC::Open3;
use Symbol 'gensym';

my $mark = '-- end of the answer --';

sub new
{
	my ($class, $node, $db) = @_;
	return bless { connstr => $node->connstr($db // 'postgres'), owner => $$ }, $class;
}

# Return the query's output, and its errors and notices
sub ask
{
	my ($self, $query) = @_;
	local $SIG{PIPE} = 'IGNORE';

	$self->{pid} //= open3($self->{in} = gensym, $self->{out} = gensym, $self->{err} = gensym,
		'psql', '-XAt', '-v', 'ON_ERROR_STOP=1', '-d', $self->{connstr});
	$self->{asking} = 1;
	print { $self->{in} } "$query\n;\n\\echo '$mark'\n\\warn '$mark'\n";

	my %text = map { $self->{$_} => '' } qw(out err);
	my $pending = IO::Select->new(@$self{qw(out err)});
	my $ended = 0;
	while ($pending->count > 0)
	{
		foreach my $pipe ($pending->can_read)
		{
			my $length = sysread($pipe, $text{$pipe}, 65536, length $text{$pipe});
			$ended = 1 if !$length;
			$pending->remove($pipe) if !$length || $text{$pipe} =~ s/\Q$mark\E\n\z//;
		}
	}
	$self->{asking} = 0;
	my @answer = map { $text{ $self->{$_} } =~ s/\n\z//r } qw(out err);
	$answer[1] ||= 'psql has ended' if $ended;
	$self->_disconnect if $answer[1] ne '';
	return @answer;
}

sub _disconnect
{
	my ($self) = @_;
	my $pid = delete $self->{pid} // return;
	local ($?, $!);
	local $SIG{PIPE} = 'IGNORE';

	# if the test has died during a query, psql would wait for its end
	close $self->{$_} foreach qw(in out err);
	kill('TERM', $pid) if $self->{asking};
	waitpid($pid, 0);
	return;
}

sub DESTROY
{
	my ($self) = @_;
	$self->_disconnect if $self->{owner} == $$;
	return;
}

1;
