/* What the user-space scheduler needs in addition to keys and elections: to be found by any program, to check a
 * client's permissions, and to load its state in bulk. */
#include "service_private.h"

static void begin_jobs_server(struct request *r)
{
    DECODE(jobs_server, r)
    service_find_offer(r, in.node, "jobs");
}

static void begin_permissions_of(struct request *r)
{
    DECODE(permissions_of, r)
    uint64_t flags = cluster_enter();
    const struct permissions *found = authority_permissions(r->refs[in.authority - 1].object);
    struct permissions permitted = found ? *found : (struct permissions){0};
    cluster_leave(flags);
    ANSWER(r, permissions_of, .classes = permitted.classes, .prefix = permitted.prefix,
           .prefix_length = permitted.prefix_bytes);
}

static bool put_record(const struct tables_key_view *key, uint32_t *used)
{
    bool fits = !key->tail_bytes && 2 * sizeof(uint16_t) + key->name_bytes + key->value_bytes <= ROWS_MAX;
    const uint16_t lengths[] = {(uint16_t)key->name_bytes, (uint16_t)(fits ? key->value_bytes : 0)};
    uint32_t bytes = (uint32_t)sizeof lengths + lengths[0] + lengths[1];
    uint8_t *to = service_rows + *used;
    if (bytes > ROWS_MAX - *used)
        return false;
    memcpy(to, lengths, sizeof lengths);
    memcpy(to + sizeof lengths, key->name, key->name_bytes);
    memcpy(to + sizeof lengths + key->name_bytes, key->value, lengths[1]);
    *used += bytes;
    return true;
}

static void read_records(struct request *r, const struct tables *t)
{
    DECODE(records, r)
    struct tables_text prefix = text_of(in.prefix, in.prefix_length), after = text_of(in.after, in.after_length);
    struct tables_key_view key;
    uint32_t used = 0;
    while (tables_key_next(t, prefix, after, &key) && put_record(&key, &used))
        after = text_of(key.name, key.name_bytes);
    ANSWER(r, records, .rows = service_rows, .rows_length = used);
}

const struct service_op service_jobs_server_op = {.begin = begin_jobs_server};
const struct service_op service_permissions_of_op = {.begin = begin_permissions_of};
const struct service_op service_records_op = {.begin = service_ask_read, .read = read_records};
