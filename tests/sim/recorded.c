/* A workload on a register, a queue and a lock whose history goes to the linearizability checker of tools/linear. */
#include "clients.h"

#define REGISTER "reg1"
#define QUEUE    "key1"
#define LOCK     "lock1"

static struct recorder {
    struct linear_op call;
    const char *object; /* NULL: the request is not recorded */
    uint64_t number;    /* in the history */
    uint64_t session, appends, fence;
    uint32_t seen, written; /* values of the register or the queue */
} recorders[CLIENTS_AT_MOST + 1];

static bool was_delayed; /* since then the lock may be busy without a holder, and is no longer used */

static void plan(struct client *c, const char *object, enum linear_call call, uint64_t a, uint64_t b)
{
    recorders[c->process].object = object;
    recorders[c->process].call =
        (struct linear_op){.client = c->process, .call = call, .ender = LINEAR_NOBODY, .a = a, .b = b};
}

static void use_register(struct client *c, struct recorder *r, struct tables_text value)
{
    if (r->seen == 0 || rng_chance(500000)) {
        c->op = (struct tables_op){
            .kind = TABLES_KEY_PUT,
            .key_put = {.if_revision = TABLES_ANY_REVISION, .name = text_of(REGISTER), .value = value}};
        plan(c, REGISTER, LINEAR_WRITE, 0, r->written);
        return;
    }
    client_add_step(c, (struct txn_step){.section = TXN_IF, .kind = TXN_VALUE}, REGISTER,
                    (struct tables_text){&r->seen, sizeof(r->seen)});
    client_add_step(c, (struct txn_step){.section = TXN_THEN, .kind = TXN_PUT}, REGISTER, value);
    plan(c, REGISTER, LINEAR_CAS, r->seen, r->written);
}

static void use_queue(struct client *c, struct recorder *r, struct tables_text value)
{
    if (r->session == 0) {
        c->op = (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {c->process}};
        return;
    }
    c->op = (struct tables_op){.kind = TABLES_KEY_APPEND,
                               .key_append = {r->session, r->appends + 1, c->process, text_of(QUEUE), value}};
    plan(c, QUEUE, LINEAR_APPEND, 0, r->written);
}

static void use_lock(struct client *c, const struct recorder *r)
{
    if (r->fence != 0)
        c->op = (struct tables_op){.kind = TABLES_UNLOCK, .unlock = {r->fence, c->process, 0, text_of(LOCK)}};
    else
        c->op = (struct tables_op){
            .kind = TABLES_LOCK,
            .lock = {.mode = TABLES_EXCLUSIVE, .try_only = 1, .process_id = c->process, .name = text_of(LOCK)}};
    plan(c, LOCK, r->fence != 0 ? LINEAR_RELEASE : LINEAR_ACQUIRE, r->fence, 0);
}

static void choose(struct client *c)
{
    static uint32_t last_value;
    struct recorder *r = &recorders[c->process];
    struct tables_text value = {&r->written, sizeof(r->written)};
    uint64_t drawn = rng_below(10);
    r->written = ++last_value;
    r->object = NULL;
    if (drawn < 2)
        use_register(c, r, value);
    else if (drawn < 4)
        use_queue(c, r, value);
    else if (drawn < 6 && !was_delayed)
        use_lock(c, r);
    else
        plan(c, drawn < 9 ? REGISTER : QUEUE, LINEAR_READ, 0, 0);
}

static void began(struct client *c)
{
    struct recorder *r = &recorders[c->process];
    if (r->object != NULL)
        r->number = history_invoke(&r->call, r->object, UINT64_MAX);
}

static void record_read(const struct client *c, struct recorder *r)
{
    struct tables_key_view key = {.value = (const uint8_t *)"\0\0\0"};
    tables_key(c->machine->tables, text_of(r->object), &key);
    if (strcmp(r->object, QUEUE) == 0) {
        history_complete(r->number, LINEAR_OK, key.value_bytes / 4, history_hash(key.value, key.value_bytes / 4));
        return;
    }
    memcpy(&r->seen, key.value, sizeof(r->seen));
    history_complete(r->number, LINEAR_OK, r->seen, 0);
}

/* A refused or unanswered request stays open: the checker may leave it out. */
static void ended(struct client *c, const struct tables_result *result)
{
    struct recorder *r = &recorders[c->process];
    bool done = result != NULL && result->err == E_OK;
    if (c->op.kind == TABLES_SESSION_OPEN || (c->op.kind == TABLES_KEY_APPEND && !done)) {
        r->session = done ? result->value : 0;
        r->appends = 0;
        return;
    }
    if (c->op.kind == TABLES_KEY_APPEND)
        r->appends++;
    if (c->op.kind == TABLES_LOCK || c->op.kind == TABLES_UNLOCK)
        r->fence = done ? result->value : 0;
    if (done && c->op.kind == 0)
        record_read(c, r);
    else if (done && c->op.kind == TABLES_LOCK)
        history_complete(r->number, LINEAR_OK, result->value, 0);
    else if (done)
        history_keep(r->number, c->op.kind != TABLES_TXN || result->number ? LINEAR_OK : LINEAR_FAIL);
    else if (result != NULL && result->err == E_BUSY && !was_delayed)
        history_keep(r->number, LINEAR_FAIL);
}

void recorded_request_lost(const struct model_request *r)
{
    const struct linear_op end = {.client = (uint32_t)r->owner.process, .call = LINEAR_END, .ender = LINEAR_NOBODY};
    if (strcmp(r->lock->name, LOCK) != 0)
        return;
    was_delayed |= r->lock->delay_ns != 0;
    history_keep(history_invoke(&end, LOCK, UINT64_MAX), LINEAR_OK);
}

const struct workload recorded_workload = {choose, began, ended};
