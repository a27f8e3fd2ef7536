/* The optional second argument of PROCESS_CLONE, for vfork. The copy then borrows the caller's private regions of
 * zeros: it gets each page as the caller has it when the copy first touches it. The kernel hands over the remaining
 * pages when the caller ends or is replaced, and before the copy is captured, clones, remaps or discards. */
#pragma once

#include <abi/types.h>

#define CLONE_COPIED_RANGES 3

struct clone_loan {
    struct {
        uint64_t start, end;
    } copied[CLONE_COPIED_RANGES]; /* a region that overlaps one of these is not borrowed */
};
