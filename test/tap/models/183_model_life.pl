# A large model used by many processes: one shared copy, new versions and crashes while payments are
# scored, and files in the formats that Windows saves.

use strict;
use warnings FATAL => 'all';

use Encode qw(encode);
use Models qw(stairs);
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

# With this setting, segments of shared memory are files that can be counted
my $node = new_node('life', conf => "dynamic_shared_memory_type = mmap\n");
my $dir = $node->basedir;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }
sub copies { return scalar grep { -s > 5_000_000 } glob($node->data_dir . '/pg_dynshmem/*'); }

# Version n has the margin amount * n * 1000 / 2^14
write_file("$dir/$_.json", stairs(1000, 8, $_ / 2**14)) foreach 1 .. 3;
cmp_ok(-s "$dir/1.json", '>', 10_000_000, '1,000 trees in more than 10 MB');
my @load = map { "SELECT risk_alert.load_model('payments', 'm', pg_read_binary_file('$dir/$_.json'), points => 100)" } 1 .. 3;
my $ask = q{SELECT margin FROM risk_alert.predict('payments', 'm', '{128}')};

sql(qq{
CREATE TABLE payments (id serial PRIMARY KEY, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('payments', event_time => 'at', review_at => 99, deny_at => 100);
$load[0]});
my @sessions = map { session($node) } 1 .. 5;
is(answer($_, $ask), 7.8125, 'a session scores it') foreach @sessions;
is(copies(), 1, 'all share one copy');
answer($sessions[0], $_) foreach 'BEGIN', $load[1];
is(answer($sessions[0], $ask), 15.625, 'a transaction has its new version');
is(answer($sessions[1], $ask), 7.8125, 'others have not');
answer($sessions[0], 'ROLLBACK');
is(answer($sessions[0], $ask), 7.8125, 'nor has it after ROLLBACK');
$_->quit foreach @sessions;

# Sessions come and go, and so does the copy
my $pay = 'INSERT INTO payments (amount) SELECT CASE WHEN n % 100 = 7 THEN 80 + n / 100 ELSE n % 20 END FROM generate_series(1, 1000) n';
write_file("$dir/script", "$pay; SELECT risk_alert.risk_score('payments', '{\"amount\": 1}');");
my $output = '';
my $clients = IPC::Run::start([ qw(pgbench -n -C -c 6 -t 5 -f), "$dir/script", $node->connstr('postgres') ], '>&', \$output);
sql($load[1]);
ok($clients->finish, 'payments go on while a version is loaded') or diag($output);
sql("$load[2]; $pay");
$node->stop('immediate');
$node->start;
wait_until($node, q{
SELECT count(*) = 1 FROM pg_ls_dir('pg_dynshmem') f WHERE (pg_stat_file('pg_dynshmem/' || f, true)).size > 5000000});
is(copies(), 1, 'the worker compiles the model before a payment needs it');
sql($pay);
drain($node);
is( sql(q{
SELECT count(*), count(*) FILTER (WHERE abs((a.features ->> 'm')::float8 - 1 / (1 + exp(-p.amount * version * 1000 / 2^14))) < 1e-15)
FROM risk_alert.alerts a JOIN payments p ON p.id::text = a.event_key,
	LATERAL (SELECT (definition #>> '{models,0,version}')::int FROM risk_alert.rule_set_history h
			 WHERE h.version = a.rule_set_version) v (version)}),
	'320|320', 'across a crash each large payment has its alert, by the version that this names');
is(copies(), 1, 'retired versions take no memory');

# No segment can be made
chmod 0500, $node->data_dir . '/pg_dynshmem';
is(sql("BEGIN; SELECT risk_alert.alter_model('payments', 'm', 1, 'active') \\gset\n$ask; ROLLBACK"), 7.8125,
	'without shared memory a session has its own copy');
chmod 0700, $node->data_dir . '/pg_dynshmem';

my $name = "betr\x{e4}g\x{1f4b3}";
my $small = stairs(1, 8, 1) =~ s/,"/,\r\n"/gr =~ s/amount/$name/r;
sql(encode('UTF-8', qq{ALTER TABLE payments RENAME amount TO "$name"}));
foreach my $mark ('', "\x{feff}")
{
	write_file("$dir/1.json", encode('UTF-8', $mark . $small));
	is(sql("$load[0] \\gset\n$ask"), 128, 'UTF-8' . ($mark ? ' with a byte-order mark' : ''));
}
write_file("$dir/1.json", encode('UTF-16', $small));
like(($node->psql('postgres', $load[0]))[2], qr/no text in UTF-8/, 'another encoding is refused');

$node->stop;
done_testing();
