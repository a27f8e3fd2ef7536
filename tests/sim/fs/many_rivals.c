/* Two rules for rivals that random faults reach only once in thousands of seeds. */
#include "sim.h"

#define WRITERS (PAXOS_WRITERS_MAX - 1)

static struct mutex contended;
static bool has_waiter_failed;

static void waiter_task(struct fs *unused)
{
    mutex_lock(&contended);
    has_waiter_failed = contended.has_failed;
    mutex_unlock(&contended);
}

/* The holder's next call would otherwise take the mutex first, and the waiter would fail only after both. A waiter
 * that has only just come is first too, but makes its own attempt. */
static void fail_waiters_first(uint64_t wait, bool fails)
{
    mutex_lock(&contended);
    spawn(NULL, waiter_task);
    while (!contended.waiters)
        pause_for(NS_PER_MS);
    pause_for(wait);
    mutex_fail(&contended);
    mutex_unlock(&contended);
    mutex_lock(&contended);
    EXPECT(!contended.waiters && has_waiter_failed == fails && !contended.has_failed);
    mutex_unlock(&contended);
}

/* One writer makes a change or loses it, and the others follow in both roles. */
static void remember_writers_of_two_roles(bool is_applied)
{
    const struct paxos_change own = {1, 1};
    const struct paxos_history expected =
        paxos_history_extend(&(struct paxos_history){0}, (struct paxos_change){1 | WRITER_OF_JOINT, 2});
    struct paxos_history history = is_applied ? paxos_history_extend(&expected, own) : expected;
    for (uint64_t operation = 3; operation < 1000; operation++) {
        const uint32_t writer = 2 + (uint32_t)below(WRITERS - 1), role = below(2) ? WRITER_OF_JOINT : 0;
        history = paxos_history_extend(&history, (struct paxos_change){writer | role, operation});
        EXPECT(paxos_decide(&history, &expected, own, true) == (is_applied ? PAXOS_APPLIED : PAXOS_CONFLICT));
    }
}

void scenario_many_rivals(void)
{
    fail_waiters_first(2 * NS_PER_S, true);
    fail_waiters_first(NS_PER_MS, false);
    remember_writers_of_two_roles(true);
    remember_writers_of_two_roles(false);
}
