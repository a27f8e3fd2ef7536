# The first process, and its list of services.
$(eval $(call PLAIN_PROGRAM,bin/supervisor,$(wildcard user/servers/supervisor/*.c) $(BUNDLE_TREE),$(BUNDLE_INCLUDE)))
$(eval $(call BUNDLE_FILE,etc/supervisor.conf,user/servers/supervisor/supervisor.conf))
