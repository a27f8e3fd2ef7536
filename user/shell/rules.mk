# The shell and the standard tools: BusyBox with the additions in user/shell. bin/busybox.names lists its other names.
$(eval $(call THIRD_PARTY_ARCHIVES,busybox,user/ports/busybox/archive.sh,busybox,\
  $(wildcard user/ports/busybox/*) $(call patches_of,busybox),command.a))
$(eval $(call C_PROGRAM,bin/busybox,$(wildcard user/shell/*.c) user/ports/checked_output.c,-Iuser/ports/busybox -Iuser/lib/cli/include -Iuser/sdk/include,\
  $(ARCHIVES)/busybox/command.a $(USER)/libcli.a $(USER)/libcluster.a))

$(BUILD)/root/bin/busybox.names: user/ports/busybox/applets user/shell/rules.mk
	@mkdir -p $(@D)
	@{ echo sh '[' edit hash; cat $<; } >$@
ROOT_FILES += $(BUILD)/root/bin/busybox.names
