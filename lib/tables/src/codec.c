/* Operations to bytes and back, from one list of fields. */
#include <string.h>

#include <abi/cluster.h>
#include <base/assert.h>
#include <tables/op.h>
#include <wire/wire.h>

enum field_type { FIELD_END, FIELD_NUMBER, FIELD_TEXT, FIELD_NODES };

struct field {
    uint8_t type;
    uint16_t offset;
    uint32_t limit; /* longest text */
    uint16_t unit;  /* its length is a multiple of this */
};

#define NUMBER(path)                                                                                                   \
    {                                                                                                                  \
        FIELD_NUMBER, offsetof(struct tables_op, path), 0, 0                                                           \
    }
#define NODES(path)                                                                                                    \
    {                                                                                                                  \
        FIELD_NODES, offsetof(struct tables_op, path), 0, 0                                                            \
    }
#define ID(path) NUMBER(path[0]), NUMBER(path[1])
#define TEXT(path, limit)                                                                                              \
    {                                                                                                                  \
        FIELD_TEXT, offsetof(struct tables_op, path), limit, 1                                                         \
    }
#define ROWS(path, type, most)                                                                                         \
    {                                                                                                                  \
        FIELD_TEXT, offsetof(struct tables_op, path), (most) * sizeof(type), sizeof(type)                              \
    }

#define FIELDS(...) ((const struct field[]){__VA_ARGS__, {.type = FIELD_END}})

/* In the order of the wire. */
static const struct field *const fields[TABLES_KINDS] = {
    [TABLES_NODE_JOIN] =
        FIELDS(ID(node_join.node_id), ID(node_join.log_id), ID(node_join.boot_id), NUMBER(node_join.wanted),
               NUMBER(node_join.durable), NUMBER(node_join.cpus), ID(node_join.log_key.low), ID(node_join.log_key.high),
               NUMBER(node_join.log_key.cluster_key), NUMBER(node_join.level), TEXT(node_join.name, 31)),
    [TABLES_RENEW] = FIELDS(NUMBER(renew.now_ns), NUMBER(renew.nodes),
                            ROWS(renew.log_ends, struct tables_log_end, TABLES_LOG_ENDS_MAX)),
    [TABLES_EXPIRE] = FIELDS(NUMBER(expire.node), ID(expire.boot_id), NUMBER(expire.renewal), NUMBER(expire.term)),
    [TABLES_NODE_WISH] = FIELDS(NUMBER(node_wish.node), NUMBER(node_wish.wish)),
    [TABLES_LEVEL] = FIELDS(NUMBER(level.level)),
    [TABLES_ROOM] = FIELDS(NUMBER(room.bytes)),
    [TABLES_PROCESS_END] = FIELDS(NUMBER(process_end.process_id)),
    [TABLES_SESSION_OPEN] = FIELDS(NUMBER(session_open.process_id)),
    [TABLES_SESSION_CLOSE] = FIELDS(NUMBER(session_close.session), NUMBER(session_close.process_id)),
    [TABLES_KEY_PUT] =
        FIELDS(NUMBER(key_put.if_revision), NUMBER(key_put.process_id), NUMBER(key_put.session),
               NUMBER(key_put.sequential), TEXT(key_put.name, TABLES_NAME_MAX), TEXT(key_put.value, TABLES_VALUE_MAX)),
    [TABLES_KEY_DELETE] = FIELDS(NUMBER(key_delete.if_revision), TEXT(key_delete.name, TABLES_NAME_MAX)),
    [TABLES_KEY_APPEND] = FIELDS(NUMBER(key_append.session), NUMBER(key_append.number), NUMBER(key_append.process_id),
                                 TEXT(key_append.name, TABLES_NAME_MAX), TEXT(key_append.data, TABLES_VALUE_MAX)),
    [TABLES_LOCK] = FIELDS(NUMBER(lock.mode), NUMBER(lock.try_only), NUMBER(lock.process_id), NUMBER(lock.permits),
                           NUMBER(lock.delay_ns), NUMBER(lock.under), TEXT(lock.name, TABLES_NAME_MAX),
                           TEXT(lock.value, TABLES_ELECTED_MAX)),
    [TABLES_LOCK_CANCEL] = FIELDS(NUMBER(lock_cancel.ticket)),
    [TABLES_UNLOCK] =
        FIELDS(NUMBER(unlock.fence), NUMBER(unlock.process_id), NUMBER(unlock.any), TEXT(unlock.name, TABLES_NAME_MAX)),
    [TABLES_ELECTED_SET] = FIELDS(NUMBER(elected_set.fence), NUMBER(elected_set.process_id),
                                  TEXT(elected_set.name, TABLES_NAME_MAX), TEXT(elected_set.value, TABLES_ELECTED_MAX)),
    [TABLES_TXN] = FIELDS(NUMBER(txn.process_id), TEXT(txn.steps, TXN_BYTES_MAX)),
    [TABLES_NAME_PUT] =
        FIELDS(NUMBER(name_put.process_id), NUMBER(name_put.export_id), TEXT(name_put.name, TABLES_NAME_MAX)),
    [TABLES_NAME_DELETE] = FIELDS(NUMBER(name_delete.export_id), TEXT(name_delete.name, TABLES_NAME_MAX)),
    [TABLES_JOB_SUBMIT] =
        FIELDS(NUMBER(job_submit.count), NUMBER(job_submit.classes), TEXT(job_submit.prefix, CLUSTER_PREFIX_MAX),
               TEXT(job_submit.command, TABLES_COMMAND_MAX)),
    [TABLES_JOB_PLACE] = FIELDS(NUMBER(job_place.job), NUMBER(job_place.instance), NUMBER(job_place.node),
                                ID(job_place.boot_id), TEXT(job_place.why, 47)),
    [TABLES_JOB_REPORT] = FIELDS(NUMBER(job_report.job), NUMBER(job_report.instance), NUMBER(job_report.state),
                                 NUMBER(job_report.cause), NUMBER(job_report.code), NUMBER(job_report.process_id)),
    [TABLES_JOB_KILL] = FIELDS(NUMBER(job_kill.job)),
    [TABLES_CLUSTER_KEY] = FIELDS(NUMBER(cluster_key.action), NUMBER(cluster_key.id), NUMBER(cluster_key.from_id),
                                  NUMBER(cluster_key.leaked)),
    [TABLES_KEY_PUT_LARGE] = FIELDS(NUMBER(key_put.if_revision), NUMBER(key_put.process_id), NUMBER(key_put.session),
                                    NUMBER(key_put.sequential), TEXT(key_put.name, TABLES_NAME_MAX),
                                    TEXT(key_put.value, TABLES_LARGE_VALUE_MAX)),
    [TABLES_LEASE] = FIELDS(NUMBER(lease.length_ns)),
    [TABLES_COUNTERS] = FIELDS(NUMBER(counters.fence), NUMBER(counters.sequence), NUMBER(counters.job)),
    [TABLES_NODE_RENAME] = FIELDS(NUMBER(node_rename.node), TEXT(node_rename.name, 31)),
    [TABLES_RELEASE] = FIELDS(NUMBER(release.node)),
    [TABLES_RENEW_WIDE] = FIELDS(NUMBER(renew.now_ns), NODES(renew.renewed),
                                 ROWS(renew.log_ends, struct tables_log_end, TABLES_LOG_ENDS_MAX)),
    [TABLES_KEY_DROP_WIDE] = FIELDS(NUMBER(key_drop.id), NODES(key_drop.counted)),
};

