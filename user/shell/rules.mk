# The shell and the standard tools: BusyBox with the additions in user/shell. bin/busybox.names lists its other names.
$(BUILD)/archives/busybox.stamp: $(wildcard user/ports/busybox/*)
$(BUILD)/archives/busybox/command.a: $(BUILD)/archives/busybox.stamp ;
$(eval $(call C_PROGRAM,bin/busybox,$(wildcard user/shell/*.c) user/ports/checked_output.c,-Iuser/ports/busybox -Iuser/lib/cli/include -Iuser/sdk/include,\
  $(BUILD)/archives/busybox/command.a $(USER)/libcli.a $(USER)/libcluster.a))
$(USER)/programs/bin/busybox: $(BUILD)/archives/busybox.stamp

$(BUILD)/root/bin/busybox.names: user/ports/busybox/applets user/shell/rules.mk
	@mkdir -p $(@D)
	@{ echo sh '[' edit hash; cat $<; } >$@
ROOT_FILES += $(BUILD)/root/bin/busybox.names
