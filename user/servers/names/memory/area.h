/* An area is the files that were created below a scratch directory or in an image's layer, wherever they move later.
 * They may spill to disk. A layer's area joins that of the first task that writes to it. Pure. */
#pragma once

#include <abi/types.h>

struct area {
    uint32_t refs; /* nodes, and areas that have joined it; 0: free */
    bool is_layer;
    bool is_lasting;                      /* an environment of logins */
    bool has_nominal_owners;              /* see memfs_is_nominal */
    struct area *joined;                  /* which then has the numbers */
    uint64_t share;                       /* of its task, or 0 */
    uint64_t limit_pages, reserved_pages; /* as in scratch.area */
    uint64_t minimum_pages;               /* after scratch.soften, in place of the limit */
    uint64_t memory_pages, spilled_pages, blocks;
};

static inline struct area *area_account(struct area *area)
{
    return area->joined ? area->joined : area;
}

#define AREA_RESERVE_SHARE 8u
#define AREA_SMALL_SHARE   256u

/* How many more names or pages a lasting area may take, if it has `used` of `total`. It leaves a reserve, so that tasks
 * can start. A small one may use that reserve, so that other users can log in. */
static inline uint32_t area_lasting_left(uint64_t used, uint32_t available, uint32_t total)
{
    const uint32_t reserve = total / AREA_RESERVE_SHARE, small = total / AREA_SMALL_SHARE;
    const uint32_t as_small = used < small ? small - (uint32_t)used : 0;
    return available > reserve + as_small ? available - reserve : as_small;
}

/* These accept NULL. */
static inline struct area *area_hold(struct area *area)
{
    if (area)
        area->refs++;
    return area;
}

static inline void area_release(struct area *area)
{
    if (area && !--area->refs && area->joined)
        area->joined->refs--;
}
