# bin/linux_driver on a device that never answers and on a disk that refuses commands, for tests/system/linux-drivers.
# Each program has 8 MB, so it is only in the images of its own tests.
# $(1) the name of its source, $(2) the files of the process that it replaces, $(3) flags for the link.
define LINUX_TEST_PROGRAM
$(call PROGRAM_OBJECT,test/$(1),tests/linux_drivers/$(1).c,$(LINUX_PROCESS_FLAGS))
$(LINUX_OUT)/$(1): $(USER)/programs/test/$(1).dir/tests/linux_drivers/$(1).o \
    $(patsubst %.c,$(USER)/programs/bin/linux_driver.dir/%.o,$(filter-out $(2),$(LINUX_PROCESS))) \
    $(LINUX_OBJECT) $(addprefix $(USER)/,libdriver.a libplain.a libos.a libbase.a) $(PROGRAM_LD) | $(LINK_CACHE)
	@$$(LLD) $$(PROGRAM_LDFLAGS) $(3) $$(filter %.o,$$^) --start-group $$(filter %.a,$$^) --end-group -o $$@.debug
	@llvm-objcopy --strip-all $$@.debug $$@
system-needs: $(LINUX_OUT)/$(1)
endef

ifeq ($(LINUX),1)
$(eval $(call LINUX_TEST_PROGRAM,dead_device,%/device.c %/registers.c))
$(eval $(call LINUX_TEST_PROGRAM,refusing_disk,,--wrap=host_register_write))
endif

include tests/linux_drivers/models/rules.mk
