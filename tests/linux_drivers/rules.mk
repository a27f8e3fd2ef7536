# Linux's drivers on a device that never answers and on a disk that refuses commands, for tests/system/linux-drivers/test_linux_drivers.py.
ifeq ($(LINUX),1)
$(eval $(call PROGRAM,test/linux_dead,tests/linux_drivers/dead_device.c $(filter-out %/device.c %/registers.c,$(LINUX_PROCESS)),\
  $(LINUX_PROCESS_FLAGS),$(LINUX_OBJECT) $(USER)/libdriver.a $(USER)/libplain.a))
$(eval $(call PROGRAM,test/linux_refusing,tests/linux_drivers/refusing_disk.c $(LINUX_PROCESS),\
  $(LINUX_PROCESS_FLAGS),$(LINUX_OBJECT) $(USER)/libdriver.a $(USER)/libplain.a))
$(USER)/programs/test/linux_refusing: private PROGRAM_LDFLAGS += --wrap=host_register_write
endif

include tests/linux_drivers/models/rules.mk
