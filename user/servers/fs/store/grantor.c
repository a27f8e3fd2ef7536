/* Grants and recalls read leases for all stores of this node. quorum/read_leases.c has the rules.
 *
 * A node whose leases outgrow their part of its memory recalls all those of the largest holders. */
#include "store/grantor.h"
#include "store/drives.h"

#define SETS_SHARE  32u /* of the server's memory */
#define SLOTS_MIN   16u
#define CALLS_APART (1u << 24)        /* at most, to count as calls of one incarnation */
#define IDLE_HOLDER (3600 * NS_PER_S) /* after which it is forgotten */
#define IDLE_IN_LARGE                                                                                                  \
    (30 * NS_PER_S) /* the same in a large cluster, so that a change recalls only the recent readers                   \
                     */

/* A hash set with linear probing, at most half full. 0 is a free slot. */
struct id_set {
    uint64_t *slots;
    size_t capacity, count;
};

struct holder {
    uint32_t node;
    uint64_t incarnation, serial;
    uint64_t last_call; /* the highest that got a lease */
    uint64_t until;
    uint64_t rests_until; /* before which it gets no lease */
    struct id_set leased;
};

/* One that was sent during the holder's lifetime, and has no answer yet. */
struct recall {
    uint32_t node;
    uint64_t id, serial, until, sent_at;
};

static uint64_t *slot_of(const struct id_set *set, uint64_t id)
{
    size_t at = checksum(SLICE_OF(id), 0) % set->capacity;
    while (set->slots[at] && set->slots[at] != id)
        at = (at + 1) % set->capacity;
    return &set->slots[at];
}

static void set_clear(struct fs *fs, struct id_set *set)
{
    fs->granted->bytes -= set->capacity * sizeof *set->slots;
    release(set->slots);
    *set = (struct id_set){0};
}

static void set_grow(struct fs *fs, struct id_set *set)
{
    const size_t capacity = larger(2 * set->capacity, SLOTS_MIN);
    const struct id_set larger = {allocate(capacity * sizeof *set->slots), capacity, set->count};
    for (size_t i = 0; i < set->capacity; i++)
        if (set->slots[i])
            *slot_of(&larger, set->slots[i]) = set->slots[i];
    set_clear(fs, set);
    *set = larger;
    fs->granted->bytes += capacity * sizeof *set->slots;
}

static void set_add(struct fs *fs, struct id_set *set, uint64_t id)
{
    ASSERT(id);
    if (2 * set->count >= set->capacity)
        set_grow(fs, set);
    uint64_t *slot = slot_of(set, id);
    set->count += !*slot;
    *slot = id;
}

/* Returns whether it was a member. */
static bool set_remove(struct id_set *set, uint64_t id)
{
    uint64_t *slot = set->count ? slot_of(set, id) : NULL;
    if (!slot || !*slot)
        return false;
    *slot = 0;
    set->count--;
    for (size_t at = (size_t)(slot - set->slots) + 1; set->slots[at % set->capacity]; at++) {
        const uint64_t moved = set->slots[at % set->capacity];
        set->slots[at % set->capacity] = 0;
        *slot_of(set, moved) = moved;
    }
    return true;
}

static void send_recall(struct fs *fs, struct holder *holder, uint64_t id)
{
    const struct recall recall = {holder->node, id, ++holder->serial, holder->until, host_now()};
    struct buffer *body = buffer_join(SLICE_OF(recall.serial), NO_BYTES);
    if (host_now() < holder->until)
        array_add(&fs->granted->recalls, SLICE_OF(recall));
    rpc_notify(fs, holder->node, (struct rpc_header){.op = RPC_RECALL, .object = id}, body);
    buffer_drop(body);
}

static void recall_from(struct fs *fs, struct holder *holder)
{
    if (holder->leased.count)
        send_recall(fs, holder, EVERY_REGISTER);
    set_clear(fs, &holder->leased);
}

void grantor_recall_all(struct fs *fs)
{
    EACH (struct holder, holder, fs->granted->holders) {
        recall_from(fs, holder);
    }
}

/* Takes from the holders that have more than an equal part. */
static void limit_memory(struct fs *fs)
{
    const size_t most = host_memory_bytes() / SETS_SHARE, count = fs->granted->holders.bytes / sizeof(struct holder);
    EACH (struct holder, holder, fs->granted->holders) {
        if (fs->granted->bytes > most && holder->leased.capacity * sizeof(uint64_t) * count > most)
            recall_from(fs, holder);
    }
}

static struct holder *holder_of(struct fs *fs, uint32_t node)
{
    EACH (struct holder, holder, fs->granted->holders) {
        if (holder->node == node)
            return holder;
    }
    const struct holder first = {node, .serial = host_random() >> 1 | 1};
    return array_add(&fs->granted->holders, SLICE_OF(first));
}

