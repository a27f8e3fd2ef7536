/* Which thread of PRIORITY_NORMAL runs next. Each server and each top-level process tree has a share.
 *
 * - A share with a reservation has RANK_RESERVED while it has used less than its rate.
 * - Other batch work has RANK_FAIR, as has any share beyond its rate.
 * - A share that is not batch work has RANK_URGENT or RANK_PROMPT within the rates of the supervisor's share_policy.
 * - In RANK_FAIR the share that has used the least time goes first, and in other ranks the one with the most credit.
 *   In a share the thread that has used the least goes first. A nice thread's time counts more.
 *
 * Time is charged when a thread joins a queue or ends, never on the fast path of messages. Time without a rival is
 * mostly forgiven. Sleeping earns at most one slice.
 *
 * Sharers of the kernel lock charge at the same time, so each clock changes atomically. They leave short runs without a
 * rival for later, which keeps the CPUs of a large task from writing to one share at each wake-up. */
#include <abi/setup.h>
#include <kernel/lock.h>
#include <kernel/process.h>
#include <kernel/sched.h>

enum { MILLIS = 1000 };
/* In slices, how far paid_until_ticks may be ahead of now. A burst is this times the rate. */
enum { RESERVED_WINDOW = 10 };
enum { CHARGE_MAX_SLICES = 2, LEAD_MAX_SLICES = 150, SHORT_RUNS_PER_SLICE = 8 };

/* Sixteenths of the cost at nice 0: each step costs a quarter more, as on Linux. */
static const uint16_t nice_cost[NICE_MAX + 1] = {16,  20,  25,  31,  39,  49,  61,  76,  95,  119,
                                                 149, 186, 233, 291, 364, 455, 568, 711, 888, 1110};

static struct share_policy policy;
static uint64_t slice;
static uint64_t fair_clock; /* virtual_ticks of the share that was chosen last in RANK_FAIR */
static uint64_t urgent_paid_until_ticks, prompt_paid_until_ticks;

void share_init(uint64_t slice_ticks)
{
    slice = slice_ticks;
}

err_t share_set_policy(const struct share_policy *given)
{
    if (policy.each.millis)
        return E_EXISTS;
    if (!given->each.millis || !given->urgent.millis || !given->prompt.millis)
        return E_RANGE;
    policy = *given;
    return E_OK;
}

/* A Budget that is at most this far below the root has its own share of the CPU. The supervisor's Budgets are children
 * of the root, and the process server's trees are children of one of those. */
#define SHARER_DEPTH_MAX 2u

void share_begin(struct budget *b)
{
    uint32_t depth = 0;
    for (const struct budget *above = b->parent; above && depth <= SHARER_DEPTH_MAX; above = above->parent)
        depth++;
    b->sharer = depth <= SHARER_DEPTH_MAX ? b : b->parent->sharer;
    ASSERT(b->sharer->sharer == b->sharer);
    b->share.virtual_ticks = fair_clock + slice; /* or a stream of short tasks would starve the long ones */
}

void share_reserve(struct budget *b, uint64_t bytes, uint32_t millis)
{
    b->share.batch = true;
    b->share.reserved_bytes = bytes;
    b->share.reserved_millis = millis;
    b->share.paid_until_ticks = 0;
}

bool share_covers(const struct budget *b, uint64_t bytes)
{
    const uint64_t reserved = b->sharer->share.reserved_bytes;
    return reserved && bytes <= reserved && b->sharer->used <= reserved - bytes;
}

static struct share *share_of(const struct thread *t)
{
    return &t->process->object.budget->sharer->share;
}

/* Virtual times wrap around. */
static bool is_before(uint64_t a, uint64_t b)
{
    return (int64_t)(a - b) < 0;
}

enum share_rank share_rank(const struct thread *t, uint64_t now_ticks)
{
    const struct share *s = share_of(t);
    if (s->batch)
        return s->reserved_millis && peek(s->paid_until_ticks) < now_ticks + RESERVED_WINDOW * slice ? RANK_RESERVED
                                                                                                     : RANK_FAIR;
    if (!policy.each.millis || t->process->nice ||
        peek(s->paid_until_ticks) >= now_ticks + policy.each.window_slices * slice)
        return RANK_FAIR;
    if (peek(urgent_paid_until_ticks) < now_ticks + policy.urgent.window_slices * slice)
        return RANK_URGENT;
    return peek(prompt_paid_until_ticks) < now_ticks + policy.prompt.window_slices * slice ? RANK_PROMPT : RANK_FAIR;
}