bool tables_log_end_at(const struct tables_op *op, uint32_t i, struct tables_log_end *end)
{
    const struct tables_text *ends = &op->renew.log_ends;
    if (i >= ends->bytes / sizeof(*end))
        return false;
    memcpy(end, (const uint8_t *)ends->at + i * sizeof(*end), sizeof(*end));
    return true;
}

static size_t length_bytes(const struct field *field)
{
    return field->limit > UINT16_MAX ? 4 : 2;
}

static void encode_text(struct wire_writer *w, const struct field *field, const struct tables_text *text)
{
    if (text->bytes > field->limit || text->bytes % field->unit)
        w->failed = true;
    wire_put(w, text->bytes, length_bytes(field));
    wire_put_bytes(w, text->at, text->bytes);
}

size_t tables_encode(const struct tables_op *op, void *to, size_t room)
{
    struct wire_writer w = wire_writer(to, room);
    ASSERT(op->kind > 0 && op->kind < TABLES_KINDS);
    wire_put_u8(&w, TABLES_ENTRY_VERSION);
    wire_put_u8(&w, (uint8_t)op->kind);
    wire_put_u16(&w, (uint16_t)op->node);
    wire_put_id(&w, op->boot);
    wire_put_u64(&w, op->sequence);
    for (const struct field *field = fields[op->kind]; field->type != FIELD_END; field++) {
        const void *at = (const char *)op + field->offset;
        if (field->type == FIELD_NUMBER)
            wire_put_u64(&w, *(const uint64_t *)at);
        else if (field->type == FIELD_NODES)
            wire_put_bytes(&w, at, sizeof(struct node_set));
        else
            encode_text(&w, field, at);
    }
    if (op->user)
        wire_put_u16(&w, op->user);
    return w.failed ? 0 : w.used;
}

static void decode_text(struct wire_reader *r, const struct field *field, struct tables_text *text)
{
    text->bytes = (uint32_t)wire_get(r, length_bytes(field));
    if (text->bytes > field->limit || text->bytes % field->unit)
        r->failed = true;
    text->at = wire_take(r, text->bytes);
}

static inline __attribute__((always_inline)) bool decode_head(struct wire_reader *r, struct tables_op *op)
{
    const uint8_t version = wire_get_u8(r);
    op->kind = wire_get_u8(r);
    op->node = wire_get_u16(r);
    wire_get_id(r, op->boot);
    op->sequence = wire_get_u64(r);
    return !r->failed && version == TABLES_ENTRY_VERSION && op->kind && op->kind < TABLES_KINDS &&
           op->node <= CLUSTER_NODES_MAX;
}

err_t tables_decode_head(const void *from, size_t bytes, struct tables_op *op)
{
    struct wire_reader r = wire_reader(from, bytes);
    return decode_head(&r, op) ? E_OK : E_BAD_MESSAGE;
}

err_t tables_decode(const void *from, size_t bytes, struct tables_op *op)
{
    struct wire_reader r = wire_reader(from, bytes);
    __builtin_memset(op, 0, sizeof(*op));
    if (!decode_head(&r, op))
        return E_BAD_MESSAGE;
    for (const struct field *field = fields[op->kind]; field->type != FIELD_END; field++) {
        void *at = (char *)op + field->offset;
        if (field->type == FIELD_NUMBER)
            *(uint64_t *)at = wire_get_u64(&r);
        else if (field->type == FIELD_NODES)
            wire_get_bytes(&r, at, sizeof(struct node_set));
        else
            decode_text(&r, field, at);
    }
    if (wire_left(&r) && !(op->user = wire_get_u16(&r)))
        return E_BAD_MESSAGE;
    return wire_done(&r) ? E_OK : E_BAD_MESSAGE;
}
