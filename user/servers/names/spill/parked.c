/* Requests that wait for a disk. They are served again, in the order of arrival, whenever a disk operation ends. */
#include "blocks.h"

#include <base/assert.h>
#include <os/capture.h>
#include <os/memory.h>
#include <os/ration.h>
#include <os/service.h>

#define SILENCE_MS 60000u /* of the server of /data, after which they fail */

struct parked {
    struct parked *next;
    struct request request;
};

static struct parked *table, *unused, *first, **last = &first;
static uint32_t table_end;
static err_t if_still_waiting; /* what park() gives a request that is served again; otherwise E_OK */
static uint64_t give_up_at;

static struct parked *take(void)
{
    const uint32_t limit = names.memories_max / 2; /* each keeps a handle */
    struct parked *p = unused;
    if (p)
        unused = p->next;
    else if (table_end < limit && (table || os_pages(limit * sizeof *table, (void **)&table) == E_OK))
        p = &table[table_end++];
    return p;
}

err_t park(struct request *r)
{
    if (if_still_waiting)
        return if_still_waiting;
    struct parked *p = take();
    if (!p)
        return E_NO_MEMORY;
    ASSERT(!TAG_HANDLES(r->in.tag));
    memcpy(&p->request, r, offsetof(struct request, bytes) + TAG_BYTES(r->in.tag));
    p->request.reply = request_keep(r);
    p->request.in.bytes = p->request.bytes;
    p->next = NULL;
    if (!first)
        names_alarm_by(give_up_at = os_deadline_ms(SILENCE_MS));
    *last = p;
    last = &p->next;
    return REPLY_LATER;
}

static void answer(struct parked **link, err_t err)
{
    struct parked *p = *link;
    (void)reply_send(p->request.reply, err, &p->request.answer);
    for (uint32_t i = 0; i < p->request.given_count; i++)
        os_handle_close(p->request.given[i]);
    *link = p->next;
    if (!*link)
        last = link;
    p->next = unused;
    unused = p;
}

static err_t serve_again(struct request *r)
{
    const struct service *service = r->server->services;
    while (service->number != (TAG_OP(r->in.tag) & 0xff00))
        service++;
    return reply_wanted(r->reply) ? service->dispatch(service->handlers, r) : E_INTERRUPTED;
}

static void serve_all_again(err_t if_waiting)
{
    const struct request *current = names.request;
    if (!first)
        return;
    give_up_at = os_deadline_ms(SILENCE_MS);
    if_still_waiting = if_waiting;
    for (struct parked **link = &first; *link;) {
        const err_t err = serve_again(&(*link)->request);
        if (err == REPLY_LATER)
            link = &(*link)->next;
        else
            answer(link, err);
    }
    if_still_waiting = E_OK;
    ration_serves(names.request = current);
}

void parked_retry(void)
{
    serve_all_again(REPLY_LATER);
}

void parked_forget(uint64_t badge)
{
    for (struct parked **link = &first; *link;) {
        if ((*link)->request.badge == badge)
            answer(link, E_BAD_HANDLE);
        else
            link = &(*link)->next;
    }
}

/* The requests fail through their handlers, which note the tasks' disk errors. */
void parked_alarm(void)
{
    if (first && os_deadline_ms(0) >= give_up_at)
        serve_all_again(E_IO);
    if (first)
        names_alarm_by(give_up_at);
}

err_t parked_waits(struct request *r, const struct scratch_waits_in *in, struct scratch_waits_out *out)
{
    for (const struct parked *p = first; p && !out->is_waiting; p = p->next)
        out->is_waiting = request_mark(&p->request).task == in->task;
    return E_OK;
}
