# PostgreSQL's official image with risk_alert, loaded and created in the first database, and with risk-alert-console:
#
#	docker build --pull -t risk_alert .
#	docker run -e POSTGRES_PASSWORD=... risk_alert
#
# All that the official image understands works here, too.  compose.yaml also starts the console, the API and the sender.

ARG PG_MAJOR=15

FROM node:26 AS pages
COPY console/web /usr/src/web
WORKDIR /usr/src/web
RUN npm ci --ignore-scripts --no-audit --no-fund && npm run build

FROM postgres:${PG_MAJOR}-bookworm AS server

FROM server AS build
# The headers must be those of the image's server and libpq, since a library built with later ones may not load.
# If apt no longer finds them, the image is out of date: build with --pull.
RUN set -eux; \
	apt-get update; \
	apt-get install -y --no-install-recommends \
		gcc \
		libc6-dev \
		libcurl4-openssl-dev \
		libhiredis-dev \
		libicu-dev \
		libjansson-dev \
		libmicrohttpd-dev \
		"libpq-dev=$(dpkg-query -W -f "\${Version}" libpq5)" \
		libssl-dev \
		libzookeeper-mt-dev \
		make \
		"postgresql-server-dev-$PG_MAJOR=$PG_VERSION" \
		zlib1g-dev \
	; \
	rm -rf /var/lib/apt/lists/*
COPY . /usr/src/risk_alert
COPY --from=pages /usr/src/web/dist /usr/src/risk_alert/console/web/dist
WORKDIR /usr/src/risk_alert
RUN set -eux; \
	make -j "$(nproc)" with_llvm=no; \
	make with_llvm=no DESTDIR=/installed install; \
	make -j "$(nproc)" -C console PAGES=built DESTDIR=/installed install; \
	install -D docker/risk-alert-service /installed/usr/local/bin/risk-alert-service; \
	install -D docker/init-services.sh /installed/docker-entrypoint-initdb.d/11_risk_alert_services.sh

# The extension alone, for an image volume: docker build --build-arg PG_MAJOR=18 --target volume .
FROM scratch AS volume
ARG PG_MAJOR
COPY --from=build /installed/usr/lib/postgresql/${PG_MAJOR}/lib /lib
COPY --from=build /installed/usr/share/postgresql/${PG_MAJOR} /share

FROM server AS image
# What the console's program and its health checks need, and the clients of Redis and ZooKeeper
RUN set -eux; \
	apt-get update; \
	apt-get install -y --no-install-recommends \
		ca-certificates \
		curl \
		libhiredis0.14 \
		libjansson4 \
		libmicrohttpd12 \
		libzookeeper-mt2 \
		openssl \
	; \
	rm -rf /var/lib/apt/lists/*
COPY --from=build /installed /
# The settings of new data directories, what is run in their first database, and a user for each service
RUN set -eux; \
	echo "shared_preload_libraries = 'risk_alert'" >> /usr/share/postgresql/postgresql.conf.sample; \
	echo 'CREATE EXTENSION risk_alert;' > /docker-entrypoint-initdb.d/10_risk_alert.sql; \
	useradd --uid 8720 --shell /usr/sbin/nologin risk-alert-console; \
	useradd --uid 8721 --shell /usr/sbin/nologin risk-alert-api; \
	useradd --uid 8722 --shell /usr/sbin/nologin risk-alert-deliver; \
	install -d -m 700 -o risk-alert-console /var/lib/risk-alert-console
