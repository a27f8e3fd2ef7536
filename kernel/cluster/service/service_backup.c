/* Reading a snapshot for `backup`, and raising counters for `restore`. */
#include "service_private.h"

/* A snapshot holds every key, so a handle that is limited to a prefix may not read one. */
static err_t check_reader(const struct request *r)
{
    if (r->permitted.prefix_bytes)
        return E_NO_RIGHT;
    return cluster.node && node_tables(cluster.node) ? E_OK : E_NOT_DELIVERED;
}

static void await_snapshot(struct request *r)
{
    uint64_t revision, size;
    err_t err = node_backup_begin(cluster.node, r->position.revision, &revision, &size);
    if (err == E_OK)
        ANSWER(r, backup_begin, .revision = revision, .size = size);
    else if (err != E_AGAIN)
        cluster_answer(r, err, NULL);
}

static void note_revision(struct request *r, const struct tables *t)
{
    r->position.revision = tables_applied_index(t);
    r->phase = PHASE_WAITING;
}

static void begin_backup(struct request *r)
{
    DECODE(backup_begin, r)
    err_t err = check_reader(r);
    if (err)
        cluster_answer(r, err, NULL);
    else if (in.local)
        note_revision(r, node_tables(cluster.node));
    else
        service_ask_read(r);
}

static void begin_read(struct request *r)
{
    DECODE(backup_read, r)
    struct tables_text part = {0};
    err_t err = check_reader(r);
    if (!err)
        err = node_backup_read(cluster.node, in.revision, in.offset, &part);
    if (part.bytes > in.data_length)
        part.bytes = (uint32_t)in.data_length;
    if (!err)
        err = service_lend(r, 0, part);
    if (err)
        cluster_answer(r, err, NULL);
    else
        ANSWER(r, backup_read, .count = part.bytes);
}

static void begin_raise_counters(struct request *r)
{
    DECODE(raise_counters, r)
    service_propose(r, &(struct tables_op){.kind = TABLES_COUNTERS, .counters = {in.fence, in.sequence, in.job}});
}

const struct service_op service_backup_begin_op = {
    .begin = begin_backup, .read = note_revision, .recheck = await_snapshot};
const struct service_op service_backup_read_op = {.begin = begin_read};
const struct service_op service_raise_counters_op = {.begin = begin_raise_counters};
