/* Reboot and power-off. Drivers that watch for it get notice, and the power goes when all are ready or the time is up.
 */
#include <abi/setup.h>
#include <base/try.h>
#include <kernel/debug.h>
#include <kernel/system.h>

#include "control_local.h"

static struct list watches = LIST_INIT(watches);
static uint64_t notice_ms = POWER_NOTICE_MS; /* the longest that a driver has asked for */
static struct {
    struct timer limit; /* armed once the notice is given */
    bool restart;
    uint32_t exit_code;
} ending;

static void time_is_up(struct timer *t)
{
    klog_warning("power: a driver did not shut down its device in time");
    arch_power(ending.restart, ending.exit_code);
}

void system_shut_down(bool restart, uint32_t exit_code)
{
    if (ending.limit.armed)
        return;
    if (list_empty(&watches))
        arch_power(restart, exit_code);
    ending.restart = restart;
    ending.exit_code = exit_code;
    timer_arm(&ending.limit, time_now_ns() + notice_ms * 1000000ull, time_is_up);
    list_for_each(node, &watches)
    {
        struct watch *w = container_of(node, struct watch, subject_node);
        notification_signal(w->notification, w->bits | (restart ? w->also : 0));
    }
}

err_t control_SYSTEM_POWER(struct control *c)
{
    static struct wait_queue never_woken = {LIST_INIT(never_woken.threads)};
    if (c->a > 1 || c->b >> 32)
        return E_RANGE;
    system_shut_down(c->a == 1, (uint32_t)c->b);
    return wait_queue_block(&never_woken, DEADLINE_NEVER);
}

err_t control_DEVICE_POWER_WATCH(struct control *c)
{
    if (c->d > POWER_NOTICE_MAX_MS)
        return E_RANGE;
    if (ending.limit.armed)
        return E_GONE;
    TRY(control_watch(c, &watches, false));
    container_of(watches.prev, struct watch, subject_node)->also = c->c;
    if (c->d > notice_ms)
        notice_ms = c->d;
    return E_OK;
}

err_t control_DEVICE_POWER_READY(struct control *c)
{
    struct notification *n;
    err_t err = handle_object(c->self, c->a, OBJECT_NOTIFICATION, RIGHT_SIGNAL, &n);
    if (err != E_OK)
        return err;
    list_for_each(node, &watches)
    {
        struct watch *w = container_of(node, struct watch, subject_node);
        if (w->notification != n)
            continue;
        watch_free(w);
        if (ending.limit.armed && list_empty(&watches))
            arch_power(ending.restart, ending.exit_code);
        return E_OK;
    }
    return E_NOT_FOUND;
}
