# Tests. A part adds to these lists; tools/testing/testrun.py tells what an entry may be, counts, and keeps the logs.
#
#     HOST_TESTS is filled by tests/host/rules.mk: tests/host/AREA/test_*.c and tests/host/AREA/test_*.py
#     SIM_TESTS    += $(BUILD)/sim/simulate,--seeds,1000  (arguments follow after commas)
#     GUEST_TESTS  += init:bin/test_ipc run:bin/test_stdio,smp=2   programs of the bundle, booted through the PVH door
#     SYSTEM_TESTS is the tests of tests/system that are marked `gate`
#     LONG_TESTS_SUBJECT += ENTRY                         see tests/subjects.mk
comma := ,
define newline


endef
include tests/subjects.mk

# The files that take longest begin first, so that none ends up alone.
SYSTEM_FIRST := $(call system_files,released fences data faults undo checkpoints joined)
gate_entries = $(patsubst %,pytest:%$(comma)-m$(comma)gate,$(shell grep -l 'mark\.gate' $(1)))
SYSTEM_TESTS ?= $(call gate_entries,$(SYSTEM_FIRST) $(filter-out $(SYSTEM_FIRST),$(SYSTEM_FILES)))

TEST_PARTS := host sim guest system
TESTS_host   = $(HOST_TESTS)
TESTS_sim    = $(SIM_TESTS)
TESTS_guest  = $(GUEST_TESTS)
TESTS_system = $(SYSTEM_TESTS)
# A sample of every layer, for use between edits.
TESTS_quick = $(foreach area,base cli raft seal servers tables,$(HOST_PROGRAMS_$(area))) $(SIM),--seeds,20 \
  $(GUEST_PROGRAMS:%=init:%) run:test_libc $(call system_entries,shell tables)

# CPU seconds on 2 GHz cores, after `make run`. A run reports a part that needs more, and still passes.
BUDGET_build   := 400
BUDGET_host    := 400
BUDGET_sim     := 160
BUDGET_guest   := 150
BUDGET_system  := 1050
BUDGET_long     = $(call per_subject,1800)

# Limits only detect hangs: MINUTES_ is for a whole run, and LIMIT_, in seconds, for one entry.
# The subject `age` is a single entry, and a busy host cannot finish it within the usual limit.
has_age = $(findstring tests/system/age/,$(TESTS_$(1)))
long_limit = $(if $(call has_age,$(1)),8100,2700)
MINUTES_long = $(shell expr $(call per_subject,60) + $(if $(call has_age,long),90,0))
MINUTES_changed := 360
LIMIT_guest := 300
LIMIT_long = $(call long_limit,long)
LIMIT_changed = $(call long_limit,changed)
TESTRUN := $(PYTHON) tools/testing/testrun.py
DEADLINE = $(shell date -d '$(or $(TEST_MINUTES),$(MINUTES_$(@:test-%=%)),70) minutes' +%s)

# $(1) entries -> the goals to make before they run. Host tests in Python need what their area lists.
test_goals = $(sort $(filter $(BUILD)/%,$(subst $(comma), ,$(1))) \
  $(foreach area,$(patsubst pytest:tests/host/%/,%,$(dir $(filter pytest:tests/host/%,$(1)))),$(HOST_RUN_NEEDS_$(area))) \
  $(if $(filter init:% run:%,$(1)),$(TESTING)/shoal.img) \
  $(if $(filter-out pytest:tests/host/%,$(filter pytest:%,$(1))),system-needs) \
  $(if $(filter $(call system_entries,linux_drivers),$(1)),LINUX=1))
build_for = tools/build/build.sh $(MAKE) setup-test $(call test_goals,$(1))
# $(1) the suffix of TESTS_, LIMIT_, BUDGET_ and RUN_NAME_, $(2) options. A test that runs make gets the same drivers.
run_tests = $(filter LINUX=1,$(call test_goals,$(TESTS_$(1)))) exec $(TESTRUN) run --deadline $(DEADLINE) \
  $(LIMIT_$(1):%=--limit %) $(BUDGET_$(1):%=--budget %) $(2) $(or $(RUN_NAME_$(1)),$(1)) $(TESTS_$(1))

.PHONY: test test-needs system-needs $(TEST_PARTS:%=test-%) test-quick
system-needs: build $(BUILD)/sdk.stamp
test-needs: $$(call test_goals,$$(HOST_TESTS) $$(SIM_TESTS))
test: setup-test
	@rm -f $(TEST_PARTS:%=$(BUILD)/test/%.json)
	@$(TESTRUN) time --deadline $(DEADLINE) --budget $(BUDGET_build) build tools/build/build.sh $(MAKE) system-needs test-needs || \
	  $(TESTRUN) summary build
	$(foreach part,$(TEST_PARTS),@$(call run_tests,$(part),--keep-going)$(newline))
	@$(TESTRUN) summary build $(TEST_PARTS)
