/* The model's keys, transactions, sessions and service names. */
#include <base/transaction.h>

#include "model.h"

/* ---- keys ---- */

struct model_key *model_key(struct tables_text name)
{
    EACH (key, model.keys) {
        if (is_named(key->name, name))
            return key;
    }
    return NULL;
}

static void set_key(struct tables_text name, struct tables_text value, uint64_t session)
{
    struct model_key *key = model_key(name);
    if (key == NULL) {
        key = ADD(model.keys);
        *key = (struct model_key){.value = NULL};
        model_copy_name(key->name, name);
    }
    free(key->value);
    key->value = memcpy(malloc(value.bytes + 1), value.at, value.bytes);
    key->bytes = value.bytes;
    key->revision = model.index;
    if (session != 0)
        key->session = session;
    watches_changed(model.index, TABLES_CHANGE_PUT, key->name, value.at,
                    value.bytes > TABLES_VALUE_MAX ? 0 : value.bytes);
}

static void remove_key(struct model_key *key)
{
    watches_changed(model.index, TABLES_CHANGE_DELETE, key->name, NULL, 0);
    free(key->value);
    REMOVE(model.keys, key);
}

static bool lacks_space(struct tables_text name, uint32_t bytes)
{
    const struct model_key *key = model_key(name);
    bool reserve = model.level < 3 || strncmp(name.at, ".shoal/", 7) == 0;
    if (key != NULL && bytes <= key->bytes)
        return false;
    if (!reserve && model.level >= 9)
        return model_is_full(6) && model.size >= model.room / 16 * 13;
    return model_is_full(reserve ? 7 : 6);
}

static struct model_session *find_session(uint64_t id, uint32_t node, uint64_t process)
{
    EACH (s, model.sessions) {
        if (s->id == id && is_owner(s->owner, node, process))
            return s;
    }
    return NULL;
}

static bool is_at(const struct model_key *key, uint64_t revision)
{
    return revision == TABLES_ANY_REVISION || revision == (key != NULL ? key->revision : 0);
}

struct tables_result model_put(const struct tables_op *op)
{
    char name[MODEL_NAME_BYTES];
    uint64_t number = op->key_put.sequential ? ++model.last_sequence : 0, session = op->key_put.session;
    model_copy_name(name, op->key_put.name);
    if (number != 0)
        snprintf(name + strlen(name), sizeof(name) - strlen(name), "%012llu", (ull)number);
    if (!is_at(model_key(text_of(name)), op->key_put.if_revision))
        return refuse(E_CONFLICT);
    if (lacks_space(text_of(name), op->key_put.value.bytes))
        return refuse(E_FULL);
    if (session != 0 && find_session(session, op->node, op->key_put.process_id) == NULL)
        return refuse(E_NO_SESSION);
    set_key(text_of(name), op->key_put.value, session);
    return (struct tables_result){.value = model.index, .number = number};
}

struct tables_result model_delete(const struct tables_op *op)
{
    struct model_key *key = model_key(op->key_delete.name);
    if (key == NULL || !is_at(key, op->key_delete.if_revision))
        return refuse(key == NULL ? E_NOT_FOUND : E_CONFLICT);
    remove_key(key);
    return succeed(model.index);
}

static struct tables_result append(struct tables_text name, struct tables_text data)
{
    uint8_t joined[TABLES_VALUE_MAX];
    const struct model_key *key = model_key(name);
    uint32_t before = key != NULL ? key->bytes : 0;
    if (before + data.bytes > sizeof(joined) || lacks_space(name, before + data.bytes))
        return refuse(E_FULL);
    if (key != NULL)
        memcpy(joined, key->value, before);
    memcpy(joined + before, data.at, data.bytes);
    set_key(name, (struct tables_text){joined, before + data.bytes}, 0);
    return succeed(model.index);
}

struct tables_result model_append(const struct tables_op *op)
{
    struct model_session *s = find_session(op->key_append.session, op->node, ANY_PROCESS);
    if (s == NULL || s->owner.process != op->key_append.process_id)
        return refuse(s == NULL ? E_NO_SESSION : E_NO_RIGHT);
    if (op->key_append.number == s->last_number + 1) {
        s->last_number++;
        s->last_result = append(op->key_append.name, op->key_append.data);
    }
    return op->key_append.number == s->last_number && s->last_number != 0 ? s->last_result : refuse(E_RANGE);
}

/* ---- transactions ---- */

static struct tables_text name_of(const struct txn_view *step)
{
    return (struct tables_text){step->name, step->head.name_bytes};
}

static bool holds(const struct txn_view *step)
{
    const struct model_key *key = model_key(name_of(step));
    if (step->head.kind == TXN_FENCE)
        return model_holder(name_of(step), step->head.number) != NULL;
    if (key == NULL)
        return step->head.kind == TXN_ABSENT;
    if (step->head.kind == TXN_VALUE)
        return key->bytes == step->head.value_bytes && memcmp(key->value, step->value, key->bytes) == 0;
    return step->head.kind == TXN_REVISION ? key->revision == step->head.number : step->head.kind == TXN_PRESENT;
}

