/* Merges and forwards the questions of other servers. broadcast.h has the rules. */
#include "quorum/broadcast.h"

#define TASKS_MAX 64u /* that forward, and that run polls */

static void start_poll(struct fs *fs);

static struct relayed_question question_of(const struct envelope *request)
{
    struct relayed_question question = {0};
    (void)slice_get(buffer_slice(request->body), &question, sizeof question);
    return question;
}

static struct slice items_of(const struct envelope *request)
{
    return slice_from(buffer_slice(request->body), sizeof(struct relayed_question));
}

static struct rpc_header header_of(const struct envelope *request)
{
    return (struct rpc_header){
        .op = (uint8_t)question_of(request).op, .epoch = request->header.epoch, .object = request->header.object};
}

/* `part` has the request's items within those of the broadcast. */
static void answer(const struct broadcast *b, struct envelope *request, struct slice part)
{
    struct node_set answered = question_of(request).nodes;
    struct array found = {0};
    node_set_subtract(&answered, &b->unanswered);
    broadcast_add_found(b, part, &found);
    rpc_reply(b->fs, request, E_OK, buffer_join(SLICE_OF(answered), array_slice(&found)));
    array_free(&found);
}

static void forward_task(struct fs *fs, void *argument)
{
    struct envelope *request = argument;
    struct broadcast b = broadcast_begin(fs, header_of(request), items_of(request), question_of(request).nodes);
    broadcast_directly(&b, RELAY_PATIENCE + rpc_longest_peak(fs, &b.unanswered));
    answer(&b, request, b.items);
    broadcast_end(&b);
    fs->relay->forwards--;
}

/* Takes the first waiting question, and those that fit with it. */
static struct queue take_poll(struct fs *fs, struct array *items, struct node_set *nodes)
{
    struct queue waiting = fs->relay->to_merge, poll = {0};
    fs->relay->to_merge = (struct queue){0};
    for (struct envelope *request = queue_pop(&waiting); request; request = queue_pop(&waiting)) {
        const struct relayed_question question = question_of(request);
        const bool fits = !poll.first || (question.op == question_of(poll.first).op &&
                                          items->bytes + items_of(request).bytes <= CHUNK_BYTES);
        queue_push(fits ? &poll : &fs->relay->to_merge, request);
        if (fits) {
            array_add(items, items_of(request));
            node_set_unite(nodes, &question.nodes);
        }
    }
    return poll;
}

/* Polls overlap, so that a silent server holds up no later one. */
static void poll_task(struct fs *fs, void *unused)
{
    struct array items = {0};
    struct node_set nodes = {0};
    while (host_now() < fs->relay->next_poll_at)
        pause_for(fs->relay->next_poll_at - host_now());
    struct queue poll = take_poll(fs, &items, &nodes);
    if (!fs->relay->to_merge.first)
        fs->relay->next_poll_at = host_now() + POLL_INTERVAL;
    fs->relay->is_poll_open = false;
    start_poll(fs);
    struct broadcast b = broadcast_begin(fs, header_of(poll.first), array_slice(&items), nodes);
    broadcast_through_forwarders(&b);
    broadcast_directly(&b, RELAY_PATIENCE);
    for (struct slice rest = b.items; poll.first;) {
        const struct slice part = {rest.at, items_of(poll.first).bytes};
        answer(&b, queue_pop(&poll), part);
        rest = slice_from(rest, part.bytes);
    }
    broadcast_end(&b);
    array_free(&items);
    fs->relay->polls--;
    start_poll(fs);
}

static void start_poll(struct fs *fs)
{
    if (!fs->relay->to_merge.first || fs->relay->is_poll_open || fs->relay->polls == TASKS_MAX)
        return;
    fs->relay->is_poll_open = true;
    fs->relay->polls++;
    host_spawn(fs, poll_task, NULL);
}

static bool is_valid(const struct envelope *request)
{
    const struct rpc_header header = header_of(request);
    const size_t bytes = items_of(request).bytes;
    if (question_of(request).op != header.op || bytes > CHUNK_BYTES || bytes % broadcast_item_bytes(header.op))
        return false;
    if (request->header.op == RPC_MERGE)
        return broadcast_is_mergeable(&header);
    return header.op == RPC_IS_OPEN || header.op == RPC_RECALL_KEPT_STATES || header.op == RPC_RECALL_PERMITS;
}

void relay_serve(struct fs *fs, struct envelope *request)
{
    const bool merges = request->header.op == RPC_MERGE;
    if (!is_valid(request)) {
        rpc_reply(fs, request, E_BAD_MESSAGE, NULL);
    } else if (merges ? fs->relay->to_merge.bytes > (size_t)TASKS_MAX * CHUNK_BYTES
                      : fs->relay->forwards == TASKS_MAX) {
        rpc_reply(fs, request, E_BUSY, NULL);
    } else if (merges) {
        queue_push(&fs->relay->to_merge, request);
        start_poll(fs);
    } else {
        fs->relay->forwards++;
        host_spawn(fs, forward_task, request);
    }
}
