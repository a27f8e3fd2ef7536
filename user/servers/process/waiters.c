/* Who waits: kept Replies of control.wait and process.wait, and Notifications of control.watch. */
#include "process.h"

#include <os/syscall.h>

#define WAITERS_MAX 8192u

enum waiter_kind { WAITS_FOR_END, WATCHES_END, WAITS_AS_PARENT };

struct waiter {
    handle_t handle; /* the Reply or Notification */
    enum waiter_kind kind;
    const struct child *child; /* WAITS_AS_PARENT: the parent */
    uint64_t bits;
    struct process_wait_in wanted;
    bool with_usage;
    uint8_t question; /* WAITS_FOR_END: enum end_question */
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

err_t waiter_add(struct child *c, struct request *r, enum end_question question)
{
    return keep_reply(r, (struct waiter){.kind = WAITS_FOR_END, .child = c, .question = (uint8_t)question});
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

struct control_conclusion_out child_conclusion(const struct child *c)
{
    return (struct control_conclusion_out){
        c->cause,        c->code,
        c->detail,       c->peak_bytes,
        c->cpu_ns,       child_share(c),
        c->memory_kills, .is_final = !c->budget}; /* the Budget stays until the last descendant has ended */
}

static void tell_end(const struct waiter *w)
{
    const struct control_conclusion_out end = child_conclusion(w->child);
    if (w->question == ASKS_END)
        control_wait_reply(w->handle, E_OK, &(struct control_wait_out){end.cause, end.code, end.detail});
    else if (w->question == ASKS_OUTCOME)
        control_outcome_reply(
            w->handle, E_OK,
            &(struct control_outcome_out){end.cause, end.code, end.detail, end.peak_bytes, end.cpu_ns});
    else
        control_conclusion_reply(w->handle, E_OK, &end);
}

void waiters_tell(struct child *c)
{
    for (uint32_t i = count; i-- > 0;) {
        struct waiter *w = &waiters[i];
        if (w->child != c)
            continue;
        if (w->kind == WATCHES_END)
            os_signal(w->handle, w->bits);
        if (w->kind == WAITS_FOR_END) {
            tell_end(w);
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
