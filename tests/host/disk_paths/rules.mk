HOST_SRCS_disk_paths := user/servers/disks/paths.c
HOST_FLAGS_disk_paths := -Iuser/servers/disks -Ilib/base/include -Iuser/libos/include
