/* A radix heap. A timer is in the list of the highest bit in which its time differs from that of the last run. When the
 * clock changes that bit, the timer expires or moves to a lower list. */
#include <port/timer.h>

#include <stddef.h>

enum { LISTS = 64 };

static struct timer *lists[LISTS];
static uint64_t earliest_ms[LISTS]; /* may belong to a timer that was stopped */
static uint64_t used, last_run_ms;  /* `used` has a bit for each list that is not known to be empty */
static uint64_t reading_us;         /* 0: none */

uint64_t timer_now_us(void)
{
    if (!reading_us)
        reading_us = port_clock_ns() / 1000;
    return reading_us;
}

void timer_forget_now(void)
{
    reading_us = 0;
}

static int list_for(uint64_t ms)
{
    return LISTS - 1 - __builtin_clzll(ms ^ last_run_ms);
}

static void unlink_timer(struct timer *t)
{
    if (!t->link)
        return;
    *t->link = t->next;
    if (t->next)
        t->next->link = t->link;
    t->link = NULL;
}

static void move(struct timer *t, struct timer **list)
{
    unlink_timer(t);
    t->link = list;
    t->next = *list;
    if (t->next)
        t->next->link = &t->next;
    *list = t;
}

static void insert(struct timer *t)
{
    const int i = list_for(t->due_ms);
    if (!lists[i] || t->due_ms < earliest_ms[i])
        earliest_ms[i] = t->due_ms;
    used |= 1ull << i;
    move(t, &lists[i]);
}

void timer_set(struct timer *t, uint64_t at_us)
{
    unlink_timer(t);
    if (at_us == TIMER_NEVER)
        return;
    t->due_ms = (at_us / 1000 > last_run_ms ? at_us / 1000 : last_run_ms) + 1;
    insert(t);
}

void timers_run(uint64_t now_us)
{
    static struct timer *passed;
    if (now_us / 1000 <= last_run_ms)
        return;
    for (int i = list_for(now_us / 1000); i >= 0; i--)
        while (lists[i])
            move(lists[i], &passed);
    last_run_ms = now_us / 1000;
    while (passed) {
        struct timer *t = passed;
        unlink_timer(t);
        if (t->due_ms > last_run_ms)
            insert(t);
        else
            t->expired(t);
    }
}

uint64_t timers_next_us(void)
{
    while (used && !lists[__builtin_ctzll(used)])
        used &= used - 1;
    return used ? earliest_ms[__builtin_ctzll(used)] * 1000 : TIMER_NEVER;
}