$(TEST_PARTS:%=test-%) test-quick: test-%: setup-test
	$(if $(strip $(TESTS_$*)),,$(error no tests are selected; an AREA is a folder of tests/host))
	+@$(call build_for,$(TESTS_$*))
	@$(call run_tests,$*)

# make test-long [SUBJECT='NAME...'] and make test-changed [SINCE=COMMIT] continue a run that did not pass, unless AGAIN=1.
# With LIST=1 they only print their entries.
SINCE ?= HEAD
CHOSEN_SUBJECTS = $(or $(SUBJECT),$(SUBJECTS))
UNKNOWN_SUBJECTS = $(filter-out $(SUBJECTS),$(CHOSEN_SUBJECTS))
CHANGED = $(shell git diff --name-only --no-renames '$(SINCE)' -- && git ls-files --others --exclude-standard) \
  $(if $(filter 0,$(.SHELLSTATUS)),,$(error SINCE=$(SINCE): expected a commit of this repository))
TESTS_long = $(if $(UNKNOWN_SUBJECTS),$(error no subject $(UNKNOWN_SUBJECTS); the subjects are: $(SUBJECTS))) \
  $(foreach subject,$(CHOSEN_SUBJECTS),$(LONG_TESTS_$(subject)))
# A folder stands for its files.
files_at = $(if $(wildcard $(1)/.),$(shell git ls-files -co --exclude-standard -- '$(1)'),$(patsubst $(CURDIR)/%,%,$(1:./%=%)))
TESTS_changed = $(call tests_of_paths,$(foreach path,$(CHANGED),$(call files_at,$(path))))
HASH_SOURCE := tools/testing/source_hash.py
HASHED_long = $(CHOSEN_SUBJECTS)
# For a recipe of test-NAME.
SOURCE_HASH = $$($(HASH_SOURCE) $(HASHED_$(@:test-%=%)))
HASHED_upgrade := upgrade
RESUME = $(if $(filter 1,$(AGAIN)),,--resume)
space := $() $()
RUN_NAME_long = $(subst $(space),-,$(strip long $(sort $(SUBJECT))))
per_subject = $(shell expr $(1) \* $(words $(CHOSEN_SUBJECTS)))

.PHONY: test-long test-changed
ifeq ($(LIST),1)
test-long test-changed: test-%:
	@printf '%s\n' $(TESTS_$*)
else
test-long test-changed: test-%: setup-test
	$(if $(strip $(TESTS_$*)),,$(info No path with tests differs from $(SINCE). SINCE=COMMIT compares with another commit.))
	+@$(call build_for,$(TESTS_$*))
	@TEST_SOURCE=$(SOURCE_HASH) $(call run_tests,$*,$(RESUME))
endif

# make test-release, make test-rotation [SUBJECT='NAME...'] [COUNT=N] [AGAIN=1] [LIST=1].
# Under `make -n` every subject would seem to pass.
ONLY_LISTS = $(filter 1,$(LIST))$(findstring n,$(filter-out -%,$(firstword $(MAKEFLAGS))))
.PHONY: test-release test-rotation newest-sources
# The tests must see the revisions that `make dist` will take.
newest-sources: setup-test
	@tools/build/fetch.sh --release --unfixed
test-rotation: COUNT ?= 4
test-release test-rotation: $(if $(ONLY_LISTS),,newest-sources)
	@exec $(PYTHON) tools/testing/release_run.py --make $(MAKE) --hash-command $(HASH_SOURCE) --passes tests/last_passes.jsonl \
	  --needed '$(RELEASE_SUBJECTS)' --goals '$(MUTANT_GOALS)' --only '$(SUBJECT)' $(if $(filter test-rotation,$@),--rotate) \
	  --commit "$$(git describe --always)$$(git diff --quiet HEAD -- ':!tests/last_passes.jsonl' || echo -dirty)" \
	  $(if $(COUNT),--count='$(COUNT)') $(if $(RESUME),,--again) $(if $(ONLY_LISTS),--list)

# make test-bare [DEBIAN=12]: what CI does, with the last commit, on a Debian that has only git and make. Needs root.
DEBIAN ?= 13
.PHONY: test-bare
test-bare: setup-images-debian
	@rm -rf --one-file-system $(BUILD)/debian-$(DEBIAN)
	@tools/check/bare.sh $(DEBIAN) $(BUILD)/debian-$(DEBIAN) HEAD .ci/run
