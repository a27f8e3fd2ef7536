# The process server.
$(eval $(call PLAIN_PROGRAM,bin/process,$(wildcard user/servers/process/*.c) $(BUNDLE_TREE),$(BUNDLE_INCLUDE)))
$(call manifests,user/servers/process)
