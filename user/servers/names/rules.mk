# The file server for the bundle, /tmp, devices and pipes.
$(eval $(call PLAIN_PROGRAM,bin/names,$(wildcard user/servers/names/*.c user/servers/names/spill/*.c) $(BUNDLE_TREE) $(VFS_SOURCES),$(BUNDLE_INCLUDE) $(VFS_INCLUDE)))
$(call manifests,user/servers/names)
