# The checker of histories, by itself; the simulator has the same search inside.
LINEAR := $(BUILD)/host/linear
$(LINEAR): $(wildcard tools/linear/*.[ch]) tools/raft/json.h $(BUILD)/sim/tools/raft/json.o $(BUILD)/host/yyjson.o
	@mkdir -p $(@D)
	@$(CLANG) $(STANDARD) -O2 -g $(WARN) -Itools/raft -Itools/linear $(filter %.c %.o,$^) -o $@
