/* Collects the offers for a file, decides when to commit them, and answers them. joint.h has the rules.
 *
 * The combiner waits for offers as a node waits for syncs (files/gathering.h). Locks, mapped files and the writes of
 * a single task with a journal make no offers, and queue instead. */
#include "files/accounts/usage.h"
#include "files/joint/joint.h"
#include "quorum/garbage.h"
#include "quorum/lease.h"

#define COMBINERS_MAX     64u /* on a server; each is a task */
#define IDLE_TIME         NS_PER_S
#define MEMORY_SHARE      8u /* of the server's memory, for offers */
#define OFFERED_BYTES_MIN (4u << 20)

struct combiner {
    struct combiner *next;
    uint64_t id;
    struct inode inode;   /* the newest that it knows; its value is NULL at first */
    struct offer *offers; /* in the order of their arrival, without those of the commit in flight */
    struct gathering gathering;
    struct queue_places places;
    bool has_urgent_offer; /* one has come since the last commit, and may come again */
    struct event changed;
};

/* ---- answering ---- */

static size_t cost_of(const struct offer *offer)
{
    return offer->bytes + offer->head.buffered_bytes;
}

static struct buffer *encode_verdict(const struct combiner *c, bool has_value)
{
    struct offer_verdict verdict = {.gathering = c->gathering};
    const struct value *value = c->inode.value;
    if (!has_value || !value || sizeof verdict + value->encoded.bytes > BODY_BYTES_MAX)
        return buffer_join(SLICE_OF(verdict), NO_BYTES);
    verdict.ballot = value->ballot;
    return buffer_join(SLICE_OF(verdict), value->encoded);
}

/* Takes the offer, which is in no list. If parts are missing, the next one finds no offer and gets E_CONFLICT. */
static void end_offer(struct fs *fs, const struct combiner *c, struct offer *offer, err_t verdict)
{
    ASSERT(!offer->next);
    ASSERT(verdict != E_OK || (offer->request && offer->head.base_version < c->inode.value->history.version));
    if (verdict == E_OK)
        offer->request->header.object = offer->appended_at | OFFER_PLACED;
    if (offer->request)
        rpc_reply(fs, offer->request, verdict, encode_verdict(c, verdict == E_OK || verdict == E_CONFLICT));
    if (offer->encoded.bytes) {
        ASSERT(cost_of(offer) <= fs->joint->offered_bytes);
        fs->joint->offered_bytes -= cost_of(offer);
    }
    array_free(&offer->encoded);
    release(offer);
}

static struct offer *take_offer(struct offer **link)
{
    struct offer *offer = *link;
    *link = offer->next;
    offer->next = NULL;
    return offer;
}

static uint32_t count_offers(const struct offer *offer)
{
    uint32_t count = 0;
    for (; offer; offer = offer->next)
        count++;
    return count;
}

/* The offering servers remember it, since the combiner ends when it is idle and may move to another server. */
static struct gathering gathering_of(const struct offer *offer)
{
    struct gathering gathering = {0};
    for (; offer; offer = offer->next)
        gathering = gathering_union(gathering, offer->head.gathering);
    return gathering;
}

/* ---- one commit ---- */

static uint64_t version_of(const struct combiner *c)
{
    return c->inode.value ? c->inode.value->history.version : 0;
}

/* Blocks. */
static err_t read_inode(struct fs *fs, struct combiner *c)
{
    struct inode inode;
    TRY(inode_read(fs, c->id, &inode));
    value_drop(c->inode.value);
    c->inode = inode;
    return E_OK;
}

/* Blocks. Afterwards the inode is as new as the cached one, and as the base of the offers that had arrived. */
static err_t update_inode(struct fs *fs, struct combiner *c)
{
    struct inode inode;
    uint64_t newest_base = 0;
    struct value *cached = register_cached(fs, c->id);
    if (cached && cached->history.version > version_of(c) && inode_decode(cached, &inode) == E_OK) {
        value_drop(c->inode.value);
        c->inode = inode;
        value_hold(cached);
    }
    if (cached)
        newest_base = cached->history.version;
    value_drop(cached);
    for (const struct offer *offer = c->offers; offer; offer = offer->next)
        newest_base = larger(newest_base, offer->head.base_version);
    if (c->inode.value && version_of(c) >= newest_base)
        return E_OK;
    TRY(read_inode(fs, c));
    return version_of(c) >= newest_base ? E_OK : E_CORRUPT;
}

static bool has_data(const struct offer *offer)
{
    while (offer && !offer->encoded.bytes)
        offer = offer->next;
    return offer != NULL;
}

