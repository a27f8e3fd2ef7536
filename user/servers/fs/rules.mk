# /data: the file server bin/fsd.
FS := user/servers/fs
FS_CORE := $(wildcard $(FS)/*.c $(foreach part,peers store store/* quorum files files/* journal mappings heal snapshots server/core,\
  $(FS)/$(part)/*.c) lib/hashring/src/*.c lib/paxos/src/*.c) $(VFS_RULES) $(VFS_LOOKUPS) lib/base/shares.c
FS_INCLUDE := -I$(FS) $(VFS_INCLUDE) -Iuser/libos/include -Ilib/hashring/include -Ilib/paxos/include -isystem $(THIRD)/xxhash/src

FS_SERVER := $(XTS_SOURCES) $(filter-out $(FILE_SERVER_SOURCES),$(FS_CORE)) \
  $(filter-out $(FS_CORE),$(wildcard $(FS)/server/*.c $(FS)/server/*/*.c lib/seal/src/chacha*.c)) $(addprefix lib/seal/src/,noise.c primitives.c cipher.c)
FS_SERVER_FLAGS := $(FS_INCLUDE) $(XTS_INCLUDE) $(PAGER_INCLUDE) -Ilib/seal/include -Ilib/wire/include -isystem $(BEARSSL)/inc -isystem $(BUILD)/sqlite
$(eval $(call C_PROGRAM,bin/fsd,$(FS_SERVER),$(FS_SERVER_FLAGS),\
  $(FILE_SERVER_OBJECTS) $(ARCHIVES)/sqlite3/libsqlite3.a $(USER_CRYPTO)))
$(FS_SERVER:%.c=$(USER)/programs/bin/fsd.dir/%.o): | $(BUILD)/sqlite/sqlite3.h $(THIRD)/xxhash/src.stamp $(THIRD)/bearssl/src.stamp
$(call manifests,$(FS))
