# HttpInterface.pm
#	Compares the HTTP API and the command line of today's risk-alert-console with those of a released version.
#
#	my @problems = openapi_incompatibilities($released, $today);	# decoded output of fixtures/openapi.sql
#	my @problems = console_incompatibilities($released, $today);	# output of test/released/console.pl
#	my @problems = reply_incompatibilities($released, 'health', { status => 'ok' });
#
# A request that was valid must remain so, and a reply must have all that it had.  Names of operations and
# schemas stay too, since generated clients are made of them.

package HttpInterface;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use JSON::PP;
use List::Util qw(any first uniq);

our @EXPORT = qw(openapi_incompatibilities console_incompatibilities reply_incompatibilities operations);

my $json = JSON::PP->new->canonical->allow_nonref;

# The keywords of a schema that may change in some way.  Any other must stay as it is.
my %may_change = map { $_ => 1 }
  qw(description type enum required properties items oneOf additionalProperties minimum maximum maxItems);

# The operations of a description, by method and path
sub operations
{
	my ($description) = @_;
	my %operations;

	while (my ($path, $methods) = each %{ $description->{paths} })
	{
		$operations{ uc($_) . " $path" } = $methods->{$_} foreach keys %$methods;
	}
	return \%operations;
}

sub openapi_incompatibilities
{
	my ($released, $today) = @_;
	my ($old, $new) = map { _expand($_, $_) } $released, $today;

	return (
		_compare_values('security', map { [ $_->{security}, $_->{components}{securitySchemes} ] } $old, $new),
		_compare_members('', operations($old), operations($new), \&_compare_operation));
}

# Each released line must still be there, and each SQLSTATE must keep its status
sub console_incompatibilities
{
	my ($released, $today) = @_;
	my %today = map { $_ => 1 } split(/\n/, $today);

	return (
		(map { "$_: is gone" } grep { !/^sqlstate / && !$today{$_} } split(/\n/, $released)),
		map { _compare_values("status of SQLSTATE $_*", _status_of($_, $released), _status_of($_, $today)) }
		  uniq("$released\n$today" =~ /^sqlstate (\w*)\*/mg));
}

# A successful reply must have each field that the released description names, with a type that it allows
sub reply_incompatibilities
{
	my ($released, $operation_id, $reply) = @_;
	my $operation = first { $_->{operationId} eq $operation_id } values %{ operations($released) };

	return _check_value('reply', $reply, _expand($operation->{responses}{200}{content}{'application/json'}{schema}, $released));
}

