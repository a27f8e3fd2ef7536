# The UEFI loader build/BOOTX64.EFI (GNU-EFI) and the boot disk build/disk.img, made without root.
BOOT_OUT := $(BUILD)/boot
BOOT_SRCS := $(wildcard boot/*.c boot/*/*.c) lib/base/bundle.c lib/base/config.c lib/base/format.c lib/base/saved_text.c lib/base/sha256.c \
  lib/base/memory_ranges.c \
  lib/seal/src/primitives.c $(BEARSSL_SRCS) $(X25519_SOURCE)
BOOT_OBJS := $(BOOT_SRCS:%.c=$(BOOT_OUT)/%.o) $(BOOT_OUT)/boot/handover/switch_paging.o
# Distributions put these in different places.
GNU_EFI_CRT0 = $(firstword $(wildcard /usr/lib/crt0-efi-x86_64.o /usr/lib/gnuefi/crt0-efi-x86_64.o /usr/lib/*/gnuefi/crt0-efi-x86_64.o))
GNU_EFI_LDS = $(firstword $(wildcard /usr/lib/elf_x86_64_efi.lds /usr/lib/gnuefi/elf_x86_64_efi.lds /usr/lib/*/gnuefi/elf_x86_64_efi.lds))
# By default, GCC's {0} clears only the first member of a union. The loader shares code with the kernel, where it clears all.
BOOT_CFLAGS := $(STANDARD) -O2 -fpic -ffreestanding -fno-stack-protector -fno-stack-check -fshort-wchar -mno-red-zone \
  -maccumulate-outgoing-args -fcf-protection=none -DGNU_EFI_USE_MS_ABI -fno-strict-aliasing \
  -fzero-init-padding-bits=all -Wall -Wextra -Werror \
  -Wno-unused-parameter -Wstrict-prototypes -Wvla -Iabi/include -Ilib/base/include -isystem /usr/include/efi -isystem /usr/include/efi/x86_64 \
  -iquote boot -Ilib/seal/include -isystem $(BEARSSL)/inc -isystem lib/base/freestanding
$(patsubst %.c,$(BOOT_OUT)/%.o,$(BEARSSL_SRCS) $(X25519_SOURCE)): BOOT_CFLAGS += $(BEARSSL_FLAGS)

$(BOOT_OUT)/%.o: %.S
	@mkdir -p $(@D)
	@gcc -c $< -o $@
$(BOOT_OUT)/%.o: %.c | $(BEARSSL).stamp
	@mkdir -p $(@D)
	@$(CCACHE) gcc $(BOOT_CFLAGS) -MD -MP -c $< -o $@
-include $(BOOT_OBJS:.o=.d)

$(BUILD)/BOOTX64.EFI: $(BOOT_OBJS)
$(BUILD)/BOOTX64.EFI $(BUILD)/boot/odd_firmware.efi $(BUILD)/boot/server_firmware.efi:
	@ld -nostdlib -znocombreloc --no-undefined -T $(GNU_EFI_LDS) -shared -Bsymbolic -L/usr/lib $(GNU_EFI_CRT0) $^ \
	  -o $(BOOT_OUT)/$(@F).so -lefi -lgnuefi
	@objcopy -j .text -j .sdata -j .data -j .dynamic -j .dynsym -j .rel -j .rela -j '.rel.*' -j '.rela.*' -j .rodata \
	  -j .reloc --strip-all --target=efi-app-x86_64 --subsystem=10 $(BOOT_OUT)/$(@F).so $@
	@$(PYTHON) tools/build/nx_compatible.py $@

# Only the code is kept. The assembler may add a note, which the linker puts megabytes away.
$(BOOT_OUT)/bios-notice.elf: $(BOOT_OUT)/boot/network/bios_notice.o
	@ld -Ttext=0x7c00 $< -o $@
$(BUILD)/bios-notice.0: $(BOOT_OUT)/bios-notice.elf
	@objcopy -j .text -O binary $< $@
build product: $(BUILD)/bios-notice.0

# Operators edit the copy, so a newer sample does not replace it.
$(BUILD)/shoal.conf: | boot/shoal.conf
	@cp $| $@

# A FAT file system with the loader, the bundle and the configuration, as it would be written to a stick.
$(BUILD)/disk.img $(BUILD)/testing/disk.img: %/disk.img: tools/build/mkdisk.sh $(BUILD)/BOOTX64.EFI $(BUILD)/shoal.conf %/shoal.img
	@tools/build/mkdisk.sh $@ $(BUILD)/BOOTX64.EFI $*/shoal.img $(BUILD)/shoal.conf

build: $(BUILD)/BOOTX64.EFI $(BUILD)/shoal.conf $(if $(wildcard linker.ld),$(BUILD)/disk.img)

# The parser of shoal.conf and shoal.key as a host program.
$(BUILD)/check-config: $(addprefix tools/build/,check_config.c check_ssh_key.c check_ssh_key.h) $(addprefix lib/base/,bundle.c config.c config_warnings.c format.c saved_text.c sha256.c config_keys.def include/base/config.h)
	@gcc $(STANDARD) -fzero-init-padding-bits=all -static -Iabi/include -Ilib/base/include $(filter %.c,$^) -o $@
$(BUILD)/disk.img $(BUILD)/testing/disk.img: $(BUILD)/check-config
