# The simulator: tests/sim with the same lib/, logstore and lib/node sources as Shoal runs, optimised, assertions on.
#   make test-sim                  200 seeds, as part of the tests
#   make sim SEEDS=N [SEED=FIRST]  any number;  $(SIM) --seed S --trace replays one and tells what happened;
#                                  $(SIM) --shrink S makes a failing one small
#   make mutants [ONLY=PART] [KEEP=FOLDER]  every planted bug of tests/sim/mutants must be found within 1,000 seeds
#   JOBS=N                         seeds that run side by side; one per core by default
SIM := $(BUILD)/sim/simulate
SIM_SOURCES := $(wildcard tests/sim/*.c $(patsubst %,lib/%/src/*.c,raft tables link seal) lib/sched/*/*.c) $(NODE_SOURCES) \
  $(addprefix user/servers/logstore/,superblock.c groups.c scan.c snapshot.c adopt.c serve.c) \
  $(addprefix lib/base/,crc32c.c logformat.c ring.c format.c sha256.c shares.c) tools/linear/linear.c
SIM_OBJECTS := $(SIM_SOURCES:%.c=$(BUILD)/sim/%.o)
SIM_CFLAGS = $(STANDARD) -O2 $(TEST_DEBUG_INFO) -fno-omit-frame-pointer $(WARN) -Iabi/include $(patsubst %,-I%,$(wildcard lib/*/include)) \
  -Iuser/servers/logstore -Itools/linear -Ilib/node -isystem $(THIRD)/bearssl/src/inc
# The calls that the simulator intercepts: tests/sim/wrap.h.
SIM_LDFLAGS = -fuse-ld=lld $(shell sed -n 's/^PROBE(\(.*\));/-Wl,--wrap=\1/p' tests/sim/*.c)
SEEDS ?= 1000
SEED  ?= 1

$(BUILD)/sim/%.o: %.c tests/sim/rules.mk
	@$(MAKE_FOLDER)
	@$(COMPILE) $(SIM_CFLAGS) -c $< -o $@
$(SIM_OBJECTS): | $(BUILD)/host/bearssl.a
$(SIM): $(SIM_OBJECTS) $(BUILD)/host/bearssl.a
	@$(CLANG) $(SIM_LDFLAGS) $^ -o $@
-include $(SIM_OBJECTS:.o=.d)

# make explore [STATES=N]         every order of events of three nodes within bounds: tests/sim/explore/explore.c
EXPLORE := $(BUILD)/sim/explore
STATES ?= 20000000
$(EXPLORE): tests/sim/explore/explore.c $(wildcard lib/raft/src/*.[ch] lib/raft/include/raft/*.h)
	@mkdir -p $(@D)
	@$(CLANG) $(SIM_CFLAGS) -DRAFT_MEMBERS_MAX=8u $(filter %.c,$^) -o $@
.PHONY: explore
explore: $(EXPLORE)
	@$(EXPLORE) --states $(STATES)

# Seeds that once failed. 516697437: leaders with different lease lengths alternate while a node is dead.
# 700000122: logstore restarts after an append and the replacement of its entries, and has answered neither.
KEPT_SEEDS := 516697437 700000122
SIM_TESTS += $(KEPT_SEEDS:%=$(SIM),--seed,%)
SIM_TESTS += $(SIM),--seed,2002926,--no-minimum # a lease ends between the slices of a close
SIM_TESTS += $(SIM),--seed,2065,--no-minimum # a leader hears nothing but forwarded proposals
SIM_TESTS += $(SIM),--seed,68,--nodes,3,--no-minimum # a voter loses its disk while the tables are full
SIM_TESTS += $(SIM),--seeds,200 $(EXPLORE),--states,150000,--depth,14
LONG_TESTS_simulators += $(SIM),--seed,201,--seeds,200 $(EXPLORE),--states,300000,--depth,16,--crashes,0,--copies,0
.PHONY: sim mutants
sim: $(SIM)
	@$(SIM) --seeds $(SEEDS) --seed $(SEED) $(JOBS:%=--jobs %)
ONLY ?=
mutants: $(SIM)
	@$(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --flags '$(SIM_CFLAGS) $(SIM_LDFLAGS)' \
	  --sources '$(SIM_SOURCES)' --objects $(BUILD)/sim --library $(BUILD)/host/bearssl.a --only '$(ONLY)' $(KEEP:%=--keep '%') \
	  $(JOBS:%=--jobs %)

include $(wildcard tests/sim/*/rules.mk)
