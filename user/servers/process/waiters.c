/* Who waits: kept Replies of control.wait and process.wait, and Notifications of control.watch. */
#include "process.h"

#include <os/syscall.h>

#define WAITERS_MAX 8192u

enum waiter_kind { WAITS_FOR_END, WAITS_FOR_OUTCOME, WATCHES_END, WAITS_AS_PARENT };

struct waiter {
    handle_t handle; /* the Reply or Notification */
    enum waiter_kind kind;
    const struct child *child; /* WAITS_AS_PARENT: the parent */
    uint64_t bits;
    struct process_wait_in wanted;
    bool with_usage;
};

static struct waiter waiters[WAITERS_MAX];
static uint32_t count;

static err_t keep_reply(struct request *r, struct waiter waiter)
{
    if (count == WAITERS_MAX)
        return E_FULL;
    waiter.handle = request_keep(r);
    waiters[count++] = waiter;
    return REPLY_LATER;
}

err_t waiter_add(struct child *c, struct request *r, bool with_usage)
{
    return keep_reply(r, (struct waiter){.kind = with_usage ? WAITS_FOR_OUTCOME : WAITS_FOR_END, .child = c});
}

err_t parent_waiter_add(struct child *parent, struct request *r, const struct process_wait_in *in, bool with_usage)
{
    return keep_reply(
        r, (struct waiter){.kind = WAITS_AS_PARENT, .child = parent, .wanted = *in, .with_usage = with_usage});
}

err_t watch_add(struct child *c, handle_t notification, uint64_t bits)
{
    if (count == WAITERS_MAX)
        return E_FULL;
    waiters[count++] = (struct waiter){.handle = notification, .kind = WATCHES_END, .child = c, .bits = bits};
    return E_OK;
}

bool child_is_watched(const struct child *c)
{
    for (uint32_t i = 0; i < count; i++)
        if (waiters[i].child == c && waiters[i].kind == WATCHES_END)
            return true;
    return false;
}

void waiters_tell(struct child *c)
{
    struct control_wait_out out = {c->cause, c->code, c->detail};
    for (uint32_t i = count; i-- > 0;) {
        struct waiter *w = &waiters[i];
        if (w->child != c)
            continue;
        if (w->kind == WATCHES_END)
            os_signal(w->handle, w->bits);
        if (w->kind == WAITS_FOR_END) {
            control_wait_reply(w->handle, E_OK, &out);
            c->keep = false;
        } else if (w->kind == WAITS_FOR_OUTCOME) {
            control_outcome_reply(
                w->handle, E_OK, &(struct control_outcome_out){c->cause, c->code, c->detail, c->peak_bytes, c->cpu_ns});
            c->keep = false;
        } else {
            os_handle_close(w->handle);
        }
        *w = waiters[--count];
    }
}

void parent_waiters_retry(struct child *parent)
{
    for (uint32_t i = count; i-- > 0;) {
        struct waiter *w = &waiters[i];
        if (w->child == parent && w->kind == WAITS_AS_PARENT && reply_wanted(w->handle) &&
            family_answer(parent, &w->wanted, w->with_usage, w->handle))
            *w = waiters[--count];
    }
}

void waiters_drop_cancelled(void)
{
    for (uint32_t i = count; i-- > 0;) {
        if (waiters[i].kind == WATCHES_END || reply_wanted(waiters[i].handle))
            continue;
        os_handle_close(waiters[i].handle);
        waiters[i] = waiters[--count];
    }
}
