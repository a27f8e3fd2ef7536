# Linux's drivers on a device that never answers, for tests/system/linux-drivers/test_linux_drivers.py.
ifeq ($(LINUX),1)
$(eval $(call PROGRAM,test/linux_dead,tests/linux_drivers/dead_device.c $(filter-out %/device.c,$(LINUX_PROCESS)),\
  $(LINUX_PROCESS_FLAGS),$(LINUX_OBJECT) $(USER)/libdriver.a $(USER)/libplain.a))
endif
