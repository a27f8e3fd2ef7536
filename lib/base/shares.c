/* Shares of accounts. base/shares.h has the rules. */
#include <abi/roles.h>
#include <base/assert.h>
#include <base/compare.h>
#include <base/mem.h>
#include <base/shares.h>

#define RESERVE_PARTS 16u

static uint64_t excess(uint64_t a, uint64_t b)
{
    return a - smaller(a, b);
}

uint64_t share_left(uint32_t user, struct share_use use)
{
    ASSERT(use.capacity <= UINT64_MAX / SHARE_FACTOR);
    if (user == OWNER_ADMIN)
        return excess(use.capacity, use.used);
    const uint64_t reserve = (use.capacity + RESERVE_PARTS - 1) / RESERVE_PARTS;
    const uint64_t vacant = excess(use.capacity - reserve, use.used);
    /* The largest x with held + x <= SHARE_FACTOR * (vacant - x). */
    return excess(SHARE_FACTOR * vacant, use.held) / (SHARE_FACTOR + 1);
}

bool share_report_is_due(struct share_reports *reports, uint32_t user, const char *resource, uint64_t now_ns)
{
    struct share_report *vacant = NULL;
    for (struct share_report *r = reports->recent; r < reports->recent + SHARE_REPORTS; r++) {
        if (r->until_ns <= now_ns)
            vacant = r;
        else if (r->user == user && strcmp(r->resource, resource) == 0)
            return false;
    }
    if (vacant)
        *vacant = (struct share_report){now_ns + SHARE_REPEAT_NS, resource, user};
    return vacant;
}
