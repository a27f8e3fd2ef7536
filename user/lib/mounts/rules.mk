# The records of NFS mounts. Their users compile them in.
MOUNTS_SOURCES := user/lib/mounts/record.c
MOUNTS_CLIENT_SOURCES := $(MOUNTS_SOURCES) user/lib/mounts/client.c
MOUNTS_INCLUDE := -Iuser/lib/mounts/include
