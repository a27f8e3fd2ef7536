# `df` and `fs` are one program.
$(eval $(call BUNDLE_FILE,bin/df,$(BUILD)/root/bin/fs))
