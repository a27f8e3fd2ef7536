/* The processor's speculative-execution flaws, and what the kernel does about them. */
#pragma once

#include <abi/types.h>

enum cpu_flaw {
    FLAW_MELTDOWN = 1 << 0,
    FLAW_SPECTRE_V1 = 1 << 1,
    FLAW_SPECTRE_V2 = 1 << 2,
    FLAW_L1TF = 1 << 3,
    FLAW_MDS = 1 << 4, /* also TSX asynchronous abort, which has the same cure */
    FLAW_STORE_BYPASS = 1 << 5,
    FLAW_RETBLEED = 1 << 6,
    FLAW_BHI = 1 << 7,
    FLAW_SRSO = 1 << 8
};

enum protection_measure {
    PROTECT_ISOLATION = 1 << 0,     /* user mode runs on page tables without the kernel */
    PROTECT_RETPOLINE = 1 << 1,     /* the kernel's indirect branches are not predicted */
    PROTECT_ENHANCED_IBRS = 1 << 2, /* the processor keeps user mode's predictions out of the kernel */
    PROTECT_RETURN_STACK = 1 << 3,  /* it is refilled when the address space changes */
    PROTECT_BARRIER = 1 << 4,       /* IBPB between programs of different sessions and tasks */
    PROTECT_BUFFERS = 1 << 5,       /* VERW on every return to user mode */
    PROTECT_HISTORY = 1 << 6,       /* BHI_DIS_S */
    PROTECT_KASLR = 1 << 7
};

struct protection_info {
    uint32_t flaws;    /* enum cpu_flaw: all that the processor does not rule out */
    uint32_t open;     /* those of them that no measure covers */
    uint32_t measures; /* enum protection_measure */
    uint32_t reserved;
};
