# The file server for the bundle, /tmp, devices and pipes.
$(eval $(call PLAIN_PROGRAM,bin/names,$(wildcard user/servers/names/*.c user/servers/names/*/*.c) $(BUNDLE_TREE) $(VFS_SOURCES) $(PAGER_SOURCES) $(MOUNTS_SOURCES),\
  -iquote user/servers/names $(BUNDLE_INCLUDE) $(VFS_INCLUDE) $(PAGER_INCLUDE) $(MOUNTS_INCLUDE)))
$(call manifests,user/servers/names)
