/* Keeps the tables of the files whose arbiter this server is, and gives permits. permits.h has the rules. */
#include "files/order/permits.h"
#include "quorum/broadcast.h"

#define RANGES_MAX      256u /* of one server in one file; the last one then grows, and causes a recall */
#define RECALL_PATIENCE (PATIENCE / 2)
#define READER_SILENCE  (PERMIT_TERM + SECOND) /* the difference allows for clocks of different speeds */
#define RESTART_TIME    (PATIENCE + SILENCE)   /* until writes under the permits of an earlier run have ended */
#define FORGET_AFTER    (3 * PATIENCE)         /* a server that never said that it closed the file */

struct permit_holder {
    uint32_t node;
    uint8_t whole; /* bits of enum permit_access */
    uint64_t batch, heard_at;
    struct array ranges; /* struct permit_range, that it may have written */
};

struct permit_table {
    struct permit_table *next, *next_without_task;
    uint64_t id;
    struct array holders;
    struct queue waiting;     /* if it is not empty, a task serves it */
    uint64_t contended_until; /* no permit is for the whole file before that */
    uint64_t unknown_since;   /* not 0: any server may have permits from before that time, which the table lacks */
};

/* ---- tables ---- */

static struct permit_holder *find_holder(const struct permit_table *table, uint32_t node)
{
    EACH (struct permit_holder, holder, table->holders) {
        if (holder->node == node)
            return holder;
    }
    return NULL;
}

static void remove_holder(struct permit_table *table, struct permit_holder *holder)
{
    array_free(&holder->ranges);
    table->holders.bytes -= sizeof *holder;
    *holder = ((const struct permit_holder *)table->holders.at)[table->holders.bytes / sizeof *holder];
}

static bool is_unused(const struct permit_table *table)
{
    EACH (const struct permit_holder, holder, table->holders) {
        if (host_now() < holder->heard_at + FORGET_AFTER)
            return false;
    }
    if (table->unknown_since && host_now() < table->unknown_since + FORGET_AFTER)
        return false;
    return !table->waiting.first;
}

/* Also frees the unused tables that it passes. */
static struct permit_table **find_table(struct fs *fs, uint64_t id)
{
    struct permit_table **link = &fs->files.permit_tables[id % PERMIT_BUCKETS];
    while (*link) {
        struct permit_table *table = *link;
        if (is_unused(table)) {
            while (table->holders.bytes)
                remove_holder(table, table->holders.at);
            array_free(&table->holders);
            *link = table->next;
            release(table);
        } else if (table->id == id) {
            break;
        } else {
            link = &table->next;
        }
    }
    return link;
}

static struct permit_table *add_table(struct permit_table **link, uint64_t id)
{
    *link = allocate(sizeof **link);
    (*link)->id = id;
    return *link;
}

static struct permit_holder *holder_of(struct permit_table *table, uint32_t node)
{
    const struct permit_holder first = {.node = node};
    struct permit_holder *holder = find_holder(table, node);
    return holder ? holder : array_add(&table->holders, SLICE_OF(first));
}

/* Tokens begin at random, so those of a restarted server can look older. Its ranges then only stay longer. */
static bool is_newer(uint64_t batch, const struct permit_holder *holder)
{
    return batch > holder->batch;
}

static void add_range(struct permit_holder *holder, struct permit_range range)
{
    const size_t count = holder->ranges.bytes / sizeof range;
    struct permit_range *last = count ? (struct permit_range *)holder->ranges.at + count - 1 : NULL;
    if (last && (count == RANGES_MAX || last->last + 1 == range.first))
        *last = (struct permit_range){smaller(last->first, range.first), larger(last->last, range.last)};
    else
        array_add(&holder->ranges, SLICE_OF(range));
}

/* ---- deciding ---- */

static struct permit_request request_of(const struct envelope *envelope)
{
    struct permit_request request = {0};
    slice_get(buffer_slice(envelope->body), &request, sizeof request);
    if (request.access == PERMIT_APPEND)
        request.range = WHOLE_RANGE;
    return request;
}

