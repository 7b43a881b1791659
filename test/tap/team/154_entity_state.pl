# entity_lists() and entity_snoozes() compare values as rules do, and alert_row() writes them as entities do.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('entity_state');

sub run { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

run(q{
CREATE EXTENSION citext;
CREATE ROLE ann IN ROLE risk_alert_reader;
CREATE DOMAIN address AS inet;
CREATE TABLE logins (id int PRIMARY KEY, mail citext, name text, ip address, net cidr, n numeric, code char(4), day date,
	ok bool, at timestamptz DEFAULT now());
SELECT risk_alert.watch('logins', 'at');
SELECT risk_alert.create_list('l');
SELECT risk_alert.list_add('l', v) FROM unnest('{LEE, 047.0, 198.51.100.0/24, 198.51.100.7, 192.0.2.9/28, 10.1, no/net,
	::ffff:203.0.113.0/120, 2001:db8::/32, ab, 1990-3-4}'::text[]) v;
SELECT risk_alert.list_add('l', 'kim', expires => clock_timestamp() + '10 ms');
SELECT risk_alert.create_rule('logins', 'by_mail', 'id = 1', 60, entity => 'mail');
SELECT risk_alert.create_rule('logins', 'by_pair', 'id = 2', 60, entity => 'name, ip');
SELECT risk_alert.create_rule('logins', 'by_rest', 'id = 3', 60, entity => 'ip, net, n, code, day, ok');
INSERT INTO logins (id, mail, name, ip) VALUES (1, 'Kim@x.com', NULL, NULL), (2, NULL, 'Lee, a=b', '2001:db8::1');
INSERT INTO logins VALUES (3, NULL, '', '198.51.100.7', '10.1.0.0/24', 1.50, 'ab', '1990-03-04', true);
SELECT risk_alert.drain();
SELECT risk_alert.snooze(alert_id, now() + '1 day', 'known') FROM risk_alert.alerts});
wait_until($node, q{SELECT expires < now() FROM risk_alert.list_entries WHERE value = 'kim'});

# The reader may not read the table
sub lists
{
	my ($column, $value) = @_;
	return run(qq{SET ROLE ann; SELECT string_agg(value, ' ' ORDER BY value COLLATE "C")
		FROM risk_alert.entity_lists('logins', '$column', '$value')});
}

foreach (
	[ 'mail', 'citext', 'lee', 'LEE' ],
	[ 'mail', 'citext', 'kim', '' ],
	[ 'name', 'text', 'lee', '' ],
	[ 'name', 'text', 'LEE', 'LEE' ],
	[ 'n', 'numeric', '47', '047.0' ],
	[ 'code', 'char(4)', 'ab  ', 'ab' ],
	[ 'day', 'date', '1990-03-04', '1990-3-4' ],
	[ 'ip', 'inet', '198.51.100.7', '198.51.100.0/24 198.51.100.7' ],
	[ 'ip', 'inet', '::ffff:198.51.100.7', '198.51.100.0/24 198.51.100.7' ],
	[ 'ip', 'inet', '198.51.101.7', '' ],
	[ 'ip', 'inet', '192.0.2.1', '192.0.2.9/28' ],
	[ 'ip', 'inet', '203.0.113.5', '::ffff:203.0.113.0/120' ],
	[ 'ip', 'inet', '2001:DB8::1', '2001:db8::/32' ],
	[ 'net', 'cidr', '10.1.2.0/24', '10.1' ])
{
	my ($column, $type, $value, $entries) = @$_;

	is(lists($column, $value), $entries, "$type '$value' matches '$entries'");
	is(run(qq{SELECT risk_alert.in_list('l', v) FROM (SELECT '$value'::$type OFFSET 0) t (v)}), $entries ? 't' : 'f',
		'  and in_list() agrees');
}
is(lists('ip', 'nonsense'), '', 'a text that is no value of the type matches nothing');
run(q{SELECT risk_alert.create_rule('logins', 'cast', 'in_list(''l'', name::inet)', 1)});
is(lists('name', '198.51.100.9'), '198.51.100.0/24', 'a text column that rules cast is compared by that type');

foreach (
	[ 'mail', 'kim@x.com', '{by_mail}' ],
	[ 'mail', 'lee@x.com', '' ],
	[ 'name', 'Lee, a=b', '{by_pair}' ],
	[ 'name', 'lee, a=b', '' ],
	[ 'name', 'Lee', '' ],
	[ 'ip', '2001:DB8:0::1', '{by_pair}' ],
	[ 'ip', 'nonsense', '' ],
	[ 'n', '1.5', '{by_rest}' ],
	[ 'id', '1', '' ])
{
	my ($column, $value, $rules) = @$_;

	is(run(qq{SET ROLE ann; SELECT rules FROM risk_alert.entity_snoozes('logins', '$column', '$value')}),
		$rules, "$column '$value' has the snoozes '$rules'");
}

foreach my $function (qw(entity_lists entity_snoozes))
{
	like(($node->psql('postgres', "SELECT risk_alert.$function('none', 'ip', '1')"))[2],
		qr/stream "none" does not exist/, "$function() refuses an unknown stream");
	like(($node->psql('postgres', "SELECT risk_alert.$function('logins', 'none', '1')"))[2],
		qr/has no column "none"/, '  and an unknown column');
}

my $row = q{SET datestyle = 'German'; SELECT string_agg(column_name || '=' || value, ', ')
	FROM risk_alert.alerts, risk_alert.alert_row(alert_id) WHERE lead_rule = 'by_rest'};
is(run("$row AND column_name NOT IN ('id', 'name', 'at')"),
	run(q{SELECT entity FROM risk_alert.alerts WHERE lead_rule = 'by_rest'}), 'alert_row() writes values as the entity has them');
is(run("$row AND column_name IN ('mail', 'name')"), 'name=', 'and tells NULL from an empty text');

done_testing();
