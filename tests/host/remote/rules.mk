HOST_SRCS_remote := tests/host/lib/base_assert.c $(wildcard kernel/cluster/remote/*.c) kernel/cluster/service/authority.c kernel/cluster/service/permissions.c kernel/ipc/call.c kernel/ipc/fence.c kernel/ipc/guard.c kernel/object/object.c tests/host/remote/here.c \
  user/servers/supervisor/policy.c
HOST_FLAGS_remote := -O0 -Ikernel/cluster -Ikernel/include -Ikernel/ipc -Iuser/servers -I$(GEN) -Ilib/wire/include -Ilib/base/include
HOST_NEEDS_remote := $(IDL_STAMP)
