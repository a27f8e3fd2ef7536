/* The server's side of abi/socket_view.h. Withdrawing changes no socket, so lwIP's callbacks may do it.
 *
 * MPI libraries poll listeners, UDP sockets and silent connections in a loop, and those never get a ring. So a socket
 * gets a view after many non-blocking calls in about a second. The view ends with a ring, another process's view or a
 * nearly full heap. Edge-triggered and one-shot events still take a message. */
#include "socket.h"

#include <os/watch_view.h>

static_assert(sizeof(struct socket_view) <= PAGE_BYTES && POLL_INPUT_ENDED <= UINT8_MAX, "struct socket_view");

struct view {
    struct chain in_all, in_withdrawn;
    struct socket_view *page;
    struct os_memory memory;
    struct sock *sock; /* NULL: it shows a set */
    uint64_t badge;
    uint32_t sequence;
};

static struct chain all, withdrawn;

static void withdraw(struct view *v)
{
    if (v->in_withdrawn.next)
        return;
    __atomic_store_n(&v->page->state, 0, __ATOMIC_SEQ_CST);
    chain_join(&withdrawn, &v->in_withdrawn);
}

void views_withdraw(struct sock *s)
{
    if (s->view)
        withdraw(s->view);
    watch_views_withdraw(&s->watchers);
}

static struct view **place_of(struct sock *s, uint64_t badge)
{
    return s ? &s->view : watch_view_of(badge);
}

void view_close(struct view *v)
{
    if (!v)
        return;
    __atomic_store_n(&v->page->state, (union socket_view_state){.flags = SOCKET_VIEW_CLOSED}.word, __ATOMIC_SEQ_CST);
    *place_of(v->sock, v->badge) = NULL;
    chain_leave(&v->in_all);
    chain_leave(&v->in_withdrawn);
    os_memory_destroy(&v->memory);
    heap_free(v);
}

static void describe_socket(struct sock *s, union socket_view_state *state)
{
    state->ready = (uint8_t)waiting_readiness(s);
    if (!s->input && !s->error && !s->input_ended && (s->state == SOCKET_CONNECTED || s->type == SOCKET_DATAGRAM))
        state->flags |= SOCKET_VIEW_WHOLE;
}

void views_show(void)
{
    for (;;) {
        struct view *v = CHAIN_TAKE(&withdrawn, struct view, in_withdrawn);
        if (!v)
            break;
        union socket_view_state state = {.sequence = ++v->sequence, .flags = SOCKET_VIEW_VALID};
        if (v->sock)
            describe_socket(v->sock, &state);
        if (v->sock || watch_view_fill(v->badge, v->page->queue, &state.count))
            __atomic_store_n(&v->page->state, state.word, __ATOMIC_RELEASE);
    }
}

bool views_yield(void)
{
    bool any = false;
    for (; heap_is_low(); any = true) {
        struct view *v = CHAIN_TAKE(&all, struct view, in_all);
        if (!v)
            break;
        view_close(v);
    }
    return any;
}

/* Other senders fill the peer of a Unix datagram socket unnoticed, and rings change unnoticed too. */
static bool may_have_view(const struct sock *s, uint64_t badge)
{
    if (!s)
        return (badge & WATCH_SET_BADGE) != 0;
    return (s->family != SOCKET_UNIX || s->type != SOCKET_DATAGRAM) && !s->rings[INPUT] && !s->rings[OUTPUT];
}

err_t view_open(struct request *r, const struct socket_view_open_in *in, struct socket_view_open_out *out)
{
    struct sock *s = sock_polled(r);
    if (!request_may_share(r) || !may_have_view(s, r->badge))
        return E_NOT_SUPPORTED;
    struct view *v = heap_allocate_zeroed(1, sizeof *v), **place = place_of(s, r->badge);
    if (!v || !shared_memory_create(SHARED_VIEW, PAGE_BYTES, &v->memory)) {
        heap_free(v);
        return E_NO_MEMORY;
    }
    view_close(*place);
    *place = v;
    v->sock = s;
    v->page = v->memory.at;
    v->page->badge = v->badge = r->badge;
    chain_join(&all, &v->in_all);
    withdraw(v);
    out->memory_give = true;
    return shared_pages_give(&v->memory, &out->memory);
}

void views_start(void)
{
    static const struct watch_view_ops ops = {withdraw, view_close};
    watch_views_start(&ops);
}
