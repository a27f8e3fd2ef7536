# Tests. A part adds to these lists; tools/check/testrun.py tells what an entry may be, counts, and keeps the logs.
#
#     HOST_TESTS is filled by tests/host/rules.mk: tests/host/AREA/test_*.c and tests/host/**/test_*.py
#     SIM_TESTS    += $(BUILD)/sim/simulate,--seeds,1000  (arguments follow after commas)
#     GUEST_TESTS  += init:bin/test_ipc run:bin/test_stdio,smp=2   programs of the bundle, booted through the PVH door
#     SYSTEM_TESTS is every file of tests/system, each by itself: while the machines of one wait, those of another compute
HOST_TESTS   ?=
SIM_TESTS    ?=
GUEST_TESTS  ?=
system_files = $(foreach name,$(1),$(wildcard tests/system/*/test_$(name).py))
# These mostly wait for leases and timers, and use at most half a CPU. One of them runs beside the two others.
SYSTEM_WAITING := $(call system_files,fences backup members dashboard health moved drivers moves_limits)
# These need the most CPU time, so they come when the waiting ones are over; the longest first, or it would end up alone.
SYSTEM_HEAVY := $(call system_files,faults joined checkpoints results doors data moves jobs nodes hostile remote calls)
SYSTEM_LIGHT := $(filter-out $(SYSTEM_WAITING) $(SYSTEM_HEAVY),$(call system_files,*))
SYSTEM_TESTS ?= $(SYSTEM_WAITING:%=waiting:pytest:%) $(addprefix pytest:,$(SYSTEM_LIGHT) $(SYSTEM_HEAVY))

TEST_PARTS := host sim guest system
# The files among a list's entries: what has to be made before they can run.
test_programs = $(foreach entry,$(1),$(if $(findstring :,$(entry)),,$(firstword $(subst $(comma), ,$(entry)))))
comma := ,

.PHONY: test test-needs $(TEST_PARTS:%=test-%)
# All of it at once, on every CPU. What cannot be made is named once more by the part that wants it.
test: setup-test
	@tools/build/build.sh $(MAKE) build test-needs || true
	@$(foreach part,$(TEST_PARTS),rm -f $(BUILD)/test/$(part).json;) \
	  for part in $(TEST_PARTS); do $(MAKE) --no-print-directory test-$$part || true; done; \
	  $(PYTHON) tools/check/testrun.py summary $(TEST_PARTS)

test-needs: $$(call test_programs,$$(HOST_TESTS) $$(SIM_TESTS)) \
  $$(foreach area,$$(HOST_RUN_AREAS),$$(HOST_RUN_NEEDS_$$(area)))
test-host: setup-test $$(call test_programs,$$(HOST_TESTS))
	@$(PYTHON) tools/check/testrun.py run host $(HOST_TESTS)
test-sim: setup-test $$(call test_programs,$$(SIM_TESTS))
	@$(PYTHON) tools/check/testrun.py run sim $(SIM_TESTS)
test-guest: setup-test build
	@$(PYTHON) tools/check/testrun.py run --limit 300 guest $(GUEST_TESTS)
test-system: setup-test build $(BUILD)/sdk.stamp
	@$(PYTHON) tools/check/testrun.py run --limit 3600 system $(SYSTEM_TESTS)

# A sample of every layer, for use between edits.
QUICK_TESTS = $(foreach area,base cli raft seal servers tables,$(HOST_PROGRAMS_$(area))) $(SIM),--seeds,20 \
  $(GUEST_PROGRAMS:%=init:%) run:test_libc $(patsubst %,pytest:tests/system/%.py,programs/test_shell cluster/test_tables)
# Python tests marked `long`, and the entries that parts add to LONG_TESTS.
LONG_FILES = $(sort $(shell grep -rl --include='test_*.py' 'mark\.long' tests))
LONG_WAITING = $(filter $(call system_files,results jobs ssh prometheus operations disks),$(LONG_FILES))
# The conformance suites take longest. They sort first, so none ends up alone.
LONG_ENTRIES = $(LONG_WAITING:%=waiting:pytest:%) $(addprefix pytest:,$(filter-out $(LONG_WAITING),$(LONG_FILES))) $(LONG_TESTS)

# make test-bare [DEBIAN=12]: what CI does, with the last commit, on a Debian that has only git and make. Needs root.
DEBIAN ?= 13
.PHONY: test-bare
test-bare: setup-images-debian
	@rm -rf --one-file-system $(BUILD)/debian-$(DEBIAN)
	@tools/check/bare.sh $(DEBIAN) $(BUILD)/debian-$(DEBIAN) HEAD .ci/run

.PHONY: test-quick test-long
test-quick: setup-test
	@tools/build/build.sh $(MAKE) build $(call test_programs,$(QUICK_TESTS))
	@$(PYTHON) tools/check/testrun.py run quick $(QUICK_TESTS)
test-long: setup-test
	@tools/build/build.sh $(MAKE) build test-needs $(call test_programs,$(LONG_TESTS))
	@SHOAL_LONG_TESTS=1 $(PYTHON) tools/check/testrun.py run --limit 7200 long $(LONG_ENTRIES)
