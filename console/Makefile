# risk-alert-console.  "make console" in the top directory runs this file.
#
#   make                 builds the pages with npm, and the program with the pages inside
#   make PAGES=built     takes web/dist as it is, and needs no Node
#   make PAGES=no        leaves the pages out, which is enough for "deliver"
#   make install         installs below $(DESTDIR)$(prefix)
#   make clean

PAGES = yes
PROGRAM = risk-alert-console
BUILD = build
prefix = /usr/local

PG_CONFIG ?= pg_config
NPM ?= npm
CFLAGS ?= -O2 -g -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2

ifeq (,$(filter yes built no,$(PAGES)))
$(error PAGES must be yes, built or no, not "$(PAGES)")
endif

version := $(shell sed -n "s/^default_version = '\(.*\)'/\1/p" ../risk_alert.control)
sources := $(sort $(wildcard *.c api/*.c serve/*.c serve/*/*.c deliver/*.c follow/*.c sanctions/*.c))
objects := $(sources:%.c=$(BUILD)/%.o) $(BUILD)/embedded.o

override CPPFLAGS += -I. -isystem $(shell $(PG_CONFIG) --includedir) -D_GNU_SOURCE -DRA_CONSOLE_VERSION='"$(version)"'
override CFLAGS += -std=gnu2x -pthread -Wall -Wextra -Wno-unused-parameter -Wno-missing-field-initializers \
	-Wmissing-prototypes -Wformat-security $(WERROR)
override LDFLAGS += -Wl,-z,relro,-z,now
override LDLIBS += -L$(shell $(PG_CONFIG) --libdir) -lpq -lmicrohttpd -ljansson -lcurl -lcrypto -lz

$(PROGRAM): $(objects)
	$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(BUILD)/%.o: %.c ../risk_alert.control
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

# A compiler cache does not notice changes of the files that the assembler includes
$(BUILD)/embedded.o: $(BUILD)/embedded.c serve/embedded.h
	CCACHE_DISABLE=1 $(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

# Checked in every run, since a file may have been removed or PAGES changed
$(BUILD)/embedded.c: $(if $(filter yes,$(PAGES)),web/dist/index.html) FORCE
	@serve/embed '$(BUILD)' routes api $(if $(filter no,$(PAGES)),,web/dist)

pages: web/dist/index.html

web/dist/index.html: web/node_modules/.package-lock.json \
		$(shell find web -name node_modules -prune -o -name dist -prune -o -type f -print 2>/dev/null)
	cd web && $(NPM) run build

web/node_modules/.package-lock.json: web/package-lock.json
	@command -v $(NPM) >/dev/null || { \
		echo 'Building the pages needs Node.js 26 or later, with npm.' >&2; exit 1; }
	cd web && $(NPM) ci --engine-strict --ignore-scripts --no-audit --no-fund

install: $(PROGRAM)
	install -D -m 755 $(PROGRAM) '$(DESTDIR)$(prefix)/bin/risk-alert-console'
	install -D -m 644 risk-alert-console.1 '$(DESTDIR)$(prefix)/share/man/man1/risk-alert-console.1'

clean:
	rm -rf $(BUILD) $(PROGRAM) web/dist web/node_modules

.PHONY: pages install clean FORCE
.DELETE_ON_ERROR:

-include $(objects:.o=.d)
