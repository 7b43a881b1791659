# The guide leads from a plain source to a limit, a held payment, a verdict and the payout at the source.  That holds under load
# and through Django's migrations: no limit is passed, and no good payment fails.

use strict;
use warnings FATAL => 'all';

use Feed;
use IPC::Run;
use JSON::PP;
use Readme;
use RiskAlert;
use Test::More;

plan skip_all => 'python3-django or python3-psycopg2 is not installed' if system('/usr/bin/python3', '-c', 'import django, psycopg2');

my ($source, $risk) = feed_nodes();

sub at_source { return $source->safe_psql('postgres', $_[0]); }
sub sql { return $risk->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

sub application
{
	my $output;

	local $ENV{PGPASSWORD} = $Feed::PASSWORD;
	IPC::Run::run([ '/usr/bin/python3', 'test/tap/fixtures/django_payouts.py', $_[0], $source->connstr('postgres'), $risk->connstr('postgres') ],
		'>', \$output, IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default)) or die 'the application has failed';
	return $output;
}

my @blocks = readme_blocks('doc/exact/feeds.md');
my ($options) = map { $_->{text} =~ /(--table .*--write-back \w+)/ } @blocks;
my ($setup) = grep { $_->{text} =~ /set_lifecycle/ } @blocks;

application('migrate');
like(join(' ', follow($source, $risk, map { s/'//gr } $options =~ /('[^']*'|\S+)/g)), qr/^0 /, "the guide's command follows the table");
sql($setup->{text});
extend_screen_timeout($risk, 'payments');

my $result = decode_json(application('run'));
my %decisions;

is_deeply($result->{errors}, [], 'no call has failed, and only the limit has denied');
$decisions{ $_->[3] }++ foreach @{ $result->{answers} };
cmp_ok($decisions{$_} // 0, '>=', 20, "$decisions{$_} payments got $_") foreach qw(approve review deny);
at_source('CREATE TABLE answers (id text, card int, amount int, decision text); COPY answers FROM STDIN;' . "\n"
	  . join('', map { join("\t", @$_) . "\n" } @{ $result->{answers} }) . "\\.\n");

is(at_source(q{SELECT card FROM shop_payment WHERE status = 'paid' GROUP BY 1 HAVING sum(total) > 1000}), '', 'no card was paid more than its limit');
is( at_source(q{SELECT id FROM answers a FULL JOIN shop_payment USING (id)
                 WHERE status IS DISTINCT FROM CASE WHEN decision = 'deny' OR (decision = 'review' AND id < '4') THEN 'failed' ELSE 'paid' END}),
	'', 'exactly the approved payments were paid out');
is( at_source(q{SELECT id FROM answers a WHERE decision = 'deny'
                   AND amount + (SELECT COALESCE(sum(amount), 0) FROM answers o WHERE o.card = a.card AND o.decision <> 'deny') <= 1000}),
	'', 'no payment was denied that the limit had room for');
caught_up($source, $risk);
is(sql(q{SELECT count(*) FROM risk_alert.alerts WHERE reasons::text ~ 'source|stopped'}), 0, 'no alert blames the source');
is(sql('SELECT count(*), count(risk_reserved_until) FROM shop_payment'), @{ $result->{answers} } . '|0', 'each payment has replaced its reservation');
ok(wait_until($risk, 'SELECT state FROM risk_alert.protection', 'protecting'), 'the stream is protected');

$risk->stop;
$source->stop;
done_testing();
