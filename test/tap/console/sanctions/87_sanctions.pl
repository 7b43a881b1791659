# "risk-alert-console sanctions" reads files and URLs, also compressed ones, and changes nothing if one is cut or
# missing.  The real lists have the counts that were taken from their files independently.

use strict;
use warnings FATAL => 'all';

use Console;
use IO::Compress::Gzip qw(gzip);
use IO::Socket::INET;
use IPC::Run;
use POSIX ();
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('sanctions');
my $folder = PostgreSQL::Test::Utils::tempdir();

sub query { my ($sql) = @_; return $node->safe_psql('postgres', "SET search_path = public, risk_alert; $sql"); }

# Runs the command as a role that is no superuser, and returns its exit status and all its output
sub sanctions
{
	my @arguments = @_;
	local $ENV{no_proxy} = '*';

	IPC::Run::run([ console_program(), 'sanctions', '--database', $node->connstr('postgres') . ' user=loader', @arguments ],
		'>&', \my $output);
	return ($? >> 8) . " $output";
}

query(q{
CREATE ROLE loader LOGIN IN ROLE risk_alert_admin;
ALTER ROLE loader SET default_transaction_isolation = 'serializable';
CREATE TABLE customers (id int PRIMARY KEY, name text, at timestamptz NOT NULL DEFAULT now());
INSERT INTO customers VALUES (1, 'Ottokar Wendelgast'), (2, 'Maria Keller');
SELECT watch('customers', event_time => 'at');
SELECT create_sanctions_rules('customers', 'name', customers => true)});

# More than one part, and two members of gzip
my $header = "id,schema,name,aliases,birth_date,countries,identifiers,notes\n";
my $rows = "1,Person,Ottokar Wendelgast,,,,,\n" . join('', map { "$_,Company,Firm $_,,,,," . 'x' x 50_000 . "\n" } 2 .. 50);
my $plain = $header . $rows;
gzip(\$header => \my $first);
gzip(\$rows => \my $second);
my $packed = $first . $second;

my %answer = (
	plain => "200 OK\r\nContent-Length: @{[ length $plain ]}\r\n\r\n$plain",
	encoded => "200 OK\r\nContent-Encoding: gzip\r\n\r\n" . do { gzip(\$plain => \my $whole); $whole },
	packed => "200 OK\r\n\r\n$packed",
	moved => "302 Found\r\nLocation: /plain\r\n\r\n",
	cut => "200 OK\r\nRetry-After: 1\r\nContent-Length: @{[ length $plain ]}\r\n\r\n" . $plain =~ s/^50,.*//msr,
	page => "200 OK\r\n\r\n<html><body>Please log in</body></html>",
	partial => "206 Partial Content\r\n\r\n$header",
	gone => "404 Not Found\r\n\r\n");
my @flaky = ("503 Busy\r\nRetry-After: 1\r\n\r\n", @answer{qw(cut plain)});
my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 5) or die "could not listen: $!";
my $url = 'http://127.0.0.1:' . $listener->sockport;
my $server = fork() // die "could not fork: $!";
if ($server == 0)
{
	local $SIG{PIPE} = 'IGNORE';
	local $/ = "\r\n\r\n";
	while (my $client = $listener->accept)
	{
		my $request = <$client> // '';
		my ($agent) = $request =~ /^User-Agent: ([^\r]*)/m;

		$answer{agent} = "200 OK\r\n\r\n${header}1,Company,@{[ $agent // 'none' ]},,,,,\n";
		$answer{flaky} = shift(@flaky) if $request =~ m{^GET /flaky};
		print {$client} "HTTP/1.0 $answer{$1}" if $request =~ m{^GET /(\w+)};
	}
	POSIX::_exit(0);
}
END { kill('KILL', $server) if $server; }

like(sanctions('opensanctions', write_file("$folder/t.csv.gz", $packed)),
	qr/^0 .*no end mark.*opensanctions: 50 entries with 50 names; 50 names added, 0 changed, 0 delisted\n/s,
	'a compressed file loads');
is(query('SELECT entity FROM open_alerts'), 'id=1', '... and customers are compared before the command ends');

my $same = "0 opensanctions: 50 entries with 50 names; 0 names added, 0 changed, 0 delisted\n";
is(sanctions('opensanctions', "$url/$_?token=secret"), $same, "URL: $_") foreach qw(plain encoded packed moved);

like(sanctions('opensanctions', "$url/flaky"), qr/^0 .*503.*trying again.*trying again.*50 names; 0 names added/s,
	'a download is tried again, without the bytes of the tries that failed');

