# The file server's request handlers and the mover's undo, on the simulator's sanitized objects; see machine.h.
HOST_SRCS_fs_server := $(addprefix $(FS)/shoal/,journal.c main.c mirror.c serve_capture.c serve_files.c serve_paths.c) \
  $(addprefix user/bin/mover/,map.c records.c undo.c) user/lib/jobs/checkpoint.c lib/base/crc32c.c \
  $(addprefix user/libos/,owners.c serve.c stub.c) $(filter $(foreach name,capture file names,$(GEN)/idl/$(name)_%),$(IDL_SOURCES)) \
  $(addprefix tests/host/fs_server/,client.c kernel.c mover.c) tests/host/lib/base_assert.c
HOST_ARCHIVES_fs_server := $(patsubst %.c,$(BUILD)/sim/fs-sanitized.dir/%.o,$(FS_CORE) lib/base/format.c \
  $(addprefix tests/sim/fs/,departure.c disks.c helpers.c locks.c machines.c tasks.c))
HOST_FLAGS_fs_server = -O0 -D_GNU_SOURCE '-Dthe_fs=(*served_fs)' -Itests/host/net/fake -iquote tests/sim/fs -iquote user/bin/mover \
  $(FS_SERVER_FLAGS) $(CONTROL_INCLUDE) -Ilib/base/include -I$(GEN)
HOST_NEEDS_fs_server := $(IDL_STAMP) $(THIRD)/xxhash/src.stamp $(THIRD)/bearssl/src.stamp
HOST_LIBS_fs_server := -lsqlite3 -Wl,--unresolved-symbols=ignore-in-object-files $(addprefix -Xlinker --wrap=,os_serve open fstat close unlink)
$(HOST_OUT)/fs_server/obj/$(FS)/shoal/main.o: HOST_FLAGS_fs_server += -Dmain=server_main -Wno-missing-prototypes -Wno-return-type
$(addprefix $(HOST_OUT)/fs_server/obj/,user/bin/mover/undo.o tests/host/fs_server/mover.o): HOST_FLAGS_fs_server += -Dfail=mover_fail
