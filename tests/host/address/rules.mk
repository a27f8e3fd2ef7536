HOST_SRCS_address := user/servers/address/line.c
HOST_FLAGS_address = -O0 -D_GNU_SOURCE $(FAKE_KERNEL_FLAGS) -iquote user/servers/address $(CONTROL_INCLUDE)
HOST_NEEDS_address := $(IDL_STAMP)
HOST_LIBS_address := -Wl,--wrap=nanosleep
