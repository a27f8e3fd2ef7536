# bin/linux_driver with models of NICs in place of the device; see model.h. It is in no image but those of its tests.
NIC_MODELS := $(wildcard tests/linux_drivers/models/*.c)
NIC_MODEL_FLAGS := $(LINUX_PROCESS_FLAGS) -Itests/linux_drivers/models -isystem $(LINUX_SRC)/drivers/net/ethernet

.PHONY: lint-nic-models
lint-commands: lint-nic-models
lint-nic-models:
	$(CLANG) -fsyntax-only $(USER_CFLAGS) $(USER_INCLUDE_OS) $(NIC_MODEL_FLAGS) $(NIC_MODELS)

ifeq ($(LINUX),1)
$(foreach source,$(NIC_MODELS),$(eval $(call PROGRAM_OBJECT,test/linux_models,$(source),$(NIC_MODEL_FLAGS))))
NIC_MODEL_OBJECTS := $(NIC_MODELS:%.c=$(USER)/programs/test/linux_models.dir/%.o)
$(NIC_MODEL_OBJECTS): $(THIRD)/linux/src.stamp

$(LINUX_OUT)/models.debug: $(NIC_MODEL_OBJECTS) \
    $(patsubst %.c,$(USER)/programs/bin/linux_driver.dir/%.o,$(filter-out %/device.c %/registers.c,$(LINUX_PROCESS))) \
    $(LINUX_OBJECT) $(addprefix $(USER)/,libdriver.a libplain.a libos.a libbase.a) $(PROGRAM_LD) | $(LINK_CACHE)
	@$(LLD) $(PROGRAM_LDFLAGS) $(filter %.o,$^) --start-group $(filter %.a,$^) --end-group -o $@
$(LINUX_OUT)/models: $(LINUX_OUT)/models.debug
	@llvm-objcopy --strip-all $< $@
system-needs: $(LINUX_OUT)/models
endif
