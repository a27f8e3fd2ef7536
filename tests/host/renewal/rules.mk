HOST_SRCS_renewal := user/libos/renewal.c
HOST_FLAGS_renewal := $(FAKE_KERNEL_FLAGS) -iquote user/libos
HOST_LIBS_renewal := -pthread
HOST_NEEDS_renewal := $(IDL_STAMP)
