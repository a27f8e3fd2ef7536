HOST_SRCS_ahci := drivers/ahci/port.c drivers/ahci/sata_disk.c drivers/lib/block_identity.c tests/host/lib/base_assert.c
HOST_FLAGS_ahci := -iquote drivers/ahci -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
