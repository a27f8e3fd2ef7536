# The server that finds disks and their partitions.
$(eval $(call PLAIN_PROGRAM,bin/disks,$(wildcard user/servers/disks/*.c),))
$(call manifests,user/servers/disks)
