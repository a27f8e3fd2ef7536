# The boot bundle build/shoal.img: the kernel, and all that the parts put under build/root.
#
# A part that puts a file into the bundle copies it to build/root/PATH and says so:
#     ROOT_FILES += $(BUILD)/root/bin/wc
# with a rule that makes the file. Programs need the execute permission (install -m 755).
# ADD='FILE...' puts programs that were built elsewhere (`make sdk`) into the bundle, as bin/NAME: make run ADD=../hello
# Symbol tables for backtraces go to build/root/sym/PATH.
KERNEL_ELF := $(BUILD)/kernel.elf
ROOT_FILES ?=
ADD ?=

# The bundle's kernel goes without debug information: every door reads and hashes all of it.
KERNEL_PLAIN := $(BUILD)/kernel/plain.elf
$(KERNEL_PLAIN): $(KERNEL_ELF)
	@llvm-objcopy --strip-all $< $@

# What only the test image contains: everything below test/, and the programs of tests/guest.
TEST_ONLY := test/% $(addprefix bin/,$(basename $(notdir $(wildcard tests/guest/*.c))) \
  $(sort $(patsubst tests/guest/%/,%,$(dir $(wildcard tests/guest/*/*.c)))))
PRODUCT_FILES = $(filter-out $(addprefix $(BUILD)/root/,$(TEST_ONLY) $(addprefix sym/,$(TEST_ONLY))),$(ROOT_FILES))

$(IMAGE): tools/build/mkimage.py $(KERNEL_PLAIN) $$(PRODUCT_FILES) $(BUILD)/root.list $(ADD)
	@mkdir -p $(BUILD)/root
	@$(PYTHON) tools/build/mkimage.py -o $@ --kernel $(KERNEL_PLAIN) --root $(BUILD)/root \
	  $(foreach pattern,$(subst %,*,$(TEST_ONLY)),--exclude '$(pattern)') \
	  $(foreach file,$(ADD),--file bin/$(notdir $(file))=$(file))
	@tools/build/link_cache.sh store $(BUILD)/lto

# build/testing has the same boot files as build/, with the test programs in its bundle.
$(TESTING)/shoal.img: tools/build/mkimage.py $(KERNEL_PLAIN) $$(ROOT_FILES) $(BUILD)/root.list
	@mkdir -p $(@D)
	@ln -sf ../kernel.elf ../BOOTX64.EFI ../shoal.conf $(@D)
	@$(PYTHON) tools/build/mkimage.py -o $@ --kernel $(KERNEL_PLAIN) --root $(BUILD)/root
	@tools/build/link_cache.sh store $(BUILD)/lto
build: $(TESTING)/shoal.img $(TESTING)/disk.img

# What users boot, without anything that only tests need.
.PHONY: product
product: $(IMAGE) $(BUILD)/disk.img

# Changes when files appear in, or vanish from, the list of parts; then what no part names any more is removed.
.PHONY: image-list
$(BUILD)/root.list: image-list
	@mkdir -p $(BUILD)/root
	@printf '%s\n' $(sort $(ROOT_FILES) $(ADD)) >$@.new
	@cmp -s $@.new $@ && rm $@.new || { mv $@.new $@; \
	  find $(BUILD)/root -type f | sort | comm -23 - <(sort $@) | xargs -r rm --; }

.PHONY: image
image: $(IMAGE)
build: $(if $(wildcard linker.ld),image)
