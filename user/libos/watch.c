/* Subscriptions to the readiness of open files.
 *
 * A watch ties an open file to a subscriber, which is one of two things:
 *   - A listener: a Notification from file.poll. Its watch is signalled once and ends. Nobody says when a poll has
 * timed out, so listeners are evicted under pressure. They are signalled then, and one that still waits asks again.
 *   - A set: this server's part of an epoll instance. It lasts while it has handles, and its watches while their files
 *     are open. A watch that fires joins the set's queue. file.collect tests the queued ones again and reports them, so
 *     its cost does not depend on how many files are watched.
 * A reported watch stays queued until the next collect, which drops it if it is edge-triggered or no longer ready.
 * A watch that its program has claimed (abi/pipe_ring.h) is not queued and does not fire.
 * Exclusive watches fire in the order of their subscription, until one has woken a thread that collects from its set.
 */
#include <abi/saved_watch.h>
#include <abi/socket.h>
#include <abi/watch_flags.h>
#include <base/assert.h>
#include <base/try.h>
#include <idl/capture.h>
#include <idl/socket_view.h>
#include <os/capture.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/watch.h>
#include <os/watch_view.h>

#define ALWAYS_REPORTED (POLL_HANGUP | SOCKET_POLL_ERROR)
#define BUCKETS         256u
#define LISTENERS_MAX   2048u /* each takes a handle */
#define BUDGET_SHARE    32u   /* the table may take this fraction of the server's memory */
#define NODES_MAX       (1u << 20)
#define NODES_ASSURED   2048u /* these may come out of the node's reserve */

struct subscriber {
    struct subscriber *next; /* in its bucket */
    uint64_t name;           /* the Notification's serial, or the set's token */
    struct watch *watches;
    handle_t notification; /* HANDLE_NONE: a set */
    uint32_t handles;
    uint64_t server; /* what file.watch answers for a set; a restored one keeps that of its first server */
    struct watch *queue, **queue_end;
    struct watch_source waiters; /* for the queue */
    struct view *view;
    bool forbids_claims;
};

/* A place in a list that can be left in constant time. */
struct membership {
    struct watch *next, **link; /* link NULL: not in it */
};
enum { OF_SOURCE, OF_SUBSCRIBER, OF_QUEUE, LISTS };

struct watch {
    struct membership in[LISTS];
    struct subscriber *subscriber;
    uint64_t badge;
    uint64_t data; /* for a listener, the bits to signal */
    uint32_t key, events;
    uint32_t was_ready;
    bool reported; /* and it has not fired since */
    bool spent;    /* WATCH_ONCE */
    bool claimed;
};

union node {
    union node *next_free;
    struct watch watch;
    struct subscriber subscriber;
};

static struct {
    const struct watch_ops *ops;
    const struct watch_view_ops *view_ops;
    uint64_t identity;
    union node *nodes, *free;
    uint32_t limit, touched, lasting, listeners;
    struct subscriber *buckets[2][BUCKETS]; /* of listeners, of sets */
} table;

/* ---- lists and nodes ---- */

static void join(struct watch **link, struct watch *w, int list)
{
    w->in[list] = (struct membership){*link, link};
    if (*link)
        (*link)->in[list].link = &w->in[list].next;
    *link = w;
}

static void leave(struct watch *w, int list)
{
    struct membership *m = &w->in[list];
    *m->link = m->next;
    if (m->next)
        m->next->in[list].link = m->link;
    m->link = NULL;
}

static void withdraw_view(const struct subscriber *s)
{
    if (s->view)
        table.view_ops->withdraw(s->view);
}

static void close_view(const struct subscriber *s)
{
    if (s->view)
        table.view_ops->close(s->view);
}

static void enqueue(struct watch *w)
{
    withdraw_view(w->subscriber);
    if (w->in[OF_QUEUE].link)
        return;
    join(w->subscriber->queue_end, w, OF_QUEUE);
    w->subscriber->queue_end = &w->in[OF_QUEUE].next;
}

static void dequeue(struct watch *w)
{
    if (!w->in[OF_QUEUE].link)
        return;
    withdraw_view(w->subscriber);
    if (!w->in[OF_QUEUE].next)
        w->subscriber->queue_end = w->in[OF_QUEUE].link;
    leave(w, OF_QUEUE);
}

static void node_free(void *at)
{
    union node *node = at;
    node->next_free = table.free;
    table.free = node;
}

static bool add_node(void)
{
    uint64_t last_page = ((uint64_t)&table.nodes[table.touched + 1] - 1) & ~(PAGE_BYTES - 1);
    if (table.touched == table.limit ||
        (table.touched >= NODES_ASSURED && os_pages_commit((void *)last_page, PAGE_BYTES) != E_OK))
        return false;
    node_free(&table.nodes[table.touched++]);
    return true;
}