my $loaded = query('SELECT loaded_at FROM sanctions_lists');
foreach (
	[ "$url/cut?token=secret", qr/could not read "cut": .*(remaining|missing)/ ],
	[ "$url/gone", qr/could not read "gone": [^\n]*404[^\n]*nothing was loaded/ ],
	[ "$url/partial", qr/status 206/ ],
	[ "$url/page", qr/file "page" is a web page/ ],
	[ "$folder/none.csv", qr/No such file/ ],
	[ $folder, qr/Is a directory/ ],
	[ write_file("$folder/empty.csv", ''), qr/is empty/ ],
	[ write_file("$folder/cut.gz", substr($packed, 0, -4)), qr/it is cut short/ ],
	[ write_file("$folder/bad.gz", substr($packed, 0, -8) . 'x' x 8), qr/is damaged/ ],
	[ write_file("$folder/few.csv", $plain =~ s/^40,.*//msr), qr/more than a tenth.*--force/s ])
{
	my ($source, $message) = @$_;
	like(sanctions('opensanctions', $source), qr/^1 (?!.*secret).*$message/s, "refused: $message");
}
like(sanctions('opensanctions', "$url/plain", "$url/plain"), qr/^1 .*one file, not 2/, 'files of one name are not joined');
is(query('SELECT loaded_at FROM sanctions_lists'), $loaded, 'nothing was loaded');
like(sanctions('opensanctions', "$folder/few.csv", '--force'), qr/^0 .* 11 delisted/, '--force');
like(sanctions(@$_), qr/^2 .*Usage:/s, "usage: @$_")
  foreach [ 'us', 'file' ], [ 'opensanctions_', 'file' ], [ 'opensanctions_PEPs', 'file' ], ['ofac'], [ '--nothing', 'un', 'file' ];
like(sanctions('--help'), qr/^0 Loads/, '--help');

# The server answers with a list that has the User-Agent as its only name
my $agent = q{SELECT name FROM sanctioned_names WHERE list = 'opensanctions_agent' AND delisted_at IS NULL};
like(sanctions('opensanctions_agent', "$url/agent"), qr/^0 .*WARNING: rules that match every list.*"customers"/s,
	'a further dataset loads, with a warning');
is(query($agent), query(q{SELECT 'risk-alert-console/' || extversion FROM pg_extension WHERE extname = 'risk_alert'}),
	'the User-Agent names the program and its version');
sanctions('--user-agent', 'Example Bank/1.0 (compliance)', '--force', 'opensanctions_agent', "$url/agent");
is(query($agent), 'Example Bank/1.0 (compliance)', '--user-agent');
like(sanctions('--user-agent', $_, 'un', "$url/agent"), qr/^2 .*must be one line/, '... is one line') foreach "a\r\nHost: b", '';

my $uk = '<Designations><DateGenerated>02/03/2026</DateGenerated><Designation><UniqueID>RUS9001</UniqueID>'
  . '<Names><Name><Name6>Boreas Line</Name6></Name></Names></Designation></Designations>';
like(sanctions('uk', write_file("$folder/uk.xml", $uk)), qr/^0 uk: 1 entries with 1 names/, 'the UK\'s list');
like(sanctions('--encoding', 'WIN1252', '--force', 'uk', write_file("$folder/uk.xml", $uk =~ s/Boreas/Bor\xE9as/r)),
	qr/^0 uk: 1 entries/, '--encoding');
like(sanctions('us_csl', 'test/tap/fixtures/us_csl.csv'), qr/^0 .*us_csl: 7 entries with 21 names/s, 'the US screening list');

SKIP:
{
	my $data = ($ENV{RISK_ALERT_DATA} // '../shared/data') . '/sanctions';
	my $counts = q{SELECT count(*) FILTER (WHERE delisted_at IS NULL), count(delisted_at), count(*)
	                 FROM sanctioned_names WHERE list = 'ofac' AND NOT weak};

	skip 'the real sanctions lists are not there', 6 if !-d $data;
	sanctions('ofac', glob("$data/ofac-earlier/*"));
	is(query($counts), '17054|0|17054', 'an edition of OFAC\'s list');
	like(sanctions('ofac', "$data/ofac-later/sdn.csv.gz", "$data/ofac-earlier/alt.csv.gz"), qr/^1 .*two editions/s,
		'files of two editions are refused');
	sanctions('ofac', glob("$data/ofac-later/*"));
	is(query($counts), '20880|384|' . (17054 + 4210), 'the next edition');
	like(sanctions('ofac', glob("$data/ofac-earlier/*")), qr/^1 .*more than a tenth/s, 'the former one is refused');
	like(sanctions('un', "$data/un.xml.gz"), qr/^0 un: 1003 entries/, 'the UN\'s list');
	like(sanctions('eu', "$data/eu.xml"), qr/^0 eu: 3 entries with 7 names/, 'the EU\'s sample');
}

$node->stop;
done_testing();