static void pay(uint64_t *paid_until_ticks, uint64_t now_ticks, uint64_t ran_ticks, uint64_t millis)
{
    uint64_t old = peek(*paid_until_ticks);
    while (!word_replace(paid_until_ticks, &old, (old > now_ticks ? old : now_ticks) + ran_ticks * MILLIS / millis))
        continue;
}

static void pay_for_rank(struct share *s, enum share_rank rank, uint64_t now, uint64_t ran_ticks, bool contested)
{
    pay(&s->paid_until_ticks, now, ran_ticks, s->batch ? s->reserved_millis : policy.each.millis);
    if (contested && rank == RANK_URGENT)
        pay(&urgent_paid_until_ticks, now, ran_ticks, (uint64_t)policy.urgent.millis * cpu_count());
    if (contested && rank != RANK_RESERVED)
        pay(&prompt_paid_until_ticks, now, ran_ticks, (uint64_t)policy.prompt.millis * cpu_count());
}

/* Adds a cost, and keeps the time near its clock. */
static uint64_t advanced(uint64_t virtual_ticks, uint64_t cost, uint64_t clock)
{
    const uint64_t least = clock - slice, most = clock + LEAD_MAX_SLICES * slice;
    virtual_ticks += cost;
    if (is_before(virtual_ticks, least))
        return least;
    return is_before(most, virtual_ticks) ? most : virtual_ticks;
}

void share_charge(struct thread *t, bool contested)
{
    struct share *s = share_of(t);
    uint64_t ran = t->cpu_ticks - t->charged_ticks;
    if (!t->cpu_ticks) /* Each new thread advances the clock, or a stream of them would starve the others. */
        t->virtual_ticks = peek(s->thread_clock) + slice / SHORT_RUNS_PER_SLICE;
    if (!contested && ran < slice / SHORT_RUNS_PER_SLICE && kernel_is_shared())
        return;
    if (ran >= CHARGE_MAX_SLICES * slice)
        ran = CHARGE_MAX_SLICES * slice;
    t->charged_ticks = t->cpu_ticks;
    const uint64_t cost = ran * nice_cost[t->process->nice] / nice_cost[0];
    const uint64_t now = arch_ticks();
    const enum share_rank rank = share_rank(t, now);
    t->virtual_ticks = advanced(t->virtual_ticks, cost, peek(s->thread_clock));
    uint64_t old = peek(s->virtual_ticks);
    while (!word_replace(&s->virtual_ticks, &old, advanced(old, rank == RANK_FAIR ? cost : 0, peek(fair_clock))))
        continue;
    if (rank != RANK_FAIR)
        pay_for_rank(s, rank, now, ran, contested);
}

bool share_precedes(const struct thread *a, enum share_rank a_rank, const struct thread *b, enum share_rank b_rank)
{
    const struct share *sa = share_of(a), *sb = share_of(b);
    if (a_rank != b_rank)
        return a_rank > b_rank;
    if (sa == sb)
        return is_before(a->virtual_ticks, b->virtual_ticks);
    return a_rank == RANK_FAIR ? is_before(peek(sa->virtual_ticks), peek(sb->virtual_ticks))
                               : peek(sa->paid_until_ticks) < peek(sb->paid_until_ticks);
}

static void catch_up(uint64_t *clock, uint64_t virtual_ticks)
{
    uint64_t old = peek(*clock);
    while (is_before(old, virtual_ticks) && !word_replace(clock, &old, virtual_ticks))
        continue;
}

void share_chosen(const struct thread *t, enum share_rank rank)
{
    struct share *s = share_of(t);
    catch_up(&s->thread_clock, t->virtual_ticks);
    if (rank == RANK_FAIR)
        catch_up(&fair_clock, peek(s->virtual_ticks));
}
