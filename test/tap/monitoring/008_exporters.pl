# What monitoring/ has for Prometheus works with Debian's exporters: they serve each metric with the
# right value, under the same names, and doc/exact/servers.md names them all.  Alerts fire when
# they should.  The dashboard can draw each of its graphs.
#
# Exporters and Prometheus are set up by the very commands of the manual, in a directory
# instead of /etc, and started as Debian's service files do.  Debian lacks sql_exporter, so that runs only
# if it is in PATH; its configuration is checked in any case.

use strict;
use warnings FATAL => 'all';

use HTTP::Tiny;
use JSON::PP;
use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;
use Time::HiRes;

foreach my $program (qw(prometheus promtool prometheus-postgres-exporter prometheus-sql-exporter))
{
	plan skip_all => "no $program" if !grep { -x "$_/$program" } split(/:/, $ENV{PATH});
}

# ---- alert rules ----

my $rules = slurp_file('monitoring/alerts.yml');
command_ok([qw(promtool check rules monitoring/alerts.yml)], 'the alert rules are valid');
command_ok([qw(promtool test rules test/tap/fixtures/alerts.yml)],
	'  each fires when it should, and only then');

my @alerts = sort $rules =~ /- alert: (\w+)/g;
my $tests = slurp_file('test/tap/fixtures/alerts.yml');
is(join(' ', grep { $tests !~ /alertname="$_"/ } @alerts), '', '  none is left out of that test');

my $page = slurp_file('doc/monitoring.md');
my ($watched) = $page =~ /^## What to watch\n(.*?)^###/ms;
my %documented = map { ("RiskAlert$_" => 1) } $watched =~ /`([A-Z]\w+)`/g;
is_same_data(join(' ', sort keys %documented), join(' ', grep { $_ ne 'RiskAlertNoMetrics' } @alerts),
	'  doc/monitoring.md says what each is about');

