# A damaged file in the data directory is set aside and reported.  The server keeps running, and
# takes no risk with what the file may have said.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($node) = new_cluster(['node_a']);
my $data = $node->data_dir;
my $spool = "$data/risk_alert_refusals";

sub ask { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }
sub error_of { my ($sql) = @_; return ($node->psql('postgres', $sql))[2]; }
sub count_files { my ($pattern) = @_; return scalar(() = glob "$spool/$pattern"); }

# Version 0.5 wrote the same content, but no first line
sub as_of_0_5 { my ($content) = @_; return $content =~ s/\A#risk_alert 1 [0-9a-f]{8}\n//r; }

sub flip_bit
{
	my ($content, $bit) = @_;

	vec($content, $bit, 1) ^= 1;
	return $content;
}

sub zero_from
{
	my ($content, $offset) = @_;

	return substr($content, 0, $offset) . "\0" x (length($content) - $offset);
}

# ---- refused rows ----

ask(q{
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz DEFAULT now(), card text, amount numeric, extra jsonb);
SELECT risk_alert.watch('pay', 'at', amount => 'amount');
SELECT risk_alert.create_feature('pay', 'tries', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('pay', 'huge', 'amount > 500 AND tries > 0 AND extra IS NOT NULL', decision => 'deny',
                              alert_on_refusal => true);
SELECT risk_alert.add_screen('pay', on_deny => 'error')});
stop_worker($node);
error_of(q{INSERT INTO pay VALUES (1, now(), 'Zoë', 900.25, '{"a": [1e80, null, true, {}]}')});
$node->stop('immediate');
my ($path) = glob "$spool/*";
my $new = slurp_file($path);
my $old = as_of_0_5($new);
isnt($old, $new, 'a file begins with a version and a checksum');
unlink $path;

# Have the worker find files with these contents, each under a number that it has not seen
my $number = 1;

sub deliver
{
	my (@contents) = @_;

	$node->stop;
	write_file($path =~ s/\d+$/$number++/er, $_) foreach @contents;
	start_again($node);
	wait_for { !grep { -r } glob "$spool/*[0-9]" } 'each file is stored or set aside';
	return;
}

my $recorded = 'SELECT count(*), count(alert_id) FROM risk_alert.refused_events';
my $cause = q{FROM risk_alert.protection_causes WHERE name = 'damaged_refusal' AND accepted_by IS NULL};
my @damaged = (
	(map { flip_bit($new, $_) } grep { $_ < 200 || $_ % 97 == 0 } 0 .. 8 * length($new) - 1),
	(map { substr($new, 0, $_) } 0 .. 30, length($new) - 1),
	(map { (zero_from($_, 0), zero_from($_, 512), zero_from($_, length() - 100), "$_\n") } $new, $old));
deliver(@damaged);
is(count_files('*.damaged'), scalar @damaged, 'files with a flipped bit, zeros or the wrong length are set aside');
is(ask($recorded), '0|0', '  and nothing of them is stored');
like(slurp_file($node->logfile), qr/file "risk_alert_refusals\S+" is damaged/, '  the log says so');
is(ask("SELECT stream, state $cause"), 'pay|degraded', '  and so does protection');
ask(ask("SELECT remedy $cause") =~ s/.*or: //r);
is(ask("SELECT count(*) $cause"), 0, '  until the remedy is applied');

my $unreadable = $path =~ s/\d+$/0/r;
write_file($unreadable, $new);
chmod 0, $unreadable;
deliver('', $old);
is(ask($recorded), '1|1', 'a file of 0.5 raises its alert, also behind a damaged and an unreadable one');
ok(-e $unreadable, '  which is kept');
is(ask("SELECT count(*) $cause"), 1, 'further damage is reported again');
unlink glob "$spool/*";
is(ask("SELECT count(*) $cause"), 0, '  until the files are removed');

# Without a checksum, some damage passes
my @flipped;
for (my $bit = 0; $bit < 8 * length $old; $bit += $ENV{RISK_ALERT_ALL_CASES} ? 1 : 9)
{
	push @flipped, flip_bit($old, $bit);
}
deliver(@flipped);
cmp_ok(count_files('*.damaged'), '>', @flipped / 4, 'files of 0.5 are set aside if a flipped bit breaks their structure');
is(ask("SELECT bool_and(convert_from(textsend(t::text), 'UTF8') <> '') FROM risk_alert.$_ t"), 't',
	"  the others leave $_ readable")
  foreach qw(refused_events alerts alert_events);
unlink glob "$spool/*";

# ---- a node's files ----

my ($generation, $place, $admission) = map { "$data/$_" } qw(risk_alert.generation risk_alert.place pg_stat_tmp/risk_alert.acceptor);
my $lock = q{SELECT risk_alert.advisory_lock('k')};
my $vote = 'SELECT risk_alert_internal._paxos_problem()';
my $findings = q{SELECT object, level FROM risk_alert.check_setup() WHERE name = 'damaged_file' ORDER BY 1};

# Change files while the server is stopped.  They keep their inodes.
sub change_files
{
	my ($change, @files) = @_;

	$node->stop;
	write_file($_, $change->(slurp_file($_))) foreach @files;
	$node->start;
	return;
}

sub change_last_digit { my ($content) = @_; return $content =~ s/(.)\n\z/$1 eq '1' ? "2\n" : "1\n"/er; }

ask('SELECT risk_alert.paxos_admit(force => true)');
my $token = ask($lock);
change_files(\&as_of_0_5, $generation, $place, $admission);
is(ask("$lock > $token; SHOW risk_alert.passive; $vote IS NULL; $findings"), "t\noff\nt", 'the files of 0.5 are read');
is(scalar(grep { slurp_file($_) =~ /\A#risk_alert 1 / } $generation, $place, $admission), 3, '  and have a checksum now');

# The server has crashed while it was overwriting the file
change_files(sub { write_file("$admission.converted", $_[0]); return substr($_[0], 0, 30); }, $admission);
ok(ask("$vote IS NULL; $findings") eq 't' && !-e "$admission.converted", 'an interrupted conversion is repeated');

change_files(sub { zero_from($_[0], 40) }, $admission);
like(ask($vote), qr/is damaged/, 'a damaged admission gives no vote');
is(ask($findings), 'pg_stat_tmp/risk_alert.acceptor|error', '  check_setup() says so');
ask('SELECT risk_alert.paxos_admit(force => true)');
is(ask("$vote IS NULL; $findings"), "t\npg_stat_tmp/risk_alert.acceptor|warning", '  until the node is admitted again');
unlink "$admission.damaged";

change_files(\&change_last_digit, $generation);
like(error_of($lock), qr/grants no locks.*HINT: .*risk_alert.generation.damaged/s, 'a damaged generation gives no token');
change_files(sub { '' }, $place);
like(error_of($lock), qr/grants no locks/, '  nor after a restart');
is(ask('SHOW risk_alert.passive'), 'on', 'a server that may be a copy stays passive');
is(ask($findings), "risk_alert.generation|error\nrisk_alert.place|error", 'check_setup() reports both');

# The remedy relies on the clock.  Several restarts in one second have put the generation, which is
# the part of a token before its last 24 digits, ahead of it.
$node->poll_query_until('postgres', "SELECT floor(extract(epoch FROM clock_timestamp())) > div($token, 1e24)")
  or die 'the clock has not passed the generation';
unlink "$generation.damaged", "$place.damaged";
$node->restart;
is(ask("$lock > $token; SHOW risk_alert.passive; $findings"), "t\noff", '  and its remedies work');

unlike(slurp_file($node->logfile), qr/terminated by signal|TRAP/, 'nothing has crashed');

done_testing();
