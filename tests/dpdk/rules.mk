# A DPDK driver that tests/system/dpdk/test_dpdk.py adds to an image.
ifeq ($(DPDK),1)
$(eval $(call C_PROGRAM,test/dpdk_requests,tests/dpdk/requests.c $(BUNDLE_TREE),$(DPDK_ADAPTER_FLAGS),$(DPDK_COMMON) $(USER)/libdriver.a))
else ifdef DPDK_SRC
$(eval $(call PROGRAM_OBJECT,test/dpdk_requests,tests/dpdk/requests.c,$(DPDK_ADAPTER_FLAGS)))
lint-commands: $(USER)/programs/test/dpdk_requests.dir/tests/dpdk/requests.o
$(USER)/programs/test/dpdk_requests.dir/tests/dpdk/requests.o: | $(NEWLIB_STAMP)
endif

# The vendors' drivers, each linked with a model of its NIC; see models/model.h. They are in no image but their test's.
ifdef DPDK_SRC
$(eval $(call DPDK_OWN_OBJECTS,$(call user_objs,$(wildcard tests/dpdk/models/*.c))))
endif
DPDK_MODEL_WRAPS := driver_bar driver_bar_combining driver_config driver_dma dpdk_pci_probe ice_init_nvm rte_eth_dev_stop \
  rte_eth_dev_rx_intr_enable
define DPDK_MODEL
$(DPDK_OUT)/models/$(1): $(call user_objs,$(patsubst %,tests/dpdk/models/%.c,$(1) model carrier intel)) $(USER)/programs/bin/dpdk_$(1)
	@mkdir -p $$(@D)
	@$$(LLD) $$(PROGRAM_LDFLAGS) $(DPDK_MODEL_WRAPS:%=--wrap=%) --strip-debug $$(filter %.o,$$^) \
	  $(BUNDLE_TREE:%.c=$(USER)/programs/bin/dpdk_$(1).dir/%.o) $(call dpdk_driver_objs,$(1)) $(DPDK_COMMON) --start-group \
	  $(addprefix $(USER)/,libdriver.a libshoal.a libos.a libbase.a) $(NEWLIB_LIBS) $(LIBGCC) --end-group -o $$@
system-needs: $(DPDK_OUT)/models/$(1)
endef
ifeq ($(DPDK),1)
$(foreach name,bnxt ena i40e ice,$(eval $(call DPDK_MODEL,$(name))))
endif
