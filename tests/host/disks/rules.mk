HOST_SRCS_disks := user/servers/disks/gpt.c user/servers/disks/signature.c user/servers/disks/volume.c tests/host/lib/base_assert.c
HOST_FLAGS_disks := -Ilib/base/include -Iuser/servers/disks
HOST_LIBS_disks := -lz
