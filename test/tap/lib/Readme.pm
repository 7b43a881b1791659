# Readme.pm
#	The pages of the documentation, and their code blocks, for the tests that run them.
#
#	foreach my $block (readme_blocks('doc/rules.md')) ...
#
# Without an argument it returns the blocks of all pages: README.md, then those in doc/ and in its
# folders by name.  If RISK_ALERT_README names a file, that is the only page.  A block is a hash:
#
#	kind		sql, text, sh, ...
#	text		what is in the block
#	file, line	where it begins
#	where		the same for messages: "doc/rules.md line 12"
#	section		the last heading before it
#	follows		true if it stands directly behind the block before
#	not_run		the text of a comment "<!-- not run ... -->" in front of it, if there is one

package Readme;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use Ports;
use PostgreSQL::Test::Utils;

our @EXPORT = qw(readme_pages readme_blocks example_blocks);

my $nobody;

sub readme_pages
{
	return $ENV{RISK_ALERT_README} if defined $ENV{RISK_ALERT_README};
	return ('README.md', glob('doc/*.md doc/*/*.md'));
}

sub readme_blocks
{
	my @pages = @_;
	return map { _blocks($_) } @pages ? @pages : readme_pages();
}

# The blocks of the tutorial that create the example table, if the page links to them.  A released
# README has its own copy of that section, in VERSION.tutorial.md.
sub example_blocks
{
	my ($page) = @_;
	my $tutorial = $page =~ m{^(test/released/.*)\.README\.md$} ? "$1.tutorial.md" : 'doc/tutorial.md';

	return if slurp_file($page) !~ /tutorial\.md#the-example-table/;
	return grep { $_->{section} eq 'The example table' } _blocks($tutorial);
}

sub _blocks
{
	my ($file) = @_;
	my $page = slurp_file($file);
	my @blocks;

	# What examples call their nodes is this machine here, at a port where nobody listens: no test
	# talks to other machines, or to a developer's own server.
	$nobody //= (free_ports(1))[0];
	$page =~ s/\b10\.0\.0\.\d.*?\K\b5432\b/$nobody/g;
	$page =~ s/\b10\.0\.0\.(?=\d)/127.0.0./g;
	while ($page =~ /^(?:<!-- (not run[^>]*?) *-->\n+)?```(\w*)\n(.*?)^```$/msg)
	{
		my ($not_run, $kind, $text) = ($1, $2, $3);
		my ($before, $until_text) = (substr($page, 0, $-[0]), substr($page, 0, $-[3]));
		my ($section) = $before =~ /.*^#+ ([^\n]*)$/ms;
		my $line = 1 + ($until_text =~ tr/\n//);
		push @blocks,
		  {
			kind => $kind,
			text => $text,
			file => $file,
			line => $line,
			where => "$file line $line",
			section => $section,
			follows => scalar($before =~ /```\n+\z/),
			not_run => $not_run,
		  };
	}
	return @blocks;
}

1;
