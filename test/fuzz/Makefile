# Fuzz targets of the server-free core and of the console, for clang's libFuzzer:
#
#	make -C test/fuzz check				a bounded number of runs of each
#	make -C test/fuzz check RUNS=10000000	more of them
#
# build/corpus/<target> keeps what was found; corpus/<target>, if it exists,
# holds seeds.  Those of model files are in ../models.

srcdir := ../../src/core
out := build

FUZZ_CC = $(if $(filter command% environment%,$(origin CC)),$(CC),clang)
FUZZ_CFLAGS = -std=c2x -ffp-contract=off -I../../src -I../../console -D_GNU_SOURCE \
	-Wall -Wextra -Wno-missing-field-initializers -Werror -fsanitize=fuzzer,address,undefined \
	-fno-sanitize-recover=all -g -O1

targets = fuzz_decimal fuzz_window fuzz_model fuzz_name fuzz_request fuzz_api fuzz_old_files

fuzz_decimal_srcs = $(srcdir)/decimal.c
fuzz_window_srcs = $(wildcard $(srcdir)/window/*.c $(srcdir)/bucket/*.c)
fuzz_model_srcs = $(wildcard $(srcdir)/model/model*.c $(srcdir)/model/trees*.c) $(srcdir)/model/json.c
fuzz_name_srcs = $(wildcard $(srcdir)/name/*.c)
fuzz_name_libs = -licui18n -licuuc
fuzz_old_files_srcs = $(srcdir)/old_files.c
fuzz_request_srcs = $(addprefix ../../console/,serve/request.c text.c utf8.c log.c)
fuzz_request_libs = -ljansson
fuzz_api_srcs = $(addprefix ../../console/,api/body.c text.c utf8.c log.c)
fuzz_api_libs = -ljansson

# At most so many runs, and seconds, of each
RUNS = 200000
SECONDS = 12
RISK_ALERT_SEED ?= 1

headers = $(wildcard ../unit/*.h $(srcdir)/*.h $(srcdir)/*/*.h ../../console/serve/*.h ../../console/api/*.h)

check: $(targets:%=$(out)/%)
	@set -e; for target in $(targets); do \
		echo "# $$target"; \
		mkdir -p $(out)/corpus/$$target; \
		seeds=; if [ -d corpus/$$target ]; then seeds=corpus/$$target; fi; \
		if [ $$target = fuzz_model ]; then seeds="-max_len=8192 -timeout=10 ../models"; fi; \
		if [ $$target = fuzz_old_files ]; then seeds="-max_len=4096 $$seeds ../released/0.5.refusals"; fi; \
		$(out)/$$target -seed=$(RISK_ALERT_SEED) -runs=$(RUNS) -max_total_time=$(SECONDS) -max_len=2048 \
			-artifact_prefix=$(out)/ -verbosity=0 -print_final_stats=1 \
			$(out)/corpus/$$target $$seeds; \
	done

define fuzz_rule
$(out)/$(1): $(1).c $($(1)_srcs) $(headers)
	@mkdir -p $$(@D)
	$(FUZZ_CC) $(FUZZ_CFLAGS) -o $$@ $(1).c $($(1)_srcs) $($(1)_libs) -lm
endef
$(foreach target,$(targets),$(eval $(call fuzz_rule,$(target))))

clean:
	rm -rf $(out)

.PHONY: check clean
