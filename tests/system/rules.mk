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
build: $(BUILD)/boot/odd_firmware.efi
