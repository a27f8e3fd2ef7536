# A step's root and agents, and the job around them: tests/sim/steps with the same lib/agent and lib/sched as Shoal runs.
#   make sim-steps [SEEDS=N] [SEED=FIRST];  $(STEPS_SIM) --job NODES RANKS follows one job; see main.c
#   make mutants-steps [ONLY=PART]          it must find every mutant of tests/sim/steps/mutants
STEPS_SIM := $(BUILD)/sim/steps
STEPS_SIM_OWN := $(wildcard tests/sim/steps/*.c)
STEPS_SIM_SOURCES := $(STEPS_SIM_OWN) tests/host/sched/world.c $(wildcard lib/agent/*.c lib/sched/*/*.c) \
  $(addprefix lib/base/,crc32c.c format.c shares.c)

$(STEPS_SIM_OWN:%.c=$(BUILD)/sim/%.o): SIM_CFLAGS += -Itests/host/include -Itests/host/sched
$(STEPS_SIM): $(STEPS_SIM_SOURCES:%.c=$(BUILD)/sim/%.o)
	@$(CLANG) $^ -o $@
-include $(patsubst %.c,$(BUILD)/sim/%.d,$(STEPS_SIM_OWN) $(wildcard lib/agent/*.c))
SIM_TESTS += $(STEPS_SIM),--seeds,300 $(STEPS_SIM),--job,1000,128,--key-bytes,8,--lose-at-ms,100
LONG_TESTS_mpi += $(STEPS_SIM),--seed,301,--seeds,5000 $(STEPS_SIM),--job,1000,128,--slow,10

.PHONY: sim-steps mutants-steps
sim-steps: $(STEPS_SIM)
	@$(STEPS_SIM) --seeds $(SEEDS) --seed $(SEED)
mutants-steps: $(STEPS_SIM)
	@$(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --flags '$(SIM_CFLAGS)' --only '$(ONLY)' \
	  --sources '$(STEPS_SIM_SOURCES)' --objects $(BUILD)/sim --patches tests/sim/steps/mutants --seeds 1000 --copy tests/host/sched
