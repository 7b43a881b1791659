# risk_alert: built by PostgreSQL's extension build system (PGXS).
#
#   make, make install, make installcheck    as for any extension
#   make check                               builds, and runs the core tests
#   make check-long [ONLY=job]               the jobs variants, chaos, size and platforms: see test/README.md
#   make console                             builds console/risk-alert-console: see console/README.md
#   make demo, make bench                    see demo/ and bench/
#   make reference                           generates doc/reference.md from the catalog
#   make site                                builds the manual into site/html
#   make dist                                makes the source archive of this version
#
# The checks, demo and bench install what they need on Debian (test/install-deps)
# and work before PostgreSQL's build files are there; so they do without PGXS.
# console, dist, reference and site do not need it either.

THIS = 0.7

# The source tree.  In a VPATH build it is not the current directory.
top := $(or $(VPATH),$(patsubst %/,%,$(dir $(firstword $(MAKEFILE_LIST)))))

STANDALONE = check check-long console demo bench dist reference site

ifneq (,$(filter $(STANDALONE),$(MAKECMDGOALS)))

.PHONY: $(MAKECMDGOALS)

check:
	$(if $(VERSIONS),'$(top)/test/versions' '$(VERSIONS)','$(top)/test/run') $(SUITES)

check-long:
	'$(top)/test/long' $(ONLY)

console:
	$(MAKE) -C '$(top)/console'

demo:
	'$(top)/demo/run'

bench:
	'$(top)/bench/run'

reference:
	'$(top)/sql/reference/update'

site:
	'$(top)/site/build'

# What the last commit has or, outside a repository, all files but those that .gitignore names
dist: archive = risk_alert-$(THIS)
dist:
	@if [ -e '$(top)/.git' ]; then \
		git -C '$(top)' archive --prefix=$(archive)/ --format=tar.gz HEAD; \
	else \
		sed -n 's,/$$,,; s,^/,./,p; /^\*/p' '$(top)/.gitignore' | \
			tar -C '$(top)' --exclude-from=- --exclude='build-*' --exclude='./test/*/build' \
				--transform='s,^\.,$(archive),S' -czf - .; \
	fi >$(archive).tar.gz.tmp
	@mv $(archive).tar.gz.tmp $(archive).tar.gz

# other goals of the same command line
$(filter-out $(STANDALONE),$(MAKECMDGOALS)):
	$(MAKE) $@

else

EXTENSION = risk_alert
MODULE_big = risk_alert
# Each released version has a script that leads directly to this one
RELEASES = $(patsubst $(top)/sql/released/risk_alert--%.sql,%,$(sort $(wildcard $(top)/sql/released/*.sql)))
DATA_built = sql/risk_alert--$(THIS).sql $(RELEASES:%=sql/risk_alert--%--$(THIS).sql)
PGFILEDESC = "risk_alert - real-time risk control"

# The objects of some folders of src/
objects = $(patsubst $(top)/%.c,%.o,$(sort $(wildcard $(patsubst %,$(top)/%/*.c,$(1)))))

# Some folders of src/, each with its sub-folders
with_subfolders = $(foreach folder,$(1),$(folder) \
	$(patsubst $(top)/%/,%,$(sort $(dir $(wildcard $(top)/$(folder)/*/*.c $(top)/$(folder)/*/*/*.c)))))

CORE_FOLDERS := $(call with_subfolders,src/core)
# The modules that run inside the server, in the order of src/README.md
SERVER_FOLDERS := src $(call with_subfolders,\
	$(addprefix src/,base convert runtime capture features models rules alerts screen backtest explain worker cluster scale))

CORE_OBJS := $(call objects,$(CORE_FOLDERS))
OBJS := $(call objects,$(SERVER_FOLDERS)) $(CORE_OBJS)

# Otherwise a library without any function would be built, and installed
ifeq (,$(strip $(OBJS)))
$(error no sources in "$(top)": set VPATH to the source tree)
endif

# Where built files go
FOLDERS = $(SERVER_FOLDERS) $(CORE_FOLDERS) src/provider src/output sql

# The dialect is C23, under the name that gcc 12 and clang 14 know too.  The headers of PostgreSQL 15
# declare callbacks without prototypes, which C23 has removed.
DIALECT = $(if $(filter 15,$(MAJORVERSION)),gnu17,gnu2x)