my @lost;
foreach my $link ($rules =~ /See\s+(\S+)$/mg)
{
	my ($file, $anchor) = split(/#/, $link);
	my @anchors = map { lc($_) =~ s/[^\w\- ]//gr =~ s/ /-/gr } slurp_file($file) =~ /^#+ (.*)$/mg;
	push @lost, $link if defined $anchor && !grep { $_ eq $anchor } @anchors;
}
is("@lost", '', '  and the section that it points to exists');

# ---- Prometheus ----

my %pids;
END
{
	my $status = $?;
	kill('KILL', values %pids);
	waitpid($_, 0) foreach values %pids;
	$? = $status;
}

# serve(environment, program, arguments): in the background, with its log beside those of servers
sub serve
{
	my ($environment, @command) = @_;
	my $log = "$PostgreSQL::Test::Utils::log_path/$command[0].log";
	my $pid = fork // die "fork: $!";

	if ($pid == 0)
	{
		%ENV = (%ENV, %$environment);
		open(STDOUT, '>', $log) && open(STDERR, '>&', \*STDOUT) && exec(@command);
		POSIX::_exit(1);
	}
	$pids{$command[0]} = $pid;
	return;
}

my $etc = PostgreSQL::Test::Utils::tempdir;
my @exporters = ('postgres', 'sql', (grep { -x "$_/sql_exporter" } split(/:/, $ENV{PATH})) ? 'sql_exporter' : ());
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } @exporters, 'prometheus';

# documented(pattern): runs the commands of the block that matches.  Left out is what only a system
# with systemd and accounts can do, and a role that is there already.
my %made;
sub documented
{
	my ($pattern) = @_;
	my ($block) = grep { $_->{not_run} && $_->{text} =~ /$pattern/ } readme_blocks();
	my $commands = $block->{text} =~ s/^sudo (?:apt-get|adduser|systemctl) .*\n//mgr;
	$commands =~ s/\bsudo (?:-u postgres )?//g;
	$commands =~ s{/etc/}{$etc/}g;
	$commands =~ s/^(psql .*CREATE ROLE.*\n)/$made{$1}++ ? '' : $1/mge;
	command_ok([ 'sh', '-e', '-c', $commands ], "$block->{where}: the commands work");
	return;
}

# as Debian installs it
mkdir "$etc/$_" foreach 'default', 'prometheus';
my $config = write_file("$etc/prometheus/prometheus.yml", q{global:
  scrape_interval:     15s
  evaluation_interval: 15s

rule_files:
  # - "first_rules.yml"

scrape_configs:
  - job_name: node
    static_configs:
      - targets: ['localhost:9100']
});
documented(qr/job_name/);

# It asks for the first time after five seconds, so it starts before there is anything to ask
my $targets = join ', ', map { "'127.0.0.1:$port{$_}'" } @exporters;
write_file($config, slurp_file($config) =~ s/'localhost:9187'/$targets/r =~ s/'localhost:9100'//r
	  =~ s/(scrape|evaluation)_interval: .*/$1_interval: 500ms/gr);
serve({}, 'prometheus', "--config.file=$config", "--storage.tsdb.path=$etc/data",
	"--web.listen-address=127.0.0.1:$port{prometheus}");

# ---- a server on which something has happened ----

# (with so long a delay, the worker that is stopped below does not count as stuck)
my ($node) = new_cluster([ 'node_a' ], conf => "risk_alert.protection_delay = 1h\n");
my ($socket, $port) = ($node->host, $node->port);
create_payments($node);
$node->safe_psql('postgres', q{
SELECT risk_alert.create_rule('payments', 'fails', '1 / (card_id - 5) > 0', points => 1);
SELECT * FROM risk_alert.on_node('node_a', 'SELECT 1') AS t (one int);
INSERT INTO payments SELECT g, g, 5000, now() FROM generate_series(1, 4) g;
INSERT INTO payments VALUES (5, 5, 1, now());
INSERT INTO payments VALUES (6, 5, 1, now())});
drain($node);
$node->safe_psql('postgres', q{
UPDATE risk_alert.rule SET suspended_at = now(), suspended_for = 'division by zero' WHERE name = 'fails';
SELECT risk_alert.resolve(1, 'true_positive');
UPDATE risk_alert.alert SET raised_at = now() - interval '90 minutes' WHERE alert_id = 2;
UPDATE risk_alert.alert SET raised_at = now() - interval '30 hours' WHERE alert_id = 3});
$node->psql('postgres',
	q{SELECT * FROM risk_alert.on_node('node_a', 'SELECT 1 / 0') AS t (none int)});

# A row that could not be scored, and was left out
$node->safe_psql('postgres', q{
SELECT risk_alert.add_screen('payments', on_deny => 'skip', on_failure => 'closed');
INSERT INTO payments VALUES (9, 9, 1, NULL);
SELECT risk_alert.drop_screen('payments')});
drain($node);

# A destination that has had three deliveries, and refuses the fourth
$node->safe_psql('postgres', q{
SELECT risk_alert.declare_destinations(
           '[{"name": "hook", "kind": "webhook", "events": ["raised"], "since": "2000-01-01"}]');
SELECT risk_alert.queue_deliveries('hook');
SELECT risk_alert.finish_deliveries('hook', jsonb_agg(jsonb_build_object(
           'lease', lease, 'outcome', CASE alert_id WHEN 4 THEN 'refused' ELSE 'delivered' END)))
  FROM risk_alert.lease_deliveries('hook', 10, '1 hour')});

my $holder = $node->background_psql('postgres');
$holder->query_safe(q{SELECT risk_alert.advisory_lock('a'), risk_alert.advisory_lock('b')});
my $database = $node->safe_psql('postgres',
	'SELECT oid FROM pg_database WHERE datname = current_database()');
$node->safe_psql('postgres', qq{
BEGIN; CREATE TABLE undecided (); PREPARE TRANSACTION 'ra:risk_alert:node_b:l:$database:1:1:1:1'});

# Two events wait
my $worker = stop_worker($node);
$node->safe_psql('postgres', 'INSERT INTO payments VALUES (7, 1, 1, now()), (8, 1, 1, now())');

# ---- exporters ----

local %ENV = (%ENV, $node->_get_env());

write_file("$etc/default/prometheus-postgres-exporter", "DATA_SOURCE_NAME=''\nARGS=\"\"\n");
documented(qr/install prometheus-postgres-exporter/);
my $defaults = slurp_file("$etc/default/prometheus-postgres-exporter");
my ($source, $arguments) = $defaults =~ /^DATA_SOURCE_NAME='(.+)'\nARGS='(.+)'/m;
$source =~ s{host=\S+}{host=$socket port=$port};
serve({ DATA_SOURCE_NAME => $source }, 'prometheus-postgres-exporter', split(' ', $arguments),
	"--web.listen-address=127.0.0.1:$port{postgres}");

documented(qr/install prometheus-sql-exporter/);
my $jobs = "$etc/prometheus-sql-exporter.yml";
write_file($jobs, slurp_file($jobs) =~ s/interval: \S+/interval: 500ms/gr);
serve({ PGHOST => $socket, PGPORT => $port, PGUSER => 'prometheus', CONFIG => $jobs },
	'prometheus-sql-exporter', '-web.listen-address', "127.0.0.1:$port{sql}");

my $collectors = slurp_file('monitoring/sql_exporter/sql_exporter.yml');
write_file("$etc/sql_exporter.yml",
	$collectors =~ s{/run/postgresql:5432}{$socket:$port}r =~ s/^global:/$&\n  scrape_timeout_offset: 1ms/mr =~ s/: 1m$/: 1s/mr);
serve({}, 'sql_exporter', '-config.file', "$etc/sql_exporter.yml", '-web.listen-address', "127.0.0.1:$port{sql_exporter}")
  if $port{sql_exporter};

# ask(expression): the result, as a hash of values by "name{label="value",...}", without the labels
# that only one of the exporters adds; dies if Prometheus refuses the expression
my $http = HTTP::Tiny->new(no_proxy => '127.0.0.1');

sub ask
{
	my ($expression) = @_;
	my $answer = $http->post_form("http://127.0.0.1:$port{prometheus}/api/v1/query",
		{ query => $expression });
	my %values;

	return if $answer->{status} == 599 || $answer->{status} == 503;		# not there yet
	die "$expression: $answer->{content}" if !$answer->{success};
	foreach my $series (@{ decode_json($answer->{content})->{data}{result} })
	{
		my %labels = %{ $series->{metric} };
		my $name = delete $labels{__name__} // '';
		delete @labels{qw(job instance server driver host database user sql_job)};
		my $text = join(',', map { qq($_="$labels{$_}") } sort keys %labels);
		$values{"$name\{$text\}"} = $series->{value}[1];
	}
	return %values;
}

sub served
{
	my ($exporter) = @_;
	return ask(qq({__name__=~"risk_alert.*", instance="127.0.0.1:$port{$exporter}"}));
}

# ---- what they serve ----

my $in_bank = 'datname="postgres"';
my $payments = "$in_bank,stream=\"payments\"";
my $hook = "$in_bank,destination=\"hook\"";
my %expected = (
	"risk_alert_worker_up{$in_bank}" => 1,
	"risk_alert_stream_up{$payments}" => 1,
	"risk_alert_protection_degraded{$payments}" => 1,
	"risk_alert_protection_off{$payments}" => 0,
	"risk_alert_delivery_failing{$hook}" => 1,
	"risk_alert_delivery_pending{$hook}" => 1,
	"risk_alert_delivery_failed{$hook}" => 0,
	"risk_alert_delivery_delivered_total{$hook}" => 3,
	"risk_alert_stream_waiting_events{$payments}" => 2,
	"risk_alert_stream_events_total{$payments}" => 6,
	"risk_alert_stream_alerts_total{$payments}" => 4,
	"risk_alert_stream_folded_events_total{$payments}" => 0,
	"risk_alert_stream_skipped_events_total{$payments}" => 0,
	"risk_alert_screen_rows_total{$payments}" => 1,
	"risk_alert_screen_denied_total{$payments}" => 1,
	"risk_alert_screen_failed_total{$payments}" => 1,
	"risk_alert_worker_events_total{$in_bank}" => 6,
	"risk_alert_rule_evaluations_total{$in_bank,rule=\"large\",stream=\"payments\"}" => 7,
	"risk_alert_rule_fired_total{$in_bank,rule=\"large\",stream=\"payments\"}" => 4,
	"risk_alert_rule_errors_total{$in_bank,rule=\"large\",stream=\"payments\"}" => 0,
	"risk_alert_rule_errors_total{$in_bank,rule=\"fails\",stream=\"payments\"}" => 2,
	"risk_alert_rule_suspended{$in_bank,rule=\"large\",stream=\"payments\"}" => 0,
	"risk_alert_rule_suspended{$in_bank,rule=\"fails\",stream=\"payments\"}" => 1,
	"risk_alert_open_alerts{$in_bank,severity=\"medium\",stream=\"payments\"}" => 3,
	"risk_alert_open_alerts{$in_bank,severity=\"high\",stream=\"payments\"}" => 0,
	"risk_alert_open_alerts_over_hour{$in_bank,severity=\"medium\",stream=\"payments\"}" => 2,
	"risk_alert_open_alerts_over_day{$in_bank,severity=\"medium\",stream=\"payments\"}" => 1,
	"risk_alert_queue_size_bytes{$in_bank}" => $node->safe_psql('postgres', q{
SELECT sum(pg_total_relation_size(format('risk_alert.queue_%s', n))) FROM generate_series(0, 2) n}),
	"risk_alert_windows_rebuilds_total{$payments}" => 5,
	"risk_alert_windows_evictions_total{$payments}" => 0,
	'risk_alert_coordination_connected{}' => 1,
	'risk_alert_coordination_losses_total{}' => 0,
	'risk_alert_advisory_locks{state="held"}' => 2,
	'risk_alert_advisory_locks{state="waiting"}' => 0,
	"risk_alert_global_transactions{$in_bank,state=\"in doubt\"}" => 1,
	"risk_alert_global_transactions{$in_bank,state=\"committed\"}" => 0,
	"risk_alert_node_up{$in_bank,node=\"node_a\"}" => 1,
	"risk_alert_node_requests_total{$in_bank,node=\"node_a\"}" => 2,
	"risk_alert_node_errors_total{$in_bank,node=\"node_a\"}" => 1);

# Those that depend on the time, or on the machine, and the bounds of their values
my %between = (
	"risk_alert_stream_lag_seconds{$payments}" => [ 0.001, 300 ],
	"risk_alert_delivery_oldest_seconds{$hook}" => [ 0.001, 300 ],
	"risk_alert_worker_batches_total{$in_bank}" => [ 1, 6 ],
	"risk_alert_screen_seconds_total{$payments}" => [ 1e-6, 300 ],
	"risk_alert_rule_seconds_total{$in_bank,rule=\"large\",stream=\"payments\"}" => [ 1e-9, 1 ],
	"risk_alert_open_alerts_oldest_seconds{$in_bank,severity=\"medium\",stream=\"payments\"}" =>
	  [ 30 * 3600, 31 * 3600 ],
	"risk_alert_windows_memory_bytes{$payments}" => [ 100, 100000 ],
	"risk_alert_global_transactions_oldest_seconds{$in_bank,state=\"in doubt\"}" => [ 0.001, 300 ],
	"risk_alert_findings{$in_bank,level=\"error\"}" => [ 1, 1 ]);

my (%served, $deadline);
$deadline = time + $PostgreSQL::Test::Utils::timeout_default;
foreach my $exporter (@exporters)
{
	my %values;

	# (the exporters ask at times of their own, and one query after another)
	while (1)
	{
		%values = served($exporter);
		last if time > $deadline || !grep { !defined $values{$_} } keys %expected, keys %between;
		Time::HiRes::sleep(0.05);
	}
	my @wrong = map { "$_ is " . ($values{$_} // 'missing') . ", not $expected{$_}" }
	  grep { !defined $values{$_} || $values{$_} != $expected{$_} } sort keys %expected;
	is(join("\n", @wrong), '', "exporter \"$exporter\" serves the right values");
	@wrong = map { "$_ is " . ($values{$_} // 'missing') }
	  grep { my $value = $values{$_} // -1; $value < $between{$_}[0] || $value > $between{$_}[1] }
	  sort keys %between;
	is(join("\n", @wrong), '', '  and likely ones where they depend on the time');
	$served{$exporter} = \%values;
}
is_same_data(join("\n", sort keys %{ $served{$_} }), join("\n", sort keys %{ $served{postgres} }),
	"exporter \"$_\" serves the same as the first")
  foreach @exporters[ 1 .. $#exporters ];

sub names { return join(' ', sort keys %{ { map { (s/\{.*//r => 1) } @_ } }); }

my $names = names(keys %{ $served{postgres} });
is(names(keys %expected, keys %between), $names, 'each metric was looked at');
my ($metrics) = slurp_file('doc/exact/servers.md') =~ /^### Metrics\n(.*?)^#/ms;
is(names($metrics =~ /^\| `(risk_alert_\w+)` \|/mg), $names, '  and is documented');
my %labels = map { $_ => 1 } map { /(\w+)="/g } keys %{ $served{postgres} };
is(join(' ', sort keys %labels), 'datname destination level node rule severity state stream',
	'no label has values of a table');

my $text = $http->get("http://127.0.0.1:$port{postgres}/metrics")->{content};
my $ours = join('', $text =~ /^((?:# \w+ )?risk_alert_.*\n)/mg);
my ($lint_out, $lint_err) = ('', '');
IPC::Run::run([qw(promtool check metrics)], '<', \$ours, '>', \$lint_out, '2>', \$lint_err);
is($lint_out . $lint_err, '', 'names, units and types are as Prometheus wants them');

# ---- the configuration of sql_exporter ----

my %query = $collectors =~ /query_name: (\w+)\n.*: true\n.*\|\n((?: {10}.*\n)+)/g;
my %original = slurp_file('monitoring/postgres-exporter.yml') =~ /^(\w+):\n(?:  cache.*\n)?  query: \|\n((?: {4}.*\n)+)/mg;
is_same_data(join('', map { "$_: $query{$_}" } sort keys %query) =~ s/\s+/ /gr,
	join('', map { "$_: SET LOCAL lock_timeout = '1s'; $original{$_}" } sort keys %original) =~ s/\s+/ /gr,
	'sql_exporter has the same queries');
is_deeply({ $collectors =~ /metric_name: (\w+), type: (\w+)/g }, { $ours =~ /^# TYPE (\w+) (\w+)/mg }, '  and metrics');

kill('CONT', $worker);
$holder->query_safe('BEGIN; LOCK risk_alert.alert');
command_fails_like([ 'psql', '-X', '-U', 'prometheus', '-c', $query{risk_alert_open} ], qr/lock timeout/,
	'  and does not wait for a lock');
$holder->query_safe('ROLLBACK');

# ---- the dashboard ----

my $dashboard = decode_json(slurp_file('monitoring/dashboard.json'));
my @expressions = map { $_->{expr} } map { @{ $_->{targets} // [] } } @{ $dashboard->{panels} };
cmp_ok(scalar(@expressions), '>', 20, 'the dashboard has graphs');
my (@refused, %drawn);
foreach my $expression (@expressions)
{
	my $query = $expression =~ s/\$(?:instance|datname)\b/.*/gr =~ s/\$__rate_interval/1m/gr;
	$drawn{$_} = 1 foreach $query =~ /\b(risk_alert_\w+)/g;
	push @refused, $@ if !eval { ask($query); 1 };
}
is(join("\n", @refused), '', '  Prometheus can compute each');
is(join(' ', grep { " $names " !~ / $_ / } sort keys %drawn), '', '  of metrics that are served');
my @variables = map { $_->{definition} // () } @{ $dashboard->{templating}{list} };
is(join(' ', grep { " $names " !~ / $_ / } map { /(risk_alert_\w+)/ } @variables), '',
	'  and so are its variables');

# ---- alerts ----

my %firing;
wait_for { %firing = ask('ALERTS{alertname="RiskAlertRuleSuspended", alertstate="firing"}') } 'an alert of Prometheus';
like(join(' ', keys %firing), qr/rule="fails"/, 'Prometheus has the alert rules, and one fires');

$holder->quit;
$node->safe_psql('postgres', "ROLLBACK PREPARED 'ra:risk_alert:node_b:l:$database:1:1:1:1'");
done_testing();
