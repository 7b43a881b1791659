# Unit tests of the server-free core, with sanitizers:
#
#	make -C test/unit check			gcc and clang, one after the other
#	make -C test/unit check CC=gcc	one of them
#	make -C test/unit bench			bench/core_*.c, optimized as the server is

srcdir := ../../src/core
out := build

CHECK_CC = $(if $(filter command% environment%,$(origin CC)),$(CC),gcc clang)
# (cmocka 2 has other names for some macros, which older versions lack)
CHECK_CFLAGS = -std=c2x -ffp-contract=off -I../../src -Wall -Wextra -Werror -Wno-deprecated-declarations -g
# test/arm64 names an emulator, and gets the code as it is optimized for the server
CHECK_CFLAGS += $(if $(EMULATOR),-O2 -ftree-vectorize,-O1 -fsanitize=address,undefined -fno-sanitize-recover=all)
# (few values are remembered near a percentile, so that they run out)
CHECK_CFLAGS += -DNEAR_FROM=32 -DNEAR_LEAST=12 -DNEAR_SHARE=16 -DNEAR_MOST=16
BENCH_CFLAGS = -std=c2x -ffp-contract=off -I../../src -Wall -Wextra -Werror -O2 -g

# The slowest come first, so that "make -j" keeps all cores busy
tests = test_window_values test_window_past test_window_large test_window_random test_paxos_schedules \
	test_window test_name test_trees test_model test_decimal test_gid test_paxos test_rendezvous test_heap
benches = core_window

test_decimal_srcs = $(srcdir)/decimal.c
test_paxos_srcs = $(srcdir)/paxos.c
test_paxos_schedules_srcs = $(srcdir)/paxos.c
test_heap_srcs = $(srcdir)/heap.c
test_gid_srcs = $(srcdir)/gid.c
test_rendezvous_srcs = $(srcdir)/rendezvous.c
test_window_srcs = $(wildcard $(srcdir)/window/*.c $(srcdir)/bucket/*.c)
test_window_past_srcs = $(test_window_srcs)
test_window_values_srcs = $(test_window_srcs)
test_window_random_srcs = $(test_window_srcs)
test_window_large_srcs = $(test_window_srcs)
test_name_srcs = $(wildcard $(srcdir)/name/*.c)
test_name_libs = -licui18n -licuuc
test_trees_srcs = $(wildcard $(srcdir)/model/trees*.c)
test_model_srcs = $(wildcard $(srcdir)/model/model*.c) $(srcdir)/model/json.c $(test_trees_srcs)
core_window_srcs = $(wildcard $(srcdir)/window/*.c $(srcdir)/bucket/*.c) $(srcdir)/decimal.c

headers = $(wildcard *.h $(srcdir)/*.h $(srcdir)/*/*.h)
programs = $(foreach cc,$(CHECK_CC),$(tests:%=$(out)/$(notdir $(cc))/%))

# A target for each, so that "make -j" runs several
runs = $(programs:%=%.run)

check: $(runs)

$(runs): %.run: %
	@echo "# $<"; $(EMULATOR) ./$<

bench: $(benches:%=$(out)/%)
	@set -e; for program in $^; do echo "# $$program"; ./$$program; done

# Each compiler builds the core once, for all tests
define object_rule
$(out)/$(notdir $(1))/%.o: $(srcdir)/%.c $(headers)
	@mkdir -p $$(@D)
	$(1) $(CHECK_CFLAGS) -c -o $$@ $$<
endef
$(foreach cc,$(CHECK_CC),$(eval $(call object_rule,$(cc))))

define check_rule
$(out)/$(notdir $(1))/$(2): $(2).c $($(2)_srcs:$(srcdir)/%.c=$(out)/$(notdir $(1))/%.o) $(headers)
	$(1) $(CHECK_CFLAGS) -o $$@ $$(filter %.c %.o,$$^) $($(2)_libs) -lcmocka -lm
endef
$(foreach cc,$(CHECK_CC),$(foreach test,$(tests),$(eval $(call check_rule,$(cc),$(test)))))

$(benches:%=$(out)/%): $(out)/%: ../../bench/%.c $(core_window_srcs) $(headers)
	@mkdir -p $(@D)
	$(CC) $(BENCH_CFLAGS) -o $@ $< $($*_srcs) -lm

clean:
	rm -rf $(out)

.PHONY: check bench clean $(runs)
