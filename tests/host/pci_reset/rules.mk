HOST_SRCS_pci_reset := kernel/arch/x86_64/devices/pci_reset.c tests/host/lib/base_assert.c
HOST_FLAGS_pci_reset := -Ilib/base/include -Ikernel/include -iquote kernel/arch/x86_64/devices
