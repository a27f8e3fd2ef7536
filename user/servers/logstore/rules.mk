# The server that keeps the Raft log on disk.
$(eval $(call PLAIN_PROGRAM,bin/logstore,$(wildcard user/servers/logstore/*.c) $(XTS_SOURCES),$(XTS_INCLUDE)))
$(USER)/programs/bin/logstore: $(USER_CRYPTO)
$(call manifests,user/servers/logstore)
