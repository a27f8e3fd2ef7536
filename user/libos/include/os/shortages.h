/* A file server's record of the tasks whose writes have found no space. The job server asks for it when a task fails.
 * That usually follows the refusal closely, so only the newest tasks are kept. The server serializes all calls. */
#pragma once

#include <abi/share.h>
#include <os/syscall.h>

#define SHORTAGE_TASKS 1024u

/* The history of jobs stores these numbers. */
enum shortage {
    SHORTAGE_NONE,
    SHORTAGE_QUOTA,
    SHORTAGE_DATA,
    SHORTAGE_SCRATCH,
    SHORTAGE_TMP,
    SHORTAGE_OTHER_QUOTA,
    SHORTAGES
};

struct shortages {
    uint64_t shares[SHORTAGE_TASKS];
    uint8_t kinds[SHORTAGE_TASKS];
    uint32_t added;
};

/* SHORTAGE_TASKS: it has no entry. */
static inline uint32_t shortages_find(const struct shortages *s, uint64_t share)
{
    uint32_t i = 0;
    while (i < SHORTAGE_TASKS && s->shares[i] != share)
        i++;
    return i;
}

static inline enum shortage shortages_of(const struct shortages *s, uint64_t share)
{
    const uint32_t i = shortages_find(s, share);
    return i < SHORTAGE_TASKS ? s->kinds[i] : SHORTAGE_NONE;
}

static inline void shortages_note(struct shortages *s, handle_t reply, enum shortage kind)
{
    const struct sys_result share = os_control(reply, OP_REPLY_SHARE, 0, 0, 0, 0);
    if (share.err || !(share.value & SHARE_IS_BATCH))
        return;
    uint32_t i = shortages_find(s, share.value);
    if (i == SHORTAGE_TASKS)
        i = s->added++ % SHORTAGE_TASKS;
    s->shares[i] = share.value;
    s->kinds[i] = (uint8_t)kind;
}
