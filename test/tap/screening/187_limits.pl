# Sessions take seeded turns with payments, updates, upserts, MERGE and COPY against a limit, beside an allow rule and a
# trigger that changes amounts after the screen.  Then pgbench does the same at full speed.  Plain SQL must find no window
# above the limit.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('limits', conf => "deadlock_timeout = '100 ms'");
my $turns = 250;

srand seed();

my %screens = (
	error => q{on_deny => 'error'},
	mark => q{decision_column => 'decision', concurrency => 'committed', on_deny => 'mark'},
	skip => q{on_deny => 'skip', updates => true},
	serial => q{decision_column => 'decision', on_deny => 'mark', concurrency => 'serial', timeout => '20 ms'});

$node->safe_psql('postgres', q{
CREATE FUNCTION add_fee() RETURNS trigger LANGUAGE plpgsql
AS $$ BEGIN NEW.amount := NEW.amount + NEW.fee; NEW.fee := 0; RETURN NEW; END $$});

sub create_stream
{
	my ($table, $options) = @_;

	$node->safe_psql('postgres', qq{
CREATE TABLE $table (id int PRIMARY KEY, card int, amount int, fee int, at timestamptz, void bool DEFAULT false, decision text);
CREATE INDEX ON $table (card, at);
CREATE TRIGGER zz_fee BEFORE INSERT OR UPDATE ON $table FOR EACH ROW EXECUTE FUNCTION add_fee();
SELECT risk_alert.watch('$table', 'at');
SELECT risk_alert.create_limit('$table', 'most', 'card', 'amount', '100 s', 1000, filter => 'NOT void');
SELECT risk_alert.create_rule('$table', 'trusted', 'id % 3 = 0', decision => 'approve', priority => 10);
SELECT risk_alert.alter_screen('$table', $options)});
	return;
}

# Tests that the fullest window is close to the limit, and not above it
sub check_windows
{
	my ($table, $claim) = @_;
	my $fullest = $node->safe_psql('postgres', qq{
SELECT max((SELECT sum(o.amount) FROM $table o
             WHERE o.card = p.card AND o.at > p.at - interval '100 s' AND o.at <= p.at
               AND o.amount > 0 AND NOT o.void AND o.decision IS DISTINCT FROM 'deny')) FROM $table p});

	ok($fullest > 800 && $fullest <= 1000, $claim) or diag "the fullest window has $fullest";
	is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.check_limits('$table')"), 0, '  and check_limits() agrees');
	return;
}

sub random_row
{
	my ($id) = @_;

	return ($id, 1 + int rand 2, int(rand 450) - 50, rand() < 0.2 ? int rand 400 : 0,
		sprintf('2126-01-01 00:%02d:%02d+00', $id / 30, rand 60));
}

sub as_values
{
	my @row = @_;

	return '(' . join(', ', @row[ 0 .. 3 ], "timestamptz '$row[4]'") . ')';
}

# Returns a session's next statement.  It changes only its own rows, so that it never waits for a row lock.
sub next_statement
{
	my ($table, $state, $id) = @_;
	my $dice = rand;
	my $own = $state->{ids}[ -1 - int rand 4 ];

	return $state->{open} ? 'COMMIT' : 'BEGIN' if $dice < 0.2;
	return 'ROLLBACK' if $dice < 0.25 && $state->{open};
	if ($dice < 0.6 && defined $own)
	{
		my @changes = ('amount = amount + 200', 'amount = amount - 100', 'fee = 300', 'card = 3 - card', 'void = NOT void',
			"at = at - interval '70 s'", "at = at + interval '70 s'", "decision = 'approve'", 'amount = -amount');
		my $change = $changes[ rand @changes ];
		my $row = as_values(random_row($own));

		return "UPDATE $table SET $change WHERE id = $own" if $dice < 0.45;
		return "UPDATE $table SET $change WHERE id IN ($own, $state->{ids}[-1])" if $dice < 0.5;
		return "INSERT INTO $table VALUES $row ON CONFLICT (id) DO UPDATE SET amount = EXCLUDED.amount, at = EXCLUDED.at"
		  if $dice < 0.55;
		return "MERGE INTO $table t USING (VALUES $row) s (id, card, amount, fee, at) ON t.id = s.id "
		  . 'WHEN MATCHED THEN UPDATE SET amount = s.amount, card = s.card '
		  . 'WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.card, s.amount, s.fee, s.at)';
	}
	push @{ $state->{ids} }, $id;
	return "INSERT INTO $table VALUES " . as_values(random_row($id)) if $dice < 0.9;

	my @copied = map { join ',', random_row($id) } 1, 2;
	$copied[1] = "-$copied[1]";
	return "COPY $table (id, card, amount, fee, at) FROM '"
	  . write_file(PostgreSQL::Test::Utils::tempdir() . '/rows', join("\n", @copied) . "\n") . "' (FORMAT csv)";
}

my @sessions = map { session($node) } 1 .. 3;
foreach my $name (sort keys %screens)
{
	my @states = map { { ids => [] } } @sessions;
	my @unexpected;

	create_stream("by_$name", $screens{$name});
	foreach my $id (1 .. $turns)
	{
		my $s = int rand @sessions;
		my $statement = next_statement("by_$name", $states[$s], $id);
		my $answer = answer($sessions[$s], $statement);

		$states[$s]{open} = $statement eq 'BEGIN' if $statement =~ /^[A-Z]+$/;
		next if $answer !~ /ERROR/;
		push @unexpected, "$statement: $answer" if $answer !~ /is refused/;
		answer($sessions[$s], 'ROLLBACK') if $states[$s]{open};
		$states[$s]{open} = 0;
	}
	answer($_, 'COMMIT') foreach @sessions;
	is_deeply(\@unexpected, [], "$name: the only errors are refusals");
	check_windows("by_$name", '  no window is above the limit');
}
$_->quit foreach @sessions;

create_stream('raced', $screens{error});
$node->safe_psql('postgres', q{
CREATE SEQUENCE ids;
CREATE PROCEDURE act(choice int, of_card int, more int) LANGUAGE plpgsql AS $$
DECLARE
    n int := nextval('ids');
BEGIN
    IF choice < 3 THEN
        INSERT INTO raced VALUES (n, of_card, more, choice / 2 * 100, timestamptz '2126-01-01' + n * interval '3 s');
    ELSE
        UPDATE raced SET amount = amount + more WHERE id = n - choice;
    END IF;
EXCEPTION WHEN SQLSTATE 'RA001' THEN
END $$});
$node->command_ok(
	[
		'pgbench', '-n', '-c', 8, '-t', 250, '--random-seed', seed(), '-f',
		write_file(PostgreSQL::Test::Utils::tempdir() . '/script',
			"\\set choice random(0, 7)\n\\set card random(1, 2)\n\\set more random(1, 300)\nCALL act(:choice, :card, :more)\n"),
		$node->connstr('postgres')
	],
	'eight clients insert and raise payments of two cards');
check_windows('raced', '  no window is above the limit');

done_testing();
