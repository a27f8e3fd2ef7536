# Linux's drivers. With LINUX=1 they become one program, bin/linux_driver, with a manifest for each of them.
LINUX_SRC := $(THIRD)/linux/src
LINUX_OUT := $(BUILD)/linux-drivers
LINUX_ARCH := drivers/linux/arch

comma := ,
linux_driver = $(eval LINUX_DRIVERS += $(firstword $(1)))$(eval LINUX_ROW_$(firstword $(1)) := $(1) $(3))$(eval LINUX_OPTIONS += $(2))
include drivers/linux/drivers.mk

# $(1) the goal of build.sh, $(2) the files of the architecture that it reads.
define LINUX_BUILD
$(LINUX_OUT)/$(1).stamp: $(2) $(addprefix drivers/linux/,build.sh linux.config drivers.mk) $(THIRD)/linux/src.stamp | $(BUILD)/setup-drivers.done
	@CCACHE=$(CCACHE) tools/build/cache.sh $(LINUX_OUT)/$(1) "$$$$($(CLANG) --version)" $$(filter-out %.mk %.stamp,$$^) $(THIRD)/linux/version -- \
	  drivers/linux/build.sh $(1) $(LINUX_OUT)/$(1) $(sort $(LINUX_OPTIONS))
	@touch $$@
endef
LINUX_ARCH_FILES := $(shell find $(LINUX_ARCH) -type f)
$(eval $(call LINUX_BUILD,object,$(LINUX_ARCH_FILES) drivers/linux/slow_requests.h))
$(eval $(call LINUX_BUILD,headers,$(filter-out %.c,$(LINUX_ARCH_FILES))))
LINUX_OBJECT := $(LINUX_OUT)/object/linux.o
$(LINUX_OBJECT): $(LINUX_OUT)/object.stamp ;

LINUX_PROCESS := $(wildcard drivers/linux/process/*.c) $(BUNDLE_TREE)
LINUX_PROCESS_FLAGS := $(DRIVER_FLAGS) $(BUNDLE_INCLUDE) -idirafter $(LINUX_ARCH)/include -mno-implicit-float

# The linter takes each file's flags from these commands.
.PHONY: lint-linux
lint-needs: $(LINUX_OUT)/headers.stamp
lint-commands: lint-linux
lint-linux:
	$(CLANG) -fsyntax-only $(USER_CFLAGS) $(USER_INCLUDE_OS) $(LINUX_PROCESS_FLAGS) $(LINUX_PROCESS) $(wildcard tests/linux_drivers/*.c)
	$(CLANG) -fsyntax-only -std=gnu11 -nostdinc -D__KERNEL__ -DKBUILD_MODNAME='"shoal"' -I$(LINUX_ARCH)/include -I$(LINUX_ARCH)/include/uapi \
	  $(addprefix -isystem ,$(addprefix $(LINUX_OUT)/headers/,. uapi generated/uapi) $(addprefix $(LINUX_SRC)/,include include/uapi .)) \
	  -include linux/kconfig.h -include linux/compiler_types.h $(filter %.c,$(LINUX_ARCH_FILES))

ifeq ($(LINUX),1)
$(eval $(call PROGRAM,bin/linux_driver,$(LINUX_PROCESS),$(LINUX_PROCESS_FLAGS),$(LINUX_OBJECT) $(USER)/libdriver.a $(USER)/libplain.a))

$(LINUX_OUT)/%.svc: $(USER)/programs/bin/linux_driver $(addprefix drivers/linux/,write_manifest.py drivers.mk) tools/build/pci_tables.py $(FIRMWARE_TABLE)
	@PYTHONPATH=tools/build $(PYTHON) drivers/linux/write_manifest.py $< $(LINUX_ROW_$*) \
	  $(if $(filter linux_$*,$(DRIVERS_WITH_FIRMWARE)),--firmware) $(if $(filter $*,$(LINUX_WITH_64_BITS)),--bits=64) >$@
$(foreach name,$(LINUX_DRIVERS),$(eval $(call BUNDLE_FILE,svc/linux_$(name),$(LINUX_OUT)/$(name).svc)))

# The supervisor reads one list before its own, and one after it. It finds an alternative through the other driver's manifest.
OWN_MANIFESTS := $(wildcard drivers/*/*.svc)
LINUX_LIST_first := $(LINUX_FIRST)
LINUX_LIST_last := $(filter-out $(LINUX_FIRST) $(shell sed -n 's/^alternative linux_\(\w*\).*/\1/p' $(OWN_MANIFESTS)),$(LINUX_DRIVERS))
$(LINUX_OUT)/%.conf: drivers/linux/drivers.mk $(OWN_MANIFESTS)
	@mkdir -p $(@D)
	@printf 'start linux_%s\n' $(LINUX_LIST_$*) >$@
$(foreach list,first last,$(eval $(call BUNDLE_FILE,etc/drivers-$(list).conf,$(LINUX_OUT)/$(list).conf)))
endif
