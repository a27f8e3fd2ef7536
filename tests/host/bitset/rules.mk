HOST_SRCS_bitset := kernel/mm/bitset.c
HOST_FLAGS_bitset := -Ikernel/include
