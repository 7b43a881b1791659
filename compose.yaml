# PostgreSQL with risk_alert, the console, the HTTP API and the sender of alerts; see doc/installation.md.
# Set POSTGRES_PASSWORD in the file .env, and run: docker compose up -d

x-service: &service
  build:
    context: .
    args:
      PG_MAJOR: ${PG_MAJOR:-15}
  restart: unless-stopped

x-environment: &environment
  PGHOST: /var/run/postgresql
  PGDATABASE: app
  CONSOLE_URL: ${CONSOLE_URL:-https://localhost:8720}

# The clients use the server's Unix socket; docker/init-services.sh says how they log in
x-client: &client
  <<: *service
  depends_on:
    db:
      condition: service_healthy
  environment: *environment
  volumes:
    - socket:/var/run/postgresql:ro
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-healthcheck: &healthcheck
  interval: 10s
  timeout: 5s
  start_period: 5m

services:
  db:
    <<: *service
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set a password for the superuser in the file .env}
      POSTGRES_DB: app
      # The image's default depends on PG_MAJOR.  With one path for all, the data is always in the volume,
      # and another major version refuses to start instead of creating an empty database.
      PGDATA: /var/lib/postgresql/pgdata
      RISK_ALERT_SERVICES: "on"
    ports: ["127.0.0.1:${POSTGRES_PORT:-5432}:5432"]
    volumes:
      - data:/var/lib/postgresql
      - socket:/var/run/postgresql
    shm_size: 1gb
    stop_grace_period: 2m
    healthcheck:
      <<: *healthcheck
      # By TCP, because the socket already answers while a new data directory is being prepared
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]

  console:
    <<: *client
    user: risk-alert-console
    command: [risk-alert-service, serve, --listen, "0.0.0.0:8720"]
    ports: ["127.0.0.1:8720:8720"]
    working_dir: /var/lib/risk-alert-console
    volumes:
      - certificate:/var/lib/risk-alert-console
      - socket:/var/run/postgresql:ro
    healthcheck:
      <<: *healthcheck
      test: [CMD, curl, -fsS, --noproxy, "*", --insecure, "https://127.0.0.1:8720/healthz"]

  api:
    <<: *client
    user: risk-alert-api
    # Not encrypted: keep the port on the loopback address, and give other machines a proxy with TLS
    command: [risk-alert-service, api, --listen, "0.0.0.0:8721", --behind-proxy]
    ports: ["127.0.0.1:8721:8721"]
    environment:
      <<: *environment
      # The text of the file for --webhooks; see doc/payloads.md
      WEBHOOKS: ${WEBHOOKS:-}
    working_dir: /tmp
    tmpfs: ["/tmp:mode=1777"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, curl, -fsS, --noproxy, "*", "http://127.0.0.1:8721/healthz"]

  sender:
    <<: *client
    user: risk-alert-deliver
    command: [risk-alert-service, deliver]
    environment:
      <<: *environment
      DESTINATIONS: ${DESTINATIONS:-}
    working_dir: /tmp
    tmpfs: ["/tmp:mode=1777"]
    healthcheck:
      <<: *healthcheck
      # Checks only that it can log in.  The view risk_alert.protection reports destinations that fail.
      test: [CMD, psql, -Xwc, SELECT]

volumes:
  certificate:
  data:
  socket:
