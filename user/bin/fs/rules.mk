# `df`, `fs` and `mount` are one program.
$(eval $(call BUNDLE_FILE,bin/df,$(BUILD)/root/bin/fs))
$(eval $(call BUNDLE_FILE,bin/mount,$(BUILD)/root/bin/fs))
PROGRAM_SRCS_fs += $(MOUNTS_SOURCES)
PROGRAM_FLAGS_fs += $(CONTROL_INCLUDE) $(MOUNTS_INCLUDE)
PROGRAM_LIBS_fs += $(CONTROL_LIBS)
