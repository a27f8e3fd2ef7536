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
	@printf '%s\n' $(foreach set,DPDK LINUX DEBIAN_FIRMWARE,$(if $(filter 1,$($(set))),'$(set) ?= 1')) \
	  $(if $(filter 1,$(DPDK) $(LINUX)),'FIRMWARE ?= $(abspath $(FIRMWARE))') >$(SERVED)

include drivers/firmware.mk drivers/dpdk/rules.mk drivers/linux/rules.mk
