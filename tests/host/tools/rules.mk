HOST_RUN_NEEDS_tools := $(BUILD)/host/raftd-host $(BUILD)/host/linear $(BUILD)/sim/simulate
HOST_RUN_NEEDS_tools += $(BUILD)/check-config
