# Many nodes on a simulated network: tests/sim/scale, with the objects of the simulator.
#   $(SCALE_SIM) NODES PHASE...    see main.c; `make bench-scale` measures with it
SCALE_SIM := $(BUILD)/sim/scale
SCALE_SIM_OBJECTS := $(patsubst %.c,$(BUILD)/sim/%.o,$(wildcard tests/sim/scale/*.c) tests/sim/cheap_crypto.c \
  $(filter-out tests/% tools/% lib/sched/%,$(SIM_SOURCES)))
$(SCALE_SIM_OBJECTS): | $(BUILD)/host/bearssl.a
$(SCALE_SIM): $(SCALE_SIM_OBJECTS) $(BUILD)/host/bearssl.a
	@$(CLANG) -fuse-ld=lld $(shell sed -n 's/^PROBE(\(.*\));/-Wl,--wrap=\1/p' tests/sim/cheap_crypto.c) $^ -o $@
-include $(SCALE_SIM_OBJECTS:.o=.d)
SCALE_FAULTS := puts-200,dead-node,cut-off,lost-leader,lost-quorum,lost-frames,rotate-key,power-cut
SIM_TESTS += $(SCALE_SIM),--diskless,70,$(SCALE_FAULTS) $(SCALE_SIM),--limited,70
LONG_TESTS_simulators += $(SCALE_SIM),--diskless,300,$(SCALE_FAULTS),flood
