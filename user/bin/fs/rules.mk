# `df` and `fs` are one program.
$(eval $(call BUNDLE_FILE,bin/df,$(BUILD)/root/bin/fs))
PROGRAM_FLAGS_fs += $(CONTROL_INCLUDE)
PROGRAM_LIBS_fs += $(CONTROL_LIBS)
