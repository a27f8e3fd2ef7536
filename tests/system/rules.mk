# Programs that only the system tests use.
system-needs: $(BUILD)/host/linear

# For tests/system/faults/test_hostile.py: the same server with a hostile part in net/peer's place. It is in no bundle but the
# test's.
HOSTILE := $(USER)/programs/test/hostile_net
HOSTILE_SOURCES := $(wildcard tests/system/faults/hostile/*.c)
$(HOSTILE_SOURCES:%.c=$(HOSTILE).dir/%.o): $(LWIP_HEADERS)
$(foreach source,$(HOSTILE_SOURCES),\
  $(eval $(call PROGRAM_OBJECT,test/hostile_net,$(source),$(LWIP_FLAGS) -Iuser/lib/plain/include)))
$(HOSTILE): $(patsubst %.c,$(USER)/programs/bin/net.dir/%.o,$(filter-out net/peer/%,$(NET_SOURCES))) \
  $(HOSTILE_SOURCES:%.c=$(HOSTILE).dir/%.o) $(USER)/liblwip.a $(USER)/libplain.a $(USER)/libos.a $(USER)/libbase.a $(PROGRAM_LD) \
  | $(LINK_CACHE)
	@$(LLD) $(PROGRAM_LDFLAGS) --strip-debug $(filter %.o,$^) --start-group $(filter %.a,$^) --end-group -o $@
$(BUILD)/hostile_net: $(HOSTILE)
	@llvm-objcopy --strip-all $< $@
build: $(BUILD)/hostile_net

# For tests/system/boot/test_firmware.py: starts the loader as some firmware does.
$(BUILD)/boot/odd_firmware.efi: $(BOOT_OUT)/tests/system/boot/firmware/odd_firmware.o $(BOOT_OUT)/boot/handover/switch_paging.o
$(BUILD)/boot/server_firmware.efi: $(BOOT_OUT)/tests/system/boot/firmware/server_firmware.o
build: $(BUILD)/boot/odd_firmware.efi $(BUILD)/boot/server_firmware.efi

# For tests/system/age/year.py: the two programs that write an aged /data.
AGE_TOOLS := $(BUILD)/age/history $(BUILD)/age/volume
AGE_HISTORY := $(patsubst %.c,$(BUILD)/age/obj/%.o,tests/system/age/history.c tests/host/lib/base_assert.c $(wildcard user/lib/jobs/history_*.c) \
  $(addprefix user/lib/jobs/,segments.c store.c))
$(BUILD)/age/obj/%.o: %.c tests/system/rules.mk
	@$(MAKE_FOLDER)
	@$(COMPILE) $(SIM_CFLAGS) -Iuser/lib/jobs/include -Itests/host/include -D_DEFAULT_SOURCE -DSTORE_MOUNT='"data"' -c $< -o $@
$(BUILD)/age/history: $(AGE_HISTORY) $(patsubst %.c,$(BUILD)/sim/%.o,$(wildcard lib/sched/*/*.c) \
  $(addprefix lib/base/,crc32c.c format.c sha256.c shares.c))
	@$(CLANG) -fuse-ld=lld $^ -o $@
AGE_VOLUME := $(BUILD)/sim/tests/system/age/volume.o
$(AGE_VOLUME): SIM_CFLAGS += $(FS_SIM_CFLAGS) -iquote tests/sim/fs
$(AGE_VOLUME): | $(THIRD)/xxhash/src.stamp
$(BUILD)/age/volume: $(AGE_VOLUME) \
  $(patsubst %.c,$(BUILD)/sim/%.o,$(FS_CORE) $(filter-out %/main.c,$(wildcard tests/sim/fs/*.c)) tools/linear/linear.c \
    lib/base/crc32c.c lib/base/format.c $(XTS_SOURCES)) $(BUILD)/host/bearssl.a
	@mkdir -p $(@D)
	@$(CLANG) $(call probes_of,tests/sim/fs/format1.c) $^ -lsqlite3 -o $@
-include $(AGE_HISTORY:.o=.d) $(AGE_VOLUME:.o=.d)
system-needs lint-commands: $(AGE_TOOLS)
