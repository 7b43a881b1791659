# What a session has set changes no decision, and the screen's timeout does not keep it from being
# cancelled.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('screen_session', conf => "default_text_search_config = 'english'");

# The similarity of the two names is 0.5.  The function keeps pg_trgm from being loaded with the rule.
$node->safe_psql('postgres', q{
CREATE EXTENSION pg_trgm;
CREATE ROLE shop LOGIN;
CREATE TABLE wires (id serial PRIMARY KEY, payee text DEFAULT 'mallory', memo text DEFAULT 'gambling',
	at timestamptz DEFAULT now(), score int);
GRANT ALL ON wires, wires_id_seq TO shop;
CREATE FUNCTION resembles(a text, b text) RETURNS bool LANGUAGE plpgsql STABLE
	AS 'BEGIN RETURN a OPERATOR(public.%) b; END';
SELECT risk_alert.watch('wires', event_time => 'at');
SELECT risk_alert.create_rule('wires', 'name', $$resembles(payee, 'mallorca')$$, points => 1);
SELECT risk_alert.create_rule('wires', 'memo', $$to_tsvector(memo) @@ 'gambl'$$, points => 2);
SELECT risk_alert.create_rule('wires', 'mode',
	$$current_setting('app.mode', true) IS DISTINCT FROM 'trusted'$$, points => 4);
SELECT risk_alert.add_screen('wires', 'score')});

my $pay = 'INSERT INTO wires DEFAULT VALUES RETURNING score';
my %changes = (
	'pg_trgm.similarity_threshold' => '0.9',
	'default_text_search_config' => 'simple',
	'app.mode' => 'trusted');

sub as_shop
{
	my ($sql, $options) = @_;

	local $ENV{PGOPTIONS} = $options // '';
	return $node->safe_psql('postgres', $sql, extra_params => [ '-U', 'shop' ]) =~ tr/\n/ /r;
}

is(as_shop($pay), 7, 'all rules fire');
foreach my $name (sort keys %changes)
{
	my $value = $changes{$name};
	my $kept = qr/^7 7 (pg_catalog\.)?\Q$value\E$/;

	like(as_shop("SET $name = '$value'; $pay; $pay; SHOW $name"), $kept, "$name: SET");
	like(as_shop("$pay; $pay; SHOW $name", "-c $name=$value"), $kept, "$name: connection option");
	$node->safe_psql('postgres', "ALTER ROLE shop SET $name = '$value'");
	like(as_shop("$pay; $pay; SHOW $name"), $kept, "$name: ALTER ROLE");
}

$node->safe_psql('postgres', 'ALTER DATABASE postgres SET pg_trgm.similarity_threshold = 0.8');
is(as_shop($pay, '-c pg_trgm.similarity_threshold=0.1'), 6, 'the value of the database applies');

# A rule swallows the statement's timeout, and then waits for the screen's.  134_server_internals.pl does the same
# with a cancel.
$node->safe_psql('postgres', q{
CREATE FUNCTION stubborn() RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	WHILE current_setting('application_name') = 'payer' LOOP
		BEGIN
			PERFORM pg_sleep(3600);
		EXCEPTION WHEN query_canceled THEN
		END;
	END LOOP;
	RETURN false;
END $$;
SELECT risk_alert.create_rule('wires', 'slow', 'id > 0 AND stubborn()', points => 1);
SELECT risk_alert.drop_screen('wires');
SELECT risk_alert.add_screen('wires', 'score', timeout => '2s')});

my (undef, $state) = $node->psql('postgres',
	"SET application_name = payer; SET statement_timeout = '1s'; $pay;\n\\echo :SQLSTATE",
	on_error_stop => 0);
is($state, '57014', "statement_timeout ends the statement, although the screen's timeout follows it");

$node->stop;
done_testing();
