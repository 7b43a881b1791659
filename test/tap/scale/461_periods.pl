# Limits of every kind under concurrent clients, on one node and on three.  Clients make seeded payments and refunds
# around the ends of periods, in any order of time.  Plain SQL then finds no window over its maximum.  Afterwards a
# payment of exactly what is left must pass, and a larger one must not.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my $seed = $ENV{RISK_ALERT_SEED} // 109;
my @nodes = new_cluster([qw(node_a node_b node_c)], conf => "risk_alert.node_timeout = '100s'");

note "seed $seed";

# Each kind: its arguments, and plain SQL for the period of payment p of holder h.  Clocks go forward in Berlin on 31
# March 2024, and the billing month begins on the last day of each month.
my $local = 'p.at AT TIME ZONE h.tz';
my $own = q{zone => 'holder.tz'};
my %kinds = (
	hourly => [ "since => 'hour', $own", "date_trunc('hour', p.at, h.tz)" ],
	daily => [ "since => 'day', $own, warn_at => 0.5", "($local)::date" ],
	weekly => [ "since => 'week'", "date_trunc('week', p.at, 'UTC')" ],
	billed => [ "since => 'month', $own, anchor => 'holder.signed_up_at'", "date_trunc('month', $local + interval '14 hours')" ],
	quarterly => [ "since => 'quarter', zone => 'Asia/Tokyo'", "date_trunc('quarter', p.at, 'Asia/Tokyo')" ],
	yearly => [ "since => 'year', anchor => '2020-04-01'", "p.at < '2024-04-01 00:00Z'" ],
	lifetime => [ "since => 'ever'", '1' ],
	single => [ "since => 'payment'", 'p.id' ],
	netted => [ "since => 'day', $own, refunds => true", "($local)::date" ],
	counted => [ "since => 'day', $own", "($local)::date" ]);
my @names = sort keys %kinds;
my $period = 'CASE p.kind ' . join(' ', map { "WHEN '$_' THEN ($kinds{$_}[1])::text" } @names) . ' END';
my $counts = q{CASE p.kind WHEN 'counted' THEN (p.amount >= 0)::int WHEN 'netted' THEN p.amount ELSE GREATEST(p.amount, 0) END};
my $maximum = q{CASE kind WHEN 'counted' THEN 3 ELSE 100 END};

run($_, q{CREATE TABLE holders (card int PRIMARY KEY, tz text, signed_up_at timestamp);
	INSERT INTO holders VALUES (1, 'Europe/Berlin', '2023-01-31 10:00'), (2, 'Asia/Kathmandu', '2023-08-31 10:00')}) foreach @nodes;

foreach my $table (qw(alone spread))
{
	my @where = $table eq 'spread' ? @nodes : $nodes[0];

	run($_, qq{CREATE TABLE $table (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), kind text, card int, amount int, at timestamptz);
		CREATE INDEX ON $table (kind, card, at)}) foreach @where;
	run($nodes[0], join "\n",
		"SELECT risk_alert.watch('$table', 'at', amount => 'amount', scope => '@{[ @where > 1 ? 'cluster' : 'node' ]}');",
		"SELECT risk_alert.create_reference('$table', 'holder', 'holders', 'holder.card = event.card');",
		(map {
			"SELECT risk_alert.create_limit('$table', '$_', 'kind, card', filter => \$\$kind = '$_'\$\$, $kinds{$_}[0], "
			  . ($_ eq 'counted' ? 'maximum => 3);' : "amount => 'amount', maximum => 100);")
		} @names),
		"SELECT risk_alert.alter_screen('$table', on_deny => 'skip', timeout => '100 s');",
		@where > 1 ? "SELECT risk_alert.publish_cluster('$table');" : ());
	settle($_) foreach @where;

	# All clients take the kinds in the same order, so that they meet
	srand $seed;
	my @clients = map {
		my $node = $where[ $_ % @where ];
		my $script = join '', map {
			my $kind = $_;
			map {
				sprintf "INSERT INTO $table VALUES (DEFAULT, '$kind', %d, %d, timestamptz '2024-03-30 20:00Z' + interval '%.6f s');\n",
				  1 + int rand 2, int(rand 140) - 25, rand 3600 * ($kind eq 'hourly' ? 7 : 30)
			} 1 .. 6
		} @names;
		IPC::Run::start([ 'psql', '-XAtq', '-d', $node->connstr('postgres') ], '<', \$script, '>', \my $out, '2>', \my $err);
	} 0 .. 2;
	$_->pump_nb foreach @clients;
	$_->finish foreach @clients;
	drain($_) foreach @where;

	my $all = join ' UNION ALL ', map {
		"SELECT * FROM risk_alert.on_node('@{[ $_->name ]}', 'TABLE public.$table') n (id uuid, kind text, card int, amount int, at timestamptz)"
	} @where;
	run($nodes[0], qq{CREATE TABLE ${table}_sums AS
		SELECT p.*, $maximum AS maximum, $period AS period, sum($counts) OVER (PARTITION BY kind, card, $period ORDER BY at) AS used
		  FROM ($all) p JOIN holders h USING (card)});
	is(run($nodes[0], "SELECT count(DISTINCT kind), count(*) BETWEEN 50 AND 170 FROM ${table}_sums"), @names . '|t',
		"$table: payments of each kind pass, and others are refused");

	is(run($nodes[0], "SELECT * FROM ${table}_sums WHERE used > maximum"), '', '  no window is over its maximum');
	is(run($nodes[0], "SELECT * FROM risk_alert.check_limits('$table')"), '', '  and check_limits() agrees');
	is(run($nodes[0], qq{SELECT count(*) FROM risk_alert.alerts WHERE stream = '$table' AND lead_rule <> 'daily:warning'}), 0,
		'  and so does the worker');
	is(run($nodes[0], qq{SELECT (SELECT count(*) FROM risk_alert.alerts WHERE stream = '$table')
			= (SELECT count(DISTINCT (card, period)) FROM ${table}_sums WHERE kind = 'daily' AND used >= 50)}), 't',
		'  each day that is half used has one warning') if @where == 1;

	# After the last payment of each period
	my $last = run($nodes[0], qq{SELECT DISTINCT ON (kind, card, period) kind, card, at,
			maximum - CASE kind WHEN 'single' THEN 0 ELSE used END
		  FROM ${table}_sums ORDER BY kind, card, period, at DESC});
	my ($script, $expected) = ('', '');
	foreach (split /\n/, $last)
	{
		my ($kind, $card, $at, $left) = split /\|/;
		my $insert = "INSERT INTO $table VALUES (DEFAULT, '$kind', $card, %d, '$at') RETURNING amount;\n";

		$script .= qq{SELECT '$kind', risk_alert.limit_left('$table', '$kind', '{"kind": "$kind", "card": $card, "at": "$at"}');\n};
		$expected .= "$kind|$left\n";
		my @amounts = $kind eq 'counted' ? (1) x ($left + 1) : grep { $_ > 0 } $left + 1, $left;
		$script .= sprintf $insert, $_ foreach @amounts;
		$expected .= $kind eq 'counted' ? "1\n" x $left : $left > 0 ? "$left\n" : '';
	}
	is(run($where[-1], $script) . "\n", $expected, '  exactly what is left can be spent');

	run($nodes[0], "SELECT risk_alert.alter_limit('$table', 'billed', maximum => 99)");
	is(run($nodes[0], "SELECT count(DISTINCT event_time) FROM risk_alert.check_limits('$table') WHERE used = 100"),
		scalar(() = $last =~ /^billed/mg), '  and check_limits() sees that each billing month is full');
}

done_testing();
