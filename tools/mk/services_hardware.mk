# Drivers for physical devices, the disks server, and their tests. The drivers share one archive of the driver library.
HARDWARE_DRIVERS := ahci nvme virtio_scsi e1000 igb ixgbe vmxnet3 screen ps2 xhci
DRIVER_FLAGS := $(WHOLE) -Iuser/lib/plain/include -Idrivers/lib/include

$(eval $(call USER_ARCHIVE,libdriver.a,$(wildcard drivers/lib/*.c drivers/lib/*/*.c),$(DRIVER_FLAGS) $(USER_INCLUDE_OS),$(IDL_STAMP)))
$(foreach driver,$(HARDWARE_DRIVERS),\
  $(eval $(call PROGRAM,bin/$(driver),$(wildcard drivers/$(driver)/*.c),$(DRIVER_FLAGS),$(USER)/libdriver.a $(USER)/libplain.a))\
  $(foreach manifest,$(wildcard drivers/$(driver)/*.svc),\
    $(eval $(call SERVICE_MANIFEST,$(basename $(notdir $(manifest))),drivers/$(driver)))))

$(eval $(call PLAIN_PROGRAM,bin/disks,$(wildcard user/servers/disks/*.c),))
$(eval $(call SERVICE_MANIFEST,disks,user/servers/disks))

# The screen's shell has the same rights as the serial console's. A configured `run` command belongs to that one alone.
$(BUILD)/root/svc/screen_shell: $(BUILD)/root/svc/shell
	@sed 's/^terminal tty0$$/terminal tty2\nneeds screen\nunless run any/' $< >$@
# `disk` and `hw` are one program.
$(BUILD)/root/bin/disk $(BUILD)/root/sym/bin/disk: %/disk: %/hw
	@cp $< $@
ROOT_FILES += $(addprefix $(BUILD)/root/,svc/screen_shell bin/disk sym/bin/disk)

$(eval $(call PLAIN_PROGRAM,test/dma_confinement,tests/guest/kernel/dma_confinement.c tests/guest/kernel/guest.c,))

BENCH_TARGETS += bench-drivers
.PHONY: test-machines bench-drivers
test-machines: build
	@PYTHONPATH=tools $(PYTHON) -m shoalmachines docs/operations/hardware.md
bench-drivers: build
	@PYTHONPATH=tools SHOAL_IMAGE_DIR=$(TESTING) $(PYTHON) -m shoalbench.drivers
