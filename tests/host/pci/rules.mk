HOST_SRCS_pci := kernel/arch/x86_64/devices/pci_filter.c
HOST_FLAGS_pci := -Ikernel/include -iquote kernel/arch/x86_64/devices
