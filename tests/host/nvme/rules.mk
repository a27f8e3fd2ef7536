HOST_SRCS_nvme := drivers/nvme/main.c drivers/lib/block_identity.c
HOST_FLAGS_nvme := -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
