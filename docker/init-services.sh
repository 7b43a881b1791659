#!/bin/sh
#
# init-services.sh
#	  Prepare a new data directory for the services of compose.yaml.
#
# They share the server's Unix socket, on which the official image trusts everybody.  Instead, the API and the sender
# are identified by their system users, and people by their passwords.

set -eu
[ "${RISK_ALERT_SERVICES:-}" = on ] || exit 0

cat >"$PGDATA/pg_hba.conf" <<'END'
local  all          postgres,risk-alert-api,risk-alert-deliver       peer
local  replication  postgres                                         peer
local  all          all                                              scram-sha-256
host   all          all                                         all  scram-sha-256
END

psql -X -v ON_ERROR_STOP=1 --username "$POSTGRES_USER" --dbname "$POSTGRES_DB" <<'END'
CREATE ROLE "risk-alert-api" LOGIN IN ROLE risk_alert_api;
CREATE ROLE "risk-alert-deliver" LOGIN IN ROLE risk_alert_delivery;
END
