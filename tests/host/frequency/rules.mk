HOST_SRCS_frequency := kernel/arch/x86_64/cpu/frequency.c
HOST_FLAGS_frequency := -Ikernel/include -Ikernel -Ilib/base/include -include tests/host/frequency/model_registers.h
