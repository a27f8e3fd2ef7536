/* Values that are too long for a message travel in memory that the caller lends. */
#include "service_private.h"

static void propose_put(struct request *r, const struct cluster_put_large_in *in, const uint8_t *value)
{
    service_propose(r, &(struct tables_op){.kind = TABLES_KEY_PUT_LARGE,
                                           .key_put = {.if_revision = in->if_revision,
                                                       .name = text_of(in->key, in->key_length),
                                                       .value = {value, (uint32_t)in->value_length},
                                                       .process_id = r->process_id,
                                                       .session = in->session,
                                                       .sequential = in->sequential}});
}

static err_t check_put(const struct request *r, const struct cluster_put_large_in *in)
{
    if ((in->session || in->sequential) && !(r->permitted.classes & CLUSTER_MAY_SESSIONS))
        return E_NO_RIGHT;
    return in->value_length > TABLES_LARGE_VALUE_MAX ? E_TOO_LONG : E_OK;
}

static void begin_put(struct request *r)
{
    DECODE(put_large, r)
    uint64_t flags = cluster_enter();
    err_t err = E_GONE;
    if (r->call)
        err = check_put(r, &in);
    uint8_t *value = err ? NULL : kalloc(TABLES_LARGE_VALUE_MAX);
    if (!err && !value)
        err = E_NO_MEMORY;
    if (!err)
        err = call_lent_read(r->call, 0, value, in.value_length);
    cluster_leave(flags);
    if (err)
        cluster_answer(r, err, NULL);
    else
        propose_put(r, &in, value);
    if (value)
        cluster_free(value, TABLES_LARGE_VALUE_MAX);
}

static void finish_put(struct request *r, const struct tables_result *result)
{
    ANSWER(r, put_large, .revision = result->value, .number = result->number);
}

static err_t lend_value(struct request *r, const struct tables *t, const struct tables_key_view *key)
{
    struct tables_text part = {key->value, key->value_bytes};
    err_t err = service_lend(r, 0, part);
    for (uint32_t i = 0, at = part.bytes; !err && tables_key_segment(t, key, i, &part); i++, at += part.bytes)
        err = service_lend(r, at, part);
    return err;
}

static void read_get(struct request *r, const struct tables *t)
{
    DECODE(get_large, r)
    struct tables_key_view key;
    err_t err = E_NOT_FOUND;
    if (tables_key(t, text_of(in.key, in.key_length), &key)) {
        if (key.value_bytes + key.tail_bytes > in.value_length)
            err = E_TOO_LONG;
        else
            err = lend_value(r, t, &key);
    }
    if (err)
        cluster_answer(r, err, NULL);
    else
        ANSWER(r, get_large, .revision = key.revision, .size = key.value_bytes + key.tail_bytes);
}

const struct service_op service_put_large_op = {.begin = begin_put, .finish = finish_put};
const struct service_op service_get_large_op = {.begin = service_ask_read, .read = read_get};
