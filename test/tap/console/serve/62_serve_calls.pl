# How the console runs a route: arguments, results, errors, limits and cancelling; and its event stream.

use strict;
use warnings FATAL => 'all';

use Console;
use JSON::PP;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir;
my $node = console_node('main');

create_login($node, $_, 'risk_alert_analyst') foreach qw(ann bob);
create_payments($node);
$node->safe_psql('postgres', q{
CREATE TABLE marks (n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
GRANT ALL ON marks TO ann;
CREATE FUNCTION mark(n int) RETURNS void LANGUAGE sql AS 'INSERT INTO marks VALUES (n)';
CREATE FUNCTION complain(fail bool) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    RAISE WARNING 'a "warning"' USING DETAIL = 'Two' || chr(10) || 'lines.', HINT = 'Ignore it.';
    IF fail THEN
        EXECUTE 'SELECT nonsense';
    END IF;
    RETURN 1;
END $$;});

write_file("$dir/routes.sql", <<'END');
-- A comment; with a semicolon and a $1.

-- route: read echo(a,
--                  b)
SELECT $2::text AS b, $1::text AS a, -- not $3;
       '$1;' || E'\'$2' || $q$;$1$q$ /* ; $4 */ AS "$1;""", $1::text AS again;

-- route: read types()
SELECT 9007199254740993::bigint AS big, 10.50 AS exact, 7 AS int, 0.5::float8 AS float, 'NaN'::float8 AS nan,
       true AS bool, NULL::int AS nothing, '{"a": [1, null]}'::jsonb AS json, '{1,NULL}'::bigint[] AS bigs,
       '{3}'::int[] AS ints, ARRAY['a,b', '"']::name[] AS names, '2025-03-01 12:00:00.5+00'::timestamptz AS time,
       '2025-03-01'::date AS day, '1 day 90 minutes'::interval AS span, '<b>' AS r;

-- route: read series(n)
SELECT n FROM generate_series(1, $1::int) n ORDER BY n DESC;

-- route: read endless()
SELECT generate_series(1, 1e15), repeat('x', 100000);

-- route: read complain(fail)
SELECT complain($1);

-- route: read forbidden()
SELECT * FROM payments;

-- route: read mark_in_read(n)
SELECT mark($1);

-- route: write mark(n)
SELECT mark($1);

-- route: slow mark_in_slow(n)
SELECT mark($1);

-- route: read sleep(seconds)
SELECT pg_sleep($1);

-- route: slow sleep_in_slow(seconds)
SELECT pg_sleep($1);
END

my $console = start_console($node, '--routes', $dir, '--statement-timeout', 3600, '--backtest-timeout', 3600);
my $ann = $console->login('ann');

sub outcome
{
	my ($reply) = @_;
	return join(' ', $reply->{status}, $reply->{error} ? $reply->{error}{sqlstate} : ());
}

sub wait_for_sleepers
{
	my ($count) = @_;
	return wait_until($node, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", $count);
}

note('arguments and results');
{
	my $hostile = "'); DROP TABLE marks; -- \\ \$2 :x \n\t\x{1}\x{e4}\x{1f511}";
	my $reply = $ann->call('echo', { a => $hostile, other => 1 });
	is_deeply($reply->{rows}, [ { a => $hostile, b => undef, '$1;"' => q{$1;'$2;$1}, again => $hostile } ],
		'a value stays a value, and a missing one is NULL');

	my ($sql, $expected) = ($reply->{sql}, "|$hostile|\$1;'\$2;\$1|$hostile");
	utf8::encode($_) foreach $sql, $expected;
	is($node->safe_psql('postgres', $sql), $expected, 'the SQL that is shown gives the same in psql');

	is(join(' ', @{ $ann->call('echo', '{"a": 12345678901234567890.10, "b": [true, {"c": 1}]}')->{rows}[0] }{qw(a b)}),
		'12345678901234567890.10 [true, {"c": 1}]', 'other JSON values arrive as their text');
	is($ann->call('types', '')->{content} =~ s/,"notices".*//r,
		'{"rows":[{"big":"9007199254740993","exact":"10.50","int":7,"float":0.5,"nan":"NaN","bool":true,"nothing":null,'
		  . '"json":{"a": [1, null]},"bigs":["1",null],"ints":["3"],"names":["a,b","\""],'
		  . '"time":"2025-03-01T12:00:00.5+00:00","day":"2025-03-01","span":"P1DT1H30M","r":"<b>"}]',
		'each type has its JSON form');
	is_deeply([ map { $_->{n} } @{ $ann->call('series', { n => 3000 })->{rows} } ], [ reverse 1 .. 3000 ],
		'rows keep their order');
	is_deeply($ann->call('series', { n => 0 })->{rows}, [], 'no rows');
	is_deeply($ann->call('complain', { fail => JSON::PP::false })->{notices},
		[ { severity => 'WARNING', message => 'a "warning"', detail => "Two\nlines.", hint => 'Ignore it.' } ],
			'notices');
	is_deeply($ann->call('types')->{notices}, [], '  belong to one call');
}

note('errors and limits');
{
	my $reply = $ann->call('complain', { fail => JSON::PP::true });
	is(join('|', $reply->{status}, @{ $reply->{error} }{qw(sqlstate internal_query internal_position)}, $reply->{sql}),
		"400|42703|SELECT nonsense|8|SELECT complain('true');", 'an error has its fields, and the SQL');
	is(outcome($ann->call('forbidden')), '403 42501', 'the role has only its own privileges');
	is(outcome($ann->call('series', { n => 'many' })), '400 22P02', 'a value of the wrong type');
	like(outcome($ann->call('echo', $_)), qr/^400 (22|54)/, 'malformed body: ' . substr(s/[^ -~]/?/gr, 0, 20))
	  foreach '{', '[1]', '7', '{"a": "\u0000"}', qq({"a": "\xff"}), qq({"a": 1}\0), '{"a": ' . '[' x 1_000_000;
	$reply = $ann->call('echo', ' ' x (8 << 20) . '{}');
	is(outcome($reply), '413 54000', 'a body of more than 8 MB');
	like($reply->{error}{hint}, qr/in psql/, '  is not to be sent in parts, which would replace each other');
	is(outcome($ann->call('echo', ' ' x ((8 << 20) - 2) . '{}')), 200, '  but not one of 8 MB');
	is(outcome($ann->call('endless')), '400 54000', 'an endless result');
	is(outcome($ann->call('types')), 200, 'the session works after all that');
}

note('kinds of routes');
{
	is(outcome($ann->call('mark_in_read', { n => 1 })), '400 25006', 'a read cannot write');
	is(outcome($ann->call('mark_in_slow', { n => 2 })), 200, 'a slow route can');
	is(outcome($ann->call('mark', { n => 3 })), 200, 'and so can a write');
	is(outcome($ann->call('mark', { n => 3 })), '409 23505', 'an error at commit is reported');
	is($node->safe_psql('postgres', 'TABLE marks'), 3, 'only the write is committed');

	my @requests = map { $ann->start_call('echo', { a => $_ }) } 1 .. 30;
	is_deeply([ map { $_->reply->{rows}[0]{a} } @requests ], [ 1 .. 30 ],
		'calls at the same time get their own results');
}

note('cancelling');
{
	my $bob = $console->login('bob');
	my ($running, $other) = map { $_->client('X-Call' => 7)->start_call('sleep_in_slow', { seconds => 3000 }) } $ann, $bob;

	wait_for_sleepers(2);
	is(outcome($ann->call('types')), 200, 'a slow route does not hold up the others');
	$ann->client('X-Call' => 7)->call('cancel');
	is(outcome($running->reply), '409 57014', 'it can be cancelled');
	is($node->safe_psql('postgres', "SELECT usename FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 'bob',
		'  which ends its statement in the server, and no other');

	$bob->call('logout');
	is($other->reply->{status}, 401, 'logging out cancels it too');
	wait_for_sleepers(0);

	$running = $ann->start_call('sleep_in_slow', { seconds => 3000 });
	wait_for_sleepers(1);
	my ($patient, $hasty) = map { $ann->client('X-Call' => $_)->start_call('sleep_in_slow', { seconds => 0 }) } 8, 9;
	$ann->client('X-Call' => 9)->call('cancel');
	is(outcome($hasty->reply), '409 57014', 'a slow request of another tab can be cancelled while it waits');
	is($node->safe_psql('postgres', "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
		't', '  and the running one goes on');
	$running->reply;
	is(outcome($patient->reply), 200, '  and then the next one has its turn');

	$running = $ann->start_call('sleep', { seconds => 3000 });
	wait_for_sleepers(1);
	is(outcome($ann->call('mark', { n => 4 })), 200, 'a slow read holds up no other call');
	$running->abandon;
	ok(wait_for_sleepers(0), '  and is cancelled when its page is left');

	$running = $ann->start_call('sleep_in_slow', { seconds => 3000 });
	wait_for_sleepers(1);
	$running->abandon;
	ok(wait_for_sleepers(0), 'closing the page cancels it');

	$ann->call('cancel');
	is(outcome($ann->call('sleep_in_slow', { seconds => 0.1 })), 200,
		'cancelling nothing does not affect the next request');

	$bob = $console->login('bob');
	$running = $bob->start_call('sleep', { seconds => 3000 });
	wait_for_sleepers(1);
	$node->safe_psql('postgres', "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
	is($running->reply->{status}, 401, 'a call whose backend is terminated ends the session');

	my $impatient = start_console($node, '--routes', $dir, '--statement-timeout', 2, '--backtest-timeout', 1);
	$impatient->login('bob');
	like($_->reply->{error}{message}, qr/statement timeout/, 'statements have a time limit')
	  foreach map { $impatient->start_call($_, { seconds => 3000 }) } 'sleep', 'sleep_in_slow';
	$impatient->stop;
}

note('events');
{
	is($ann->client(Cookie => undef)->get('/api/events')->{status}, 401, 'the stream needs a session');

	my @streams = map { $ann->start_request('GET', '/api/events') } 1 .. 2;
	is($_->next_event, 'resync {}', 'a stream begins with resync') foreach @streams;

	$node->safe_psql('postgres', 'INSERT INTO payments VALUES (1, 7, 5000, now())');
	like($_->next_event, qr/^alert \{.*"payments"/, 'an alert reaches each stream of the session') foreach @streams;

	$node->safe_psql('postgres', q{SELECT pg_notify('risk_alert_changes', E'a\n\nevent: forged\rb')});
	is($streams[0]->next_event, 'change a  event: forged b', 'a payload cannot forge an event');

	# They pile up in the server while the connection is in a transaction, and then arrive together
	my $running = $ann->start_call('sleep', { seconds => 3000 });
	wait_for_sleepers(1);
	$node->safe_psql('postgres', q{SELECT pg_notify('risk_alert', n::text) FROM generate_series(1, 5000) n});
	$node->safe_psql('postgres', "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
	$running->reply;
	is($streams[0]->next_event, 'resync {}', 'a storm becomes one resync');
	$node->safe_psql('postgres', q{NOTIFY risk_alert, 'calm'});
	is($streams[0]->next_event, 'alert calm', '  after which events arrive again');

	push @streams, map { $ann->start_request('GET', '/api/events') } 3 .. 8;
	$_->next_event foreach @streams[ 2 .. 7 ];
	is($ann->get('/api/events')->{status}, 429, 'a session has eight streams at most');
	pop(@streams)->abandon;
	ok((wait_for { $ann->start_request('GET', '/api/events')->next_event } 'a free stream'), '  until one is closed');

	$running = $ann->start_call('sleep_in_slow', { seconds => 3000 });
	wait_for_sleepers(1);
	ok($console->stop && wait_for_sleepers(0), 'the console stops with streams open, and cancels its statements');
}

done_testing();
