# The server that keeps the Raft log on disk.
$(eval $(call PLAIN_PROGRAM,bin/logstore,$(wildcard user/servers/logstore/*.c),))
$(call manifests,user/servers/logstore)