/* After make_room. */
static union node *node_take(void)
{
    union node *node = table.free;
    table.free = node->next_free;
    __builtin_memset(node, 0, sizeof *node);
    return node;
}

/* Where the subscriber is linked, or would be. */
static struct subscriber **find(bool is_set, uint64_t name)
{
    struct subscriber **link = &table.buckets[is_set][name % BUCKETS];
    while (*link && (*link)->name != name)
        link = &(*link)->next;
    return link;
}

static void subscriber_free(struct subscriber *s)
{
    *find(!s->notification, s->name) = s->next;
    if (s->notification) {
        os_handle_close(s->notification);
        table.listeners--;
    } else {
        table.lasting--;
    }
    node_free(s);
}

static struct watch *watch_new(struct watch **in_source, struct subscriber *s, uint64_t badge)
{
    struct watch *w = &node_take()->watch;
    w->subscriber = s;
    w->badge = badge;
    join(in_source, w, OF_SOURCE);
    join(&s->watches, w, OF_SUBSCRIBER);
    if (!s->notification)
        table.lasting++;
    return w;
}

/* A listener is signalled, and ends with its last watch. Returns whether a thread has woken. */
static bool watch_end(struct watch *w)
{
    struct subscriber *s = w->subscriber;
    const bool has_woken = s->notification && watch_signal(s->notification, w->data);
    if (!s->notification)
        table.lasting--;
    dequeue(w);
    leave(w, OF_SOURCE);
    leave(w, OF_SUBSCRIBER);
    node_free(w);
    if (s->notification && !s->watches)
        subscriber_free(s);
    return has_woken;
}

static void evict_listener(void)
{
    static uint32_t next;
    struct subscriber *s;
    for (;;) {
        s = table.buckets[false][next++ % BUCKETS];
        if (s)
            break;
    }
    while (s->watches->in[OF_SUBSCRIBER].next)
        watch_end(s->watches);
    watch_end(s->watches);
}

/* For a subscriber and a watch. Sets leave a quarter of the table to listeners. */
static bool make_room(bool lasting)
{
    if (lasting && table.lasting >= table.limit / 4 * 3)
        return false;
    while (!table.free || !table.free->next_free) {
        if (add_node())
            continue;
        if (!table.listeners)
            return false;
        evict_listener();
    }
    return true;
}

/* ---- sources ---- */

/* Returns whether it has woken a thread that will collect. A caller that forbids claims has left its thread's own
 * Notification, on which it may wait for something else by now. */
static bool fire(struct watch *w)
{
    bool is_taken = false;
    ASSERT(!w->claimed);
    w->reported = false;
    enqueue(w);
    for (struct watch *waiter = w->subscriber->waiters.first; waiter; waiter = w->subscriber->waiters.first) {
        const bool collects = !(waiter->data & PIPE_RING_NO_CLAIMS);
        is_taken |= watch_end(waiter) && collects;
    }
    return is_taken;
}

void watch_changed(struct watch_source *source, uint32_t fresh)
{
    uint32_t taken = 0; /* by exclusive watches */
    for (struct watch *w = source->first, *next; w; w = next) {
        next = w->in[OF_SOURCE].next;
        if (w->claimed)
            continue;
        uint32_t ready = table.ops->ready(w->badge), wanted = ready & (w->events | ALWAYS_REPORTED);
        const bool is_exclusive =
            w->events & WATCH_EXCLUSIVE && !(fresh & WATCH_SEVERAL) && !(ready & (ALWAYS_REPORTED | POLL_INPUT_ENDED));
        uint32_t edges = (fresh | ~w->was_ready) & ~(is_exclusive ? taken : 0);
        w->was_ready = ready;
        if (w->subscriber->notification && wanted)
            watch_end(w);
        else if ((wanted & edges) && !w->spent && fire(w) && is_exclusive)
            taken |= wanted;
    }
}

void watch_forget(struct watch_source *source, uint64_t badge)
{
    for (struct watch *w = source->first, *next; w; w = next) {
        next = w->in[OF_SOURCE].next;
        if (w->badge == badge)
            watch_end(w);
    }
}

void watch_forget_all(struct watch_source *source)
{
    while (source->first)
        watch_end(source->first);
}

static struct watch *watch_of(const struct watch_source *source, const struct subscriber *s, uint64_t badge,
                              uint32_t key)
{
    struct watch *w = source->first;
    while (w && (w->subscriber != s || w->badge != badge || w->key != key))
        w = w->in[OF_SOURCE].next;
    return w;
}

