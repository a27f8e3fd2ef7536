# What DPDK's and Linux's drivers share. Images for real machines have both.
release-files pxe-serve: export DPDK ?= 1
release-files pxe-serve: export LINUX ?= 1

# The PXE server serves each new image at once, so later builds must not drop the drivers or firmware that machines boot with.
SERVED := $(BUILD)/served.mk
$(eval $(file <$(SERVED)))
.PHONY: remember-drivers
pxe-serve: remember-drivers
remember-drivers:
	@mkdir -p $(BUILD)
	@printf '%s\n' $(foreach set,DPDK LINUX,$(if $(filter 1,$($(set))),'$(set) ?= 1')) \
	  $(if $(filter 1,$(DPDK) $(LINUX)),'FIRMWARE ?= $(abspath $(FIRMWARE))') >$(SERVED)

include drivers/dpdk/rules.mk drivers/linux/rules.mk

# FIRMWARE=FOLDER: a folder that is laid out like /lib/firmware.
FIRMWARE_WANTED := $(strip $(foreach set,DPDK LINUX,$(if $(filter 1,$($(set))),$($(set)_FIRMWARE))))
ifneq ($(and $(FIRMWARE),$(FIRMWARE_WANTED)),)
FIRMWARE_FOUND := $(wildcard $(FIRMWARE_WANTED:%=$(FIRMWARE)/%))
$(if $(FIRMWARE_FOUND),,$(error FIRMWARE=$(FIRMWARE) has none of these files: $(FIRMWARE_WANTED)))
$(foreach file,$(FIRMWARE_FOUND),$(eval $(call BUNDLE_FILE,lib/firmware/$(file:$(FIRMWARE)/%=%),$(file) firmware-always)))
.PHONY: firmware-always # a packaged file can be older than the copy that it replaces
endif
