#include "member.h"

#include <agent/host.h>

struct member member;

static struct os_mutex lock;
static struct waiter {
    struct os_cond changed;
    bool sleeps;
} waiters[NEEDS];

void *agent_host_resize(void *block, size_t bytes)
{
    return resize(block, bytes);
}

void agent_host_free(void *block)
{
    free(block);
}

struct agent_end member_end_of(const struct group_end *ended)
{
    return (struct agent_end){.rank = ended->position,
                              .node = ended->node,
                              .err = ended->err,
                              .cause = ended->end.cause,
                              .code = ended->end.code,
                              .detail = ended->end.detail,
                              .cpu_ns = ended->cpu_ns,
                              .peak_bytes = ended->peak_bytes};
}

static bool is_met(enum member_need need)
{
    if (need == NEEDS_EVENT)
        return agent_has_event(member.agent);
    if (need == NEEDS_UPLINK_OUTPUT)
        return agent_has_output(member.agent, AGENT_PARENT);
    return !agent_is_congested(member.agent);
}

void member_interrupt(enum member_need need)
{
    if (waiters[need].sleeps)
        os_cond_signal(&waiters[need].changed);
    waiters[need].sleeps = false;
}

static void wake(void)
{
    for (enum member_need need = 0; need < NEEDS; need++)
        if (waiters[need].sleeps && is_met(need))
            member_interrupt(need);
    children_wake();
}

void member_lock(void)
{
    os_mutex_lock(&lock);
}

void member_unlock(void)
{
    wake();
    os_mutex_unlock(&lock);
}

void member_sleep(struct os_cond *changed)
{
    wake();
    (void)os_cond_wait(changed, &lock, DEADLINE_NEVER);
}

void member_await(enum member_need need)
{
    struct waiter *waiter = &waiters[need];
    ASSERT(!waiter->sleeps);
    waiter->sleeps = !is_met(need);
    while (waiter->sleeps)
        member_sleep(&waiter->changed);
}