# Of -Wextra, three warnings do not fit the server's own idioms: functions of
# a fixed signature leave arguments unused, its macros compare int with Size,
# and structs are initialised by their first members.
PG_CPPFLAGS = -I$(top)/src -I$(libpq_srcdir)
PG_CFLAGS = -std=$(DIALECT) -Wall -Wextra -Wno-unused-parameter -Wno-sign-compare \
	-Wno-missing-field-initializers $(WERROR)

# test/build sets it to -Werror: a user's newer compiler may warn of more than ours do
WERROR =

# libpq: connections to other nodes; ICU: transliteration of names
SHLIB_LINK = -lm $(libpq) -licui18n -licuuc

# Coordination services: libraries of their own, so that their clients are
# loaded by nobody but the broker.  Built if the client's header is there.
hash := \#
has_header = $(shell printf '$(hash)include <%s>\n' $(1) | $(CC) $(CPPFLAGS) -E - >/dev/null 2>&1 && echo yes)
PROVIDERS = $(if $(call has_header,zookeeper/zookeeper.h),zookeeper) \
	$(if $(call has_header,hiredis/hiredis.h),redis)
provider_objs = $(patsubst $(top)/%.c,%.o,$(sort $(wildcard $(top)/src/provider/$(1)*.c)) $(top)/src/provider/lookup.c)
PROVIDER_OBJS = $(sort $(foreach p,$(PROVIDERS),$(call provider_objs,$(p))))
PROVIDER_LIBS = $(foreach p,$(strip $(PROVIDERS)),risk_alert_$(p)$(DLSUFFIX))

