#include "quorum/queues.h"
#include "peers/rpc.h"

#define WAIT_LIMIT     (RPC_PATIENCE / 2) /* of one request */
#define KEEPER_TICK    (SECOND / 4)
#define QUEUE_PATIENCE (10 * CONTENTION_PATIENCE) /* of a server, in all */

_Static_assert(WAIT_LIMIT + 2 * KEEPER_TICK < RPC_PATIENCE, "a keeper answers in time");

struct kept_queue {
    uint64_t id;
    uint64_t front_call, front_until;
    struct queue newer, older; /* requests that came since `aged_at`, and before */
    uint64_t aged_at;
};

/* ---- the caller ---- */

static err_t ask(struct fs *fs, uint32_t keeper, uint64_t id, struct queue_place *place)
{
    struct call call;
    struct event answered = {0};
    rpc_start(fs, &call, &answered, keeper, (struct rpc_header){.op = RPC_QUEUE, .object = id}, NULL);
    const err_t err = rpc_wait(&call, host_now() + RPC_PATIENCE);
    if (!err) {
        *place = (struct queue_place){id, host_now() + FRONT_TERM, call.id, keeper};
        ids_set(&fs->queues->fronts, id, true);
    }
    if (err == E_TIMED_OUT)
        node_set_add(&fs->rpc->suspects, keeper);
    rpc_end(fs, &call);
    return err;
}

bool queues_await_front(struct fs *fs, struct queue_place *place, uint64_t id)
{
    if (!fs_is_crowded(fs) || (place->id == id && host_now() < place->until) || !fs_has_level(fs, LEVEL_MANY_NODES))
        return false;
    queues_leave(fs, place);
    if (ids_contain(array_slice(&fs->queues->fronts), id))
        return false;
    const struct placement placement = roster_place(fs->roster, id);
    const uint64_t deadline = host_now() + QUEUE_PATIENCE;
    for (uint32_t i = 0; i < placement.count && !place->keeper && host_now() < deadline;) {
        const uint32_t keeper = placement.replicas[i].node;
        if (node_set_has(&fs->rpc->suspects, keeper) || ask(fs, keeper, id, place) != E_AGAIN)
            i++;
    }
    return true;
}

void queues_leave(struct fs *fs, struct queue_place *place)
{
    if (!place->keeper)
        return;
    struct buffer *body = buffer_join(SLICE_OF(place->call), NO_BYTES);
    rpc_notify(fs, place->keeper, (struct rpc_header){.op = RPC_QUEUE, .object = place->id}, body);
    buffer_drop(body);
    ids_set(&fs->queues->fronts, place->id, false);
    *place = (struct queue_place){0};
}

/* ---- the keeper ---- */

static void advance(struct fs *fs, struct kept_queue *q)
{
    struct envelope *request = NULL;
    if (host_now() >= q->front_until)
        request = queue_pop(q->older.first ? &q->older : &q->newer);
    if (request) {
        q->front_call = request->header.call;
        q->front_until = host_now() + FRONT_TERM;
        rpc_reply(fs, request, E_OK, NULL);
    }
    if (host_now() < q->aged_at + WAIT_LIMIT / 2)
        return;
    for (request = queue_pop(&q->older); request; request = queue_pop(&q->older))
        rpc_reply(fs, request, E_AGAIN, NULL);
    q->older = q->newer;
    q->newer = (struct queue){0};
    q->aged_at = host_now();
}

static void drop_unused(struct array *queues)
{
    struct kept_queue *kept = queues->at;
    EACH (const struct kept_queue, q, *queues) {
        if (q->newer.first || q->older.first || host_now() < q->front_until)
            *kept++ = *q;
    }
    queues->bytes = (size_t)(kept - (struct kept_queue *)queues->at) * sizeof *kept;
}

static void keeper_task(struct fs *fs, void *unused)
{
    for (uint64_t idle_until = host_now() + PATIENCE; fs->queues->kept.bytes || host_now() < idle_until;
         pause_for(KEEPER_TICK)) {
        EACH (struct kept_queue, q, fs->queues->kept) {
            advance(fs, q);
            idle_until = host_now() + PATIENCE;
        }
        drop_unused(&fs->queues->kept);
    }
    fs->queues->has_task = false;
}

static struct kept_queue *find_queue(struct fs *fs, uint64_t id)
{
    const struct kept_queue first = {.id = id, .aged_at = host_now()};
    EACH (struct kept_queue, q, fs->queues->kept) {
        if (q->id == id)
            return q;
    }
    return array_add(&fs->queues->kept, SLICE_OF(first));
}

void queues_serve(struct fs *fs, struct envelope *request)
{
    struct kept_queue *q = find_queue(fs, request->header.object);
    if (request->header.call) {
        queue_push(&q->newer, request);
    } else {
        if (slices_equal(buffer_slice(request->body), SLICE_OF(q->front_call)))
            q->front_until = 0;
        envelope_free(request);
    }
    advance(fs, q);
    if (!fs->queues->has_task)
        host_spawn(fs, keeper_task, NULL);
    fs->queues->has_task = true;
}
