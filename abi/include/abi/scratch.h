/* The structures of abi/idl/scratch.msg. None of them is stored, or leaves its node. */
#pragma once

#include <abi/types.h>

#define SCRATCH_SLOT_BYTES 65536u

/* Where a block of a file is on the disks. */
struct scratch_place {
    uint64_t store; /* 0: nowhere */
    uint64_t checksum;
    uint32_t slot;
    uint32_t bytes; /* whole pages */
};

enum scratch_action {
    SCRATCH_RESET = 1, /* the name space has started, and holds no slots */
    SCRATCH_MEASURE,   /* fails with E_NO_DEVICE on a node without disks */
    SCRATCH_READ,
    SCRATCH_WRITE,
    SCRATCH_RELEASE /* the data is `number` places */
};

struct scratch_order {
    uint32_t action;
    uint32_t number; /* of the block */
    struct scratch_place place;
};
