#!/bin/sh
#
# make.sh
#	  Makes the test data of a version from 0.2 on, in a temporary server that has this version installed.
#
# Usage: PATH=<bin folder of that server>:$PATH test/released/make.sh VERSION [SOURCE]	(not as root)
#
# SOURCE is the source tree of that version, if console/ has changed since.
#
#	VERSION.dump.sql	pg_dump of the database that VERSION.make.sql builds
#	VERSION.shown		the rows that its views had then
#	VERSION.rest.sql	what pg_dump leaves out: statistics, summaries, journal, waiting events
#	VERSION.nonce		the server's secret, which the summaries are signed with
#	VERSION.interface	the public functions, view columns and settings
#	VERSION.openapi		the HTTP API's description
#	VERSION.console		the commands, options, requests and statuses of risk-alert-console
#	VERSION.refusals/	the files of refused rows whose alerts wait for a worker (from 0.5 on)

set -eu
version=$1
console=$(cd "${2:-$(dirname "$0")/../..}/console" && pwd)
cd "$(dirname "$0")"

PGHOST=$(mktemp -d)
export PGHOST PGDATA="$PGHOST/data" PGUSER=postgres PGDATABASE=bank PGTZ=UTC
trap 'pg_ctl -s -m immediate stop; rm -rf "$PGHOST"' EXIT

sql() {
	psql -XAtq -v ON_ERROR_STOP=1 "$@"
}

initdb --no-sync -A trust -U postgres -E UTF8 --locale=C >/dev/null
cat >>"$PGDATA/postgresql.conf" <<EOF
listen_addresses = ''
unix_socket_directories = '$PGHOST'
shared_preload_libraries = 'risk_alert'
max_prepared_transactions = 10
risk_alert.node_name = 'node_a'
risk_alert.workers = 1
risk_alert.debug_fold_events = 128
EOF
pg_ctl -s -l "$PGHOST/log" start
sql -d postgres -c 'CREATE DATABASE bank OID 16384'
sql -o /dev/null -f "$version.make.sql"
[ "$(sql -c 'SELECT risk_alert_internal._library_version()')" = "$version" ]

# From here on there is no worker
pg_ctl -s -l "$PGHOST/log" -o '-c max_worker_processes=0' restart

sql -f ../tap/fixtures/interface.sql >"$version.interface"
sql -f ../tap/fixtures/shown.sql >"$version.shown"
pg_controldata | sed -n 's/^Mock authentication nonce: *//p' >"$version.nonce"
# (older psql lack \restrict)
pg_dump --no-comments | sed '/^\\\(un\)\{0,1\}restrict /d' >"$version.dump.sql"

{
	./0.1.rest.sh bank
	for table in rule_hour window_summary window_journal reference_use alert_count alert_counted \
		input_stat lapse sanctions_comparison kept_set kept_chunk gap source_failure
	do
		[ -n "$(sql -c "SELECT to_regclass('risk_alert.$table')")" ] || continue
		echo "DELETE FROM risk_alert.$table;"
		echo "COPY risk_alert.$table FROM stdin;"
		sql -c "COPY risk_alert.$table TO stdout"
		printf '%s\n' '\.'
	done
	sql -c "SELECT format('SELECT setval(%L, %s);', 'risk_alert.' || sequencename, last_value)
			  FROM pg_sequences WHERE sequencename = 'kept_set_kept_id_seq' AND last_value IS NOT NULL"

	# The same changes without triggers, and in their transaction the events that the library has captured
	xid=$(sql -1 -c 'SELECT pg_current_xact_id()' -f 0.2.waiting.sql)
	printf '%s\n' 'BEGIN;' 'SET LOCAL session_replication_role = replica;' '\ir 0.2.waiting.sql'
	sql -c "SELECT format('INSERT INTO risk_alert.queue_0 VALUES (clock_timestamp(), pg_current_xact_id(), %s, %s, %L, %L);',
						  stream_id, layout_id, op, data)
			  FROM (TABLE risk_alert.queue_0 UNION ALL TABLE risk_alert.queue_1 UNION ALL TABLE risk_alert.queue_2) q
			 WHERE xid = '$xid' ORDER BY arrived"
	echo 'COMMIT;'
} >"$version.rest.sql"

case $version in
	0.[234]) ;;
	*)
		sql -f 0.5.refused.sql
		rm -rf "$version.refusals"
		install -D -m 644 -t "$version.refusals" "$PGDATA"/risk_alert_refusals/*
		;;
esac

case $version in
	0.[23]) ;;
	*)
		sql -d postgres -v statement="$(cat "$console/api/openapi.sql")" -c 'CREATE EXTENSION risk_alert' \
			-f ../tap/fixtures/openapi.sql >"$version.openapi"
		./console.pl "$console" >"$version.console"
		;;
esac
