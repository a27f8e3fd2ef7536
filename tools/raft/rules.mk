# raftd-host: lib/raft behind a line protocol, for tools (docs/internals/tool-interfaces.md). The core's objects are the
# simulator's; what is around them is built with the sanitizers in tests/host.
RAFTD := $(BUILD)/host/raftd-host
RAFTD_SOURCES := $(wildcard tools/raft/*.c) $(wildcard lib/raft/src/*.c)
HOST_JSON_FLAGS := -isystem $(THIRD)/yyjson/src/src $(patsubst %,-DYYJSON_DISABLE_%=1,WRITER UTILS FAST_FP_CONV)
$(BUILD)/sim/tools/raft/json.o: SIM_CFLAGS += $(HOST_JSON_FLAGS)
$(BUILD)/sim/tools/raft/json.o: $(THIRD)/yyjson/src.stamp
$(BUILD)/host/yyjson.o: $(THIRD)/yyjson/src.stamp
	@mkdir -p $(@D)
	@$(CCACHE) $(CLANG) -O1 $(HOST_JSON_FLAGS) -c $(THIRD)/yyjson/src/src/yyjson.c -o $@
RAFTD_OBJECTS := $(RAFTD_SOURCES:%.c=$(BUILD)/sim/%.o)
.PHONY: raftd-host
raftd-host: $(RAFTD)
$(RAFTD): $(RAFTD_OBJECTS) $(BUILD)/host/yyjson.o
	@mkdir -p $(@D)
	@$(CLANG) $^ -o $@
-include $(RAFTD_OBJECTS:.o=.d)
