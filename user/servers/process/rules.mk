# The process server.
$(eval $(call PLAIN_PROGRAM,bin/process,$(wildcard user/servers/process/*.c user/servers/process/*/*.c) $(BUNDLE_TREE),\
  -iquote user/servers/process $(BUNDLE_INCLUDE)))
$(call manifests,user/servers/process)
