# The documentation is consistent: doc/reference.md is what the catalog says, pages name only objects
# that exist, doc/errors.md has all findings, links lead somewhere, and every page is in the contents.

use strict;
use warnings FATAL => 'all';

use File::Find;
use JSON::PP;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;

my @pages = readme_pages();
my @documents = sort(@pages, 'CHANGELOG.md', 'SECURITY.md', grep { !/^doc\// } glob('*/README.md src/*/README.md src/*/*/README.md'));

# ---- the catalog ----

# Settings that differ from their defaults must not show in the reference.
my $node = new_node('documents', conf => "risk_alert.batch_size = 7\nintervalstyle = iso_8601\n");

my ($printed, $errors) = run_command([ $^X, 'sql/reference/print.pl', '-d', $node->connstr('postgres') ]);
is($errors, '', 'every function, view, column and setting has a description');
is_deeply([ split /\n/, slurp_file('doc/reference.md') ], [ split /\n/, $printed ],
	'doc/reference.md is current ("make reference" writes it)');

my @names = split(/\n/, $node->safe_psql('postgres', q{
SELECT proname FROM pg_proc WHERE pronamespace = 'risk_alert'::regnamespace
UNION SELECT relname FROM pg_class WHERE relnamespace = 'risk_alert'::regnamespace AND relkind = 'v'
UNION SELECT name FROM pg_settings WHERE name LIKE 'risk_alert.%'}));
is(join(' ', sort $printed =~ /^### (.*)$/mg), join(' ', sort @names), '  and has an entry for each of them');

my %exists = map { s/^risk_alert\.//r => 1 } @names, split(/\n/, $node->safe_psql('postgres',
	q{SELECT relname FROM pg_class WHERE relnamespace = 'risk_alert'::regnamespace}));
$exists{$_} = 1 foreach qw(generation place preload);	# files in the data directory
my @unknown;
foreach my $page (@pages)
{
	my @named = slurp_file($page) =~ /(?<![\/\w])risk_alert\.(\w+)/g;
	push @unknown, map { "$page: risk_alert.$_" } grep { !$exists{$_} } @named;
}
is(join("\n", @unknown), '', 'whatever a page calls risk_alert.something exists');

my $schema = decode_json(slurp_file('doc/rules.schema.json'));
my $attributes = decode_json($node->safe_psql('postgres', 'SELECT risk_alert_internal._file_attributes()'));
my %in_schema;
foreach my $member (keys %$attributes)
{
	my $object = $member eq 'stream' ? $schema : $schema->{'$defs'}{$member};
	while (my ($name, $property) = each %{ $object->{properties} })
	{
		my $type = ref $property->{type} ? join(' or ', @{ $property->{type} }) : $property->{type};
		$in_schema{$member}{$name} = (grep { $_ eq $name } @{ $object->{required} // [] }) ? uc $type : $type;
	}
}
is_deeply(\%in_schema, $attributes, 'doc/rules.schema.json has the attributes that import_rules() takes');
$node->stop;

# ---- findings ----

# A pattern for an SQL expression that yields one of these words: a literal, or a CASE
sub one_of
{
	my $word = "'(?:" . join('|', @_) . ")'";
	return qr/$word|CASE\b(?:(?!\bEND\b).)*?\b(?:THEN|ELSE)\s+$word/s;
}

# Findings are recognised by their shape, in whichever function or file they are.  The name is followed by
# a level, or in a check of protection by an object and a state.  Or it begins a ROW, is assigned to a field,
# or is chosen by a CASE after the stream.
my $checks = join("\n", map { slurp_file($_) } glob('sql/install/{checks,protection}/*.sql')) =~ s/^\s*--.*//mgr;
my ($level, $state) = (one_of(qw(error warning info ok)), one_of(qw(degraded off)));
my $object = qr/(?:[\w.:]|\([^()]*\))+/;
my %findings = map { $_ => 1 } $checks =~ /'(\w+)'(?=(?:::text)?,\s*(?:$level|$object,\s*$state))/g,
  $checks =~ /(?:\bROW\(\s*|\.name := |\.stream_id, CASE WHEN [^']* THEN )'(\w+)'/g;
delete @findings{qw(error warning info ok degraded off)};

my ($tables) = slurp_file('doc/errors.md') =~ /^## Findings\n(.*)/ms;
my %described = map { $_ => 1 } $tables =~ /^\| `(\w+)` \|.*\. \|/mg;
is(join(' ', grep { !$described{$_} } sort keys %findings), '', 'doc/errors.md describes every finding');
is(join(' ', grep { !$findings{$_} } sort keys %described), '', '  and no other');

my %items;
$items{$_}++ foreach map { /\w+/g } slurp_file('sql/install/checks/go_live.sql') =~ /^ +\(\d, '[^']+',\s+'\{(.*?)\}'/msg;
cmp_ok(scalar(keys %items), '>', 50, 'the items of go_live() name findings');
is(join(' ', grep { !$findings{$_} || $items{$_} > 1 } sort keys %items), '', '  that exist, and each only once');

# ---- links ----

sub without_code
{
	my ($page) = @_;
	return slurp_file($page) =~ s/^```.*?^```$//msgr;
}

# The anchors that GitHub gives to a page's headings
sub anchors
{
	my ($page) = @_;
	return map { lc($_) =~ s/[^\w\- ]//gr =~ s/ /-/gr } without_code($page) =~ /^#+ (.*)$/mg;
}

# The relative links in some text of a page, each as [ path from the top folder, anchor or undef ]
sub links
{
	my ($page, $text) = @_;
	my $folder = $page =~ /^(.*\/)/ ? $1 : '';
	my @links;

	while ($text =~ /(?:\]\(|^\[\w+\]: )(?!\w+:)([^)#\s]*)(?:#([^)\s]+))?(?:\)|$)/mg)
	{
		my ($file, $anchor) = ($1, $2);
		my $target = $file eq '' ? $page : "$folder$file";
		1 while $target =~ s/(?:^|(?<=\/))(?!\.\.\/)[^\/]+\/\.\.\///;
		push @links, [ $target, $anchor ];
	}
	return @links;
}

my (@broken, %anchors);
my $links = 0;
foreach my $page (@documents)
{
	foreach my $link (links($page, without_code($page)))
	{
		my ($target, $anchor) = @$link;
		$links++;
		next if -e $target
		  && (!defined $anchor || grep { $_ eq $anchor } @{ $anchors{$target} //= [ anchors($target) ] });
		push @broken, "$page: " . join('#', $target, $anchor // ());
	}
}
cmp_ok($links, '>', 50, 'pages have links');
is(join("\n", @broken), '', '  which lead somewhere');

# doc/README.md lists the pages, and is the site's navigation.  A folder's README.md is its index.
my @listed = map { $_->[0] } links('doc/README.md', join("\n", without_code('doc/README.md') =~ /^\| \[.*/mg));
push @listed, map { $_->[0] } map { links($_, without_code($_)) } grep { /\/README\.md$/ } @listed;
my %listed = map { $_ => 1 } 'README.md', 'doc/README.md', @listed;
is(join(' ', grep { !$listed{$_} } @pages), '', 'every page is in the contents, or in an index that is');

# Hints, comments and Prometheus' alerts name pages too.  Released scripts cannot change.
my @stale;
File::Find::find({ no_chdir => 1, wanted => sub {
	return $File::Find::prune = 1 if m{/(?:released|node_modules|html)$};
	return if !-f || !-T || /\.md$|risk_alert--/;
	my ($file, $text) = ($_, slurp_file($_));

	while ($text =~ m{(?<![\w/])(doc/[\w/-]+\.md)(?:#([\w-]+))?}g)
	{
		my ($target, $anchor) = ($1, $2);
		push @stale, "$file: " . join('#', $target, $anchor // ())
		  if !-e $target || (defined $anchor && !grep { $_ eq $anchor } anchors($target));
	}
} }, qw(bench console demo monitoring packs python sql src test));
is(join("\n", @stale), '', 'the pages and sections that other files name exist');

# ---- lines ----

my @long;
foreach my $page (@documents)
{
	open(my $lines, '<:encoding(UTF-8)', $page) or die "$page: $!";
	while (<$lines>)
	{
		chomp;
		next if /^\|/;	# a table's rows can't be wrapped
		push @long, "$page line $.: " . length() . ' columns' if length() > 120;
	}
	close($lines);
}
is(join("\n", @long), '', 'lines of at most 120 columns');

my @naming = grep { slurp_file($_) =~ /risk_alert\\?\.over_limit\\?\([^)]/ }
  split /\n/, `find src sql/install console/routes console/web/src -type f \\( -name '*.[ch]' -o -name '*.sql' -o -name '*.ts*' \\)`;
is( join(' ', sort @naming),
	'console/web/src/pages/alert/Why.tsx sql/install/migrate/limits.sql sql/install/rules/kinds.sql sql/install/rules/limit_parts.sql '
	  . 'sql/install/rules/limits.sql sql/install/rules/try_limit.sql src/capture/stream.c',
	'only these files know the text of a limit: to describe a dropped one, convert an old one, record its kind, write it, '
	  . 'declare it, replay it, and find it');

done_testing();
