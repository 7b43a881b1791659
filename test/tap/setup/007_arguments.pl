# No argument crashes the server or causes an internal error: each role calls each function of the
# extension with NULLs, arrays that contain NULL, and empty and huge values.

use strict;
use warnings FATAL => 'all';

use Calls;
use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

# Functions that may answer with SQLSTATE XX000, "internal error", and why
my %internal_error = ();

# a node that asks itself, so that functions get as far as sending their arguments
my ($node) = new_cluster(['node_a'], conf => "log_min_messages = log\n");
create_payments($node);
$node->safe_psql('postgres', q{
INSERT INTO payments VALUES (1, 1, 2000, '2026-01-01Z');
SELECT risk_alert.create_list('listed');
CREATE USER MAPPING FOR PUBLIC SERVER node_a OPTIONS ("user" 'remote', password 't0p-secret');
GRANT USAGE ON FOREIGN SERVER node_a TO PUBLIC;
CREATE ROLE nobody});
drain($node);

my @functions = functions($node);
cmp_ok(scalar(@functions), '>', 200, 'the catalog names the functions');

my %called;
foreach my $role (qw(nobody risk_alert_admin risk_alert_analyst risk_alert_monitor risk_alert_locker
	risk_alert_scorer risk_alert_transactor risk_alert_delivery postgres))
{
	my %may = map { $_ => 1 } split(/\n/, $node->safe_psql('postgres', qq{
SELECT oid FROM pg_proc WHERE pronamespace::regnamespace::text LIKE 'risk_alert%'
   AND has_function_privilege('$role', oid, 'EXECUTE')
   AND has_schema_privilege('$role', pronamespace, 'USAGE')}));
	my (@calls, @of);

	foreach my $function (@functions)
	{
		my $oid = $function->{oid};
		my %call = (call($function, values_of($function, 'null')) => 1);

		# What a role may not call is refused before it gets its arguments.  What no role may
		# call is left to the superuser.
		if ($may{$oid} && !($role eq 'postgres' && $called{$oid}))
		{
			$called{$oid} = 1;
			$call{ call($function, values_of($function, 'empty')) } = 1;
			foreach my $n (0 .. $#{ $function->{arguments} })
			{
				foreach my $kind (qw(null empty huge holes))
				{
					my @values = values_of($function, 'usual');
					$values[$n] = value($kind, $function->{arguments}[$n]);
					$call{ call($function, @values) } = 1;
				}
			}
		}
		push @calls, sort keys %call;
		push @of, ($function->{name}) x keys %call;
	}

	# a line for each, by whose number psql tells of its error
	my $file = write_file($node->basedir . "/$role.sql",
		join('', map { "$_;\n" } @calls) . '\warn end');
	my $options = "-c role=$role -c statement_timeout=500 -c client_min_messages=error";
	my $err = '';
	IPC::Run::run([ 'psql', '-XAt', '-d', $node->connstr('postgres') . " options='$options'",
			'-v', 'VERBOSITY=sqlstate', '-o', '/dev/null', '-f', $file ],
		'<', \undef, '2>', \$err, IPC::Run::timeout(3 * $PostgreSQL::Test::Utils::timeout_default));

	my %errors;
	my @unexpected;
	while ($err =~ /^psql:.*?:(\d+): ERROR:  (\w{5})$/mg)
	{
		$errors{$2}++;
		push @unexpected, $calls[ $1 - 1 ] if $2 eq 'XX000' && !$internal_error{ $of[ $1 - 1 ] };
	}
	note(join(', ', map { "$_: $errors{$_}" } sort keys %errors));
	is(join("\n", @unexpected), '', "$role: no internal error in " . scalar(@calls) . ' calls');
	my ($crash) = slurp_file($node->logfile) =~ /(was terminated by signal.*\n.*)/;
	is($crash, undef, '  and the server goes on') or last;
	ok($err =~ /^end$/m, '  to the last of them');
}

$node->stop;
done_testing();
