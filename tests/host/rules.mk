# Host tests: lib/ and other pure code, compiled for this machine with ASan and UBSan, and python tests beside them.
#
#   tests/host/AREA/test_NAME.c    one program; exit status 0 means passed; what it prints goes to its log
#   tests/host/AREA/test_NAME.py   run by pytest; each test function counts
#   tests/host/AREA/rules.mk       what the area's programs are made of:
#       HOST_SRCS_AREA   := lib/x/a.c lib/x/b.c tests/host/AREA/helper.c   linked into every program of the area
#       HOST_FLAGS_AREA  := -Ilib/x/include            after HOST_CFLAGS; -Iabi/include and -Itests/host/include are there
#       HOST_ARCHIVES_AREA := $(HOST_OUT)/AREA/x.a     archives that the area builds with rules of its own
#       HOST_LIBS_AREA   := -lcmocka                   at the end of the link
#       HOST_NEEDS_AREA  := $(GEN)/x.h                 files that must exist before anything of the area is compiled
#       HOST_RUN_NEEDS_AREA := $(BUILD)/shoal.img      files that must exist before the area's tests run
#
# `make test-host` runs the part of `make test`; `make test-host AREA=x` all of one area.
# <test/check.h> has CHECK() for programs that want it.
HOST_OUT := $(BUILD)/host
HOST_AREAS := $(sort $(patsubst tests/host/%/,%,$(dir $(wildcard tests/host/*/test_*.c))))

# The fake kernel; see <test/fake_kernel.h>. An area adds these to its sources and its flags.
FAKE_KERNEL := $(wildcard tests/host/lib/kernel/*.c) $(addprefix tests/host/lib/,base_assert.c os_panic.c)
FAKE_KERNEL_FLAGS := -Itests/host/lib/kernel/fake -Iuser/libos/include -Ilib/base/include -I$(GEN)

# These sources need no area's mock headers, so one object of each serves all areas, the fuzz targets and the sanitized simulator.
SANITIZED := $(HOST_OUT)/obj
SANITIZED_FS := $(FS_CORE) $(XTS_SOURCES) $(wildcard tests/sim/fs/*.c tests/sim/fs/oracles/*.c)
SANITIZED_SOURCES := $(sort $(wildcard lib/*/*.c lib/*/*/*.c) $(SANITIZED_FS) $(FAKE_KERNEL) \
  $(addprefix user/servers/logstore/,superblock.c groups.c scan.c) $(addprefix tests/host/,lib/base_assert.c node/lab.c node/disk.c))
SANITIZED_FLAGS := -Iabi/include $(patsubst %,-I%,$(wildcard lib/*/include)) -Ilib/node -Itests/host/include -isystem $(BEARSSL)/inc
# `make fuzz` overrides these two. Edge counters cost the other tests little, unlike libFuzzer's tracing of comparisons.
FUZZ_COVERAGE := -fsanitize-coverage=inline-8bit-counters,pc-table
# For code that takes longer to optimise than its tests take to run.
UNOPTIMISED := -O0

$(SANITIZED_FS:%.c=$(SANITIZED)/%.o): SANITIZED_FLAGS += $(FS_INCLUDE) $(XTS_INCLUDE) -Itools/linear -D_GNU_SOURCE -fno-strict-aliasing
$(SANITIZED_FS:%.c=$(SANITIZED)/%.o): | $(THIRD)/xxhash/src.stamp
$(FAKE_KERNEL:%.c=$(SANITIZED)/%.o): SANITIZED_FLAGS += $(FAKE_KERNEL_FLAGS)
$(SANITIZED)/%.o: %.c tests/host/rules.mk $(FLAGS) | $(BEARSSL).stamp
	@$(MAKE_FOLDER)
	@$(COMPILE) $(HOST_CFLAGS) $(FUZZ_COVERAGE) $(SANITIZED_FLAGS) -c $< -o $@
-include $(SANITIZED_SOURCES:%.c=$(SANITIZED)/%.d)

# $(1) folder, $(2) sources: their objects. Those that are not shared are in the folder.
sanitized_objects = $(patsubst %.c,$(SANITIZED)/%.o,$(filter $(SANITIZED_SOURCES),$(2))) \
  $(patsubst %.c,$(1)/obj/%.o,$(filter-out $(SANITIZED_SOURCES),$(2)))
# $(1) link flags. lld is faster, but its --wrap also redirects calls within one file.
host_linker = $(if $(findstring --wrap,$(1)),,-fuse-ld=lld)

-include $(wildcard tests/host/*/rules.mk)

# $(1) area, $(2) source that is not shared, $(3) flags.
define HOST_OBJECT
$(HOST_OUT)/$(1)/obj/$(2:.c=.o): $(2) $(wildcard tests/host/$(1)/rules.mk) | $$(HOST_NEEDS_$(1))
	@$$(MAKE_FOLDER)
	@$$(COMPILE) $$(HOST_CFLAGS) $(3) -Iabi/include -Itests/host/include $$(HOST_FLAGS_$(1)) -c $$< -o $$@
-include $(HOST_OUT)/$(1)/obj/$(2:.c=.d)
endef

# $(1) area, $(2) test source: its program.
define HOST_PROGRAM
$(call HOST_OBJECT,$(1),$(2),$(UNOPTIMISED))
$(HOST_OUT)/$(1)/$(notdir $(2:.c=)): $(call sanitized_objects,$(HOST_OUT)/$(1),$(2) $(HOST_SRCS_$(1))) $(HOST_ARCHIVES_$(1))
	@$$(CLANG) $$(HOST_CFLAGS) $$(call host_linker,$$(HOST_LIBS_$(1))) $$^ $$(HOST_LIBS_$(1)) -o $$@
HOST_PROGRAMS_$(1) += $(HOST_OUT)/$(1)/$(notdir $(2:.c=))
endef

$(foreach area,$(HOST_AREAS),\
  $(foreach source,$(filter-out $(SANITIZED_SOURCES),$(HOST_SRCS_$(area))),$(eval $(call HOST_OBJECT,$(area),$(source))))\
  $(foreach source,$(wildcard tests/host/$(area)/test_*.c),$(eval $(call HOST_PROGRAM,$(area),$(source)))))

AREA ?=
HOST_RUN_AREAS := $(if $(AREA),$(AREA),$(sort $(HOST_AREAS) $(patsubst tests/host/%/rules.mk,%,$(wildcard tests/host/*/rules.mk))))

HOST_PYTHON := $(addprefix pytest:,$(wildcard tests/host/$(or $(AREA),*)/test_*.py))
ifeq ($(AREA),)
HOST_PYTHON := $(filter-out $(LONG_TESTS_tools),$(HOST_PYTHON)) $(LONG_TESTS_tools:%=%,-m,gate)
endif
HOST_TESTS := $(HOST_PYTHON) $(HOST_TESTS) $(foreach area,$(HOST_RUN_AREAS),$(HOST_PROGRAMS_$(area)))
