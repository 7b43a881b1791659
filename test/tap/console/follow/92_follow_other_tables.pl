# A followed table whose rows move to other tables at the source: to partitions, children, or the chunks of a hypertable.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Test::More;

my ($source, $risk) = feed_nodes();
my $causes = q{SELECT string_agg(name, ' ' ORDER BY name) FROM risk_alert.protection_causes};

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', "SET ROLE app; $sql"); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }
sub run_follow { my ($table) = @_; return join ' ', follow($source, $risk, '--table' => $table, '--event-time' => 'at'); }

sub start
{
	my ($table) = @_;
	at_source("CREATE TABLE $table (id int PRIMARY KEY, amount numeric, at timestamptz NOT NULL DEFAULT now())");
	run_follow($table);
	sql("SELECT risk_alert.create_rule('$table', 'large', 'amount > 1000', 60)");
	return;
}

sub alerted
{
	my ($stream) = @_;
	caught_up($source, $risk);
	return sql("SELECT string_agg(e.event_key, ' ' ORDER BY e.event_key::int) FROM risk_alert.alert_events e
		JOIN risk_alert.alerts a USING (alert_id) WHERE a.stream = '$stream'");
}

# ---- partitioning by rename and ATTACH ----

foreach my $table ('at_once', 'later')
{
	start($table);
	at_source("BEGIN; ALTER TABLE $table RENAME TO ${table}_old;
		CREATE TABLE $table (LIKE ${table}_old INCLUDING ALL) PARTITION BY RANGE (id);
		ALTER TABLE $table ATTACH PARTITION ${table}_old FOR VALUES FROM (0) TO (100);
		CREATE TABLE ${table}_new PARTITION OF $table DEFAULT; COMMIT;
		INSERT INTO $table VALUES (1, 5000), (101, 5000)");
	if ($table eq 'later')
	{
		is(alerted($table), '1', 'the rows of a table that has become a partition keep arriving');
		ok(wait_until($risk, $causes, 'feed_filter'), '  and the other partitions are a cause');
	}
	like(run_follow($table), qr/^0 .*copied 1 rows/s, "one run follows the partitioned table: $table");
	at_source("INSERT INTO $table VALUES (2, 5000), (102, 5000); ALTER TABLE $table DETACH PARTITION ${table}_old;
		INSERT INTO ${table}_old VALUES (3, 5000); INSERT INTO $table VALUES (103, 5000)");
	is(alerted($table), '1 2 101 102 103', '  and each of its payments has its alert');
	ok(wait_until($risk, $causes, ''), '  and no cause is left');
}

# ---- a table that is renamed first, and replaced later ----

start('orders');
at_source('ALTER TABLE orders RENAME TO orders_old; INSERT INTO orders_old VALUES (1, 5000)');
is(alerted('orders'), '1', 'a renamed table is followed');
at_source('CREATE TABLE orders (LIKE orders_old INCLUDING ALL); INSERT INTO orders VALUES (2, 5000)');
ok(wait_until($risk, $causes, 'feed'), '  but a new table under its former name is a cause');
like(run_follow('orders'), qr/^0 /, '  and the command follows that');
is(alerted('orders'), '1 2', '  with the same stream');
sql(q{SELECT risk_alert.accept_cause('orders', name, object) FROM risk_alert.protection_causes});

# ---- children ----

start('payments');
at_source('CREATE TABLE payments_today () INHERITS (payments); INSERT INTO payments_today VALUES (1, 5000)');
ok(wait_until($risk, $causes, 'feed_rows'), 'rows of a later child table are a cause');
like(run_follow('payments'), qr/^1 .*child tables.*Move their rows/s, '  and the command says what to do');
at_source('INSERT INTO payments TABLE payments_today; DROP TABLE payments_today');
like(run_follow('payments') . alerted('payments') . sql($causes), qr/^0 .*\n1$/s, '  which works');

# ---- hypertables, with a copy of the part of TimescaleDB's catalog that is read ----

at_source('CREATE TABLE readings (id int PRIMARY KEY, at timestamptz)');
$_->safe_psql('postgres', q{
CREATE SCHEMA _timescaledb_catalog CREATE TABLE hypertable (schema_name name, table_name name);
GRANT USAGE ON SCHEMA _timescaledb_catalog TO PUBLIC; GRANT SELECT ON _timescaledb_catalog.hypertable TO PUBLIC;
INSERT INTO pg_extension (oid, extname, extowner, extnamespace, extrelocatable, extversion)
	SELECT pg_nextoid('pg_extension', 'oid', 'pg_extension_oid_index'), 'timescaledb', 10, 'pg_catalog'::regnamespace, false, '1';
ALTER EXTENSION timescaledb ADD TABLE _timescaledb_catalog.hypertable}) foreach $source, $risk;
at_source(q{RESET ROLE; INSERT INTO _timescaledb_catalog.hypertable VALUES ('public', 'readings')});
like(run_follow('readings'), qr/^1 .*readings is a hypertable/s, 'a hypertable without chunks is not followed');

sql(q{CREATE TABLE logins (id int PRIMARY KEY, at timestamptz); SELECT risk_alert.watch('logins', 'at');
	CREATE TABLE chunk (LIKE logins INCLUDING ALL); SELECT risk_alert.watch('chunk', 'at');
	SELECT risk_alert.create_rule('logins', 'any', 'id > 0', 60);
	INSERT INTO _timescaledb_catalog.hypertable VALUES ('public', 'logins');
	ALTER TABLE chunk INHERIT logins; SELECT risk_alert.unwatch('chunk')});
like(sql(q{SELECT state, cause FROM risk_alert.protection WHERE stream = 'logins'}), qr/^off\|.*hypertable/,
	'a watched table that becomes one is not protected');
like(($risk->psql('postgres', q{SELECT risk_alert.unwatch('logins'); SELECT risk_alert.watch('logins', 'at')}))[2], qr/is a hypertable/,
	'  and one with chunks is not watched');

$_->stop foreach $risk, $source;
done_testing();
