# Every rule of every pack fires where it should, and not just beside: at each threshold and at the
# edge of each window.  The worker scores the events, and a backtest must agree.
#
# A case is a rule's name and some steps, separated by semicolons.  A step is "[Nx] [TIME AGO]:
# column=value ...", and the last one is the event that is judged.  "<1h" is a microsecond less than
# an hour ago.  Without a time, the event is now and the other steps are half a second earlier.  In a
# value, # differs for each event.  Each case has entities of its own.
#
# [a|b|...] marks an edge.  With a at all marks the rule must fire.  With any other choice at one
# mark it must not.
#
# The cases of merchant_disputes take too many rows for this notation.  They are in 164_pack_ratios.pl.

use strict;
use warnings FATAL => 'all';

use JSON::PP;
use POSIX ();
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my %packs = (
	card_payments => {
		columns => q{card text, amount numeric, merchant text, declined bool, customer text, ip text,
			device text, bin text, card_country text, ip_country text, lat float8, lon float8,
			prepaid bool, cvc_failed bool, fraud bool},
		entities => [qw(card merchant customer ip device bin)],
		usual => 'amount=20 declined=f fraud=f',
		cases => <<'END' },
hourly_velocity      [3|2]x [<1h|1h]: amount=[0.01|0|-1|null] card=[a|b]; : amount=[0.01|0|-1]
hourly_velocity      [4|2]x: ; : amount=[0.01|0|-1|null]
daily_velocity       [10|9]x [<24h|24h]: amount=[0.01|0|-1] card=[a|b]; : amount=[0.01|0|-1]
daily_velocity       [11|9]x: ; : amount=[0.01|0|-1]
high_spend           [<24h|24h]: amount=1990 card=[a|b]; : amount=[-10|-10.01]; : amount=[20.01|20]
high_spend           : amount=3000; : amount=[0.01|0]
above_average        [5|4]x [<30d|30d]: card=[a|b]; : amount=0; : amount=-50; : amount=[100.01|100]
above_average        5x: ; [30d|<30d]: amount=21; : amount=100.01
outlier              2x: amount=14; 2x: amount=26; 6x [<30d|30d]: card=[a|b]; : amount=0; : amount=[36.01|36]
outlier              : amount=[20|0]; [9|8]x: ; : amount=[30|29.99|20.01]
outlier              2x: amount=14; 2x: amount=26; 6x: ; [30d|<30d]: amount=35; : amount=36.01
new_merchant         [5|4]x: merchant=[b|a]; [30d|<30d]: ; : amount=[0|0.01]; : amount=[500|499.99] merchant=[a|null]
tiny_payments        [2|1]x [<1h|1h]: amount=[1|1.01] card=[a|b]; : amount=[0.01|0]
tiny_payments        3x: amount=[0.01|0]; : amount=[1|1.01|0|-0.01]
test_then_take       [<1h|1h]: amount=[1|1.01|0|-0.01] card=[a|b]; : amount=[100|99.99]
declines_in_a_row    [3|2]x [<7d|7d]: declined=t card=[a|b]; : declined=[t|f]
declines_in_a_row    3x 1h: declined=t; [2h|1min]: declined=f; : declined=t
declines_in_a_row    3x 1h: declined=t amount=[0|-1]; : amount=[-1|0]; : declined=t amount=[0|-1]
merchant_declines    10x [<10min|10min]: card=# declined=t merchant=[a|b]; [9|8]x: card=# amount=[0|-1]; : declined=t
merchant_declines    10x: declined=t; [9|11]x: ; : declined=t
merchant_declines    9x: declined=t; 10x: ; 2x [<10min|10min]: declined=t; : declined=t
merchant_declines    10x: declined=t; 10x: ; [10min|<10min]: ; : declined=t
merchant_declines    20x: declined=t; : declined=[t|f|null] amount=[0|-1]
merchant_testing     [9|8]x [<10min|10min]: card=[#|b] amount=[1|1.01] merchant=[a|b]; : amount=0
merchant_testing     10x: card=# amount=[0|-0.01]; : amount=[1|1.01|-0.01]
bin_attack           [9|8]x [<10min|10min]: card=[#|b] declined=[t|f] bin=[a|b]; : declined=t
bin_attack           10x: card=# declined=t; : declined=[t|f]
ip_velocity          [5|4]x [<90min|90min]: card=# amount=[0.01|0|-1] ip=[a|b]; :
ip_velocity          6x: card=#; : amount=[0.01|0|-1]
many_on_device       [3|2]x [<24h|24h]: card=[#|b] device=[a|b]; :
many_of_customer     [2|1]x [<30d|30d]: card=[#|b] customer=[a|b]; :
shared_card          [2|1]x [<30d|30d]: customer=[#|b] card=[a|b]; :
country_mismatch     : card_country=DE ip_country=[FR|DE|de|null]
impossible_travel    [1min|1d]: lat=0 lon=0 card=[a|b]; : ; : lat=[4.5|4.49] lon=0
impossible_travel    [4000s|4900s]: lat=0 lon=0; : lat=[9|8.99] lon=0
large_prepaid        : amount=[1000.01|1000] prepaid=[t|f|null]
wrong_cvc            : cvc_failed=[t|f|null]
compromised_merchant [3|2]x [7d|<7d]: card=# fraud=[t|f] merchant=[a|b]; :
compromised_merchant 3x [<14d|14d]: fraud=t; :
compromised_merchant 4x 10d: fraud=t; [3|4]x 10d: ; [14d|<14d]: ; [<7d|7d]: ; :
END
	transfers => {
		columns => q{payer text, payee text, amount numeric, payer_opened timestamptz,
			payee_opened timestamptz, high_risk_country bool},
		entities => [qw(payer payee)],
		usual => 'amount=20 payee=z',
		cases => <<'END' },
large            : amount=[10000|9999.99] payee=[null|a]
structuring      [2|1]x [<7d|7d]: amount=[9000|8999.99] payer=[a|b]; : amount=9999.99
structuring      3x: amount=[9999.99|10000]; : amount=[9000|8999.99|10000]
split_amount     [<24h|24h]: amount=[9999.99|10000] payer=[a|b]; : amount=-5; : amount=[0.02|0.01]
split_amount     2x: amount=6000; : amount=[9999.99|10000|0]
funnel           2x [<7d|7d]: payer=b amount=2500 payee=[z|y]; : payer=[c|b] amount=2500; : amount=[2500.01|2500]
funnel           3x: payer=# amount=2000; 2x: amount=[2999.99|3000]; :
funnel           4x: payer=b amount=2900; [<7d|7d]: payer=c amount=[2999.99|3000|0]; :
funnel           3x: payer=# amount=2000; 2x [<7d|7d]: amount=2900; : amount=[2999.99|3000|0]
round_amounts    [2|1]x [<7d|7d]: amount=[5000|4000|5500] payer=[a|b]; : amount=6000
round_amounts    3x: amount=7000; : amount=[5000|4000|5000.01]
fan_in           [4|3]x [<24h|24h]: payer=[#|b] amount=[0.01|0] payee=[z|y]; :
fan_in           5x: payer=#; : amount=[0.01|0]
fan_out          [4|3]x [<4d|4d]: payee=[#|y] amount=[500|499.99] payer=[a|b]; : amount=500
fan_out          5x: payee=# amount=500; : amount=[500|499.99]
rapid_transfers  [2|1]x [<5min|5min]: amount=[0.01|0] payer=[a|b]; :
rapid_transfers  3x: ; : amount=[0.01|0]
pass_through     [<48h|48h]: payer=b payee=[a|c] amount=[5000.01|5000]; : amount=5000
pass_through     : payer=b payee=a amount=10000; [<48h|48h]: amount=[4000|3999.99]; : amount=4000
pass_through     : payer=[b|a] payee=a amount=6000; : amount=6000 payee=[z|a]; : amount=[0.01|0] payee=[z|a]
mirrored         [<24h|24h]: payer=b payee=[a|c] amount=[1100|1100.01]; : amount=1000
mirrored         : payer=b payee=a amount=[900|899.99]; : payer=b payee=a amount=[0|5]; : amount=[1000|999.99]
similar_sent     [3|2]x [<7d|7d]: amount=[1100|1100.01] payer=[a|b]; : amount=1000
similar_sent     3x 1h: amount=[900|899.99]; [2h|1min]: amount=5; : amount=[1000|999.99]
similar_received [4|3]x [<24h|24h]: payer=# amount=[22|22.01|17.99] payee=[z|y]; :
similar_received 4x 1h: amount=18; [16|17]x: amount=5; :
above_maximum    [5|4]x [<90d|90d]: amount=1000 payer=[a|b]; : amount=[1500|1499.99]
above_maximum    5x: ; [90d|<90d]: amount=900; : amount=[1000|999.99]
unusual_receipt  2x: amount=700; 2x: amount=1300; 6x [<90d|90d]: amount=1000; : amount=[1600.01|1600]
unusual_receipt  10x: amount=1000; : amount=[1500|1499.99|1000.01]
unusual_receipt  [10|9]x: payee=[z|y]; [90d|<90d]: amount=3000; : amount=[1000|999.99]
unfamiliar_payee [5|4]x: payee=[y|z]; [90d|<90d]: ; : amount=[5000|4999.99] payee=[z|null]
dormant_payer    [90d|<90d]: ; : amount=[1000|999.99] payer_opened=[90d|<90d|null] payer=[a|null]
dormant_payee    [90d|<90d]: payer=b; : amount=[1000|999.99] payee_opened=[90d|<90d|null] payee=[z|null]
new_account      : amount=[1000|999.99] payee_opened=[<1d|1d|null]
risky_country    : amount=[1000|999.99] high_risk_country=[t|f|null]
cycle            [<20d|20d]: payer=z payee=[b|a] amount=[500|499.99]; 1d: payer=b payee=a amount=500;
                 : amount=[1000|999.99]
cycle            4d: payer=z payee=[b|z] amount=900; 3d: payer=b payee=a amount=900; 2d: payer=z payee=a amount=900;
                 : amount=1000 payer=[a|z]
cycle            [4d|2d]: payer=z payee=b amount=900; 3d: payer=b payee=a amount=900; : amount=1000
cycle            6d: payer=z payee=y amount=900; 5d: payer=[z|y] payee=b amount=900;
                 4d: payer=b payee=c amount=900; 3d: payer=c payee=d amount=900;
                 2d: payer=d payee=a amount=900; : amount=1000
END
	mule_accounts => {
		columns => q{account text, amount numeric, counterparty text, personal bool, account_opened timestamptz,
			yearly_income numeric, trusted bool, cash_out bool, device text, reported_at timestamptz},
		entities => [qw(account device)],
		usual => 'amount=100 counterparty=a personal=t',
		cases => <<'END' },
new_account      [<7d|7d]: amount=4900 trusted=[null|t] account=[a|b]; : amount=-500;
                 : amount=[100|99.99] account_opened=[<30d|30d|null] personal=[t|f]
new_account      : amount=6000; : amount=[0.01|0|-1] account_opened=1d
above_income     [<30d|30d]: amount=9900 trusted=[f|t] account=[a|b]; : yearly_income=[20000|20000.01|null] personal=f
above_income     : amount=[5000|4999.99] yearly_income=0
above_income     : amount=6000; : amount=[0.01|0|-1] yearly_income=0
dormant_account  [90d|<90d|24h]: amount=-50; 3d: amount=[49.99|50]; <24h: amount=1900 trusted=[f|t];
                 : amount=[100|99.99] account_opened=[90d|<90d|null]
dormant_account  : amount=3000; : amount=[0.01|0|-1] account_opened=100d
many_payers      [7|6]x [<3d|3d]: counterparty=[#|b] amount=[50|49.99] trusted=[f|t] account=[a|b]; : personal=[t|f]
many_payers      [90d|<90d]: amount=1; 8x: counterparty=#; : amount=-5; : amount=[50|49.99] counterparty=[a|null]
rapid_dispersal  [<24h|24h]: amount=[1000|999.99] trusted=[f|t] account=[a|b]; : amount=-800;
                 : amount=[-100|-99] personal=[t|f]
rapid_dispersal  [90d|<90d|24h]: amount=250; 2d: amount=[249.99|250]; 1h: amount=1000; : amount=-1000
rapid_dispersal  30d: amount=900; 1h: amount=900; : counterparty=[b|null] amount=[250|249.99]; : amount=-1150
rapid_dispersal  1h: amount=1000; : amount=-2000; : amount=[-0.01|0|1]
cashing_out      [<24h|24h]: amount=[500|499.99] trusted=[f|t] account=[a|b]; : amount=-250 cash_out=[t|f];
                 : amount=[-100|-99] cash_out=t personal=[t|f]
cashing_out      30d: amount=500 counterparty=[b|a]; 1h: amount=500; : amount=-500 cash_out=t;
                 : amount=[-1|1] cash_out=[t|f]
shared_device    [4|3]x [<7d|7d]: account=[#|b] amount=[-1|1] device=[a|b]; : amount=-1
shared_device    5x: account=# amount=-1; : amount=[-1|1]
reported_account [<90d|90d]: reported_at=[0s|<0s|null] amount=[1|-1] account=[a|b]; : amount=[100|99.99]
reported_account 2d: reported_at=1d; : amount=[-100|-99.99]
END
	ach_credits => {
		columns => q{account text, amount numeric, originator text, receiver text, consumer bool, corporate bool,
			payroll bool, unemployment bool, other_name bool, account_opened timestamptz, trusted bool},
		entities => [qw(account)],
		usual => 'amount=100 originator=a receiver=a consumer=t',
		cases => <<'END' },
corporate_to_consumer [90d|<90d]: ; 2d: amount=[49.99|50];
                      : amount=[2500|2499.99] corporate=[t|f] consumer=[t|f] originator=[a|null]
unusual_credit        [2|1]x [<90d|90d]: originator=[b|a]; 24h: originator=b amount=[2000|2000.01];
                      : amount=10000 trusted=[f|t]
unusual_credit        3x 9d: originator=b account=[a|b]; : amount=[10000|9999.99]
new_account           [<7d|7d]: amount=9900 trusted=[null|t] account=[a|b]; : amount=-500;
                      : amount=[100|99.99] account_opened=[<30d|30d|null]
new_account           : amount=11000; : amount=[0.01|0|-1] account_opened=1d
dormant_account       [90d|<90d|24h]: ; 3d: amount=[49.99|50]; <24h: amount=4900 trusted=[f|t];
                      : amount=[100|99.99] account_opened=[90d|<90d|null]
dormant_account       : amount=6000; : amount=[0.01|0|-1] account_opened=100d
many_employers        [4|3]x [<14d|14d]: originator=[#|b] payroll=[t|f] amount=[1|0] account=[a|b];
                      : payroll=t consumer=[t|f]
many_employers        5x: originator=# payroll=t; : payroll=[t|f] amount=[0.01|0|-1]
many_employees        [2|1]x [<14d|14d]: receiver=[#|b] originator=[a|b] payroll=[t|f] amount=[1|0] account=[a|b];
                      : payroll=t consumer=[t|f]
many_employees        3x: receiver=# payroll=t; : payroll=[t|f] amount=[0.01|0|-1]
many_states           [<14d|14d]: originator=[b|a] unemployment=[t|f] amount=[1|0] account=[a|b]; : unemployment=t
many_states           2x: originator=# unemployment=t; : unemployment=[t|f] amount=[0.01|0|-1]
name_mismatch         [90d|<90d]: ; : amount=[250|249.99] other_name=[t|f|null]
END
	logins => {
		columns => q{account text, success bool, ip text, device text, country text, lat float8,
			lon float8, mfa_denied bool, anonymous_ip bool, account_created timestamptz},
		entities => [qw(account ip device)],
		usual => 'success=f',
		cases => <<'END' });
failures_in_a_row      [5|4]x [<1h|1h]: account=[a|b]; : success=[f|t]
failures_in_a_row      5x 5min: ; [6min|4min]: success=t; :
slow_guessing          [99|98]x [<30d|30d]: account=[a|b]; : success=[f|t]
slow_guessing          99x 5d: ; [6d|4d]: success=t; :
rapid_attempts         [19|18]x [<1min|1min]: account=[a|b]; : success=t
success_after_failures [5|4]x [<10min|10min]: success=[f|t] account=[a|b]; : success=[t|f]
distributed_guessing   [28|27]x [<24h|24h]: account=[a|b]; 2x: ip=[#|b]; : success=[f|t]
distributed_guessing   31x: ; 2x [<24h|24h]: ip=# success=[f|t]; : success=[f|t]
password_spray         [4|3]x [<20min|20min]: account=[#|b] success=[f|t] ip=[a|b]; :
password_spray         5x: account=#; : success=[f|t]
spray_success          [5|4]x [<20min|20min]: account=[#|b] ip=[a|b]; : success=[t|f]
failing_address        [99|98]x [<24h|24h]: account=# success=[f|t] ip=[a|b]; :
failing_address        100x: account=#; : success=[f|t]
failure_elsewhere      [<10min|10min]: ip=[b|a] success=[t|f] account=[a|b]; : success=[f|t]
failure_elsewhere      2min: ip=[b|a|null] success=t; 1min: success=t; : ip=null success=t; : ip=[a|null]
shared_device          [3|2]x [<24h|24h]: account=[#|b] device=[a|b]; :
mfa_fatigue            [11|10]x [<5min|5min]: mfa_denied=[t|f] account=[a|b]; : success=[t|f]
two_countries          [<1h|1h]: country=[FR|DE] success=[t|f] account=[a|b]; : country=DE success=t
two_countries          : country=FR success=t anonymous_ip=[null|t]; : country=DE success=t
two_countries          2x: country=# success=t; : success=[t|f]
new_country            [<90d|90d]: country=[FR|DE|null] success=t; : country=DE; : country=DE success=[t|f]
new_country            1d: country=DE success=t; [10|9]x: country=FR success=t; : country=DE success=t
new_device             [<90d|90d]: device=[b|a] success=t; : ; : success=[t|f]
new_device             1d: success=t; [20|19]x: device=b success=t; : success=t
new_place              [<90d|90d]: lat=0 lon=0 success=[t|f]; : lat=[0.18|0.179] lon=0 success=[t|f]
new_place              1d: lat=0 lon=0 success=t; [20|19]x: lat=5 lon=0 success=t; : lat=0 lon=0 success=t
impossible_travel      [1min|1d]: lat=0 lon=0 success=[t|f]; : success=t; : lat=[4.5|4.49] lon=0 success=[t|f]
impossible_travel      1min: lat=0 lon=0 success=t anonymous_ip=[f|t]; : lat=9 lon=0 success=t
impossible_travel      [4000s|4900s]: lat=0 lon=0 success=t; : lat=[9|8.99] lon=0 success=t
anonymous_address      : anonymous_ip=[t|f|null] success=[t|f]
dormant_account        [90d|<90d]: success=t; : ; : success=[t|f] account_created=[90d|<90d|null]
                       account=[a|null]
END

my $node = new_node('packs');
my $manual = slurp_file('doc/pack-rules.md');
my $serial = 0;

is($node->safe_psql('postgres', "SELECT pack FROM risk_alert.packs WHERE pack <> 'merchant_disputes'"),
	join("\n", sort keys %packs), 'all packs have cases');
test_pack($_, $packs{$_}) foreach sort keys %packs;
$node->stop;
done_testing();

sub test_pack
{
	my ($name, $pack) = @_;
	my $prefix = $node->safe_psql('postgres', "SELECT prefix FROM risk_alert.packs WHERE pack = '$name'");
	my @cases = map { variants($_) } split /\n/, $pack->{cases} =~ s/\n +/ /gr;
	my @rows = map { rows_of($pack, $_) } @cases;
	my $json = encode_json(\@rows);
	my $indexes = join '', map { "CREATE INDEX ON $name ($_, at);" } @{ $pack->{entities} };
	my @installed = map { [ split /\|/ ] } split /\n/, $node->safe_psql('postgres', qq{
		SET client_min_messages = error;
		CREATE TABLE $name (id int PRIMARY KEY, at timestamptz, $pack->{columns});
		$indexes
		DO \$\$ BEGIN PERFORM risk_alert.watch('$name', 'at'); END \$\$;
		SELECT rule, description, source FROM risk_alert.install_pack('$name', '$name')});
	my %tested = map { ("$prefix$_->{rule}" => 1) } grep { !$_->{fires} } @cases;

	is_deeply([ sort keys %tested ], [ sort map { $_->[0] } @installed ], "$name: each rule has cases");
	my @described = map { sprintf('| `%s` | %s | %s |', substr($_->[0], length $prefix), @$_[ 1, 2 ]) } @installed;
	is_deeply([ grep { index($manual, $_) < 0 } @described ], [], "$name: the manual has each rule with its source");

	$node->safe_psql('postgres', qq{
		SELECT risk_alert.alter_rule(stream, rule, status => 'active') FROM risk_alert.rules WHERE stream = '$name'});
	$node->safe_psql('postgres', qq{
		INSERT INTO $name SELECT * FROM json_populate_recordset(NULL::$name, \$\$$json\$\$) ORDER BY at, id});
	drain($node);
	my $fired = 'SELECT event_key || unnest(rules) FROM risk_alert.%s ORDER BY 1';
	my $live = $node->safe_psql('postgres', sprintf($fired, "alert_events WHERE stream = '$name'"));
	my %live = map { ($_ => 1) } split /\n/, $live;

	is($live{"$_->{event}$prefix$_->{rule}"} // 0, $_->{fires},
		"$name: $_->{rule} " . ($_->{fires} ? 'fires' : 'is silent') . " for $_->{steps}")
	  foreach @cases;
	is_same_data($node->safe_psql('postgres', sprintf($fired, "backtest_events('$name')")), $live,
		"$name: a backtest agrees");
	is($node->safe_psql('postgres', "SELECT sum(errors) FROM risk_alert.stat_rules WHERE stream = '$name'"),
		0, "$name: no rule fails");
	return;
}

# The case that fires, and one for each other choice at each mark
sub variants
{
	my ($line) = @_;
	my ($rule, $steps) = split ' ', $line, 2;
	my @parts = map { [ split /\|/ ] } split /[][]/, $steps;
	my @first = map { $_->[0] // '' } @parts;
	my @cases = ({ rule => $rule, fires => 1, steps => join('', @first) });

	foreach my $n (0 .. $#parts)
	{
		foreach my $choice (@{ $parts[$n] }[ 1 .. $#{ $parts[$n] } ])
		{
			local $first[$n] = $choice;
			push @cases, { rule => $rule, fires => 0, steps => join('', @first) };
		}
	}
	return @cases;
}

# The rows of a case.  Sets its "event" to the key of the last one.
sub rows_of
{
	my ($pack, $case) = @_;
	my @steps = split /;/, $case->{steps};
	my $owner = $serial;
	my @rows;

	foreach my $n (0 .. $#steps)
	{
		my ($count, $ago, $values) = $steps[$n] =~ /^\s*(?:(\d+)x)?\s*(\S*):(.*)$/ or die "bad step: $steps[$n]\n";
		foreach (1 .. $count // 1)
		{
			my %row = ((map { ($_ => 'a') } @{ $pack->{entities} }),
				map { split /=/ } split ' ', "$pack->{usual} $values");

			$row{id} = ++$serial;
			$row{at} = time_ago($ago || ($n == $#steps ? '0s' : '0.5s'));
			s/#/$serial/ foreach values %row;
			delete @row{ grep { $row{$_} eq 'null' } keys %row };
			$row{$_} .= "-$owner" foreach grep { exists $row{$_} } @{ $pack->{entities} };
			$row{$_} = time_ago($row{$_}) foreach grep { /_(?:opened|created|at)$/ } keys %row;
			push @rows, \%row;
		}
	}
	$case->{event} = $serial;
	return @rows;
}

sub time_ago
{
	my ($ago) = @_;
	my ($less, $number, $unit) = $ago =~ /^(<?)([\d.]+)(s|min|h|d)$/ or die "bad time: $ago\n";
	my $seconds = $number * { s => 1, min => 60, h => 3600, d => 86400 }->{$unit};
	my $microseconds = (1_700_000_000 - $seconds) * 1_000_000 + ($less ? 1 : 0);
	my $fraction = $microseconds % 1_000_000;

	return POSIX::strftime('%Y-%m-%d %H:%M:%S', gmtime(($microseconds - $fraction) / 1_000_000))
	  . sprintf('.%06dZ', $fraction);
}