/* Readers must not starve a writer. */
static bool is_awaited(const struct drive *drive, uint64_t id)
{
    const struct envelope *request = drive->replica.deferred.first;
    while (request && request->header.object != id)
        request = request->next;
    return request != NULL;
}

/* A holder whose release takes long rests, and so does one whose release never comes. */
static void rest_late_holders(struct fs *fs)
{
    EACH (const struct recall, recall, fs->granted->recalls) {
        const uint64_t awaited_until = smaller(host_now(), recall->until);
        if (awaited_until <= recall->sent_at + HEDGE_DELAY)
            continue;
        struct holder *holder = holder_of(fs, recall->node);
        holder->rests_until = larger(holder->rests_until, awaited_until + HOLDER_REST_TIME);
    }
}

uint64_t grantor_grant(struct drive *drive, const struct envelope *read)
{
    struct fs *fs = drive->fs;
    struct granted_leases *all = fs->granted;
    struct leased_read body;
    if (!slice_get(buffer_slice(read->body), &body, sizeof body) || read->header.epoch != fs->roster->epoch ||
        is_awaited(drive, read->header.object))
        return 0;
    limit_memory(fs);
    rest_late_holders(fs);
    struct holder *holder = holder_of(fs, read->node);
    if (host_now() < holder->rests_until)
        return 0;
    if (holder->incarnation != body.incarnation) {
        recall_from(fs, holder);
        holder->incarnation = body.incarnation;
        holder->last_call = 0;
    }
    set_add(fs, &holder->leased, read->header.object);
    holder->last_call = larger(holder->last_call, read->header.call);
    if (all->epoch != fs->roster->epoch)
        all->older_until = all->until;
    all->epoch = fs->roster->epoch;
    all->until = holder->until = host_now() + LEASE_GRANTED;
    return holder->serial;
}

/* The ballot may be another server's. The call tells the incarnation, since each numbers them from a random start. */
static bool has_given_up(const struct holder *holder, const struct envelope *request)
{
    const bool is_later_call = request->header.call - holder->last_call - 1 < CALLS_APART;
    return request->header.op != RPC_ADOPT && request->node == holder->node && is_later_call;
}

static void drop_ended_recalls(struct fs *fs, uint64_t now)
{
    struct array *recalls = &fs->granted->recalls;
    size_t count = 0;
    rest_late_holders(fs);
    EACH (const struct recall, recall, *recalls) {
        if (now < recall->until)
            ((struct recall *)recalls->at)[count++] = *recall;
    }
    recalls->bytes = count * sizeof(struct recall);
}

uint64_t grantor_make_way(struct drive *drive, const struct envelope *request)
{
    struct fs *fs = drive->fs;
    const enum rpc_op op = request->header.op;
    if ((op == RPC_COMPARE || op == RPC_LIST) && host_now() < drive->replica.unknown_leases_until)
        return drive->replica.unknown_leases_until; /* a repair would fail until then */
    if (op != RPC_ACCEPT && op != RPC_ACCEPT_GROWTH && op != RPC_ADOPT)
        return 0;
    const uint64_t id = request->header.object, now = host_now();
    const uint64_t idle_time = fs_is_in_large_cluster(fs) ? IDLE_IN_LARGE : IDLE_HOLDER;
    uint64_t until = drive->replica.unknown_leases_until;
    EACH (struct holder, holder, fs->granted->holders) {
        if (holder->leased.capacity && now > holder->until + idle_time) {
            set_clear(fs, &holder->leased);
            holder->serial++;
        }
        if (set_remove(&holder->leased, id) && !has_given_up(holder, request))
            send_recall(fs, holder, id);
    }
    drop_ended_recalls(fs, now);
    EACH (const struct recall, recall, fs->granted->recalls) {
        if (recall->id == id || recall->id == EVERY_REGISTER)
            until = larger(until, recall->until);
    }
    return now < until ? until : 0;
}

void grantor_serve_release(struct fs *fs, const struct envelope *release)
{
    EACH (struct recall, recall, fs->granted->recalls) {
        if (recall->node == release->node && recall->serial == release->header.object)
            recall->until = smaller(recall->until, host_now());
    }
    drop_ended_recalls(fs, host_now());
    EACH_DRIVE (drive, fs) {
        if (drive->replica.deferred.first) {
            drive->replica.deferred_until = 0;
            host_wake(&drive->replica.arrived);
        }
    }
}

bool grantor_has_older_leases(const struct drive *drive)
{
    const struct granted_leases *all = drive->fs->granted;
    const uint64_t until = all->epoch == drive->fs->roster->epoch ? all->older_until : all->until;
    return host_now() < larger(until, drive->replica.unknown_leases_until);
}
