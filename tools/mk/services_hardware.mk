# Drivers for physical devices, and the disks server. The drivers share one archive of the driver library.
HARDWARE_DRIVERS := ahci nvme virtio_scsi e1000 igb ixgbe vmxnet3
DRIVER_FLAGS := $(WHOLE) -Iuser/lib/plain/include -Idrivers/lib/include

$(eval $(call USER_ARCHIVE,libdriver.a,$(wildcard drivers/lib/*.c drivers/lib/*/*.c),$(DRIVER_FLAGS) $(USER_INCLUDE_OS),$(IDL_STAMP)))
$(foreach driver,$(HARDWARE_DRIVERS),\
  $(eval $(call PROGRAM,bin/$(driver),$(wildcard drivers/$(driver)/*.c),$(DRIVER_FLAGS),$(USER)/libdriver.a $(USER)/libplain.a))\
  $(foreach manifest,$(wildcard drivers/$(driver)/*.svc),\
    $(eval $(call SERVICE_MANIFEST,$(basename $(notdir $(manifest))),drivers/$(driver)))))

$(eval $(call PLAIN_PROGRAM,bin/disks,$(wildcard user/servers/disks/*.c),))
$(eval $(call SERVICE_MANIFEST,disks,user/servers/disks))
