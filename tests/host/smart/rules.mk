HOST_SRCS_smart := user/servers/disks/smart.c lib/base/format.c
HOST_FLAGS_smart := -Iuser/servers/disks -Ilib/base/include
