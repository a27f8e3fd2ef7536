HOST_FLAGS_history := -Itools/linear
HOST_RUN_NEEDS_history := $(BUILD)/host/linear
