# make demo KEEP=1 tells its story in a screenful, with figures that plain SQL confirms, and leaves a server to look
# around in.  It runs as an ordinary user, who cannot install into the system's PostgreSQL.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir_short;

# whoever calls it, whatever is set for other servers
@ENV{qw(PGUSER PGDATABASE PGPORT)} = ('nobody', 'nowhere', 1);

# Runs "make demo" with these variables, and returns its status, output and errors
sub demo
{
	my ($out, $err) = ('', '');

	local %ENV = (%ENV, TMPDIR => $home, PGOPTIONS => '-c work_mem=nonsense');
	delete @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS KEEP)};
	IPC::Run::run([ 'make', 'demo', @_ ], '<', \undef, '>', \$out, '2>', \$err);
	return ($?, $out, $err);
}

my ($status, $out, $err) = demo('KEEP=1', 'LIMIT=3600');
my ($psql, $stop) = map { $out =~ m{^ +(\S*/$_ .*)$}m ? $1 : '' } qw(psql pg_ctl);
END { local $?; system("$stop >/dev/null 2>&1") if $stop; }

is($status, 0, 'make demo KEEP=1') or die "$out\n$err";
note($out);
is($err, '', '  without a complaint');
my ($story) = $out =~ /^(1\. .*)^The server stays up/ms;
cmp_ok($story =~ tr/\n//, '<=', 40, '  the story fits on a screen');
unlike($story, qr/^.{101}/m, '  of 100 columns');
$story =~ s/(?<=\d),(?=\d{3})//g;

sub ask
{
	my ($query) = @_;
	my $rows = '';

	IPC::Run::run([ 'sh', '-c', "$psql -XAtq -v ON_ERROR_STOP=1" ], '<', \$query, '>', \$rows, '2>&1') or die $rows;
	return $rows =~ s/\n$//r;
}

# The figures that the pattern finds in the story are the query's row
sub agrees
{
	my ($claim, $pattern, $query) = @_;

	return is(join('|', $story =~ $pattern), ask($query), $claim);
}

my $later = 'payments p JOIN demo.traffic t USING (payment_id, amount, card_id) WHERE p.created_at >= demo.day(60)';

agrees('the history', qr/(\d+) payments of (\d+) cards from 60 days, and (\d+) of them/, q{
	SELECT count(*), count(DISTINCT card_id), count(*) FILTER (WHERE is_fraud)
	FROM demo.traffic WHERE created_at < demo.day(60)});

like($story, qr/not committed.*sees 0 payments.*is refused\s+daily \(100\): 1200\.00 is over the limit of 1000/s,
	'the limit refuses a payment because of one that is not committed');
agrees('  and only that one is stored', qr/has spent ([\d.]+)/, 'SELECT amount FROM payments WHERE payment_id < 0');

my ($budget, $caught, $reviews, $by_amount) =
  $story =~ /up to (\d+) reviews.*catch (\d+) %.*with ([\d.]+) .*catch (\d+) %/s;
ok($reviews <= $budget && $caught > $by_amount, 'the fitted rules keep to their budget, and beat the amount alone');

# Of the later payments, those that the limit has refused are the only ones that have failed without a review
my $held = 'payment_id::text IN (SELECT event_key FROM risk_alert.reviews)';
agrees('the later traffic',
	qr/next (\d+) days.*each of (\d+) .* (\d+) are paid, (\d+) are held.*and (\d+) are refused/s, qq{
	SELECT 30, count(*), count(*) FILTER (WHERE status = 'paid' AND NOT $held), count(*) FILTER (WHERE $held),
	       count(*) FILTER (WHERE status = 'failed' AND NOT $held) FROM $later});
is(ask("SELECT count(*) FROM payments WHERE status = 'new'"), 0, '  each payment is paid or has failed in the end');
is(ask(qq{SELECT max(spent) <= 1000
          FROM (SELECT sum(amount) OVER (PARTITION BY card_id ORDER BY p.created_at RANGE '23:59:59' PRECEDING) AS spent
                FROM $later AND status = 'paid') s}), 't', '  no card has spent more than its limit');

my ($payment) = $story =~ /Payment (\d+) is held: \S.*payment_id = \1\s+ERROR: [^\n]* waits for a verdict/s;
ok($payment, 'a held payment cannot be paid out');
agrees('  until it is approved', qr/verdict: (approve)d\..*the payment is (paid)\./s,
	"SELECT risk_decision, status FROM payments WHERE payment_id = $payment");
agrees('the verdicts', qr/approves (\d+) and denies (\d+)/,
	"SELECT count(*) FILTER (WHERE status = 'paid'), count(*) FILTER (WHERE status = 'failed') FROM $later AND $held");

my %condition = ('fraud stopped' => "status = 'failed'", 'fraud lost' => "status = 'paid'", 'all fraud' => 'true');
agrees($_, qr/$_ +([\d.]+) in +(\d+) payments +(\d+) %/, qq{
	SELECT sum(amount) FILTER (WHERE $condition{$_}), count(*) FILTER (WHERE $condition{$_}),
	       round(100 * sum(amount) FILTER (WHERE $condition{$_}) / sum(amount)) FROM $later AND is_fraud})
  foreach sort keys %condition;
agrees('honest customers', qr/had a payment refused: (\d+)/,
	"SELECT count(DISTINCT card_id) FROM $later AND status = 'failed' AND NOT is_fraud");

is(ask("SELECT name FROM risk_alert.check_setup() WHERE level IN ('error', 'warning')"), '', 'the set-up is in order');
my @hints = $out =~ /^ +(SELECT .*;)$/mg;
cmp_ok(scalar(@hints), '>=', 3, 'it says what to ask');
isnt(ask($_), '', "  $_") foreach @hints;

is(system("$stop >/dev/null 2>&1"), 0, 'the command to stop it works');
undef $stop;
is_deeply([ glob("$home/*") ], [], '  and leaves nothing');

($status, my $other, $err) = demo(qw(SEED=2 RATE=1 LIMIT=1));
is($status, 0, 'make demo with SEED, RATE and LIMIT') or diag("$other\n$err");
isnt(($other =~ /(It has .*)/)[0], ($out =~ /(It has .*)/)[0], '  has other payments');
like($other, qr/The next \d days?\..*all fraud/s, '  stops early, and tells the story to its end');
is_deeply([ glob("$home/*") ], [], '  and leaves nothing');

done_testing();