static bool excludes(const struct permit_holder *holder, enum permit_access access, struct permit_range range)
{
    if (holder->whole && (holder->whole != access || access == PERMIT_WRITE))
        return true;
    EACH (const struct permit_range, written, holder->ranges) {
        if (written->first <= range.last && range.first <= written->last)
            return true;
    }
    return false;
}

static bool excludes_whole(const struct permit_holder *holder, enum permit_access access)
{
    return excludes(holder, access, WHOLE_RANGE);
}

/* A server that has stopped writing would otherwise deny the others the whole file. */
static bool must_recall(const struct permit_holder *holder, const struct envelope *envelope)
{
    const struct permit_request request = request_of(envelope);
    if (holder->node == envelope->node)
        return false;
    if (host_now() >= holder->heard_at + SILENCE)
        return excludes_whole(holder, request.access);
    return excludes(holder, request.access, request.range);
}

static bool must_wait(const struct permit_table *table, const struct envelope *envelope)
{
    EACH (const struct permit_holder, holder, table->holders) {
        if (must_recall(holder, envelope))
            return true;
    }
    return table->unknown_since != 0;
}

static void give_permit(struct fs *fs, struct permit_table *table, struct envelope *envelope, bool has_waited)
{
    const struct permit_request request = request_of(envelope);
    bool is_whole = host_now() >= table->contended_until || request.access == PERMIT_APPEND;
    EACH (const struct permit_holder, other, table->holders) {
        if (other->node != envelope->node && excludes_whole(other, request.access))
            is_whole = false;
    }
    struct permit_holder *holder = holder_of(table, envelope->node);
    if (is_newer(request.batch, holder)) {
        holder->batch = request.batch;
        holder->ranges.bytes = 0;
    }
    holder->heard_at = host_now();
    ASSERT(is_whole || request.access != PERMIT_APPEND);
    if (is_whole)
        holder->whole |= request.access;
    else if (request.access == PERMIT_WRITE)
        add_range(holder, request.range);
    const struct permit_reply reply = {holder->whole, has_waited};
    rpc_reply(fs, envelope, E_OK, buffer_join(SLICE_OF(reply), NO_BYTES));
}

/* ---- recalling ---- */

static bool only_reads(const struct permit_holder *holder)
{
    return !(holder->whole & ~PERMIT_READ) && !holder->ranges.bytes;
}

/* Blocks. Rule 6. */
static err_t end_holder(struct permit_table *table, struct call *recall, uint64_t deadline)
{
    struct permit_holder *holder = find_holder(table, recall->node);
    const bool is_reader = holder && only_reads(holder);
    const uint64_t silence = is_reader ? READER_SILENCE : SILENCE;
    const err_t err = rpc_wait(recall, is_reader ? holder->heard_at + silence : deadline);
    holder = find_holder(table, recall->node);
    if (err == E_TIMED_OUT && holder && !is_reader)
        return E_BUSY;
    const uint64_t given_up_at = err && holder ? holder->heard_at + silence : 0;
    while (host_now() < given_up_at)
        pause_for(given_up_at - host_now());
    holder = find_holder(table, recall->node);
    if (holder)
        remove_holder(table, holder);
    return E_OK;
}

/* Blocks. Recalls the servers that `calls` names, and frees it. */
static err_t recall(struct fs *fs, struct permit_table *table, struct array *calls)
{
    const struct rpc_header header = {.op = RPC_RECALL_PERMITS, .object = table->id};
    const uint64_t deadline = host_now() + RECALL_PATIENCE;
    struct event answered = {0};
    err_t err = E_OK;
    EACH (struct call, call, *calls) {
        rpc_start(fs, call, &answered, call->node, header, NULL);
    }
    EACH (struct call, call, *calls) {
        if (end_holder(table, call, deadline) != E_OK)
            err = E_BUSY;
    }
    rpc_end_each(fs, calls);
    return err;
}

