# A subscription may name a foreign server, and its publication may have sequences and exceptions.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $source = new_node('source', init => { allows_streaming => 'logical' });
plan skip_all => 'this version cannot publish sequences' if $source->pg_version->major < 19;
my $risk = new_node('risk', conf => "wal_receiver_timeout = 4s\nwal_retrieve_retry_interval = 200ms\nmax_worker_processes = 16");

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', $sql); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }

my $table = 'CREATE TABLE pay (id serial PRIMARY KEY, at timestamptz DEFAULT now());';

at_source("$table CREATE PUBLICATION everything FOR ALL TABLES, ALL SEQUENCES");
sql(qq{$table
SELECT risk_alert.watch('pay', 'at');
CREATE EXTENSION postgres_fdw;
CREATE SERVER source FOREIGN DATA WRAPPER postgres_fdw
	OPTIONS (host '@{[ $source->host ]}', port '@{[ $source->port ]}', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER source;
CREATE SUBSCRIPTION feed SERVER source PUBLICATION everything WITH (wal_receiver_timeout = '5s');});
is(sql(q{SELECT string_agg(srrelid::regclass::text, ' ' ORDER BY srrelid::regclass::text) FROM pg_subscription_rel}),
	'pay pay_id_seq', 'the subscriber keeps its own sequences of alerts and rules');
wait_until($risk, q{SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel});

at_source(q{REPACK (CONCURRENTLY) pay; SELECT risk_alert.create_list('blocked'); INSERT INTO pay DEFAULT VALUES});
ok(wait_until($risk, 'SELECT count(*) FROM pay', 1), 'rows arrive after REPACK (CONCURRENTLY) at the source');
is(sql('SELECT count(*) FROM risk_alert.list'), 0, '  except those of our tables');
ok(wait_until($risk, 'SELECT complete_at > at FROM risk_alert_internal._feeds(), pay'),
	'the feed is found to be complete');

at_source('ALTER PUBLICATION everything SET ALL TABLES EXCEPT (TABLE pay)');
ok(wait_until($risk, 'SELECT problem FROM risk_alert_internal._feeds()', 'unpublished'),
	'the source is asked through the foreign server, and reports a table that EXCEPT leaves out');

done_testing();
