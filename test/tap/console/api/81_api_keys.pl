# A key can do what its role can and no more, and nothing of one request remains for the next.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = api_node('keys', conf => 'log_statement = all');
my $api = start_api($node, '--pool', 1);
my %key = map { $_ => new_key($node, $_) } qw(shop desk);
my ($shop, $desk) = map { with_key($api, $key{$_}) } qw(shop desk);
my $payments = 0;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }
sub pay_once { my ($client, @more) = @_; return pay($client, id => 'p' . ++$payments, card => $payments, amount => 1, @more); }

# The output of statements in a session of this role, or their error
sub as_role
{
	my ($role, $sql) = @_;
	my ($status, $out, $error) = $node->psql('postgres', $sql, extra_params => [ '-U', $role ]);

	return $status == 0 ? $out : $error;
}

# ---- keys ----

is("@{ pay_once($api) }{qw(status sqlstate)}", '401 28000', 'a request needs a key');
is(pay_once(with_key($api, $_))->{detail}, 'the API key is unknown', 'a wrong key is refused')
  foreach "$key{shop}0", "\xFF'", sql(q{SELECT encode(hash, 'hex') FROM risk_alert.api_keys WHERE name = 'shop'});
is(join(' ', map { $_->{status} } pay_once($shop), pay_once($desk), $shop->get('/v1/alerts'), $desk->get('/v1/alerts'),
		$shop->request('PATCH', '/v1/streams/payments/events/p1', { amount => 0 })),
	'200 403 403 200 403', 'each key has the privileges of its role');
unlike(slurp_file($node->logfile) . $api->logged . sql('TABLE risk_alert.api_key'), qr/$key{shop}/,
	'neither the logs nor the table have the key');

create_login($node, 'ann', 'risk_alert_admin');
like(as_role('ann', q{SELECT risk_alert.create_api_key('k', 'shop')}), qr/only a member of role "shop"/,
	'a key is created only by a member of its role');
like(($node->psql('postgres', q{SELECT risk_alert.create_api_key('k', current_user)}))[2], qr/for a superuser/,
	'  and not for a superuser');
sql('CREATE ROLE till IN ROLE shop; GRANT till TO ann');
my $till = with_key($api, as_role('ann', q{SELECT risk_alert.create_api_key('till', 'till', now() + '1 day')}));
is(pay_once($till)->{status}, 200, 'a new key works at once');
like(as_role('ann', q{SELECT risk_alert.create_api_key('till', 'till')}), qr/already exists/, '  and its name is taken');

foreach my $case (
	[ 'ALTER ROLE till SUPERUSER', 'unusable' ],
	[ 'DROP ROLE till; CREATE ROLE till IN ROLE shop', 'unusable' ],
	[ q{UPDATE risk_alert.api_key SET expires = now() WHERE name = 'till'}, 'expired' ],
	[ q{SET ROLE ann; SELECT risk_alert.revoke_api_key('till')}, 'revoked' ])
{
	my ($change, $state) = @$case;

	sql($change);
	is("@{ pay_once($till) }{qw(status detail)} " . as_role('ann', q{SELECT state FROM risk_alert.api_keys WHERE name = 'till'}),
		"401 the API key is $state $state", "after $change, it is $state");
}

my $dump = $node->basedir . '/keys.sql';
$node->command_ok([ 'pg_dump', '--file', $dump, 'postgres' ], 'keys are dumped');
sql('CREATE DATABASE restored');
$node->safe_psql('restored', slurp_file($dump));
is($node->safe_psql('restored', 'TABLE risk_alert.api_keys ORDER BY name'), sql('TABLE risk_alert.api_keys ORDER BY name'),
	'  and restored');

# ---- the login ----

my $begin = "SELECT risk_alert.begin_api_request(sha256('$key{shop}'))";
is(sql(q{SELECT string_agg(proname, ' ' ORDER BY proname) FROM pg_proc, aclexplode(proacl)
	WHERE grantee = 'risk_alert_api'::regrole}), 'begin_api_request end_api_request', 'risk_alert_api has two functions');
like(as_role('api_server', $_), qr/permission denied/, "the login cannot run $_")
  foreach 'TABLE payments', 'TABLE risk_alert.api_keys', 'SET ROLE shop';
is(as_role('api_server', "BEGIN; $begin; SELECT current_user; $_; SELECT current_user"), "\nshop\napi_server",
	"the key's role lasts until $_")
  foreach 'COMMIT', 'ROLLBACK', "PREPARE TRANSACTION 'p'";
sql(q{ROLLBACK PREPARED 'p'});
like(as_role('api_server', "BEGIN; SAVEPOINT s; $begin"), qr/subtransaction/, '  so it cannot begin after a savepoint');

