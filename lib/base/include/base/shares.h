/* The one rule for every resource that accounts share: none of them can take its last part.
 *
 * 1. A sixteenth of the capacity is the *reserve*. Only admins and servers get any of it.
 * 2. An account holds at most SHARE_FACTOR times what then remains free outside the reserve. Alone it gets 82 % of the
 *    capacity. Each account that follows gets seven eighths of what the others have left.
 * 3. Nothing is taken back. An account that holds more than that is refused until it has released enough.
 * 4. All programs of the user role count as one account.
 *
 * The state machine of the tables uses the rule, so a change of its results needs a new format level. */
#pragma once

#include <abi/types.h>

#define SHARE_FACTOR 7u

/* In any one unit. */
struct share_use {
    uint64_t capacity;
    uint64_t used; /* by everybody, including admins and servers; it may exceed the capacity */
    uint64_t held; /* of that, by the user who asks */
};

/* How much more the user may take. `user` is OWNER_ADMIN for admins and servers. */
uint64_t share_left(uint32_t user, struct share_use use);

static inline bool share_grants(uint32_t user, struct share_use use, uint64_t wanted)
{
    return wanted <= share_left(user, use);
}

/* The line of LOG_EVENT_SHARE_REFUSED. Its first number is the user's id, and the resource follows that and ": ". */
#define SHARE_LOG_FORMAT "share: refused to user %u: %s"

#define SHARE_REPORTS   16u
#define SHARE_REPEAT_NS (600 * 1000000000ull)

/* The refusals that were reported in the last SHARE_REPEAT_NS. It begins as zeros. */
struct share_reports {
    struct share_report {
        uint64_t until_ns;
        const char *resource;
        uint32_t user;
    } recent[SHARE_REPORTS];
};

/* Whether to report this refusal, so that a program that keeps trying displaces no other events. `resource` is kept. */
bool share_report_is_due(struct share_reports *reports, uint32_t user, const char *resource, uint64_t now_ns);