static struct tables_result run_branch(const struct tables_op *op, const struct txn_view *steps, uint32_t count,
                                       bool held)
{
    bool full = false;
    for (const struct txn_view *s = steps; s < steps + count; s++) {
        if (s->head.number != 0 && find_session(s->head.number, op->node, op->txn.process_id) == NULL)
            return refuse(E_NO_SESSION);
        full |= s->head.kind == TXN_PUT && lacks_space(name_of(s), s->head.value_bytes);
    }
    if (full)
        return refuse(E_FULL);
    for (const struct txn_view *s = steps; s < steps + count; s++) {
        struct model_key *key = model_key(name_of(s));
        if (s->head.kind == TXN_PUT)
            set_key(name_of(s), (struct tables_text){s->value, s->head.value_bytes}, s->head.number);
        else if (key != NULL)
            remove_key(key);
    }
    return (struct tables_result){.value = model.index, .number = held};
}

struct tables_result model_txn(const struct tables_op *op)
{
    struct txn_reader reader = {op->txn.steps.at, op->txn.steps.bytes, false};
    struct txn_view step, branch[TXN_STEPS_MAX];
    uint32_t count = 0;
    bool held = true;
    while (txn_next(&reader, &step)) {
        if (step.head.section == TXN_IF && held) {
            held = holds(&step);
            w.s.compared[step.head.kind][held]++;
        } else if (step.head.section == (held ? TXN_THEN : TXN_ELSE)) {
            branch[count++] = step;
        }
    }
    return run_branch(op, branch, count, held);
}

/* ---- sessions and names ---- */

struct tables_result model_session_open(const struct tables_op *op)
{
    if (model_is_full(7))
        return refuse(E_FULL);
    *ADD(model.sessions) = (struct model_session){.owner = {op->node, op->session_open.process_id}, .id = model.index};
    return succeed(model.index);
}

static struct model_key *first_key(const struct model_session *s)
{
    struct model_key *first = NULL;
    EACH (key, model.keys) {
        if (key->session == s->id && (first == NULL || strcmp(key->name, first->name) < 0))
            first = key;
    }
    return first;
}

static void close_session(struct model_session *s)
{
    for (struct model_key *key = first_key(s); key != NULL && model_take_from_slice(); key = first_key(s)) {
        w.s.ephemeral_ended++;
        remove_key(key);
    }
    if (model_take_from_slice())
        REMOVE(model.sessions, s);
}

struct tables_result model_session_close(const struct tables_op *op)
{
    struct model_session *s = find_session(op->session_close.session, op->node, op->session_close.process_id);
    if (s == NULL)
        return refuse(E_NO_SESSION);
    close_session(s);
    return succeed(0);
}

static struct model_name *find_name(struct tables_text name)
{
    EACH (row, model.names) {
        if (is_named(row->name, name))
            return row;
    }
    return NULL;
}

struct tables_result model_name_put(const struct tables_op *op)
{
    if (find_name(op->name_put.name) != NULL)
        return refuse(E_EXISTS);
    if (model_is_full(7))
        return refuse(E_FULL);
    struct model_name *row = ADD(model.names);
    *row = (struct model_name){.owner = {op->node, op->name_put.process_id}, .export_id = op->name_put.export_id};
    model_copy_name(row->name, op->name_put.name);
    return succeed(0);
}

struct tables_result model_name_delete(const struct tables_op *op)
{
    struct model_name *row = find_name(op->name_delete.name);
    if (row == NULL || row->owner.node != op->node || row->export_id != op->name_delete.export_id)
        return refuse(E_NOT_FOUND);
    REMOVE(model.names, row);
    return succeed(0);
}

static struct model_session *first_session(uint32_t node, uint64_t process)
{
    struct model_session *first = NULL;
    EACH (s, model.sessions) {
        if (is_owner(s->owner, node, process) && (first == NULL || s->owner.process < first->owner.process))
            first = s;
    }
    return first;
}

static bool name_precedes(const struct model_name *a, const struct model_name *b)
{
    return a->owner.process == b->owner.process ? strcmp(a->name, b->name) < 0 : a->owner.process < b->owner.process;
}

static struct model_name *first_name(uint32_t node, uint64_t process)
{
    struct model_name *first = NULL;
    EACH (row, model.names) {
        if (is_owner(row->owner, node, process) && (first == NULL || name_precedes(row, first)))
            first = row;
    }
    return first;
}

void model_end_sessions_and_names(uint32_t node, uint64_t process)
{
    while (model.slice_left != 0) {
        struct model_session *s = first_session(node, process);
        if (s == NULL)
            break;
        close_session(s);
    }
    for (;;) {
        struct model_name *row = first_name(node, process);
        if (row == NULL || !model_take_from_slice())
            break;
        REMOVE(model.names, row);
    }
}