sql('GRANT risk_alert_admin TO api_server');
is(join(' ', map { $_->{status} } pay_once($shop), $api->get('/healthz')), '503 503', 'a login with further roles is refused');
like($api->logged, qr/role "api_server" has too many rights/, '  and the log says why');
sql('REVOKE risk_alert_admin FROM api_server');

# ---- triggers, which run the statements in a payment's note, at once or at commit ----

sql(q{
CREATE FUNCTION run_note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE NEW.note; RETURN NULL; END $$;
CREATE TRIGGER at_once AFTER INSERT ON payments FOR EACH ROW WHEN (NEW.chargeback) EXECUTE FUNCTION run_note();
CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON payments INITIALLY DEFERRED
	FOR EACH ROW WHEN (NOT NEW.chargeback) EXECUTE FUNCTION run_note();
CREATE FUNCTION say(what text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING '%', what; END $$;
CREATE FUNCTION with_role() RETURNS name LANGUAGE sql SET role = none RETURN current_user;
CREATE SEQUENCE numbers;
GRANT USAGE ON numbers TO shop;
GRANT risk_alert_api TO shop});

foreach my $when ([ 'a trigger', \1 ], [ 'a deferred trigger', \0 ])
{
	my ($trigger, $at_once) = @$when;

	is_deeply(pay_once($shop, chargeback => $at_once, note => 'RESET ALL; SELECT public.say(current_user)')->{warnings}, ['shop'],
		"$trigger runs as the key's role");
	foreach my $note ('RESET ROLE', 'SET ROLE NONE', 'SET LOCAL ROLE api_server', 'RESET SESSION AUTHORIZATION',
		q{SELECT set_config('role', 'desk', false)}, 'SELECT public.with_role()', 'SELECT risk_alert.end_api_request()',
		"SELECT risk_alert.begin_api_request(sha256('$key{desk}'))", q{ALTER ROLE api_server PASSWORD 'x'})
	{
		my $reply = pay_once($shop, chargeback => $at_once, note => $note);

		is("$reply->{status} " . sql("SELECT count(*) FROM payments WHERE id = 'p$payments'"), '403 0',
			'  and cannot ' . $note =~ s/ra_\w+/.../r);
	}
}

my $look = q{SELECT public.say(concat_ws(' ', pg_backend_pid(), current_setting('work_mem'), current_setting('search_path'),
	current_setting('statement_timeout'), NULLIF(current_setting('app.tenant', true), ''), to_regclass('pg_temp.kept'),
	(SELECT count(*) FROM pg_prepared_statements), (SELECT count(*) FROM pg_cursors WHERE is_holdable),
	(SELECT count(*) FROM pg_listening_channels())))};
my $leave = q{SET work_mem = '77MB'; SET search_path = pg_temp; SET statement_timeout = 0; SET app.tenant = 'a';
	SET default_transaction_read_only = on; SET client_encoding = LATIN1; CREATE TEMP TABLE kept (); PREPARE kept AS SELECT 1;
	DECLARE kept CURSOR WITH HOLD FOR SELECT 1; LISTEN kept; SELECT pg_advisory_lock(1), nextval('public.numbers')};
my $clean = pay_once($shop, chargeback => \1, note => $look)->{warnings};

foreach my $case ([ $leave, 200 ], [ "$leave; SELECT 1 / 0", 422 ])
{
	is(pay_once($shop, chargeback => \1, note => $case->[0])->{status}, $case->[1], "a request with status $case->[1] litters");
	is(sql('SELECT pg_try_advisory_lock(1)'), 't', '  but its lock is free');
	is_deeply(pay_once($shop, chargeback => \1, note => $look)->{warnings}, $clean, '  and the same session is clean');
	like(pay_once($shop, chargeback => \1, note => 'SELECT lastval()')->{detail}, qr/not yet defined/, '  of sequences too');
}
is(as_role('api_server', "BEGIN; $begin; SET app.tenant = 'a'; COMMIT; BEGIN; $begin; SHOW app.tenant") =~ s/\s//gr, '',
	'a request cleans up itself if that has not been done');

sql(q{ALTER TABLE payments ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON payments USING (note = current_user);
CREATE ROLE other IN ROLE shop});
my $other = with_key($api, new_key($node, 'other'));
is(join(' ', map { pay_once($_->[0], note => $_->[1])->{status} } [ $shop, 'shop' ], [ $other, 'shop' ], [ $other, 'other' ]),
	'200 403 200', 'row-level security applies to each role in the same session');

ok($api->stop, 'the server stops cleanly');
$node->stop;
done_testing();