err_t watch_poll(struct watch_source *source, struct request *r, const struct file_poll_in *in)
{
    struct handle_info info;
    if (!in->notification)
        return E_OK;
    TRY(os_handle_info(in->notification, &info));
    if (info.type != OBJECT_NOTIFICATION)
        return E_WRONG_TYPE;
    if (table.listeners == LISTENERS_MAX && !*find(false, info.serial))
        evict_listener();
    if (!make_room(false))
        return E_FULL;
    struct subscriber **link = find(false, info.serial);
    if (!*link) {
        *link = &node_take()->subscriber;
        **link = (struct subscriber){.name = info.serial, .notification = request_take(r, in->notification)};
        table.listeners++;
    }
    struct watch *w = watch_of(source, *link, r->badge, 0);
    if (!w)
        w = watch_new(&source->first, *link, r->badge);
    w->events |= in->events;
    w->data |= in->bits;
    return E_OK;
}

/* ---- rings ---- */

static uint32_t directions_of(const struct watch *w)
{
    return pipe_ring_directions(w->events) & (table.ops->directions ? table.ops->directions(w->badge) : UINT32_MAX);
}

bool watch_is_wanted(const struct watch_source *source, uint32_t direction)
{
    for (const struct watch *w = source->first; w; w = w->in[OF_SOURCE].next)
        if (!w->claimed && !w->spent && (w->events & directions_of(w) & direction))
            return true;
    return false;
}

bool watch_claim(struct watch_source *source, uint64_t badge, uint64_t token, uint32_t directions,
                 struct watch_event *subscription)
{
    const struct subscriber *set = *find(true, token);
    struct watch *w = set && !set->forbids_claims ? watch_of(source, set, badge, subscription->key) : NULL;
    if (!w || w->claimed || (w->events & (WATCH_ONCE | WATCH_EXCLUSIVE)) || directions_of(w) != directions)
        return false;
    dequeue(w);
    w->claimed = true;
    w->was_ready = 0; /* nobody keeps it up to date during the claim */
    subscription->events = w->events;
    subscription->data = w->data;
    return true;
}

void watch_take_back(struct watch_source *source, uint32_t direction,
                     void (*claim_ended)(uint64_t badge, uint32_t events))
{
    for (struct watch *w = source->first, *next; w; w = next) {
        next = w->in[OF_SOURCE].next;
        if (!(pipe_ring_directions(w->events) & direction))
            continue;
        if (w->claimed)
            claim_ended(w->badge, w->events);
        w->claimed = false;
        if (w->subscriber->notification)
            watch_end(w);
        else if (!w->spent)
            fire(w);
    }
}

static void end_claim(const struct watch *w)
{
    if (w->claimed)
        table.ops->recall(w->badge);
    ASSERT(!w->claimed);
}

static void forbid_claims(struct subscriber *set)
{
    set->forbids_claims = true;
    for (const struct watch *w = set->watches; w; w = w->in[OF_SUBSCRIBER].next)
        end_claim(w);
}

/* ---- sets ---- */

static struct subscriber *set_of(uint64_t badge)
{
    return &table.nodes[badge & ~WATCH_SET_BADGE].subscriber;
}

static err_t open_set(struct request *r, uint64_t token, struct file_watch_out *out)
{
    struct subscriber **link = find(true, token);
    if (!*link) {
        if (!make_room(true))
            return E_FULL;
        *link = &node_take()->subscriber;
        **link = (struct subscriber){.name = token, .server = table.identity, .queue_end = &(*link)->queue};
        table.lasting++;
    }
    uint64_t badge = WATCH_SET_BADGE | (uint64_t)((union node *)*link - table.nodes);
    err_t err = os_handle_mint(r->server->endpoint, badge, RIGHT_CALL | RIGHT_TRANSFER | RIGHT_INFO, &out->set);
    out->set_give = true;
    if (!err)
        (*link)->handles++;
    if (!(*link)->handles)
        subscriber_free(*link);
    return err;
}

static struct watch **place_for(struct watch_source *source, uint32_t events)
{
    struct watch **link = &source->first;
    while (*link && events & WATCH_EXCLUSIVE)
        link = &(*link)->in[OF_SOURCE].next;
    return link;
}

