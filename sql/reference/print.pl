#!/usr/bin/perl
#
# Prints doc/reference.md from the catalog of a database that has the extension.
#
# Usage: print.pl [option of psql ...]
#
# The descriptions are the COMMENTs in sql/install and the texts of the settings in
# src/risk_alert.c.  The output does not depend on the server's version or configuration.

use strict;
use warnings FATAL => 'all';

use FindBin;
use JSON::PP;
use Text::Wrap;

my @connection = @ARGV;

my @functions = query(<<'SQL');
SELECT proname AS name,
       obj_description(p.oid, 'pg_proc') AS comment,
       format_type(prorettype, NULL) AS result,
       proretset AS returns_set,
       (SELECT COALESCE(json_agg(json_build_object(
                   'name', proargnames[n],
                   'type', format_type(type, NULL),
                   'is_result', COALESCE(proargmodes[n] IN ('o', 't'), false),
                   'default', pg_get_function_arg_default(p.oid, n::int)) ORDER BY n), '[]')
          FROM unnest(COALESCE(proallargtypes, proargtypes::oid[])) WITH ORDINALITY a (type, n)) AS arguments
  FROM pg_proc p
 WHERE pronamespace = 'risk_alert'::regnamespace
 ORDER BY proname, oidvectortypes(proargtypes) COLLATE "C"
SQL

my @views = query(<<'SQL');
SELECT relname AS name,
       obj_description(c.oid, 'pg_class') AS comment,
       (SELECT json_agg(json_build_object(
                   'name', attname,
                   'type', format_type(atttypid, NULL),
                   'comment', col_description(c.oid, attnum)) ORDER BY attnum)
          FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) AS columns
  FROM pg_class c
 WHERE relnamespace = 'risk_alert'::regnamespace AND relkind = 'v'
 ORDER BY relname
SQL

my @settings = query(<<'SQL');
SELECT name, vartype, unit, boot_val, min_val, max_val, enumvals, context,
       concat_ws(' ', short_desc, extra_desc) AS comment
  FROM pg_settings
 WHERE name LIKE 'risk\_alert.%'
 ORDER BY name COLLATE "C"
SQL

my (%overloads, @function_names);
foreach my $function (@functions)
{
	push @function_names, $function->{name} if !$overloads{ $function->{name} };
	push @{ $overloads{ $function->{name} } }, $function;
}
my %view = map { $_->{name} => $_ } @views;
my %is_setting = map { $_->{name} => 1 } @settings;

die "$_ is a function and a view, which would share an anchor\n" foreach grep { $view{$_} } @function_names;

my @main = map { [ split ' ', $_, 2 ] } split /\n/, slurp('main');
my @plumbing = split ' ', slurp('plumbing');
my %is_apart = map { $_ => 1 } @plumbing, map { $_->[0] } @main;
my @printed_views;

check_names('main or plumbing', keys %is_apart);

print <<'TEXT';
# Functions, views and settings

