# StopPoint.pm
#	Stops a background process at a named point (src/base/stop_point.h), so that a test need not race it.
#
#	my $stop = StopPoint->new($node, 'batch_scored');
#	$node->safe_psql('postgres', $insert);
#	my $pid = $stop->await;			# the worker has scored the row, and not committed
#	$stop->release;
#
# Every process that reaches the point stops there, until it is released.

package StopPoint;

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;

sub new
{
	my ($class, $node, $point) = @_;
	my $self = bless { node => $node, point => $point, offset => -s $node->logfile }, $class;

	$self->{file} = write_file($node->data_dir . "/risk_alert.stop.$point", '');
	return $self;
}

# Wait until a further process has stopped at the point, and return its process id
sub await
{
	my ($self) = @_;
	my $n = $self->{stopped}++;

	return wait_for {
		my $log = slurp_file($self->{node}->logfile, $self->{offset});
		return ($log =~ /\[(\d+)\].*stopped at "$self->{point}"/g)[$n];
	}
	"a process to stop at $self->{point}";
}

sub release
{
	my ($self) = @_;
	unlink($self->{file}) or die "could not remove \"$self->{file}\": $!";
	return;
}

1;
