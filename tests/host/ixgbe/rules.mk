HOST_SRCS_ixgbe := drivers/ixgbe/main.c drivers/lib/intel/nic.c tests/host/ixgbe/model.c
HOST_FLAGS_ixgbe := -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
