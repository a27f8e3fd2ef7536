/* Signals that no process sends directly: alarms, the CPU time limit, and a process group's Notification. */
#include <kernel/process.h>
#include <kernel/sched.h>

#define INTERVAL_MIN_NS 100000ull
#define SPAN_MAX_NS     (1ull << 60)
#define CPU_CHECK_NS    10000000ull
#define SECOND_NS       1000000000ull

static void alarm_due(struct timer *timer)
{
    struct process *p = container_of(timer, struct process, signals.alarm);
    uint64_t interval = p->signals.alarm_interval_ns, now = time_now_ns();
    if (interval)
        timer_arm(timer, now + interval - (now - timer->at_ns) % interval, alarm_due);
    signal_send(p, NULL, SIGNAL_ALRM, NO_DETAIL, false);
}

void signal_alarm(struct process *p, uint64_t deadline_ns, uint64_t interval_ns)
{
    if (interval_ns && interval_ns < INTERVAL_MIN_NS)
        interval_ns = INTERVAL_MIN_NS;
    p->signals.alarm_interval_ns = interval_ns < SPAN_MAX_NS ? interval_ns : SPAN_MAX_NS;
    timer_disarm(&p->signals.alarm);
    if (deadline_ns)
        timer_arm(&p->signals.alarm, deadline_ns, alarm_due);
}

static void check_cpu(struct timer *timer)
{
    struct process *p = container_of(timer, struct process, signals.cpu_timer);
    struct process_signals *s = &p->signals;
    uint64_t used = process_cpu_ns(p);
    if (used >= s->cpu_hard_ns) {
        process_kill(p, EXIT_KILLED, SIGNAL_KILL);
        return;
    }
    if (used >= s->cpu_soft_ns) {
        s->cpu_soft_ns = used + SECOND_NS;
        signal_send(p, NULL, SIGNAL_XCPU, NO_DETAIL, false);
    }
    uint64_t left = (s->cpu_soft_ns < s->cpu_hard_ns ? s->cpu_soft_ns : s->cpu_hard_ns) - used;
    if (left < SPAN_MAX_NS)
        timer_arm(timer, time_now_ns() + left / cpu_count() + CPU_CHECK_NS, check_cpu);
}

void signal_limit_cpu(struct process *p, uint64_t soft_ns, uint64_t hard_ns)
{
    p->signals.cpu_soft_ns = soft_ns;
    p->signals.cpu_hard_ns = hard_ns;
    check_cpu(&p->signals.cpu_timer);
}

static void send_to_group(struct timer *timer)
{
    struct notification *n = container_of(timer, struct notification, timer);
    uint64_t set = n->timer_bits & (SIGNAL_BIT(SIGNAL_CANCEL) - 2);
    n->timer_bits = 0;
    budget_for_each_process(p, &root_budget)
    {
        for (uint64_t rest = p->signals.group == n ? set : 0; rest; rest &= rest - 1)
            signal_send(p, NULL, (uint32_t)__builtin_ctzll(rest), NO_DETAIL, false);
    }
}

/* Notifications are signalled from within many kernel paths that do not expect processes to end: a timer sends. */
static void group_signalled(struct notification *n, uint64_t bits)
{
    n->timer_bits |= bits;
    timer_arm(&n->timer, time_now_ns(), send_to_group);
}

err_t signal_join_group(struct process *p, struct notification *n)
{
    static const struct notification_handler handler = {.signal = group_signalled};
    if (n && n->handler && n->handler != &handler)
        return E_NOT_SUPPORTED;
    if (n) {
        n->handler = &handler;
        object_get(&n->object);
    }
    if (p->signals.group)
        object_put(&p->signals.group->object);
    p->signals.group = n;
    return E_OK;
}

void signal_sources_end(struct process *p)
{
    timer_disarm(&p->signals.alarm);
    timer_disarm(&p->signals.cpu_timer);
    signal_join_group(p, NULL);
    signal_discard(p, NULL, UINT64_MAX);
}
