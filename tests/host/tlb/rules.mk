HOST_SRCS_tlb := $(addprefix kernel/arch/x86_64/memory/,flush.c pcid.c) tests/host/tlb/model_tlb.c
HOST_FLAGS_tlb := -Ikernel/include -Ikernel -include tests/host/tlb/model_tlb.h