/* Ends the offers that no commit can take any more. One that found no room waits only for those of its own file. */
static void end_outdated(struct fs *fs, struct combiner *c)
{
    for (struct offer **link = &c->offers; *link;) {
        const struct offer *offer = *link;
        const bool is_abandoned = !offer->request && host_now() >= offer->heard_at + RPC_PATIENCE;
        if (offer->head.base_version < version_of(c))
            end_offer(fs, c, take_offer(link), E_CONFLICT);
        else if (offer->head.epoch != fs->roster->epoch || is_abandoned || !has_data(c->offers))
            end_offer(fs, c, take_offer(link), E_NOT_SUPPORTED);
        else
            link = &(*link)->next;
    }
}

static bool is_ready(const struct fs *fs, const struct combiner *c, const struct offer *offer)
{
    return offer->encoded.bytes == offer->bytes && offer->head.base_version == version_of(c) &&
           offer->head.epoch == fs->roster->epoch;
}

/* When the commit is to begin, unless another offer or part arrives. A long offer holds it up while its parts keep
 * coming, or shorter ones would always overtake it. */
static uint64_t commit_due_at(const struct fs *fs, const struct combiner *c)
{
    const struct gathering gathering = gathering_of(c->offers);
    uint64_t first_ready = DEADLINE_NEVER, last_part = 0;
    for (const struct offer *offer = c->offers; offer; offer = offer->next) {
        if (is_ready(fs, c, offer))
            first_ready = smaller(first_ready, offer->heard_at);
        else if (!offer->request)
            last_part = larger(last_part, offer->heard_at);
    }
    if (first_ready == DEADLINE_NEVER)
        return DEADLINE_NEVER;
    uint64_t due_at = first_ready;
    if (count_offers(c->offers) < gathering.expected)
        due_at += gathering.patience;
    if (last_part)
        due_at = larger(due_at, last_part + HEDGE_DELAY);
    return due_at;
}

static struct offer *take_ready(const struct fs *fs, struct combiner *c)
{
    struct offer *ready = NULL, **last = &ready;
    for (struct offer **link = &c->offers; *link;) {
        if (!is_ready(fs, c, *link)) {
            link = &(*link)->next;
            continue;
        }
        *last = take_offer(link);
        last = &(*last)->next;
    }
    return ready;
}

/* Blocks. */
static void commit_ready(struct fs *fs, struct combiner *c)
{
    struct offer *offers = take_ready(fs, c);
    const uint64_t began_at = host_now();
    if (!offers)
        return;
    const err_t verdict = merge_and_commit(fs, &c->inode, offers, fs->roster->epoch);
    queues_leave(fs, &c->places);
    c->has_urgent_offer &= verdict == E_CONFLICT;
    c->gathering = gathering_after(gathering_of(offers), count_offers(offers) + count_offers(c->offers), began_at);
    if (verdict == E_CONFLICT)
        (void)update_inode(fs, c);
    while (offers) {
        struct offer *offer = take_offer(&offers);
        end_offer(fs, c, offer, offer->is_rejected && verdict != E_NOT_SUPPORTED ? E_CONFLICT : verdict);
    }
    reaper_throttle(fs);
}

/* Blocks. Rule 7. The base with which it answers must not change again, as one with an intent would. */
static void hold_base(struct fs *fs, struct combiner *c)
{
    (void)queues_await_front(fs, &c->places, c->id);
    (void)record_remove_intent(fs, c->id);
}

/* Blocks. */
static void take_step(struct fs *fs, struct combiner *c)
{
    if (c->has_urgent_offer)
        hold_base(fs, c);
    if (update_inode(fs, c) != E_OK || fs->accounts->is_warned) { /* only a server that writes is warned itself */
        while (c->offers)
            end_offer(fs, c, take_offer(&c->offers), E_NOT_SUPPORTED);
        return;
    }
    end_outdated(fs, c);
    const uint64_t due_at = commit_due_at(fs, c);
    if (!c->offers)
        return;
    if (host_now() < due_at)
        host_wait(&c->changed, smaller(due_at, host_now() + HEDGE_DELAY));
    else if (queues_admit(fs, &c->places, c->inode.value) == E_OK)
        commit_ready(fs, c);
    else
        (void)read_inode(fs, c);
}

/* Blocks. Rule 8. Returns whether an offer has come. */
static bool await_returned_offers(struct fs *fs, struct combiner *c)
{
    if (c->places.held.bytes && c->inode.value && value_writer(c->inode.value) == fs->node)
        host_wait(&c->changed, host_now() + HEDGE_DELAY);
    return c->offers != NULL;
}

static void combiner_task(struct fs *fs, void *argument)
{
    struct combiner *c = argument;
    do {
        while (c->offers || await_returned_offers(fs, c))
            take_step(fs, c);
        if (!c->has_urgent_offer)
            queues_leave(fs, &c->places);
        host_wait(&c->changed, host_now() + IDLE_TIME);
    } while (c->offers);
    queues_leave(fs, &c->places);
    struct combiner **link = &fs->joint->combiners;
    while (*link != c)
        link = &(*link)->next;
    *link = c->next;
    value_drop(c->inode.value);
    release(c);
}

