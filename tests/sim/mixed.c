/* A workload of every operation that a process can ask for. It looks into the model to pick arguments that are usually
 * valid, and sometimes stale or another process's. */
#include <abi/info.h>

#include "clients.h"

#define ROWS_WANTED 12u

static const char *const keys[] = {"m0", "m1", "m2", "m3"};
static const char *const locks[] = {"mutex", "mutex", "semaphore", "election", "barrier"}; /* by mode - 1 */
static const struct tables_text nothing = {"", 0};

static bool rarely(void)
{
    return rng_chance(120000);
}

static const char *any_key(void)
{
    return keys[rng_below(4)];
}

static struct tables_text short_value(void)
{
    return (struct tables_text){&"abc"[rng_below(2)], (uint32_t)rng_between(1, 2)};
}

static uint64_t revision_of(const char *name)
{
    const struct model_key *key = model_key(text_of(name));
    return key != NULL ? key->revision - rarely() : 0;
}

static struct model_session some_session(const struct client *c)
{
    EACH (s, model.sessions) {
        if (s->owner.process == c->process || rng_chance(30000))
            return *s;
    }
    return (struct model_session){.id = 0};
}

/* Of this workload's locks. */
static struct model_request some_request(const struct client *c)
{
    struct model_request found = {.lock = NULL};
    EACH (r, model.requests) {
        bool ours = r->lock->name[0] != 'l' && r->lock->name[0] != '.';
        if (ours && (r->owner.process == c->process || rarely()) && (found.lock == NULL || rng_chance(400000)))
            found = *r;
    }
    found.fence += rarely() ? rng_below(3) - 1 : 0;
    return found;
}

static const char *lock_of(struct model_request r)
{
    return r.lock != NULL ? r.lock->name : locks[0];
}

static void put(struct client *c)
{
    const char *name = any_key();
    uint64_t session = rng_chance(300000) ? some_session(c).id : 0;
    c->op = (struct tables_op){.kind = TABLES_KEY_PUT,
                               .key_put = {TABLES_ANY_REVISION, text_of(name), short_value(), c->process, session, 0}};
    if (session != 0 && rng_chance(500000)) {
        c->op.key_put.name = text_of("s");
        c->op.key_put.sequential = 1;
    } else if (rng_chance(400000)) {
        c->op.key_put.if_revision = revision_of(name);
    }
}

static void put_large(struct client *c)
{
    static uint64_t words[TABLES_LARGE_VALUE_MAX / sizeof(uint64_t)];
    bool largest = w.p.snapshot_room >= SNAPSHOT_MIN && rng_chance(30000);
    uint32_t bytes = largest ? TABLES_LARGE_VALUE_MAX : (uint32_t)rng_between(TABLES_VALUE_MAX, 8500);
    for (uint32_t i = 0; i < bytes / sizeof(words[0]); i += 16)
        words[i] = rng();
    put(c);
    c->op.kind = TABLES_KEY_PUT_LARGE;
    c->op.key_put.value = (struct tables_text){words, bytes};
}

static void delete_key(struct client *c)
{
    const char *name = any_key();
    c->op =
        (struct tables_op){.kind = TABLES_KEY_DELETE,
                           .key_delete = {rng_chance(500000) ? TABLES_ANY_REVISION : revision_of(name), text_of(name)}};
}

static void add_comparison(struct client *c)
{
    struct txn_step step = {.section = TXN_IF, .kind = (uint8_t)rng_between(TXN_REVISION, TXN_FENCE)};
    struct model_request r = some_request(c);
    const char *name = step.kind == TXN_FENCE ? lock_of(r) : any_key();
    if (step.kind == TXN_FENCE)
        step.number = r.fence;
    else if (step.kind == TXN_REVISION)
        step.number = revision_of(name);
    client_add_step(c, step, name, step.kind == TXN_VALUE ? short_value() : nothing);
}

static void add_changes(struct client *c, uint8_t section, uint64_t count)
{
    for (uint64_t key = rng_below(4); count > 0; count--, key++) {
        if (rng_chance(300000))
            client_add_step(c, (struct txn_step){.section = section, .kind = TXN_DELETE}, keys[key % 4], nothing);
        else
            client_add_step(
                c, (struct txn_step){.section = section, .kind = TXN_PUT, .number = rarely() ? some_session(c).id : 0},
                keys[key % 4], short_value());
    }
}

static void transact(struct client *c)
{
    for (uint64_t count = rng_below(4); count > 0; count--)
        add_comparison(c);
    add_changes(c, TXN_THEN, rng_between(1, 3));
    add_changes(c, TXN_ELSE, rng_below(3));
}

