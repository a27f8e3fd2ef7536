# Sealed sessions on an enemy's wire: tests/sim/link with the same lib/link and lib/seal as Shoal runs.
#   make sim-link [SEEDS=N] [SEED=FIRST];  $(LINK_SIM) --seed S --trace replays one
#   make mutants-link [ONLY=PART]  every planted bug of tests/sim/link/mutants must be found within the 100 seeds of the tests
LINK_SIM := $(BUILD)/sim/link
LINK_SIM_SOURCES := $(wildcard tests/sim/link/*.c lib/link/src/*.c lib/seal/src/*.c) tests/host/link/network.c lib/base/crc32c.c lib/base/sha256.c
LINK_SIM_OBJECTS := $(patsubst %.c,$(BUILD)/sim/%.o,$(LINK_SIM_SOURCES))
LINK_SIM_CFLAGS = -Ilib/link/include -Ilib/seal/include -Itests/host/include -Itests/host/link \
  -isystem $(THIRD)/bearssl/src/inc -D_GNU_SOURCE
$(LINK_SIM_OBJECTS): SIM_CFLAGS += $(LINK_SIM_CFLAGS)
$(LINK_SIM_OBJECTS): | $(BUILD)/host/bearssl.a
$(LINK_SIM): $(LINK_SIM_OBJECTS) $(BUILD)/host/bearssl.a
	@$(CLANG) $^ -o $@
-include $(LINK_SIM_OBJECTS:.o=.d)
SIM_TESTS += $(LINK_SIM),--seeds,100
.PHONY: sim-link mutants-link
mutants-link: $(LINK_SIM)
	@$(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --flags '$(SIM_CFLAGS) $(LINK_SIM_CFLAGS)' \
	  --sources '$(LINK_SIM_SOURCES)' --objects $(BUILD)/sim --library $(BUILD)/host/bearssl.a --only '$(ONLY)' \
	  --patches tests/sim/link/mutants --seeds 100
sim-link: $(LINK_SIM)
	@$(LINK_SIM) --seeds $(SEEDS) --seed $(SEED)
