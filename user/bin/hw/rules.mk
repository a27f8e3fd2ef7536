# `disk` and `hw` are one program.
$(BUILD)/root/bin/disk $(BUILD)/root/sym/bin/disk: %/disk: %/hw
	@cp $< $@
ROOT_FILES += $(addprefix $(BUILD)/root/,bin/disk sym/bin/disk)
PROGRAM_FLAGS_hw += $(CONTROL_INCLUDE)
PROGRAM_LIBS_hw += $(CONTROL_LIBS)