/* ---- receiving ---- */

static struct combiner *find_combiner(const struct fs *fs, uint64_t id)
{
    struct combiner *c = fs->joint->combiners;
    while (c && c->id != id)
        c = c->next;
    return c;
}

/* NULL if the server will not have one. It leaves a file that it has closed to those that still write it, unless the
 * offer is urgent. */
static struct combiner *add_combiner(struct fs *fs, uint64_t id, bool is_urgent)
{
    uint32_t count = 0;
    for (const struct combiner *c = fs->joint->combiners; c; c = c->next)
        count++;
    if (count == COMBINERS_MAX || !fs->roster || (!is_urgent && !file_find(fs, id)))
        return NULL;
    struct combiner *c = allocate(sizeof *c);
    *c = (struct combiner){.next = fs->joint->combiners, .id = id};
    fs->joint->combiners = c;
    host_spawn(fs, combiner_task, c);
    return c;
}

/* This server's own swaps would keep overtaking the offers, so its next commit is to be one of them. */
static void invite_own_writes(struct fs *fs, struct combiner *c)
{
    struct file *file = file_find(fs, c->id);
    uint32_t nodes = 1;
    if (!file || !file->commit_at)
        return;
    for (const struct offer *offer = c->offers; offer; offer = offer->next)
        if (offer->node != fs->node)
            nodes++;
    c->gathering = gathering_union(c->gathering, (struct gathering){nodes, nodes, file->syncs.patience});
    file->nodes = gathering_union(file->nodes, c->gathering);
}

static bool has_room_for(const struct fs *fs, const struct offer *offer)
{
    const size_t most = larger(host_memory_bytes() / MEMORY_SHARE, OFFERED_BYTES_MIN);
    return !fs->joint->offered_bytes || fs->joint->offered_bytes + cost_of(offer) <= most;
}

/* NULL if the part begins no offer. */
static struct offer *find_offer(struct combiner *c, uint32_t node, struct offer_part part, struct slice bytes)
{
    struct offer **link = &c->offers;
    struct offer_head head;
    while (*link && ((*link)->node != node || (*link)->operation != part.operation))
        link = &(*link)->next;
    if (*link || part.start || !slice_get(bytes, &head, sizeof head))
        return *link;
    head.gathering.patience = smaller(head.gathering.patience, HEDGE_DELAY);
    head.buffered_bytes = smaller(head.buffered_bytes, UINT32_MAX);
    *link = allocate(sizeof **link);
    **link = (struct offer){.node = node, .operation = part.operation, .head = head, .bytes = part.offer_bytes};
    return *link;
}

void combiner_return_offers(struct fs *fs, uint64_t id)
{
    struct combiner *c = find_combiner(fs, id);
    while (c && c->offers)
        end_offer(fs, c, take_offer(&c->offers), E_CONFLICT);
}

void combiner_serve(struct fs *fs, struct envelope *request)
{
    struct offer_part part;
    const struct slice body = buffer_slice(request->body), bytes = slice_from(body, sizeof part);
    if (!slice_get(body, &part, sizeof part) || (uint64_t)part.start + bytes.bytes > part.offer_bytes) {
        rpc_reply(fs, request, E_BAD_MESSAGE, NULL);
        return;
    }
    node_set_remove(&fs->rpc->suspects, request->node);
    struct offer_head head;
    const bool is_urgent = !part.start && slice_get(bytes, &head, sizeof head) && head.flags & OFFER_IS_URGENT;
    struct combiner *c = find_combiner(fs, request->header.object);
    if (!c)
        c = add_combiner(fs, request->header.object, is_urgent);
    if (!c || (is_urgent && (fs->lease->is_cut_off || rpc_is_distant(fs, c->id)))) {
        rpc_reply(fs, request, E_NOT_SUPPORTED, NULL);
        return;
    }
    struct offer *offer = find_offer(c, request->node, part, bytes);
    if (!offer || offer->request || offer->encoded.bytes != part.start) {
        rpc_reply(fs, request, E_CONFLICT, encode_verdict(c, true));
        return;
    }
    if (request->node != fs->node)
        invite_own_writes(fs, c);
    offer->heard_at = host_now();
    c->has_urgent_offer |= is_urgent && request->node != fs->node;
    host_wake(&c->changed);
    if (!part.start && !has_room_for(fs, offer)) { /* it learns of the next base, and comes again */
        offer->request = request;
        return;
    }
    if (!part.start)
        fs->joint->offered_bytes += cost_of(offer);
    array_add(&offer->encoded, bytes);
    if (offer->encoded.bytes < offer->bytes)
        rpc_reply(fs, request, E_AGAIN, NULL);
    else
        offer->request = request;
}
