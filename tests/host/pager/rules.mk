HOST_SRCS_pager := $(PAGER_SOURCES) $(FAKE_KERNEL)
HOST_FLAGS_pager := $(FAKE_KERNEL_FLAGS) $(PAGER_INCLUDE)
$(HOST_OUT)/pager/test_fault_loop: HOST_LIBS_pager := -Xlinker --wrap=os_control
