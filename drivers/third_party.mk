# Which builds have Linux's drivers and their firmware. Images for real machines do.
dist release-files pxe-serve: export LINUX ?= 1

# The PXE server serves each new image at once, so later builds must not drop the drivers or firmware that machines boot with.
SERVED := $(BUILD)/served.mk
$(eval $(file <$(SERVED)))
.PHONY: remember-drivers
pxe-serve: remember-drivers
remember-drivers:
	@mkdir -p $(BUILD)
	@printf '%s\n' $(foreach set,LINUX DEBIAN_FIRMWARE,$(if $(filter 1,$($(set))),'$(set) ?= 1')) \
	  $(if $(filter 1,$(LINUX)),'FIRMWARE ?= $(abspath $(FIRMWARE))') >$(SERVED)

include drivers/firmware.mk drivers/linux/rules.mk
