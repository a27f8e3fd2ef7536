/* Keys with values and revisions. A revision is the index of the entry that last changed the key. */
#include <abi/system_keys.h>

#include "state.h"

static bool begins_with(const struct tree_node *node, struct tables_text prefix)
{
    return node->name_bytes >= prefix.bytes && (!prefix.bytes || !memcmp(node->name, prefix.at, prefix.bytes));
}

static bool view_key(const struct tables *t, const struct tree_node *node, struct tables_key_view *view)
{
    if (!node)
        return false;
    const struct key *key = TABLES_ROW(node, const struct key);
    *view = (struct tables_key_view){.name = (const char *)node->name,
                                     .name_bytes = node->name_bytes,
                                     .value = key->value,
                                     .value_bytes = key->value_bytes,
                                     .tail_bytes = segments_bytes(t, key),
                                     .revision = key->revision,
                                     .session = key->session};
    return true;
}

bool tables_key(const struct tables *t, struct tables_text name, struct tables_key_view *view)
{
    return view_key(t, tree_find(&t->keys, name), view);
}

bool tables_key_next(const struct tables *t, struct tables_text prefix, struct tables_text after,
                     struct tables_key_view *view)
{
    struct tree_node *node = after.bytes ? tree_above(&t->keys, &after) : NULL;
    if (!node || !begins_with(node, prefix)) {
        /* `after` lies outside the prefix: begin at the lowest name that can match, but never before `after`. */
        struct tree_node *lowest = tree_find(&t->keys, prefix);
        if (!lowest)
            lowest = tree_above(&t->keys, prefix.bytes ? &prefix : NULL);
        bool passed = after.bytes && lowest && !tree_precedes(after, lowest);
        node = passed ? NULL : lowest;
    }
    return view_key(t, node && begins_with(node, prefix) ? node : NULL, view);
}

static bool set_value(struct tables *t, struct key *key, struct tables_text head, struct tables_text tail)
{
    uint32_t bytes = head.bytes + tail.bytes;
    uint8_t *value = tables_take(t, bytes, &key->value);
    if (!value)
        return false;
    if (head.bytes)
        memcpy(value, head.at, head.bytes);
    if (tail.bytes)
        memcpy(value + head.bytes, tail.at, tail.bytes);
    if (key->value)
        tables_give(t, key->value);
    users_charge(t, key->user, RESOURCE_KEYS, -1, key->by_name.name_bytes + key->value_bytes);
    users_charge(t, t->user, RESOURCE_KEYS, 1, key->by_name.name_bytes + bytes);
    key->user = t->user;
    t->value_bytes += bytes;
    t->value_bytes -= key->value_bytes;
    key->value = value;
    key->value_bytes = bytes;
    return true;
}

static void set_session(struct tables *t, struct key *key, uint64_t session)
{
    if (session == key->session)
        return;
    if (key->session)
        holdings_remove(t, (struct holder){HOLDING_KEY, 0, key->session}, &key->by_name);
    if (session)
        holdings_add(t, (struct holder){HOLDING_KEY, 0, session}, &key->by_name);
    key->session = session;
    tree_mark(&t->keys, &key->by_name, session != 0);
}

struct key *keys_add(struct tables *t, struct tables_text name, struct tables_text value, uint64_t revision,
                     uint64_t session)
{
    struct key *key = tables_take_named(t, &t->keys, sizeof(*key), name);
    if (!key || !set_value(t, key, value, (struct tables_text){NULL, 0}))
        return NULL;
    key->revision = revision;
    tree_insert(&t->keys, &key->by_name);
    set_session(t, key, session);
    return key;
}

static struct key *find(const struct tables *t, struct tables_text name)
{
    return TABLES_ROW(tree_find(&t->keys, name), struct key);
}

static void changed(struct tables *t, struct key *key)
{
    key->revision = t->index;
    tables_changed(t, &t->keys, key);
    history_add(t, TABLES_CHANGE_PUT, (struct tables_text){key->by_name.name, key->by_name.name_bytes},
                (struct tables_text){key->value, key->value_bytes + segments_bytes(t, key)}, key->session != 0);
}

/* `key` is the row of that name, or NULL if there is none. */
static void set(struct tables *t, struct key *key, struct tables_text name, struct tables_text value, uint64_t session)
{
    if (key) {
        tables_changing(t, &t->keys, key);
        segments_remove(t, key);
    }
    segments_store(t, value);
    value.bytes = value.bytes < TABLES_VALUE_MAX ? value.bytes : TABLES_VALUE_MAX;
    if (!key) {
        key = keys_add(t, name, value, t->index, session);
    } else if (set_value(t, key, value, (struct tables_text){NULL, 0})) {
        set_session(t, key, session ? session : key->session);
    } else {
        return;
    }
    if (key)
        changed(t, key);
}

void keys_set(struct tables *t, struct tables_text name, struct tables_text value, uint64_t session)
{
    set(t, find(t, name), name, value, session);
}