/* Blocks. */
static err_t recall_for(struct fs *fs, struct permit_table *table, const struct envelope *envelope)
{
    struct array calls = {0};
    bool is_contended = false;
    EACH (const struct permit_holder, holder, table->holders) {
        const struct call call = {.node = holder->node};
        if (!must_recall(holder, envelope))
            continue;
        array_add(&calls, SLICE_OF(call));
        is_contended |= host_now() < holder->heard_at + PERMIT_TERM;
    }
    const err_t err = recall(fs, table, &calls);
    if (is_contended)
        table->contended_until = host_now() + PERMIT_TERM;
    return err;
}

/* Blocks. Rule 5. Until a server answers, it counts as writing the whole file. */
static err_t recall_all(struct fs *fs, struct permit_table *table)
{
    struct node_set up;
    struct array calls = {0};
    TRY(fs_find_nodes_up(fs, &up));
    const uint64_t unknown_since = table->unknown_since;
    table->unknown_since = 0;
    struct broadcast b =
        broadcast_begin(fs, (struct rpc_header){.op = RPC_RECALL_PERMITS, .object = table->id}, NO_BYTES, up);
    broadcast_through_forwarders(&b);
    EACH_NODE_OF (node, &b.unanswered) {
        const struct call call = {.node = node};
        struct permit_holder *holder = holder_of(table, node);
        holder->whole = PERMIT_WRITE;
        holder->heard_at = larger(holder->heard_at, unknown_since);
        array_add(&calls, SLICE_OF(call));
    }
    broadcast_end(&b);
    return recall(fs, table, &calls);
}

static void arbiter_task(struct fs *fs)
{
    struct permit_table *table = fs->files.tables_without_task;
    fs->files.tables_without_task = table->next_without_task;
    while (table->waiting.first) {
        err_t err = E_OK;
        if (table->unknown_since)
            err = recall_all(fs, table);
        else if (must_wait(table, table->waiting.first))
            err = recall_for(fs, table, table->waiting.first);
        else
            give_permit(fs, table, queue_pop(&table->waiting), true);
        while (err && table->waiting.first)
            rpc_reply(fs, queue_pop(&table->waiting), E_BUSY, NULL);
    }
}

/* ---- receiving ---- */

static void serve_close(struct fs *fs, struct envelope *envelope)
{
    struct permit_table *table = *find_table(fs, envelope->header.object);
    struct permit_holder *holder = table ? find_holder(table, envelope->node) : NULL;
    if (holder && is_newer(request_of(envelope).batch, holder))
        remove_holder(table, holder);
    (void)find_table(fs, envelope->header.object);
    rpc_reply(fs, envelope, E_OK, NULL);
}

/* A server that this one cannot reach may ask the old arbiter for another PERMIT_TERM. */
void arbiter_take_over(struct fs *fs, uint64_t id)
{
    struct permit_table **link = find_table(fs, id);
    struct permit_table *table = *link ? *link : add_table(link, id);
    table->unknown_since = host_now() + PERMIT_TERM;
}

static bool is_valid(struct permit_request request)
{
    const uint8_t access = request.access;
    if (request.range.first > request.range.last)
        return false;
    return access == PERMIT_NONE || access == PERMIT_READ || access == PERMIT_APPEND || access == PERMIT_WRITE;
}

void arbiter_serve(struct fs *fs, struct envelope *envelope)
{
    const struct permit_request request = request_of(envelope);
    if (buffer_slice(envelope->body).bytes < sizeof request || !is_valid(request)) {
        rpc_reply(fs, envelope, E_BAD_MESSAGE, NULL);
        return;
    }
    if (request.access == PERMIT_NONE) {
        serve_close(fs, envelope);
        return;
    }
    struct permit_table **link = find_table(fs, envelope->header.object);
    struct permit_table *table = *link;
    if (!table) {
        table = add_table(link, envelope->header.object);
        if (request.run != fs->files.as_arbiter.run && host_now() < fs->started_at + RESTART_TIME)
            table->unknown_since = larger(fs->started_at, 1);
    }
    if (table->waiting.first) {
        queue_push(&table->waiting, envelope);
    } else if (must_wait(table, envelope)) {
        queue_push(&table->waiting, envelope);
        table->next_without_task = fs->files.tables_without_task;
        fs->files.tables_without_task = table;
        host_spawn(fs, arbiter_task);
    } else {
        give_permit(fs, table, envelope, false);
    }
}
