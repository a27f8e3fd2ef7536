# DPDK's NIC drivers. With DPDK=1 each becomes the program bin/dpdk_NAME: its unmodified files, and the adapter in this folder.
ifneq ($(filter 1 lint-needs lint-commands,$(DPDK) $(MAKECMDGOALS)),)
DPDK_SRC := $(THIRD)/dpdk/src
DPDK_OUT := $(BUILD)/dpdk

# The lists of files need the source tree. make fetches it first, as a part of the makefile, and then starts again.
include $(THIRD)/dpdk/src.stamp
include drivers/dpdk/sources.mk

DPDK_VERSION := $(subst ., ,$(file <$(DPDK_SRC)/VERSION))
DPDK_FOLDERS := config drivers/bus/pci drivers/bus/vdev $(addprefix lib/,eal/include eal/x86/include eal/linux/include eal/common ethdev hash kvargs \
  mbuf mempool meter net pci rcu ring telemetry timer)
DPDK_CFLAGS := -march=corei7 -D_GNU_SOURCE -DALLOW_EXPERIMENTAL_API -DALLOW_INTERNAL_API \
  -DRTE_VER_YEAR=$(word 1,$(DPDK_VERSION)) -DRTE_VER_MONTH=$(patsubst 0%,%,$(word 2,$(DPDK_VERSION))) \
  -isystem drivers/dpdk/include $(DPDK_FOLDERS:%=-isystem $(DPDK_SRC)/%) -include rte_config.h

DPDK_HEADERS := $(wildcard drivers/dpdk/include/*.h drivers/dpdk/include/*/*.h)
dpdk_objs = $(1:%.c=$(DPDK_OUT)/%.o)
$(DPDK_OUT)/%.o: $(DPDK_SRC)/%.c $(DPDK_HEADERS) $(FLAGS) | $(NEWLIB_STAMP)
	@mkdir -p $(@D)
	@$(COMPILE) $(USER_CFLAGS) -O1 -g0 -Wno-everything -Werror=implicit-function-declaration $(DPDK_OWN) \
	  $(DPDK_CFLAGS) $(USER_INCLUDE_C) -DRTE_LOG_DEFAULT_LOGTYPE=$(notdir $(*D)) -c $< -o $@

DPDK_ADAPTER := $(call user_objs,$(wildcard drivers/dpdk/*.c))
DPDK_ADAPTER_FLAGS := $(DPDK_CFLAGS) -Idrivers/lib/include $(BUNDLE_INCLUDE) $(USER_INCLUDE_C) $(USER_INCLUDE_OS)
DPDK_QUIRKS := $(call user_objs,$(wildcard drivers/dpdk/quirks/*.c))
# $(1) driver: its objects; the flags with which Shoal's code includes its headers.
dpdk_driver_objs = $(call dpdk_objs,$(DPDK_FILES_$(1))) $(call user_objs,$(DPDK_QUIRKS_$(1):%=drivers/dpdk/quirks/%.c))
dpdk_header_flags = $(patsubst -I%,-isystem %,$(DPDK_FLAGS_$(1)) $(addprefix -I,$(sort $(dir $(DPDK_FILES_$(1):%=$(DPDK_SRC)/%)))))

# $(1) objects. One that is named after a driver sees that driver's headers.
define DPDK_OWN_OBJECTS
$(1): USER_INCLUDE = $$(call dpdk_header_flags,$$(basename $$(@F))) $(DPDK_ADAPTER_FLAGS)
$(1): $(DPDK_HEADERS) $(FLAGS) | $(IDL_STAMP) $(NEWLIB_STAMP)
-include $(1:.o=.d)
lint-commands: $(1)
endef
$(eval $(call DPDK_OWN_OBJECTS,$(DPDK_ADAPTER) $(DPDK_QUIRKS)))
endif

ifeq ($(DPDK),1)
# The driver library's entry point gives way to the C library's; see main.c.
$(DPDK_OUT)/driver.o: drivers/lib/driver.c $(USER)/libdriver.a
	@mkdir -p $(@D)
	@$(COMPILE) $(USER_CFLAGS) $(WARN) $(DRIVER_FLAGS) $(USER_INCLUDE_OS) -Dos_main=driver_start -c $< -o $@

# Objects and not archives, since DPDK's parts register themselves in constructors.
DPDK_COMMON := $(DPDK_ADAPTER) $(DPDK_OUT)/driver.o $(call dpdk_objs,$(DPDK_LIBRARY))

define DPDK_DRIVER
$(call dpdk_objs,$(DPDK_FILES_$(1))): DPDK_OWN := $(DPDK_FLAGS_$(1)) $(addprefix -I,$(sort $(dir $(DPDK_FILES_$(1):%=$(DPDK_SRC)/%))))
$(call C_PROGRAM,bin/dpdk_$(1),$(BUNDLE_TREE),$(BUNDLE_INCLUDE),$(call dpdk_driver_objs,$(1)) $(DPDK_COMMON) $(USER)/libdriver.a)
$(DPDK_OUT)/$(1).svc: $(USER)/programs/bin/dpdk_$(1) $(addprefix drivers/dpdk/,manifest.py common.svc.in sources.mk) tools/build/pci_tables.py $(FIRMWARE_TABLE)
	@PYTHONPATH=tools/build $(PYTHON) drivers/dpdk/manifest.py $$< $(DPDK_IDS_$(1)) $(if $(filter dpdk_$(1),$(DRIVERS_WITH_FIRMWARE)),--line bundle) \
	  $(if $(filter $(1),$(DPDK_ALTERNATIVES)),--line 'if nic_driver dpdk') >$$@
$(call BUNDLE_FILE,svc/dpdk_$(1),$(DPDK_OUT)/$(1).svc)
endef
$(foreach name,$(DPDK_DRIVERS),$(eval $(call DPDK_DRIVER,$(name))))

$(DPDK_OUT)/drivers.conf: drivers/dpdk/sources.mk
	@mkdir -p $(@D)
	@printf 'start dpdk_%s\n' $(DPDK_DRIVERS) >$@
$(eval $(call BUNDLE_FILE,etc/drivers.conf,$(DPDK_OUT)/drivers.conf))
endif
