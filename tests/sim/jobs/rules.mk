# The model of job commands: tests/sim/jobs with the same lib/sched as Shoal runs.
#   make sim-jobs [SEEDS=N] [SEED=FIRST];  $(JOBS_SIM) --seed S --trace replays one; --nodes N uses nodes 1 to N
#                                          --members N saves and restores one job on N nodes instead
#   make mutants-jobs [ONLY=PART]          it must find every mutant of tests/sim/jobs/mutants
JOBS_SIM := $(BUILD)/sim/jobs
JOBS_SIM_OWN := $(wildcard tests/sim/jobs/*.c) tests/host/sched/world.c
JOBS_SIM_SOURCES := $(JOBS_SIM_OWN) $(wildcard lib/sched/*/*.c) lib/base/format.c lib/base/shares.c
JOBS_SIM_CFLAGS = -Itests/host/include -Itests/host/sched -I$(GEN)/sim
JOBS_SIM_TABLES := $(GEN)/sim/job_messages.def $(GEN)/sim/job_options.def

$(GEN)/sim/job_messages.def: abi/idl/scheduler.msg abi/idl/moves.msg
	@mkdir -p $(@D)
	@awk '$$1 == "service" { service = $$2 } $$1 == "op" { print "MESSAGE(" service "_" $$2 ")" }' $^ > $@
$(GEN)/sim/job_options.def: lib/sched/spec/options.c
	@mkdir -p $(@D)
	@sed -n '/^} options\[\] = {/,/^};/s/^ *{\("[^"]*"\),.*/\1,/p' $< > $@

$(JOBS_SIM_OWN:%.c=$(BUILD)/sim/%.o): SIM_CFLAGS += $(JOBS_SIM_CFLAGS)
$(JOBS_SIM_OWN:%.c=$(BUILD)/sim/%.o): | $(JOBS_SIM_TABLES)
lint-needs: $(JOBS_SIM_TABLES)
$(JOBS_SIM): $(JOBS_SIM_SOURCES:%.c=$(BUILD)/sim/%.o)
	@$(CLANG) $^ -o $@
-include $(JOBS_SIM_OWN:%.c=$(BUILD)/sim/%.d)
SIM_TESTS += $(JOBS_SIM),--seeds,1000 $(JOBS_SIM),--members,1000,--seeds,3
LONG_TESTS_jobs += $(JOBS_SIM),--seed,1001,--seeds,10000 $(JOBS_SIM),--nodes,1000,--seeds,50

.PHONY: sim-jobs mutants-jobs
sim-jobs: $(JOBS_SIM)
	@$(JOBS_SIM) --seeds $(SEEDS) --seed $(SEED)
mutants-jobs: $(JOBS_SIM)
	@$(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --flags '$(SIM_CFLAGS)' --only '$(ONLY)' \
	  --sources '$(JOBS_SIM_SOURCES)' --objects $(BUILD)/sim --patches tests/sim/jobs/mutants --seeds 10000