err_t watch_serve(struct watch_source *source, struct request *r, const struct file_watch_in *in,
                  struct file_watch_out *out)
{
    struct subscriber *set = *find(true, in->token);
    out->server = set ? set->server : table.identity;
    if (in->action == WATCH_OPEN_SET)
        return open_set(r, in->token, out);
    if (in->action < WATCH_ADD || in->action > WATCH_CHANGE)
        return E_INVALID;
    struct watch *w = set ? watch_of(source, set, r->badge, in->key) : NULL;
    if (in->action == WATCH_ADD && set ? w != NULL : !w)
        return w ? E_EXISTS : E_NO_ENTRY;
    if (w)
        end_claim(w);
    if (in->action == WATCH_REMOVE) {
        watch_end(w);
        return E_OK;
    }
    if (!w && !make_room(true))
        return E_FULL;
    if (!w)
        w = watch_new(place_for(source, in->events), set, r->badge);
    withdraw_view(set);
    w->key = in->key;
    w->events = in->events;
    w->data = in->data;
    w->spent = false;
    w->was_ready = table.ops->ready(w->badge);
    if (w->was_ready & (w->events | ALWAYS_REPORTED))
        fire(w);
    return E_OK;
}

static bool is_over(const struct watch *w)
{
    return w->spent || (w->reported && (w->events & WATCH_EDGE));
}

/* The events that a queued watch has now. Without any it leaves the queue. */
static uint32_t test_again(struct watch *w)
{
    uint32_t ready = table.ops->ready(w->badge);
    if (!(ready & POLL_READABLE) && table.ops->starved)
        table.ops->starved(w->badge);
    w->was_ready &= ready; /* a rise that watch_changed has not seen yet remains an edge */
    ready &= is_over(w) ? 0 : w->events | ALWAYS_REPORTED;
    if (!ready)
        dequeue(w);
    return ready;
}

/* Reported watches go to the back, so that none starves when more are ready than the caller takes. */
static uint32_t take_events(struct subscriber *set, struct watch_event *events, uint32_t most, bool *more_out)
{
    uint32_t count = 0;
    for (struct watch *first_reported = NULL;;) {
        struct watch *w = set->queue;
        if (!w || w == first_reported)
            break;
        uint32_t ready = test_again(w);
        if (!ready)
            continue;
        *more_out = count == most;
        if (*more_out)
            break;
        events[count++] = (struct watch_event){.data = w->data, .key = w->key, .events = ready};
        w->reported = true;
        w->spent = w->events & WATCH_ONCE;
        if (!first_reported)
            first_reported = w;
        dequeue(w);
        enqueue(w);
    }
    return count;
}

static err_t set_collect(struct request *r, const struct file_collect_in *in, struct file_collect_out *out)
{
    static struct watch_event events[WATCH_EVENTS_MAX];
    struct subscriber *set = set_of(r->badge);
    if (in->bits & PIPE_RING_NO_CLAIMS && !set->forbids_claims)
        forbid_claims(set);
    uint32_t count = take_events(set, events, in->most < WATCH_EVENTS_MAX ? in->most : WATCH_EVENTS_MAX, &out->more);
    const struct file_poll_in poll = {.bits = in->bits, .notification = in->notification};
    err_t err = E_OK;
    if (!count && !out->more)
        err = watch_poll(&set->waiters, r, &poll);
    out->events = (const void *)events;
    out->events_length = count * (uint32_t)sizeof *events;
    file_collect_reply(request_keep(r), err, out); /* at once: the server's `after` may use the IPC buffer */
    return REPLY_LATER;
}

static err_t set_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    if (in->action != WATCH_REMOVE)
        return E_INVALID;
    for (struct watch *w = set_of(r->badge)->watches, *next; w; w = next) {
        next = w->in[OF_SUBSCRIBER].next;
        if (w->key == in->key)
            watch_end(w);
    }
    return E_OK;
}

/* ---- views ---- */

void watch_views_start(const struct watch_view_ops *ops)
{
    table.view_ops = ops;
}

struct view **watch_view_of(uint64_t set_badge)
{
    return &set_of(set_badge)->view;
}

void watch_views_withdraw(const struct watch_source *source)
{
    for (const struct watch *w = source->first; w; w = w->in[OF_SOURCE].next)
        withdraw_view(w->subscriber);
}

/* Reporting an edge or a single shot changes the watch, so that takes a message. */
bool watch_view_fill(uint64_t set_badge, struct socket_view_watch *queue_out, uint16_t *count_out)
{
    const struct watch *w = set_of(set_badge)->queue;
    *count_out = 0;
    for (uint32_t n = 0; w && n < SOCKET_VIEW_WATCHES; n++, w = w->in[OF_QUEUE].next) {
        if (is_over(w))
            continue;
        if (w->events & (WATCH_EDGE | WATCH_ONCE))
            return false;
        queue_out[(*count_out)++] = (struct socket_view_watch){w->badge, w->data, w->key, w->events | ALWAYS_REPORTED};
    }
    return !w;
}