Most work needs only [the main functions and views](#the-main-functions-and-views). Find the others [by task](#by-task),
or among all [functions](#functions), [views](#views) and [settings](#settings). [Plumbing](#plumbing) is kept
apart. All are in the schema `risk_alert`, and [Roles](roles.md) says who may use them.

These functions, views and settings are the interface. The changelog names each change that can break a program.
**The extension's tables, and the schema `risk_alert_internal`, are private** and can change with any update. Use a
table only in the statements that this manual shows, such as those for [pruning](operations.md#what-grows).

In a signature, an argument in square brackets is optional, and defaults to NULL. An argument such as `key bigint|text`
takes either type.

psql shows the same descriptions: `\df+ risk_alert.*`, `\d+ risk_alert.alerts`. This page is generated from the catalog
by `make reference`; do not edit it.

## The main functions and views

| to | use |
|---|---|
TEXT

printf "| %s | %s |\n", $_->[1], link_to($_->[0], $_->[0]) foreach @main;
print_object($_->[0]) foreach @main;
print_tasks();
print "\n## Functions\n";
print_object($_) foreach grep { !$is_apart{$_} } @function_names;
print "\n## Views\n";
print_object($_) foreach grep { !$is_apart{$_} } map { $_->{name} } @views;
print "\n## Settings\n\n", wrapped(join(', ', map { link_to($_->{name}, $_->{name}) } @settings));
print "\n",
  wrapped('[Operations](operations.md#settings) explains how to change them. A reload is enough, unless the entry says '
	  . 'otherwise. A value without a unit is read in the unit that follows the type.');
print_setting($_) foreach @settings;
print "\n## Plumbing\n\n",
  wrapped('The console, the HTTP API, the sender, and the triggers and rules that risk_alert generates call these. '
	  . 'You rarely need them yourself.');
print_object($_) foreach sort @plumbing;

# A file of this folder, without its comments
sub slurp
{
	my ($name) = @_;

	open(my $file, '<', "$FindBin::Bin/$name") or die "could not read $name: $!\n";
	my $text = join('', grep { !/^#/ } <$file>);
	close($file);
	return $text =~ s/^\n+//r;
}

sub check_names
{
	my ($file, @names) = @_;

	die "$file names $_, which does not exist\n" foreach grep { !$overloads{$_} && !$view{$_} } @names;
	return;
}

# The rows of a query, as hashes
sub query
{
	my ($sql) = @_;

	local $ENV{PGOPTIONS} = '-c search_path=pg_catalog -c IntervalStyle=postgres -c DateStyle=ISO';
	open(my $psql, '-|', 'psql', '-XAt', @connection, '-c', "SELECT json_agg(q) FROM ($sql) q")
	  or die "could not run psql: $!\n";
	my $json = join('', <$psql>);
	close($psql) or die "psql failed\n";
	return @{ decode_json($json) };
}

# The index, from the file "tasks"
sub print_tasks
{
	my %unlisted = map { $_ => 1 } @function_names, keys %view;

	delete @unlisted{@plumbing};
	print "\n## By task\n\n| task | functions | views |\n|---|---|---|\n";
	foreach my $paragraph (split /\n\n+/, slurp('tasks'))
	{
		my ($task, $guide, $text) = $paragraph =~ /^([^\n]*): (\S+)\n(.*)/s;
		my @names = split ' ', $text;

		check_names('tasks', @names);
		delete @unlisted{@names};
		printf "| [%s](%s) | %s | %s |\n", $task, $guide,
		  join(', ', map { link_to($_, $_) } grep { $overloads{$_} } @names),
		  join(', ', map { link_to($_, $_) } grep { $view{$_} } @names);
	}
	die "$_ is missing in sql/reference/tasks\n" foreach sort keys %unlisted;
	return;
}

sub print_object
{
	my ($name) = @_;

	return $view{$name} ? print_view($view{$name}) : print_function($name);
}

# Overloads that have the same comment share it.
sub print_function
{
	my ($name) = @_;
	my (%described, @comments);

	foreach my $function (@{ $overloads{$name} })
	{
		my $comment = description($name, $function->{comment});
		push @comments, $comment if !$described{$comment};
		push @{ $described{$comment} }, $function;
	}
	print "\n### $name\n";
	foreach my $comment (@comments)
	{
		print "\n```text\n", map({ signature($_) } merge_overloads(@{ $described{$comment} })), "```\n\n",
		  wrapped(sentence($comment));
	}
	return;
}

# Overloads that differ only in the type of one argument become one, which names all these types.
sub merge_overloads
{
	my @group = @_;
	my $json = JSON::PP->new->canonical;

	foreach my $n (0 .. $#{ $group[0]{arguments} })
	{
		my @copies = map { $json->decode($json->encode($_)) } @group;
		my @types = map { delete $_->{arguments}[$n]{type} } @copies;

		next if grep { $json->encode($_) ne $json->encode($copies[0]) } @copies;
		$copies[0]{arguments}[$n]{type} = join('|', map { short_type($_) } @types);
		return $copies[0];
	}
	return @group;
}

sub signature
{
	my ($function) = @_;
	my @inputs = grep { !$_->{is_result} } @{ $function->{arguments} };
	my @outputs = grep { $_->{is_result} } @{ $function->{arguments} };
	my $set = $function->{returns_set};
	my $call = parenthesized($function->{name}, @inputs);
	my $result =
	  @outputs
	  ? parenthesized($set ? 'RETURNS TABLE ' : 'RETURNS record ', @outputs)
	  : 'RETURNS ' . ($set ? 'SETOF ' : '') . short_type($function->{result});

	$result = "RETURNS the same as $_()" foreach same_result($function);
	return length("$call $result") <= 100 ? "$call $result\n" : "$call\n$result\n";
}

# The function that the comment names and that has the same result columns, if there is one
sub same_result
{
	my ($function) = @_;
	my $columns = result_columns($function) or return;
	my ($other) = grep { $overloads{$_} && $_ ne $function->{name} && result_columns($overloads{$_}[0]) eq $columns }
	  $function->{comment} =~ /(\w+)\(\)/g;

	return $other // ();
}

sub result_columns
{
	my ($function) = @_;

	return join(', ', map { argument($_) } grep { $_->{is_result} } @{ $function->{arguments} });
}

# "head(a int, b text)", with a line for each argument if that is long
sub parenthesized
{
	my ($head, @arguments) = @_;
	my @texts = map { argument($_) } @arguments;
	my $line = "$head(" . join(', ', @texts) . ')';

	return length($line) <= 100 ? $line : "$head(\n    " . join(",\n    ", @texts) . ')';
}

sub argument
{
	my ($argument) = @_;
	my $text = "$argument->{name} " . short_type($argument->{type});
	my $default = $argument->{default} // return $text;

	$default =~ s/::[a-z ]+(?:\[\])?$//;    # the argument's type says it
	$default =~ s/^\((.*)\)$/$1/;
	return $default eq 'NULL' ? "[$text]" : "$text DEFAULT $default";
}

sub short_type
{
	my ($type) = @_;

	return $type =~ s/timestamp with time zone/timestamptz/r =~ s/ without time zone//r;
}

# Columns that an earlier view describes in the same words are only named, if they are many.
sub print_view
{
	my ($view) = @_;
	my ($like, @shared);

	foreach my $earlier (@printed_views)
	{
		my %has = map { column_key($_) => 1 } @{ $earlier->{columns} };
		my @same = grep { $has{ column_key($_) } } @{ $view->{columns} };
		($like, @shared) = ($earlier->{name}, @same) if @same >= 5 && @same > @shared;
	}
	push @printed_views, $view if !@shared;

	my %is_shared = map { $_->{name} => 1 } @shared;
	my @own = grep { !$is_shared{ $_->{name} } } @{ $view->{columns} };

	print "\n### $view->{name}\n\n", wrapped(sentence(description($view->{name}, $view->{comment})));
	print "\n", wrapped(shared_columns($like, \%is_shared)) if @shared;
	print "\n| column | type | description |\n|---|---|---|\n" if @own;
	foreach my $column (@own)
	{
		my $text = description("$view->{name}.$column->{name}", $column->{comment});
		print "| `$column->{name}` | ", short_type($column->{type}), " | $text |\n";
	}
	return;
}

# Names the columns that a view shares with an earlier one, or those that it lacks if they are fewer.
sub shared_columns
{
	my ($like, $is_shared) = @_;
	my @all = map { $_->{name} } @{ $view{$like}{columns} };
	my @shared = map { "`$_`" } grep { $is_shared->{$_} } @all;
	my @lacking = map { "`$_`" } grep { !$is_shared->{$_} } @all;
	my $link = link_to($like, $like);

	return "Columns as in $link: " . join(', ', @shared) . '.' if @shared <= @lacking;
	return "All columns of $link" . (@lacking ? ' except ' . join(', ', @lacking) : '') . ', and these:';
}

sub column_key
{
	my ($column) = @_;

	return join("\n", map { $_ // '' } @$column{qw(name type comment)});
}

sub print_setting
{
	my ($setting) = @_;
	my %changed_by = (
		postmaster => 'a restart',
		superuser => "a reload, or SET in a superuser's session",
		user => 'a reload, or SET in any session');
	my $default = with_unit($setting->{boot_val} // '', $setting->{unit});

	print "\n### $setting->{name}\n\n", wrapped(description($setting->{name}, $setting->{comment})), "\n";
	print wrapped('Type: ' . setting_type($setting) . '. Default: ' . ($default eq '' ? 'empty' : "`$default`") . '.'
		  . ($setting->{context} eq 'sighup' ? '' : " Changed by $changed_by{ $setting->{context} }."));
	return;
}

sub setting_type
{
	my ($setting) = @_;
	my ($type, $unit) = @$setting{ 'vartype', 'unit' };

	return 'boolean' if $type eq 'bool';
	return 'one of ' . join(', ', map { "`$_`" } @{ $setting->{enumvals} }) if $type eq 'enum';
	return $type if !defined $setting->{min_val};

	$type .= " ($unit)" if defined $unit;
	my ($min, $max) = map { with_unit($_, $unit) } @$setting{ 'min_val', 'max_val' };

	# These are limits of an int, and that of kilobytes differs between 32 and 64 bits.
	my $unlimited = grep { $setting->{max_val} == int((2**31 - 1) / $_) } 1, 1000, 1024;
	return $unlimited ? "$type, at least $min" : "$type, $min to $max";
}

# A value in the largest unit that divides it, as SHOW prints it
sub with_unit
{
	my ($value, $unit) = @_;
	my %larger = (
		kB => [ 1024, 'MB' ],
		MB => [ 1024, 'GB' ],
		ms => [ 1000, 's' ],
		s => [ 60, 'min' ],
		min => [ 60, 'h' ],
		h => [ 24, 'd' ]);

	return $value if !defined $unit || $value <= 0;
	while ($larger{$unit} && $value % $larger{$unit}[0] == 0)
	{
		($value, $unit) = ($value / $larger{$unit}[0], $larger{$unit}[1]);
	}
	return "$value$unit";
}

# A comment as Markdown, with links to the functions, views, settings and pages that it names
sub description
{
	my ($object, $text) = @_;

	die "$object has no comment\n" if ($text // '') eq '';
	$text =~ s/([*<|\$\[])/\\$1/g;
	$text =~ s{\b(?:risk_alert\.)?(\w+)\(\)}{$overloads{$1} && $1 ne $object ? link_to($1, "$1()") : $&}ge;
	$text =~ s{\brisk_alert\.\w+}{$is_setting{$&} ? link_to($&, $&) : $&}ge;
	$text =~ s{\b(see|view) (\w+)\b}{$view{$2} ? "$1 " . link_to($2, $2) : $&}ge;
	$text =~ s{\bdoc/([\w/-]+\.md)}{[$1]($1)}g;
	return $text;
}

sub link_to
{
	my ($name, $text) = @_;

	return "[`$text`](#" . ($name =~ s/\.//r) . ')';
}

sub sentence
{
	my ($text) = @_;

	return ucfirst($text) . ($text =~ /[.?]$/ ? '' : '.');
}

sub wrapped
{
	my ($text) = @_;

	local $Text::Wrap::columns = 121;
	local $Text::Wrap::huge = 'overflow';
	local $Text::Wrap::unexpand = 0;
	return wrap('', '', $text) . "\n";
}