# All tests share one database that has the extension
REGRESS = $(sort $(basename $(notdir $(wildcard $(top)/test/sql/*.sql))))
REGRESS_OPTS = --inputdir=$(top)/test --outputdir=test --load-extension=risk_alert
ISOLATION = $(sort $(basename $(notdir $(wildcard $(top)/test/isolation/specs/*.spec))))
ISOLATION_OPTS = --inputdir=$(top)/test/isolation --outputdir=test/isolation \
	--load-extension=risk_alert

# Also what an interrupted build, a profiling one, or one of another version has left
BUILT = .o .d .gch .bc .gcda .gcno .tmp $(DLSUFFIX)
EXTRA_CLEAN = build_output test_output \
	$(addprefix test/,results output_iso log isolation/output_iso isolation/results tmp_check) \
	$(addprefix test/,unit/build fuzz/build provider/build) \
	$(addprefix console/,build risk-alert-console web/dist web/node_modules) \
	site/html python/build $(wildcard python/*.egg-info) \
	$(wildcard test/regression.* test/isolation/regression.* sql/risk_alert--*.sql) \
	$(wildcard $(foreach suffix,$(BUILT),$(addsuffix /*$(suffix),$(FOLDERS)))) \
	$(wildcard risk_alert_*$(DLSUFFIX) risk_alert-*.tar.gz*)

PG_CONFIG ?= pg_config
PGXS := $(shell $(PG_CONFIG) --pgxs 2>/dev/null)

ifeq (,$(PGXS))
$(error $(PG_CONFIG) not found: install PostgreSQL's server development files (Debian: postgresql-server-dev-15 and libpq-dev, or run test/install-deps), or set PG_CONFIG)
endif

# Bitcode needs the very clang that the server was built with; do without if it
# is not installed.
pgxs_clang := $(shell sed -n 's/^CLANG *= *//p' '$(dir $(PGXS))../Makefile.global')
ifeq (,$(shell command -v $(firstword $(pgxs_clang) none) 2>/dev/null))
override with_llvm = no
endif

include $(PGXS)

# VPATH would also find files that were built in the source tree, for another server perhaps.
# Only sources are looked for there.  (PGXS may have defined srcdir by VPATH.)
srcdir := $(srcdir)
override VPATH :=
vpath %.c $(top)
vpath %.control $(top)

# The server was configured for gcc: clang need not know all those options, nor
# the attributes in the server's headers, whose macros cast the functions that walk trees
ifneq (,$(findstring clang,$(shell $(CC) --version 2>/dev/null)))
override CFLAGS += -Wno-unknown-warning-option -Wno-ignored-optimization-argument \
	-Wno-ignored-attributes -Wno-cast-function-type-strict
endif

# Fused multiply-add rounds once instead of twice, and compilers use it by default where the
# processor has it, as on ARM.  Features and scores must be the same on all machines.
override CFLAGS += -ffp-contract=off
override BITCODE_CFLAGS += -ffp-contract=off

$(CORE_OBJS): override CFLAGS += $(CFLAGS_VECTORIZE)

# Our functions call each other directly, not through the dynamic linker's table.  That saves a
# screened row a tenth of its time.
ifeq (linux,$(PORTNAME))
$(OBJS): override CFLAGS += -fno-semantic-interposition -fno-plt
SHLIB_LINK += -Wl,-Bsymbolic-functions
endif

# An object depends on the headers that it includes, which the compiler lists in a file beside it, and
# on the options in this file.  PGXS does that only if the server was configured with --enable-depend.
ALL_OBJS = $(OBJS) $(PROVIDER_OBJS) src/output/pgoutput.o
%.o: %.c
	$(COMPILE.c) $(use_precompiled) -MMD -MP -o $@ $<
$(ALL_OBJS): $(top)/Makefile
$(OBJS:.o=.bc): %.bc: %.o
dependency_files := $(wildcard $(ALL_OBJS:.o=.d) src/base/precompiled.d)
-include $(dependency_files)

# PGXS declares all files secondary, so make would overlook that a header is gone
used_headers := $(sort $(shell sed -n 's/:$$//p' /dev/null $(dependency_files)))
.PHONY: $(filter-out $(wildcard $(used_headers)),$(used_headers))

# PRECOMPILE=yes, for gcc: compile the server's most common headers once instead of for each file
ifeq (yes,$(PRECOMPILE))
# These have a private name that one of those headers declares too
NAME_CLASHES = src/runtime/launcher.o src/cluster/twophase/xact.o src/scale/transport/relay.o
PRECOMPILED_OBJS := $(filter-out $(CORE_OBJS) $(NAME_CLASHES),$(OBJS))
$(PRECOMPILED_OBJS): private use_precompiled = -include src/base/precompiled.h -Winvalid-pch
$(PRECOMPILED_OBJS): src/base/precompiled.h.gch
src/base/precompiled.h.gch: $(top)/src/base/precompiled.h $(top)/Makefile | $(FOLDERS)
	$(COMPILE.c) -MMD -MP -MF src/base/precompiled.d -o $@ $<
endif

# Otherwise the JIT compiler would inline functions of an earlier build
ifneq (yes,$(with_llvm))
install: remove-bitcode
remove-bitcode:
	$(call uninstall_llvm_module,$(MODULE_big))
.PHONY: remove-bitcode
endif

# The output plugin for subscribers: a library that is named as the server's, in a directory of its own
OUTPUT_LIB = src/output/pgoutput$(DLSUFFIX)

all: $(PROVIDER_LIBS) $(OUTPUT_LIB)

$(OUTPUT_LIB): src/output/pgoutput.o
	$(CC) $(CFLAGS) $^ $(LDFLAGS) $(LDFLAGS_SL) -shared -o $@

# Whether the services' clients have TLS (Debian 12's have not): a program that calls it
# must compile and link.  That is tried when it is first asked for, by the first object to
# be built; from then on the variable has the answer.
links = $(shell printf '$(hash)include <%s>\n' $(1) | sed '$$a int main(void) { return ($(2)) != 0; }' | \
	$(CC) $(CPPFLAGS) -DTHREADED -x c - -o /dev/null $(LDFLAGS) $(3) >/dev/null 2>&1 && echo yes)
zookeeper_tls = $(eval zookeeper_tls := $(call links,zookeeper/zookeeper.h openssl/ssl.h,\
	TLS_client_method() && zookeeper_init_ssl("","",0,0,0,0,0),-DHAVE_OPENSSL_H $(zookeeper_tls_libs)))$(zookeeper_tls)
zookeeper_tls_libs = -lzookeeper_mt -lssl -lcrypto
redis_tls = $(eval redis_tls := $(call links,hiredis/hiredis.h hiredis/hiredis_ssl.h openssl/ssl.h,\
	TLS_client_method() && redisInitiateSSL(0,0),$(redis_tls_libs)))$(redis_tls)
redis_tls_libs = -lhiredis_ssl -lhiredis -lssl -lcrypto

$(PROVIDER_OBJS): override CFLAGS += -DTHREADED
$(call provider_objs,zookeeper): override CFLAGS += $(if $(zookeeper_tls),-DRA_ZOOKEEPER_TLS)
$(call provider_objs,redis): override CFLAGS += $(if $(redis_tls),-DRA_REDIS_TLS)

risk_alert_zookeeper$(DLSUFFIX): $(call provider_objs,zookeeper)
	$(CC) $(CFLAGS) $^ $(LDFLAGS) $(LDFLAGS_SL) -shared -o $@ $(if $(zookeeper_tls),$(zookeeper_tls_libs),-lzookeeper_mt)

risk_alert_redis$(DLSUFFIX): $(call provider_objs,redis)
	$(CC) $(CFLAGS) $^ $(LDFLAGS) $(LDFLAGS_SL) -shared -o $@ $(if $(redis_tls),$(redis_tls_libs),-lhiredis) -lpthread

install: install-providers
install-providers: $(PROVIDER_LIBS)
ifneq (,$(strip $(PROVIDERS)))
	$(MKDIR_P) '$(DESTDIR)$(pkglibdir)'
	$(INSTALL_SHLIB) $^ '$(DESTDIR)$(pkglibdir)/'
endif

install: install-output
install-output: $(OUTPUT_LIB)
	$(MKDIR_P) '$(DESTDIR)$(pkglibdir)/risk_alert'
	$(INSTALL_SHLIB) $^ '$(DESTDIR)$(pkglibdir)/risk_alert/'

# Rule packs.  The folder may also hold packs of the user's, which stay.
PACKS = $(wildcard $(top)/packs/*.sql)
packs_folder = $(DESTDIR)$(datadir)/risk_alert/packs
install: install-packs
install-packs:
ifneq (,$(PACKS))
	$(MKDIR_P) '$(packs_folder)'
	$(INSTALL_DATA) $(PACKS) '$(packs_folder)/'
endif
uninstall: uninstall-packs
uninstall-packs:
	rm -f $(addprefix '$(packs_folder)'/,$(notdir $(PACKS)))
	rmdir '$(packs_folder)' '$(dir $(packs_folder))' 2>/dev/null || true
.PHONY: install-packs uninstall-packs

# Also the scripts of versions that were installed before
uninstall: uninstall-output uninstall-providers uninstall-scripts
uninstall-output:
	rm -rf '$(DESTDIR)$(pkglibdir)/risk_alert'
uninstall-providers:
	rm -f $(addprefix '$(DESTDIR)$(pkglibdir)'/,risk_alert_zookeeper$(DLSUFFIX) risk_alert_redis$(DLSUFFIX))

uninstall-scripts:
	rm -f '$(DESTDIR)$(datadir)/extension'/risk_alert--*.sql

.PHONY: install-output uninstall-output install-providers uninstall-providers uninstall-scripts

# A VPATH build starts in an empty directory, and "make clean" leaves an empty one.  In the
# source tree these folders exist, and are never empty.
$(ALL_OBJS) $(DATA_built): | $(FOLDERS)
installcheck: | test/isolation
$(FOLDERS) test/isolation:
	$(MKDIR_P) $@

# Runs before what PGXS does for "clean"
clean: clean-folders
clean-folders:
	rm -rf $(EXTRA_CLEAN)
	rmdir -p $(FOLDERS) test/isolation 2>/dev/null || true
.PHONY: clean-folders

install_order = $(top)/sql/install/order
INSTALL_SQL := $(addprefix $(top)/sql/install/,$(shell sed '/^$(hash)/d' '$(install_order)'))
# ASCII only: the scripts are read in the encoding of each database
ascii_only = ! LC_ALL=C grep -n '[^ -~	]' $(1)

# What test/lint reads
scripts: $(DATA_built)
.PHONY: scripts

sql/risk_alert--$(THIS).sql: $(install_order) $(INSTALL_SQL)
	@$(call ascii_only,$(INSTALL_SQL))
	{ printf '%s\n' '\echo Use "CREATE EXTENSION risk_alert" to load this file. \quit'; cat $(INSTALL_SQL); } > $@.tmp
	mv $@.tmp $@

# See sql/README.md
upgrade = $(top)/sql/upgrade
steps_from = $(foreach step,$(sort $(wildcard $(upgrade)/*--*.sql)),\
	$(if $(filter $(upgrade)/$(1),$(firstword $(sort $(upgrade)/$(1) $(step)))),$(step)))

sql/risk_alert--%--$(THIS).sql: $(top)/sql/released/risk_alert--%.sql $(wildcard $(upgrade)/*) $(install_order) $(INSTALL_SQL)
	@$(call ascii_only,$(wildcard $(upgrade)/*.sql))
	awk -f $(upgrade)/assemble.awk from=$* part=released $< \
		part=upgrade $(addprefix $(upgrade)/,begin.sql retire.sql locks.sql) part=install $(firstword $(INSTALL_SQL)) \
		part=upgrade $(call steps_from,$*) part=install $(wordlist 2,999,$(INSTALL_SQL)) \
		part=upgrade $(upgrade)/end.sql > $@.tmp
	mv $@.tmp $@

endif