/* ---- checkpoints. Like set_collect, these answer at once. ---- */

static err_t set_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    struct saved_watch rows[32];
    uint32_t count = 0;
    if (!(r->badge & WATCH_SET_BADGE) || !capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    const struct subscriber *set = set_of(r->badge);
    const struct saved_set saved = {set->name, set->server};
    close_view(set);
    if (in->what == SAVED_SET && table.ops->recall) /* the queue is to have the edges that only rings know of */
        for (const struct watch *w = set->watches; w; w = w->in[OF_SUBSCRIBER].next)
            table.ops->recall(w->badge);
    for (const struct watch *w = set->watches; w && count < sizeof rows / sizeof *rows; w = w->in[OF_SUBSCRIBER].next)
        if (out->next++ >= in->index)
            rows[count++] = (struct saved_watch){w->badge,  w->data,  w->key,
                                                 w->events, w->spent, w->in[OF_QUEUE].link && !w->reported};
    out->refusal = "";
    out->record = in->what == SAVED_SET ? (const void *)&saved : (const void *)rows;
    out->record_length = in->what == SAVED_SET ? sizeof saved : count * (uint32_t)sizeof *rows;
    capture_save_reply(request_keep(r), E_OK, out);
    return REPLY_LATER;
}

static err_t load_set(struct request *r, const struct saved_set *saved, struct capture_load_out *out)
{
    struct file_watch_out opened = {0};
    if (*find(true, saved->token))
        return E_EXISTS;
    TRY(open_set(r, saved->token, &opened));
    (*find(true, saved->token))->server = saved->server;
    *out = (struct capture_load_out){.made = opened.set, .made_give = true};
    return E_OK;
}

/* The newest watch of a set is its first. */
static err_t load_watch(struct watch *w, const struct saved_watch *saved)
{
    if (!w || w->key != saved->key)
        return E_BAD_MESSAGE;
    w->spent = saved->spent;
    w->reported = !saved->queued;
    return E_OK;
}

static err_t set_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (in->what == SAVED_SET && in->record_length == sizeof(struct saved_set))
        return load_set(r, in->record, out);
    if (in->what == SAVED_WATCHES && in->record_length == sizeof(struct saved_watch) && r->badge & WATCH_SET_BADGE)
        return load_watch(set_of(r->badge)->watches, in->record);
    while (in->what == SAVED_LISTENER) {
        struct subscriber *s = *find(false, in->subject);
        if (!s)
            break;
        watch_end(s->watches);
    }
    return in->what == SAVED_LISTENER ? E_OK : E_BAD_MESSAGE;
}

static bool set_call(struct request *r, err_t *err_out)
{
    static const struct file_server handlers = {.watch = set_watch, .collect = set_collect};
    static const struct capture_server capture_handlers = {.save = set_save, .load = set_load};
    if ((TAG_OP(r->in.tag) & 0xff00) == CAPTURE_SERVICE && r->in.words[0] <= SAVED_LISTENER) {
        *err_out = capture_dispatch(&capture_handlers, r);
        return true;
    }
    if (table.view_ops && (TAG_OP(r->in.tag) & 0xff00) == SOCKET_VIEW_SERVICE)
        return false;
    if (r->badge & WATCH_SET_BADGE)
        *err_out = (TAG_OP(r->in.tag) & 0xff00) == FILE_SERVICE ? file_dispatch(&handlers, r) : E_BAD_SYSCALL;
    return r->badge & WATCH_SET_BADGE;
}

static bool set_closed(uint64_t badge)
{
    struct subscriber *set = badge & WATCH_SET_BADGE ? set_of(badge) : NULL;
    if (!set || --set->handles)
        return set != NULL;
    while (set->watches)
        watch_end(set->watches);
    watch_forget_all(&set->waiters);
    close_view(set);
    subscriber_free(set);
    return true;
}

err_t watches_start(struct server *server, const struct watch_ops *ops)
{
    static const struct server_filter filter = {set_call, set_closed};
    struct budget_info budget;
    err_t err = os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err;
    if (err)
        return err;
    uint64_t limit = budget.limit_bytes / BUDGET_SHARE / sizeof(union node);
    table.limit = limit < NODES_MAX ? (uint32_t)limit : NODES_MAX;
    table.ops = ops;
    table.identity = os_clock(CLOCK_ID_REALTIME_NS) ^ os_clock(CLOCK_ID_MONOTONIC_NS) << 32;
    server->filter = &filter;
    return os_pages(table.limit * sizeof(union node), (void **)&table.nodes);
}
