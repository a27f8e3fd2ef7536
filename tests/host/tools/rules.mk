HOST_RUN_NEEDS_tools := $(BUILD)/host/raftd-host $(BUILD)/host/linear $(BUILD)/sim/simulate
HOST_RUN_NEEDS_tools += $(addprefix $(BUILD)/,check-config BOOTX64.EFI bios-notice.0 shoal.conf shoal.img)
