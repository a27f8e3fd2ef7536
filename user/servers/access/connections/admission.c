#include "admission.h"

#include <base/assert.h>
#include <os/log.h>
#include <os/shares.h>
#include <shoal/deadline.h>
#include <stdlib.h>

struct ticket {
    struct admission *admission;
    struct visitor *visitor;
    handle_t socket;
    void (*serve)(handle_t socket, struct ticket *ticket);
    struct ticket *next; /* while it is assigned */
    uint32_t user;
};

/* A new address takes the place of the idle one that has been quiet for longest. There are never more connections than
 * places, so a caller that is below the limit finds one. */
static struct visitor *find_visitor(struct admission *a, uint32_t address)
{
    struct visitor *idle = NULL;
    for (struct visitor *v = a->visitors; v < a->visitors + CONNECTIONS_MAX; v++) {
        if (v->address == address && v->arrivals.per_second)
            return v;
        if (!v->open && (!idle || v->arrivals.paid_until_ns < idle->arrivals.paid_until_ns))
            idle = v;
    }
    ASSERT(idle);
    *idle = (struct visitor){.address = address, .arrivals = a->per_address};
    return idle;
}

static struct visitor *enter(struct admission *a, uint32_t peer)
{
    const uint32_t limit = connection_limit(a->bytes_each);
    const uint64_t now = shoal_now_ns();
    char address[ADDRESS_TEXT_BYTES];
    pthread_mutex_lock(&a->lock);
    struct visitor *v = a->open < limit ? find_visitor(a, peer) : NULL;
    const uint32_t limit_per_address = limit - limit / 8;
    const bool is_proxy = a->is_proxy && a->is_proxy(peer);
    const bool greedy = v && !is_proxy && (v->open >= limit_per_address || !rate_admit(&v->arrivals, now));
    const bool admitted = v && !greedy && rate_admit(&a->arrivals, now);
    if (admitted) {
        a->open++;
        v->open++;
    } else if (rate_admit(&a->log_lines, now)) {
        os_log_warning("%s: refused %s: too many connections%s", a->server, address_text(peer, address),
                       greedy ? " from that address" : "");
    }
    pthread_mutex_unlock(&a->lock);
    return admitted ? v : NULL;
}

static void leave(struct admission *a, struct visitor *v)
{
    pthread_mutex_lock(&a->lock);
    ASSERT(v->open > 0 && v->open <= a->open);
    a->open--;
    v->open--;
    pthread_mutex_unlock(&a->lock);
}

bool admission_assign(struct ticket *ticket, uint32_t user)
{
    struct admission *a = ticket->admission;
    struct share_use use = {.capacity = connection_limit(a->bytes_each)};
    pthread_mutex_lock(&a->lock);
    for (const struct ticket *other = a->assigned; other; other = other->next) {
        ASSERT(other != ticket);
        use.used++;
        if (other->user == user)
            use.held++;
    }
    const bool is_granted = os_share_grants(user, use, 1, a->resource);
    if (is_granted) {
        ticket->user = user;
        ticket->next = a->assigned;
        a->assigned = ticket;
    }
    pthread_mutex_unlock(&a->lock);
    return is_granted;
}

void admission_unassign(struct ticket *ticket)
{
    struct admission *a = ticket->admission;
    pthread_mutex_lock(&a->lock);
    struct ticket **link = &a->assigned;
    while (*link && *link != ticket)
        link = &(*link)->next;
    if (*link)
        *link = ticket->next;
    pthread_mutex_unlock(&a->lock);
}

static void *run(void *context)
{
    struct ticket *ticket = context;
    ticket->serve(ticket->socket, ticket);
    admission_unassign(ticket);
    leave(ticket->admission, ticket->visitor);
    free(ticket);
    return NULL;
}

bool admission_serve(struct admission *a, handle_t socket, uint32_t peer,
                     void (*serve)(handle_t socket, struct ticket *ticket))
{
    struct visitor *v = enter(a, peer);
    if (!v)
        return false;
    struct ticket *ticket = malloc(sizeof *ticket);
    if (ticket)
        *ticket = (struct ticket){.admission = a, .visitor = v, .socket = socket, .serve = serve};
    if (ticket && connection_start_thread(run, ticket))
        return true;
    free(ticket);
    leave(a, v);
    return false;
}

bool admission_is_idle(struct admission *a)
{
    pthread_mutex_lock(&a->lock);
    const bool idle = a->open == 0;
    pthread_mutex_unlock(&a->lock);
    return idle;
}
