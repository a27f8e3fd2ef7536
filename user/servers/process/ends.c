/* The ends of children that nobody has been told of, kept for this server's successor.
 *
 * 1. A record has its child's index. It is written before the child's Budget goes, with the kernel's record of the end.
 * 2. It is cleared when nobody can ask for that end any more.
 * 3. The successor takes all records before it looks at the Budgets, and gives none a higher index than it had. So a
 *    successor that ends meanwhile loses none. */
#include "lasting.h"
#include "process.h"

#include <base/assert.h>

struct kept_end {
    uint32_t serial; /* 0: the record is free. It is written last */
    uint32_t kernel_serial, user, pid, parent, group, session, home, cause, code, memory_kills;
    bool is_owned, dumped;
    uint64_t detail;
    struct ended_usage usage;
};

static struct {
    uint32_t end; /* no record from here on was ever used */
    struct kept_end at[CHILDREN_MAX];
} *ends;

void end_save(const struct child *c)
{
    const uint32_t index = child_index(c);
    ASSERT(c->state == CHILD_ENDED);
    if (index >= ends->end)
        ends->end = index + 1;
    ends->at[index] = (struct kept_end){.kernel_serial = c->kernel_serial,
                                        .user = c->user,
                                        .pid = c->pid,
                                        .parent = c->parent,
                                        .group = c->group,
                                        .session = c->session,
                                        .home = c->home,
                                        .cause = c->cause,
                                        .code = c->code,
                                        .memory_kills = c->memory_kills,
                                        .is_owned = c->owned || c->keep,
                                        .dumped = c->dumped,
                                        .detail = c->detail,
                                        .usage = child_usage(c)};
    __atomic_store_n(&ends->at[index].serial, c->serial, __ATOMIC_RELEASE);
}

void end_forget(const struct child *c)
{
    if (child_index(c) < ends->end)
        ends->at[child_index(c)].serial = 0;
}

static void take_over(const struct kept_end *end)
{
    struct child *c = child_by_serial(end->serial) ? NULL : child_add(CHILD_ENDED, end->serial);
    if (!c)
        return;
    child_set_user(c, end->user, false);
    c->kernel_serial = end->kernel_serial;
    c->pid = end->pid;
    c->parent = end->parent;
    c->group = end->group;
    c->session = end->session;
    c->home = end->home;
    c->cause = end->cause;
    c->code = end->code;
    c->memory_kills = end->memory_kills;
    c->keep = end->is_owned;
    c->dumped = end->dumped;
    c->detail = end->detail;
    c->cpu_ns = end->usage.cpu_ns;
    c->host_ns = end->usage.host_ns;
    c->faults = end->usage.faults;
    c->peak_bytes = end->usage.peak_bytes;
    end_save(c);
}

void ends_recover(void)
{
    ends = lasting_map(LASTING_ENDS, sizeof *ends);
    for (uint32_t index = 0; index < ends->end; index++) {
        const struct kept_end end = ends->at[index];
        if (end.serial)
            take_over(&end);
        if (index >= server_state.end)
            ends->at[index].serial = 0;
    }
}