static void use_session(struct client *c)
{
    struct model_session s = some_session(c);
    uint64_t number = s.last_number + (rng_chance(300000) ? rng_below(3) : 1);
    if (s.id == 0)
        c->op = (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {c->process}};
    else if (rng_chance(250000))
        c->op = (struct tables_op){.kind = TABLES_SESSION_CLOSE, .session_close = {s.id, c->process}};
    else
        c->op = (struct tables_op){.kind = TABLES_KEY_APPEND,
                                   .key_append = {s.id, number, c->process, text_of(any_key()), short_value()}};
}

static void use_request(struct client *c)
{
    struct model_request r = some_request(c);
    struct tables_text name = text_of(lock_of(r));
    if (rng_chance(r.mode == TABLES_CANDIDATE ? 500000 : 30000))
        c->op =
            (struct tables_op){.kind = TABLES_ELECTED_SET, .elected_set = {r.fence, c->process, name, short_value()}};
    else if (rng_chance(300000))
        c->op = (struct tables_op){.kind = TABLES_LOCK_CANCEL, .lock_cancel = {r.ticket}};
    else
        c->op = (struct tables_op){.kind = TABLES_UNLOCK, .unlock = {r.fence, c->process, rarely(), name}};
}

static void acquire(struct client *c)
{
    uint64_t mode = rng_between(TABLES_EXCLUSIVE, TABLES_PARTY);
    if (model.requests.count >= ROWS_WANTED) {
        use_request(c);
        return;
    }
    c->op =
        (struct tables_op){.kind = TABLES_LOCK, .lock = {.mode = mode, .try_only = rarely(), .process_id = c->process}};
    c->op.lock.name = text_of(locks[rng_chance(30000) ? rng_below(5) : mode - 1]);
    c->op.lock.permits = mode == TABLES_PERMIT || mode == TABLES_PARTY ? 2 + rarely() : 0;
    c->op.lock.delay_ns = mode != TABLES_PARTY && rarely() ? rng_below(4 * SECOND) : 0;
    c->op.lock.value = mode == TABLES_CANDIDATE ? short_value() : nothing;
}

static void use_name(struct client *c)
{
    struct tables_text name = text_of(any_key());
    if (rng_chance(500000))
        c->op = (struct tables_op){.kind = TABLES_NAME_PUT, .name_put = {c->process, rarely(), name}};
    else
        c->op = (struct tables_op){.kind = TABLES_NAME_DELETE, .name_delete = {rarely(), name}};
}

static void use_job(struct client *c)
{
    uint64_t job = model.last_job - rarely();
    if (model.jobs.count < ROWS_WANTED / 2 && rng_chance(250000))
        c->op = (struct tables_op){.kind = TABLES_JOB_SUBMIT,
                                   .job_submit = {.count = rng_between(1, MODEL_TASKS), .command = text_of("true")}};
    else if (rarely())
        c->op = (struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {job}};
    else
        c->op = (struct tables_op){.kind = TABLES_JOB_REPORT,
                                   .job_report = {job, rng_below(MODEL_TASKS),
                                                  rng_between(TABLES_JOB_RUNNING, TABLES_JOB_ENDED), EXIT_EXITED, 0,
                                                  c->process}};
}

static void end_process(struct client *c)
{
    c->op = (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {c->process}};
}

static void raise_counters(struct client *c)
{
    c->op = (struct tables_op){.kind = TABLES_COUNTERS,
                               .counters = {model.next_fence + rng_below(50000), rng_below(20), rng_below(5)}};
}

static void rename_node(struct client *c)
{
    static const char aliases[] = "abcd";
    c->op = (struct tables_op){
        .kind = TABLES_NODE_RENAME,
        .node_rename = {node_number_at((uint32_t)rng_between(1, w.p.nodes)), {&aliases[rng_below(4)], 1}}};
}

/* What is left of 100 percent are reads. */
static void choose(struct client *c)
{
    static const struct {
        uint32_t percent;
        void (*make)(struct client *c);
    } mix[] = {{9, put},         {2, put_large},   {3, delete_key},     {12, transact},
               {8, use_session}, {17, acquire},    {13, use_request},   {4, use_name},
               {6, use_job},     {2, end_process}, {1, raise_counters}, {1, rename_node}};
    uint64_t drawn = rng_below(100);
    for (size_t i = 0; i < sizeof(mix) / sizeof(mix[0]); drawn -= mix[i++].percent) {
        if (drawn < mix[i].percent) {
            mix[i].make(c);
            return;
        }
    }
}

const struct workload mixed_workload = {.choose = choose};