void keys_remove(struct tables *t, struct key *key)
{
    tables_changing(t, &t->keys, key);
    segments_remove(t, key);
    set_session(t, key, 0);
    users_charge(t, key->user, RESOURCE_KEYS, -1, key->by_name.name_bytes + key->value_bytes);
    tree_remove(&t->keys, &key->by_name);
    t->value_bytes -= key->value_bytes;
    history_add(t, TABLES_CHANGE_DELETE, (struct tables_text){key->by_name.name, key->by_name.name_bytes},
                (struct tables_text){NULL, 0}, 0);
    tables_give(t, key->value);
    tables_give(t, key);
}

/* May it get a value of so many bytes? `key` is NULL if it is new. */
static err_t check_put(struct tables *t, const struct key *key, struct tables_text name, uint32_t bytes)
{
    if (!name.bytes)
        return E_INVALID;
    bool grows = !key || bytes > key->value_bytes + segments_bytes(t, key);
    return grows && !room_for_keys(t, !key, name.bytes + bytes, is_system_key(name.at, name.bytes)) ? E_FULL : E_OK;
}

err_t keys_check_session(const struct tables *t, uint64_t session, uint32_t node, uint64_t process_id)
{
    const struct session *s = session ? sessions_find(t, session) : NULL;
    return !session || (s && owned_by(s->node, s->process_id, node, process_id)) ? E_OK : E_NO_SESSION;
}

static void put(struct tables *t, const struct tables_op *op, struct key *key, struct tables_text name,
                struct tables_result *result)
{
    result->err = check_put(t, key, name, op->key_put.value.bytes);
    if (!result->err)
        result->err = keys_check_session(t, op->key_put.session, op->node, op->key_put.process_id);
    if (result->err)
        return;
    set(t, key, name, op->key_put.value, op->key_put.session);
    result->value = t->index;
}

/* The number is new in the whole cluster, so that only a key whose name somebody made up can be in the way. */
static void put_sequential(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    char name[TABLES_NAME_MAX];
    struct tables_text prefix = op->key_put.name;
    uint64_t number = t->next_sequence + 1;
    if (op->key_put.sequential != 1 || op->key_put.if_revision != TABLES_ANY_REVISION || !prefix.bytes) {
        result->err = E_INVALID;
    } else if (prefix.bytes > TABLES_NAME_MAX - TABLES_SEQUENCE_DIGITS) {
        result->err = E_TOO_LONG;
    } else {
        t->next_sequence = number;
        memcpy(name, prefix.at, prefix.bytes);
        for (uint32_t digit = TABLES_SEQUENCE_DIGITS; digit--; number /= 10)
            name[prefix.bytes + digit] = (char)('0' + number % 10);
        struct tables_text whole = {name, prefix.bytes + TABLES_SEQUENCE_DIGITS};
        result->number = t->next_sequence;
        if (find(t, whole))
            result->err = E_EXISTS;
        else
            put(t, op, NULL, whole, result);
    }
}

void keys_apply_put(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct key *key = find(t, op->key_put.name);
    uint64_t wanted = op->key_put.if_revision;
    if (op->key_put.sequential) {
        put_sequential(t, op, result);
    } else if (wanted != TABLES_ANY_REVISION && wanted != (key ? key->revision : 0)) {
        result->err = E_CONFLICT;
        result->value = key ? key->revision : 0;
    } else {
        put(t, op, key, op->key_put.name, result);
    }
}

void keys_apply_delete(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct key *key = find(t, op->key_delete.name);
    uint64_t wanted = op->key_delete.if_revision;
    if (!key) {
        result->err = E_NOT_FOUND;
    } else if (wanted != TABLES_ANY_REVISION && wanted != key->revision) {
        result->err = E_CONFLICT;
        result->value = key->revision;
    } else {
        keys_remove(t, key);
        result->value = t->index;
    }
}

static void append(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct key *key = find(t, op->key_append.name);
    uint32_t bytes = (key ? key->value_bytes + segments_bytes(t, key) : 0) + op->key_append.data.bytes;
    result->err = check_put(t, key, op->key_append.name, bytes);
    if (!result->err && bytes > TABLES_VALUE_MAX)
        result->err = E_FULL;
    if (result->err)
        return;
    if (key)
        tables_changing(t, &t->keys, key);
    if (!key)
        key = keys_add(t, op->key_append.name, op->key_append.data, t->index, 0);
    else if (!set_value(t, key, (struct tables_text){key->value, key->value_bytes}, op->key_append.data))
        return;
    if (key)
        changed(t, key);
    result->value = t->index;
}

/* The newest number of a session may come again and gets the answer it got; one below it has been answered and
 * forgotten; one beyond the next would leave a hole. */
void keys_apply_append(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct session *s = sessions_find(t, op->key_append.session);
    if (!s || s->node != op->node) {
        result->err = E_NO_SESSION;
    } else if (s->process_id != op->key_append.process_id) {
        result->err = E_NO_RIGHT;
    } else if (op->key_append.number == s->last_number && s->last_number) {
        result->err = s->last_err;
        result->value = s->last_value;
    } else if (op->key_append.number != s->last_number + 1) {
        result->err = E_RANGE;
    } else {
        append(t, op, result);
        tables_changing(t, &t->sessions, s);
        s->last_number = op->key_append.number;
        s->last_err = result->err;
        s->last_value = result->value;
        tables_changed(t, &t->sessions, s);
    }
}
