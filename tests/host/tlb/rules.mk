HOST_SRCS_tlb := tests/host/lib/base_assert.c $(addprefix kernel/arch/x86_64/memory/,flush.c pcid.c) tests/host/tlb/model_tlb.c
HOST_FLAGS_tlb := -Ilib/base/include -Ikernel/include -Ikernel -include tests/host/tlb/model_tlb.h
