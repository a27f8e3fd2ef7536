# build/kernel.elf: kernel/ and the pure code of lib/ that it uses. It links without kernel/cluster as well (CLUSTER=no).
#
# Linked twice: tools/build/symtab.py and relocations.py make their tables from the first link, the second puts them behind
# everything else, and symtab.py checks that no function moved.
KERNEL_OUT := $(BUILD)/kernel
KERNEL_LIBS ?= base wire seal link raft tables node
KERNEL_SRCS := $(sort $(shell find kernel -name '*.c' -o -name '*.S') $(wildcard $(foreach l,$(KERNEL_LIBS),lib/$(l)/*.c lib/$(l)/*/*.c)))
KERNEL_SRCS := $(filter-out $(addprefix lib/base/,config_warnings.c drbg.c elf_linux.c saved_text.c) %/inspect.c lib/raft/src/levers.c lib/tables/src/save.c lib/node/policy/%,$(KERNEL_SRCS))
ifeq ($(CLUSTER),no)
KERNEL_SRCS := $(filter-out kernel/cluster/% lib/node/%,$(KERNEL_SRCS))
endif
KERNEL_OBJS := $(patsubst %,$(KERNEL_OUT)/%.o,$(basename $(KERNEL_SRCS))) \
  $(filter-out %/sha2small.o,$(call bearssl_objs,$(KERNEL_OUT)/bearssl))
KERNEL_INCLUDES = -isystem lib/base/freestanding -isystem $(THIRD)/bearssl/src/inc -I$(GEN) -Ikernel/include -Iabi/include $(foreach l,$(KERNEL_LIBS),-Ilib/$(l)/include) $(KERNEL_INCLUDES_EXTRA)

# Indirect branches go through a thunk in trap_entry.S, which becomes a retpoline where the processor needs one.
KERNEL_HARDENING := -fstack-protector-strong -mretpoline-external-thunk

$(eval $(call BEARSSL_RULES,$(KERNEL_OUT)/bearssl,$$(KERNEL_CFLAGS) $(KERNEL_HARDENING) -isystem lib/base/freestanding))

$(KERNEL_OBJS): $(FLAGS) kernel/rules.mk
$(KERNEL_OUT)/%.o: %.c | $(IDL_STAMP) $(THIRD)/bearssl/src.stamp
	@$(MAKE_FOLDER)
	@$(COMPILE) $(KERNEL_CFLAGS) $(KERNEL_HARDENING) $(KERNEL_INCLUDES) -c $< -o $@

# Code for booting, reports and operators is built for size. It stays out of link-time optimisation, which also shortens the link.
KERNEL_COLD := kernel/init/% kernel/debug/% kernel/object/first_process kernel/object/platform \
  $(addprefix kernel/arch/x86_64/,boot/% devices/% cpu/features cpu/flaws cpu/machine_check interrupts/ioapic interrupts/remap \
    cpu/topology time/calibrate time/rtc) \
  $(addprefix kernel/cluster/,mount_config service/released \
    $(addprefix service/service_,authority backup key members power recover status upgrade)) \
  $(addprefix lib/base/,acpi bundle config font format memory_ranges numa symtab) \
  $(addprefix lib/node/,membership/% status/% link/node_key link/node_log_key storage/node_backup) \
  $(addprefix lib/tables/src/,cluster_key jobs levels load node_names settings) \
  lib/link/src/greet lib/raft/src/member lib/seal/src/handshake lib/seal/src/noise bearssl/kdf/% bearssl/mac/%
# Code whose cost is small beside a disk write or a network round trip gets less inlining and unrolling.
KERNEL_WARM := kernel/cluster/mount kernel/cluster/service/% lib/node/% lib/raft/% lib/tables/% bearssl/ec/% \
  $(addprefix kernel/object/,control_capture control_power control_restore control_system device)
# Of that code, every put, get or lock runs this part, while a whole batch of them shares one write and one round trip.
KERNEL_HOT := $(addprefix lib/tables/src/,codec hash records tree) $(addprefix lib/raft/src/,read update wire) \
  $(addprefix kernel/cluster/service/,service service_keys)
kernel_objects = $(filter $(1:%=$(KERNEL_OUT)/%.o),$(KERNEL_OBJS))
$(call kernel_objects,$(KERNEL_WARM)): KERNEL_CFLAGS += -Os
$(call kernel_objects,$(KERNEL_HOT)): KERNEL_CFLAGS += -O2
$(call kernel_objects,$(KERNEL_COLD)): KERNEL_CFLAGS += -Oz -fno-lto

# Its two functions never return, and call nothing that could want a backtrace.
$(KERNEL_OUT)/kernel/ipc/ipc_unlocked.o: KERNEL_CFLAGS += -fomit-frame-pointer

$(KERNEL_OUT)/%.o: %.S
	@$(MAKE_FOLDER)
	@$(COMPILE) $(KERNEL_CFLAGS) $(KERNEL_INCLUDES) -c $< -o $@

KERNEL_LINK = $(LLD) $(WHOLE_LDFLAGS) -static -nostdlib -z max-page-size=4096 -z noexecstack --build-id=none --gc-sections -T linker.ld

# The list of objects is an input too: a file that vanished must vanish from the kernel.
$(KERNEL_OUT)/objects.list: kernel-objects-list
	@mkdir -p $(@D)
	@printf '%s\n' $(KERNEL_OBJS) >$@.new; cmp -s $@.new $@ && rm $@.new || mv $@.new $@
.PHONY: kernel-objects-list

$(BUILD)/kernel.elf: linker.ld tools/build/symtab.py tools/build/relocations.py $(KERNEL_OBJS) $(KERNEL_OUT)/objects.list | $(LINK_CACHE)
	@$(KERNEL_LINK) --emit-relocs -o $(KERNEL_OUT)/first.elf $(KERNEL_OBJS)
	@$(PYTHON) tools/build/symtab.py make $(KERNEL_OUT)/first.elf $(KERNEL_OUT)/symbols.bin
	@$(PYTHON) tools/build/relocations.py $(KERNEL_OUT)/first.elf $(KERNEL_OUT)/relocations.bin
	@printf '.section .%s, "a", @progbits\n.incbin "$(KERNEL_OUT)/%s.bin"\n' symbols symbols relocations relocations \
	  >$(KERNEL_OUT)/symbols.S
	@$(CLANG) -fdebug-compilation-dir=. $(KERNEL_CFLAGS) -c $(KERNEL_OUT)/symbols.S -o $(KERNEL_OUT)/symbols.o
	@$(KERNEL_LINK) -o $@ $(KERNEL_OBJS) $(KERNEL_OUT)/symbols.o
	@$(PYTHON) tools/build/symtab.py check $(KERNEL_OUT)/first.elf $@

-include $(KERNEL_OBJS:.o=.d)

.PHONY: kernel
kernel: $(BUILD)/kernel.elf
build: kernel
