/* Keeps the tables of the files whose arbiter this server is, and gives permits. permits.h has the rules. */
#include "files/order/permits.h"
#include "quorum/broadcast.h"
#include "quorum/lease.h"

#define RANGES_MAX     256u /* of one server in one file; the last one then grows, and causes a recall */
#define READER_SILENCE (PERMIT_TIME + NS_PER_S) /* after which a reader has usually stopped using its permit */
#define LEAST_PATIENCE NS_PER_S                 /* for any answer, since a new term costs more than a short wait */
#define RESTART_TIME   (PATIENCE + SILENCE)     /* after which no write under an unlisted permit is worth a recall */
#define IDLE_TIME      (3 * PATIENCE)           /* after which a server that has not closed the file is recalled */

struct permit_holder {
    uint32_t node;
    uint8_t whole;  /* bits of enum permit_access */
    bool is_silent; /* it has not answered a recall since its last permit */
    uint64_t batch, heard_at;
    struct array ranges; /* struct permit_range, that it may have written */
};

struct permit_table {
    struct hash_link link;
    uint64_t id;
    uint32_t term;
    uint32_t take_overs; /* how often this server has replaced another arbiter */
    struct array holders;
    struct queue waiting;     /* if it is not empty, a task serves it */
    uint64_t contended_until; /* no permit is for the whole file before that */
    uint64_t shared_until;    /* nobody is the sole writer before that */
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

/* A request tells of each cause for `unknown_since`. It does not tell of a recent
 * recall, and may still have the term before the last. */
static bool is_unused(const struct permit_table *table)
{
    if (host_now() < table->shared_until)
        return false;
    if (table->unknown_since && host_now() < table->unknown_since + IDLE_TIME)
        return false;
    return !table->holders.bytes && !table->waiting.first;
}

/* Returns NULL if the file has none. */
static struct permit_table *find_table(struct fs *fs, uint64_t id)
{
    return HASH_ITEM(hash_find(&fs->order->permit_tables, id), struct permit_table, link);
}

static void free_if_unused(struct fs *fs, struct permit_table *table)
{
    if (!table || !is_unused(table))
        return;
    array_free(&table->holders);
    hash_remove(&fs->order->permit_tables, &table->link);
    release(table);
}

static struct permit_table *add_table(struct fs *fs, uint64_t id)
{
    struct permit_table *table = allocate(sizeof *table);
    table->id = id;
    hash_add(&fs->order->permit_tables, &table->link, id);
    return table;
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
    (void)slice_get(buffer_slice(envelope->body), &request, sizeof request);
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

static bool is_in_the_way(const struct permit_holder *holder, const struct envelope *envelope)
{
    const struct permit_request request = request_of(envelope);
    return holder->node != envelope->node && excludes(holder, request.access, request.range);
}

/* A server that has stopped writing would otherwise deny the others the whole file. */
static bool must_recall(const struct permit_holder *holder, const struct envelope *envelope)
{
    if (holder->node != envelope->node && !holder->is_silent && host_now() >= holder->heard_at + SILENCE)
        return excludes_whole(holder, request_of(envelope).access);
    return is_in_the_way(holder, envelope);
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
    const bool is_recalled =
        !is_whole && host_now() < table->contended_until && rpc_is_slow(fs, envelope->node, table->id);
    struct permit_holder *holder = holder_of(table, envelope->node);
    if (is_newer(request.batch, holder)) {
        holder->batch = request.batch;
        holder->ranges.bytes = 0;
    }
    holder->heard_at = host_now();
    holder->is_silent = false;
    ASSERT(!table->unknown_since);
    ASSERT(is_whole || request.access != PERMIT_APPEND);
    if (is_whole)
        holder->whole |= request.access;
    else if (request.access == PERMIT_WRITE && !is_recalled)
        add_range(holder, request.range);
    const struct permit_reply reply = {holder->whole, has_waited, table->term, host_now() >= table->shared_until,
                                       is_recalled};
    rpc_reply(fs, envelope, E_OK, buffer_join(SLICE_OF(reply), NO_BYTES));
}

/* ---- recalling ---- */

static bool only_reads(const struct permit_holder *holder)
{
    return !(holder->whole & ~PERMIT_READ) && !holder->ranges.bytes;
}

/* Blocks. For a server that has not answered this one. Returns whether it has answered another. `kind` is 0 for a
 * recall, or RECALL_PROBE. */
static bool ask_around(struct fs *fs, uint64_t id, uint32_t node, uint32_t kind)
{
    const struct rpc_header header = {.op = RPC_RECALL_PERMITS, .epoch = kind, .object = id};
    struct node_set nodes = {0};
    node_set_add(&nodes, node);
    struct broadcast b = broadcast_begin(fs, header, NO_BYTES, nodes);
    broadcast_around(&b);
    broadcast_end(&b);
    return node_set_is_empty(&b.unanswered);
}

/* Blocks. */
static bool has_lost_lease(struct fs *fs, uint32_t node)
{
    struct node_set nodes = {0};
    node_set_add(&nodes, node);
    return lease_keep_holders(fs, &nodes) == E_OK && node_set_is_empty(&nodes);
}

/* Blocks. E_OK: the server has committed. E_BUSY: this one cannot tell, since it is in trouble itself. */
static err_t await_commit(struct fs *fs, uint64_t id, struct call *recall, uint64_t heard_at)
{
    const uint32_t node = recall->node;
    for (struct retry retry = retry_for(2 * SILENCE);;) {
        enum verdict verdict = probes_await(fs, recall, id);
        const bool is_cut_off = verdict != SERVER_WORKS && (!recall->pending || rpc_is_silent(fs, node));
        if (verdict != SERVER_WORKS && has_lost_lease(fs, node))
            return recall->err;
        const uint64_t last_write_at = smaller(heard_at, fs_peer(fs, node)->suspected_since + PERMIT_TIME);
        if (recall->err && verdict == SERVER_LOST && host_now() >= last_write_at + SILENCE) {
            if (!is_cut_off || !ask_around(fs, id, node, RECALL_PROBE))
                return recall->err;
            verdict = SERVER_WORKS;
        }
        if (!recall->err || (is_cut_off && ask_around(fs, id, node, 0)))
            return E_OK;
        if (is_cut_off && has_lost_lease(fs, node)) /* the detour has taken long */
            return recall->err;
        if (verdict == SERVER_WORKS)
            retry = retry_for(2 * SILENCE);
        if (!retry_again(&retry))
            return E_BUSY;
        rpc_repeat(fs, recall, (struct rpc_header){.op = RPC_RECALL_PERMITS, .object = id}, NULL);
    }
}

/* Blocks. Rule 6. A server that does not answer stays in the table. E_BUSY: it may not be given up. */
static err_t end_holder(struct fs *fs, struct permit_table *table, struct call *recall, bool is_needed,
                        uint64_t began_at)
{
    const struct permit_holder *before = find_holder(table, recall->node);
    if (!before) /* it has closed the file */
        return E_OK;
    const bool has_writes = is_needed && !only_reads(before);
    const uint64_t heard_at = before->heard_at;
    if (!only_reads(before))
        table->shared_until = host_now() + IDLE_TIME;
    err_t err;
    if (has_writes)
        err = await_commit(fs, table->id, recall, heard_at);
    else
        err = rpc_wait(recall, larger(heard_at + READER_SILENCE, began_at + LEAST_PATIENCE));
    if (!has_writes && err == E_UNREACHABLE && ask_around(fs, table->id, recall->node, 0))
        err = E_OK;
    struct permit_holder *holder = find_holder(table, recall->node);
    if (!holder)
        return E_OK;
    if (err == E_BUSY)
        return E_BUSY;
    if (err && has_writes)
        host_log(fs, "node %u is given up as a writer of inode %llx", recall->node, (unsigned long long)table->id);
    if (err)
        holder->is_silent = true;
    else
        remove_holder(table, holder);
    return E_OK;
}

/* Blocks. Recalls those servers. Unless `request` is NULL, it waits only briefly for those that are not in its way. */
static err_t recall(struct fs *fs, struct permit_table *table, const struct node_set *nodes,
                    const struct envelope *request)
{
    const struct rpc_header header = {.op = RPC_RECALL_PERMITS, .object = table->id};
    const uint64_t began_at = host_now();
    struct array calls = {0};
    struct event answered = {0};
    err_t err = E_OK;
    EACH_NODE_OF (node, nodes) {
        const struct call call = {.node = node};
        array_add(&calls, SLICE_OF(call));
    }
    EACH (struct call, call, calls) {
        rpc_start(fs, call, &answered, call->node, header, NULL);
    }
    EACH (struct call, call, calls) {
        const struct permit_holder *holder = find_holder(table, call->node);
        const bool is_needed = !request || (holder && is_in_the_way(holder, request));
        if (end_holder(fs, table, call, is_needed, began_at) != E_OK)
            err = E_BUSY;
    }
    rpc_end_each(fs, &calls);
    return err;
}

/* Blocks. Rule 7. The servers that answer lose nothing, since they commit first. If the outcome of the swap is not
 * known, the table gives no permit before another swap. If this server has taken the file over since `take_overs` was
 * counted, another arbiter has given permits meanwhile. The next step must then recall those first. */
static err_t begin_term(struct fs *fs, struct permit_table *table, uint32_t take_overs)
{
    struct node_set others = {0};
    EACH (const struct permit_holder, holder, table->holders) {
        if (!holder->is_silent)
            node_set_add(&others, holder->node);
    }
    TRY(recall(fs, table, &others, NULL));
    table->unknown_since = larger(table->unknown_since, 1);
    const err_t err = term_begin(fs, table->id, &table->term, (struct unchanged){&table->take_overs, take_overs});
    if (table->take_overs != take_overs)
        return E_OK;
    if (err && err != E_GONE) /* a deleted inode takes no commit */
        return err;
    table->unknown_since = 0;
    table->shared_until = host_now() + IDLE_TIME;
    while (table->holders.bytes)
        remove_holder(table, table->holders.at);
    return E_OK;
}

/* Blocks. */
static err_t make_way(struct fs *fs, struct permit_table *table, const struct envelope *request)
{
    struct node_set nodes = {0};
    const uint32_t take_overs = table->take_overs;
    bool is_contended = false, needs_term = false;
    EACH (const struct permit_holder, holder, table->holders) {
        if (!must_recall(holder, request))
            continue;
        node_set_add(&nodes, holder->node);
        is_contended |= host_now() < holder->heard_at + PERMIT_TIME;
    }
    err_t err = recall(fs, table, &nodes, request);
    EACH (const struct permit_holder, holder, table->holders) {
        needs_term |= is_in_the_way(holder, request);
    }
    if (!err && needs_term)
        err = begin_term(fs, table, take_overs);
    if (is_contended)
        table->contended_until = host_now() + PERMIT_TIME;
    return err;
}

/* Blocks. Rule 5. Until a server answers, it counts as writing the whole file. */
static err_t add_unknown_holders(struct fs *fs, struct permit_table *table)
{
    struct node_set servers, lost;
    if (host_now() >= table->unknown_since + RESTART_TIME)
        return E_OK;
    TRY(lease_find_servers(fs, &servers, &lost));
    struct broadcast b =
        broadcast_begin(fs, (struct rpc_header){.op = RPC_RECALL_PERMITS, .object = table->id}, NO_BYTES, servers);
    broadcast_through_forwarders(&b);
    EACH_NODE_OF (node, &b.unanswered) {
        struct permit_holder *holder = holder_of(table, node);
        holder->whole = PERMIT_WRITE;
        holder->is_silent = false;
        holder->heard_at = larger(holder->heard_at, table->unknown_since);
    }
    broadcast_end(&b);
    return E_OK;
}

/* Blocks. */
static err_t take_step(struct fs *fs, struct permit_table *table)
{
    if (table->unknown_since) {
        const uint32_t take_overs = table->take_overs;
        TRY(add_unknown_holders(fs, table));
        return begin_term(fs, table, take_overs);
    }
    if (must_wait(table, table->waiting.first))
        return make_way(fs, table, table->waiting.first);
    give_permit(fs, table, queue_pop(&table->waiting), true);
    return E_OK;
}

static void arbiter_task(struct fs *fs, void *argument)
{
    struct permit_table *table = argument;
    while (table->waiting.first) {
        const err_t err = take_step(fs, table);
        while (err && table->waiting.first)
            rpc_reply(fs, queue_pop(&table->waiting), err == E_CONFLICT ? E_CONFLICT : E_BUSY, NULL);
    }
}

/* ---- tidying ---- */

struct idle_holder {
    uint64_t id, heard_at;
    uint32_t node;
};

static void find_idle_holders(const struct permit_table *table, struct array *idle)
{
    EACH (const struct permit_holder, holder, table->holders) {
        const struct idle_holder found = {table->id, holder->heard_at, holder->node};
        if (host_now() >= holder->heard_at + IDLE_TIME)
            array_add(idle, SLICE_OF(found));
    }
}

/* Blocks. A permit that it has got meanwhile may have arrived after the recall. */
static err_t recall_idle(struct fs *fs, struct idle_holder idle)
{
    struct call call;
    struct event answered = {0};
    rpc_start(fs, &call, &answered, idle.node, (struct rpc_header){.op = RPC_RECALL_PERMITS, .object = idle.id}, NULL);
    const err_t err = rpc_wait(&call, host_now() + RPC_PATIENCE);
    rpc_end(fs, &call);
    TRY(err);
    struct permit_table *table = find_table(fs, idle.id);
    struct permit_holder *holder = table ? find_holder(table, idle.node) : NULL;
    if (holder && holder->heard_at == idle.heard_at)
        remove_holder(table, holder);
    free_if_unused(fs, table);
    return E_OK;
}

/* Frees the tables of servers that never said that they closed the file. No server is forgotten unless it answers. */
static void tidy_task(struct fs *fs, void *unused)
{
    struct array idle = {0};
    struct node_set silent = {0};
    for (struct hash_link *link = hash_after(&fs->order->permit_tables, NULL); link;) {
        struct permit_table *table = HASH_ITEM(link, struct permit_table, link);
        link = hash_after(&fs->order->permit_tables, link);
        find_idle_holders(table, &idle);
        free_if_unused(fs, table);
    }
    EACH (const struct idle_holder, holder, idle) {
        if (!node_set_has(&silent, holder->node) && recall_idle(fs, *holder) != E_OK)
            node_set_add(&silent, holder->node);
    }
    array_free(&idle);
    fs->order->tidy_at = host_now() + IDLE_TIME;
}

static void tidy_if_due(struct fs *fs)
{
    if (host_now() < larger(fs->order->tidy_at, fs->started_at + IDLE_TIME))
        return;
    fs->order->tidy_at = DEADLINE_NEVER;
    host_spawn(fs, tidy_task, NULL);
}

/* ---- receiving ---- */

static void serve_close(struct fs *fs, struct envelope *envelope)
{
    struct permit_table *table = find_table(fs, envelope->header.object);
    struct permit_holder *holder = table ? find_holder(table, envelope->node) : NULL;
    if (holder && is_newer(request_of(envelope).batch, holder))
        remove_holder(table, holder);
    free_if_unused(fs, table);
    rpc_reply(fs, envelope, E_OK, NULL);
}

/* A server that this one cannot reach may ask the old arbiter for another PERMIT_TIME. */
static void note_take_over(struct permit_table *table)
{
    table->unknown_since = host_now() + PERMIT_TIME;
    table->take_overs++;
}

void arbiter_take_over(struct fs *fs, uint64_t id)
{
    struct permit_table *table = find_table(fs, id);
    note_take_over(table ? table : add_table(fs, id));
}

/* Only this node's runs begin the terms that name it, so a request's term is never ahead of the file's. */
static struct permit_table *table_for(struct fs *fs, uint64_t id, struct permit_request request)
{
    struct permit_table *table = find_table(fs, id);
    const bool is_new = !table;
    if (is_new)
        table = add_table(fs, id);
    if (request.is_closing && request.term >= table->term && !table->unknown_since)
        note_take_over(table);
    else if (is_new && request.run != fs->runs->own.run && !terms_continue_earlier_runs(fs))
        table->unknown_since = larger(fs->started_at, 1);
    table->term = (uint32_t)larger(table->term, request.term);
    return table;
}

static bool is_valid(struct permit_request request)
{
    const uint8_t access = request.access;
    if (request.range.first > request.range.last)
        return false;
    return access == PERMIT_NONE || access == PERMIT_READ || access == PERMIT_APPEND || access == PERMIT_WRITE;
}

static bool is_waiting(const struct permit_table *table, const struct envelope *request)
{
    const struct envelope *other = table->waiting.first;
    while (other && (other->node != request->node || other->header.call != request->header.call))
        other = other->next;
    return other != NULL;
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
    tidy_if_due(fs);
    struct permit_table *table = table_for(fs, envelope->header.object, request);
    if (is_waiting(table, envelope)) {
        envelope_free(envelope);
    } else if (table->waiting.first) {
        queue_push(&table->waiting, envelope);
    } else if (must_wait(table, envelope)) {
        queue_push(&table->waiting, envelope);
        host_spawn(fs, arbiter_task, table);
    } else {
        give_permit(fs, table, envelope, false);
    }
}
