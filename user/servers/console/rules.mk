# The terminal server.
$(eval $(call PLAIN_PROGRAM,bin/console,$(wildcard user/servers/console/*.c),))
$(call manifests,user/servers/console)
