HOST_SRCS_servers := user/servers/supervisor/manifest.c $(VFS_RULES) $(VFS_EVENTS) user/servers/names/paths/nodes.c user/servers/names/memory/pages.c lib/base/crc32c.c lib/base/shares.c user/servers/names/files/ranges.c \
  user/servers/names/memory/memfs.c user/servers/names/memory/quota.c user/lib/bundle/tree.c user/servers/names/pipes/pipe.c user/servers/console/tty.c user/lib/cli/lines.c tests/host/servers/assert.c
HOST_FLAGS_servers := -O0 -Ilib/base/include -Iuser/servers -iquote user/servers/names -Iuser/lib/bundle/include -Iuser/lib/cli/include $(VFS_INCLUDE) -Iuser/libos/include
