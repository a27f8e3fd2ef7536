/* Process trees: freezing, killing and limiting the CPU time of all processes below one Budget. */
#include <kernel/process.h>
#include <kernel/sched.h>

#define BURST_NS      100000000ll /* a tree may save up its share of this long */
#define SAMPLE_MIN_NS 5000000ll
#define MILLIS        1000

static uint32_t leased_count;
static bool lease_uncertain;

void tree_begin(struct budget *b)
{
    if (!(b->flags & BUDGET_LEASED))
        return;
    leased_count++;
    b->frozen = lease_uncertain ? FREEZE_LEASE : 0;
}

void tree_end(struct budget *b)
{
    if (b->flags & BUDGET_LEASED)
        leased_count--;
    b->parent->ended_cpu_ns += b->ended_cpu_ns;
    timer_disarm(&b->cpu_timer);
    timer_disarm(&b->freeze_timer);
}

void tree_kill(struct budget *b, uint32_t cause, uint32_t code)
{
    budget_for_each_process(p, b) process_kill(p, cause, code);
}

void tree_freeze(struct budget *b, enum freeze_reason reason, bool frozen)
{
    if (((b->frozen & reason) != 0) == frozen)
        return;
    b->frozen ^= reason;
    budget_for_each_process(p, b) process_update_frozen(p);
}

static void thaw_due(struct timer *timer)
{
    tree_freeze(container_of(timer, struct budget, freeze_timer), FREEZE_ORDERED, false);
}

static void freeze_due(struct timer *timer)
{
    struct budget *b = container_of(timer, struct budget, freeze_timer);
    tree_freeze(b, FREEZE_ORDERED, true);
    if (b->thaw_ns != DEADLINE_NEVER)
        timer_arm(timer, b->thaw_ns, thaw_due);
}

void tree_freeze_between(struct budget *b, uint64_t deadline_ns, uint64_t thaw_ns)
{
    timer_disarm(&b->freeze_timer);
    b->thaw_ns = thaw_ns;
    if (deadline_ns == DEADLINE_POLL) {
        freeze_due(&b->freeze_timer);
        return;
    }
    tree_freeze(b, FREEZE_ORDERED, false);
    if (deadline_ns != DEADLINE_NEVER)
        timer_arm(&b->freeze_timer, deadline_ns, freeze_due);
}

bool trees_leased(void)
{
    return leased_count > 0;
}

void trees_lease_uncertain(bool uncertain)
{
    lease_uncertain = uncertain;
    for (struct budget *b = &root_budget; b; b = budget_subtree_next(&root_budget, b))
        if (!uncertain || (b->flags & BUDGET_LEASED))
            tree_freeze(b, FREEZE_LEASE, uncertain);
}

uint64_t tree_cpu_ns(struct budget *top)
{
    uint64_t ns = 0;
    for (struct budget *b = top; b; b = budget_subtree_next(top, b))
        ns += b->ended_cpu_ns;
    budget_for_each_process(p, top) ns += process_cpu_ns(p) - p->ended_cpu_ns;
    return ns;
}

/* A token bucket, sampled when the credit could be used up or the debt is paid. Context switches pay nothing for it.
 * A tree that sleeps is sampled ever less often, down to once in BURST_NS. What it overdraws meanwhile is a debt. */
static void sample_cpu(struct timer *timer)
{
    struct budget *b = container_of(timer, struct budget, cpu_timer);
    uint64_t now = time_now_ns(), used = tree_cpu_ns(b);
    int64_t most = BURST_NS / MILLIS * b->cpu_millis;
    b->credit_ns += (int64_t)((now - b->sampled_ns) / MILLIS * b->cpu_millis) - (int64_t)(used - b->sampled_cpu_ns);
    int64_t slept = used == b->sampled_cpu_ns ? (int64_t)(now - b->sampled_ns) : 0;
    if (b->credit_ns >= most)
        b->credit_ns = most;
    b->sampled_ns = now;
    b->sampled_cpu_ns = used;
    tree_freeze(b, FREEZE_CPU, b->cpu_millis && b->credit_ns < 0);
    if (!b->cpu_millis) /* a pause has ended */
        return;
    int64_t wait = b->credit_ns < 0 ? -b->credit_ns / b->cpu_millis * MILLIS : b->credit_ns / cpu_count();
    if (b->credit_ns == most && 2 * slept > wait)
        wait = 2 * slept < BURST_NS ? 2 * slept : BURST_NS;
    timer_arm(timer, now + (uint64_t)(wait + SAMPLE_MIN_NS), sample_cpu);
}

void tree_limit_cpu(struct budget *b, uint32_t millis, uint64_t pause_ns)
{
    if (pause_ns) {
        tree_freeze(b, FREEZE_CPU, true);
        timer_arm(&b->cpu_timer, time_now_ns() + pause_ns, sample_cpu);
    }
    if (!millis || millis >= cpu_count() * MILLIS || (b->cpu_millis && b->cpu_millis <= millis))
        return;
    if (!b->cpu_millis) {
        b->sampled_ns = time_now_ns();
        b->sampled_cpu_ns = tree_cpu_ns(b);
        b->credit_ns = BURST_NS / MILLIS * millis;
    }
    b->cpu_millis = millis;
    sample_cpu(&b->cpu_timer);
}
