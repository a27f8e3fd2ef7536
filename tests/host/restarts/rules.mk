HOST_SRCS_restarts := user/servers/supervisor/start.c user/libos/reconnect.c lib/base/format.c $(FAKE_KERNEL)
HOST_FLAGS_restarts := -O0 -ffunction-sections -fdata-sections $(FAKE_KERNEL_FLAGS) -Iuser/servers $(BUNDLE_INCLUDE)
HOST_NEEDS_restarts := $(IDL_STAMP)
HOST_LIBS_restarts := -Wl,--gc-sections
