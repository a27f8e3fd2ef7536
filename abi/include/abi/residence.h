/* Which pages of a process are in memory. PROCESS_RESIDENCE describes at least one page, and stops at the end of the
 * region or earlier. It stores at most RESIDENCE_PAGES bytes. If it describes more pages, all of them are absent. */
#pragma once

#include <abi/types.h>

enum {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../residence_ops.def"
#undef OP
};

#define RESIDENCE_PAGES 512u

enum page_residence {
    RESIDENCE_ABSENT,
    RESIDENCE_LOADED,    /* the process does not use it: an untouched page of a Memory, or zeros that were only read */
    RESIDENCE_VIEWED,    /* a page of a Memory that is in the page tables */
    RESIDENCE_INHERITED, /* a private page that another process also has since PROCESS_CLONE */
    RESIDENCE_OWN,
    RESIDENCES
};