# A copy in which each "$ref" also has the members of its target
sub _expand
{
	my ($value, $description) = @_;
	my $target = {};

	return [ map { _expand($_, $description) } @$value ] if ref $value eq 'ARRAY';
	return $value if ref $value ne 'HASH';
	if (defined $value->{'$ref'})
	{
		my ($kind, $name) = $value->{'$ref'} =~ m{^#/components/(\w+)/(\w+)$};
		$target = $description->{components}{$kind}{$name} // {};
	}
	my %members = (%$target, %$value);
	return { map { $_ => _expand($members{$_}, $description) } keys %members };
}

sub _compare_operation
{
	my ($old, $new) = @_;
	my ($old_parameters, $new_parameters) =
	  map { +{ map { ("$_->{in} parameter $_->{name}" => $_) } @{ $_->{parameters} // [] } } } $old, $new;
	my ($old_body, $new_body) = map { $_->{requestBody} // {} } $old, $new;

	return (
		(map { _compare_values($_, $old->{$_}, $new->{$_}) } qw(operationId security)),
		_compare_members('', $old_parameters, $new_parameters, sub { _compare_schema('request', map { $_->{schema} } @_) }),
		(map { "$_: is now required" }
			grep { $new_parameters->{$_}{required} && !($old_parameters->{$_} // {})->{required} } sort keys %$new_parameters),
		($new_body->{required} && !$old_body->{required} ? 'body: is now required' : ()),
		_compare_content('request', $old_body, $new_body),
		_compare_members('status ', $old->{responses}, $new->{responses}, sub { _compare_content('reply', @_) }));
}

sub _compare_content
{
	my ($direction, $old, $new) = @_;
	return _compare_members('', $old->{content}, $new->{content}, sub { _compare_schema($direction, map { $_->{schema} } @_) });
}

# The schema of a "request" may allow more than it did, and that of a "reply" less
sub _compare_schema
{
	my ($direction, $old, $new) = @_;
	my ($narrow, $wide) = $direction eq 'request' ? ($old, $new) : ($new, $old);
	my @changed = grep { !$may_change{$_} && $json->encode($old->{$_}) ne $json->encode($new->{$_}) } uniq(keys %$old, keys %$new);

	push @changed, grep { $wide->{$_} && (!$narrow->{$_} || _difference($narrow->{$_}, $wide->{$_})) } qw(type enum);
	push @changed, 'oneOf' if @{ $old->{oneOf} // [] } != @{ $new->{oneOf} // [] };
	push @changed, 'required' if _difference($wide->{required}, $narrow->{required});
	push @changed, 'additionalProperties'
	  if $direction eq 'request' && ($old->{additionalProperties} // 1) && !($new->{additionalProperties} // 1);
	foreach my $limit (grep { defined $wide->{$_} } qw(minimum maximum maxItems))
	{
		my $sign = $limit eq 'minimum' ? -1 : 1;
		push @changed, $limit if !defined $narrow->{$limit} || $sign * $narrow->{$limit} > $sign * $wide->{$limit};
	}
	return (
		(map { _compare_values($_, $old->{$_}, $new->{$_}) } sort @changed),
		_compare_members('field ', $old->{properties}, $new->{properties}, sub { _compare_schema($direction, @_) }),
		(map { _compare_schema($direction, $old->{oneOf}[$_], $new->{oneOf}[$_] // {}) } 0 .. $#{ $old->{oneOf} // [] }),
		($old->{items} ? map { "items: $_" } _compare_schema($direction, $old->{items}, $new->{items} // {}) : ()));
}

# Each member of the old object must be in the new one, and pass the comparison
sub _compare_members
{
	my ($label, $old, $new, $compare) = @_;
	my @problems;

	foreach my $name (sort keys %{ $old // {} })
	{
		push @problems, map { "$label$name: $_" } $new->{$name} ? $compare->($old->{$name}, $new->{$name}) : 'is gone';
	}
	return @problems;
}

sub _compare_values
{
	my ($what, @values) = @_;
	my ($old, $new) = map { $json->encode($_) } @values;
	return $old eq $new ? () : "$what was $old, is $new";
}

# The members of the first set that the second lacks.  A set is an array, a single value, or undefined.
sub _difference
{
	my @sets = @_;
	my ($first, $second) = map { ref $_ ? $_ : [ $_ // () ] } @sets;
	my %in_second = map { $_ => 1 } @$second;

	return grep { !$in_second{$_} } @$first;
}

sub _status_of
{
	my ($sqlstate, $list) = @_;

	while ($list =~ /^sqlstate (\w*)\* (\d+)$/mg)
	{
		return $2 + 0 if index($sqlstate, $1) == 0;
	}
	return 'none';
}

sub _check_value
{
	my ($where, $value, $schema) = @_;

	if ($schema->{oneOf})
	{
		my @problems = map { [ _check_value($where, $value, $_) ] } @{ $schema->{oneOf} };
		return (any { !@$_ } @problems) ? () : map { @$_ } @problems;
	}

	my %pattern = (object => qr/^\{/, array => qr/^\[/, string => qr/^"/, integer => qr/^-?\d+$/, number => qr/^-?\d/,
		boolean => qr/^[tf]/, null => qr/^n/);
	my $text = $json->encode($value);
	my @types = ref $schema->{type} ? @{ $schema->{type} } : $schema->{type};

	return "$where: $text is no " . join(' or ', @types) if !any { $text =~ $pattern{$_} } @types;
	return map { _check_value("$where: items", $_, $schema->{items}) } @$value if ref $value eq 'ARRAY';
	return if ref $value ne 'HASH';
	return map { exists $value->{$_} ? _check_value("$where: $_", $value->{$_}, $schema->{properties}{$_}) : "$where: $_: is gone" }
	  sort keys %{ $schema->{properties} // {} };
}

1;
