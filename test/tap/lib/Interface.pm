# Interface.pm
#	Compares the public interface of today's extension with that of a released version.
#
#	my @problems = incompatibilities($released, $today);
#
# Both are the output of test/tap/fixtures/interface.sql.  Only the additions that sql/README.md
# lists under "What must stay compatible" are allowed.

package Interface;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use JSON::PP;
use List::Util 'any';

our @EXPORT = qw(incompatibilities);

my $json = JSON::PP->new->canonical->allow_nonref;
my %compare = (function => \&_compare_function, view => \&_compare_view, setting => \&_compare_setting);

# One line for each released object that has no compatible successor
sub incompatibilities
{
	my ($released, $today) = @_;
	my (%successors, @problems);

	push @{ $successors{"$_->{kind} $_->{name}"} }, $_ foreach _parse($today);
	foreach my $old (_parse($released))
	{
		my $object = "$old->{kind} $old->{name}";
		my @differences = map { join(', ', $compare{ $old->{kind} }->($old, $_)) } @{ $successors{$object} // [] };
		my $compatible = grep { $_ eq '' } @differences;

		push @problems, "$object: " . (join('; or ', @differences) || 'is gone') if $compatible == 0;
		# the server could not choose between them
		push @problems, "$object: calls are ambiguous" if $compatible > 1;
	}
	return @problems;
}

sub _parse
{
	my ($list) = @_;
	return map { $json->decode($_) } split(/\n/, $list);
}

sub _compare_function
{
	my ($old, $new) = @_;
	my @added = @{ $new->{arguments} }[ @{ $old->{arguments} } .. $#{ $new->{arguments} } ];

	# An argument may get a default
	my @kept = map { +{%$_} } @{ $new->{arguments} };
	delete $kept[$_]{default} foreach grep { $_ < @kept && !defined $old->{arguments}[$_]{default} } 0 .. $#{ $old->{arguments} };

	return (
		_compare_lists('argument', $old->{arguments}, \@kept),
		(map { "new argument @{[ $_->{name} // $_->{type} ]} has no default" } grep { !defined $_->{default} } @added),
		_compare_values('result', $old->{returns}, $new->{returns}),
		_compare_lists('result column', $old->{columns}, $new->{columns}));
}

sub _compare_view
{
	my ($old, $new) = @_;
	return _compare_lists('column', $old->{columns}, $new->{columns});
}

sub _compare_setting
{
	my ($old, $new) = @_;
	my @differences = map { _compare_values($_, $old->{$_}, $new->{$_}) } qw(type unit context default);

	return @differences if $old->{type} ne $new->{type};
	push @differences, "minimum was $old->{min}, is $new->{min}" if defined $old->{min} && $new->{min} > $old->{min};
	push @differences, "maximum was $old->{max}, is $new->{max}" if defined $old->{max} && $new->{max} < $old->{max};
	foreach my $value (@{ $old->{values} // [] })
	{
		push @differences, "value $value is gone" if !any { $_ eq $value } @{ $new->{values} };
	}
	return @differences;
}

# The new list must begin with the old one
sub _compare_lists
{
	my ($what, $old, $new) = @_;
	return map { _compare_values("$what " . ($_ + 1), $old->[$_], $new->[$_]) } 0 .. $#$old;
}

sub _compare_values
{
	my ($what, @values) = @_;
	my ($old, $new) = map { $json->encode($_) } @values;
	return $old eq $new ? () : "$what was $old, is $new";
}

1;
