/* A workload of competing job schedulers: the shipped lib/sched, elected by a lock and stored by fenced transactions.
 * Model executors check that no allocation starts twice, no rank runs twice at once and no node is overcommitted. */
#include <abi/info.h>
#include <sched/sched.h>

#include "clients.h"

#define LOCK        ".shoal/scheduler"
#define JOBS        3u
#define RANKS       4u
#define NODE_MIB    96u
#define TASKS_MAX   32u
#define BATCHES_MAX 16u

static const uint32_t job_mib[JOBS + 1] = {0, 30, 90, 40};

static struct scheduler {
    struct sched *state;
    bool failed, loaded;
    uint64_t fence;
    uint32_t answering; /* the node whose reports are being committed; 0: none */
    uint32_t batch_count, committed;
    struct client *batches; /* only their transactions are used */
} schedulers[CLIENTS_AT_MOST + 1];

static struct executor {
    uint64_t registration;
    TABLE(struct task_row) tasks; /* `cause` is set once a task has ended */
} executors[NODES_AT_MOST + 1];

static bool started[JOBS + 1][4096], succeeded[JOBS + 1][RANKS], finished;

/* ---- executors ---- */

/* Tasks end with their node's lease. */
static void follow_leases(void)
{
    for (uint32_t n = 1; n <= w.p.nodes; n++) {
        uint64_t registration = model.nodes[n].live ? model.nodes[n].live_since : 0;
        if (executors[n].registration != registration)
            executors[n].tasks.count = 0;
        executors[n].registration = registration;
    }
}

static void start_task(uint32_t node, struct task_row row)
{
    uint32_t mib = job_mib[row.job];
    for (uint32_t n = 1; n <= w.p.nodes; n++) {
        EACH (task, executors[n].tasks) {
            if (n == node && task->job == row.job && task->allocation == row.allocation) {
                task->stop = row.stop;
                return;
            }
            MUST(task->cause || task->job != row.job || task->rank != row.rank, "a rank runs on nodes %u and %u", n,
                 node);
            mib += n == node && !task->cause ? job_mib[task->job] : 0;
        }
    }
    MUST(mib <= NODE_MIB, "node %u runs tasks of %u MiB", node, mib);
    MUST(!started[row.job][row.allocation], "an allocation of job %llu starts twice", (ull)row.job);
    started[row.job][row.allocation] = true;
    row.cause = 0;
    *ADD(executors[node].tasks) = row;
    w.s.tasks++;
}

static void take_reports(struct sched *s, uint32_t node)
{
    EACH (task, executors[node].tasks) {
        if (!task->cause && (w.calm || rng_chance(500000))) {
            task->cause = EXIT_EXITED;
            task->code = task->stop || (!w.calm && rng_chance(100000));
            succeeded[task->job][task->rank] |= task->code == 0;
        }
        sched_news(s, node, task->fence,
                   &(struct task_news){.report = {task->job, 1, task->allocation, task->code, task->cause, 0}});
    }
}

static void answer_node(const struct sched *s, uint32_t node)
{
    struct executor *e = &executors[node];
    struct task_row rows[TASKS_MAX];
    for (uint32_t i = e->tasks.count; i-- > 0;)
        if (e->tasks.rows[i].cause)
            REMOVE(e->tasks, &e->tasks.rows[i]);
    uint32_t count = e->registration ? sched_changes(s, node, e->registration, &(uint64_t){0}, rows, TASKS_MAX) : 0;
    for (uint32_t i = 0; i < count; i++)
        start_task(node, rows[i]);
}

/* ---- schedulers ---- */

static err_t queue_batch(void *context, const struct sched_record *records, uint32_t count)
{
    struct scheduler *s = context;
    ASSERT(s->batch_count < BATCHES_MAX);
    struct client *batch = &s->batches[s->batch_count++];
    memset(&batch->op, 0, sizeof(batch->op));
    batch->process = (uint32_t)(s - schedulers);
    client_add_step(batch, (struct txn_step){.section = TXN_IF, .kind = TXN_FENCE, .number = s->fence}, LOCK,
                    text_of(""));
    for (const struct sched_record *r = records; r < records + count; r++)
        client_add_step(batch, (struct txn_step){.section = TXN_THEN, .kind = r->bytes ? TXN_PUT : TXN_DELETE}, r->key,
                        (struct tables_text){r->value, r->bytes});
    return E_OK;
}

static void load(struct scheduler *s, const struct tables *t)
{
    char name[SCHED_KEY_MAX] = "";
    struct tables_key_view key;
    if (s->state == NULL) {
        s->state = calloc(1, sizeof(*s->state));
        s->state->host = (struct sched_host){.context = s, .allocate = malloc, .release = free, .commit = queue_batch};
        s->batches = calloc(BATCHES_MAX, sizeof(*s->batches));
    }
    sched_clear(s->state);
    s->state->level = TABLES_LEVEL_NOW;
    s->state->now_ms = w.now_ns / MS;
    while (tables_key_next(t, text_of(SCHED_KEY_PREFIX), text_of(name), &key)) {
        snprintf(name, sizeof(name), "%.*s", (int)key.name_bytes, key.name);
        MUST(sched_load(s->state, name, key.value, key.value_bytes) == E_OK, "a scheduler cannot load %s", name);
    }
    sched_loaded(s->state);
    s->loaded = true;
    s->answering = s->batch_count = s->committed = 0;
    w.s.schedulers++;
}

static void submit(struct sched *s)
{
    static struct sched_draft draft;
    char text[128], refusal[JOB_TEXT_MAX + 1];
    uint32_t line, id = (uint32_t)s->last_id + 1;
    snprintf(text, sizeof(text),
             "name=job%u\ncommand=true\nrestart=on-failure\nretries=1000\ncount=%u\nmem=%uM\npriority=%u", id, RANKS,
             job_mib[id], id);
    sched_draft_init(&draft);
    bool valid = sched_draft_file(&draft, text, (uint32_t)strlen(text), &line);
    ASSERT(valid);
    sched_submit(s, &draft.spec, refusal);
}

static void check_finished(const struct sched *s)
{
    finished = s->last_id == JOBS && s->queue_count == 0;
    for (uint32_t id = 1; finished && id <= JOBS; id++)
        MUST(sched_find(s, id)->succeeded == RANKS && !memchr(succeeded[id], false, RANKS),
             "job %u finishes, and not every rank has succeeded", id);
}

/* All earlier changes are committed. A deposed scheduler goes on planning, but no node talks to it. */
static void plan(struct scheduler *s)
{
    follow_leases();
    s->state->now_ms = w.now_ns / MS;
    s->batch_count = s->committed = 0;
    if (model_holder(text_of(LOCK), s->fence) != NULL) {
        check_finished(s->state);
        if (s->answering != 0)
            answer_node(s->state, s->answering);
        s->answering = s->answering % w.p.nodes + 1;
        take_reports(s->state, s->answering);
    }
    for (uint32_t n = 1; n <= w.p.nodes; n++) {
        sched_add_node(s->state, n)->node = n;
        s->state->nodes[n - 1].up = model.nodes[n].live;
        sched_register(s->state, n, executors[n].registration, NODE_MIB << 20, 1);
    }
    if (s->state->last_id < JOBS && (w.calm || rng_chance(200000)))
        submit(s->state);
    MUST(sched_plan(s->state) == E_OK, "a scheduler cannot plan");
    if (s->batch_count == 0) /* to learn whether it is deposed */
        queue_batch(s, &(struct sched_record){.key = "absent"}, 1);
}

static void choose(struct client *c)
{
    struct scheduler *s = &schedulers[c->process];
    if (finished)
        return;
    if (s->failed) {
        c->op = (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {c->process}};
    } else if (s->fence == 0) {
        c->op = (struct tables_op){
            .kind = TABLES_LOCK,
            .lock = {.mode = TABLES_EXCLUSIVE, .try_only = 1, .process_id = c->process, .name = text_of(LOCK)}};
    } else {
        if (!s->loaded)
            load(s, c->machine->tables);
        if (s->committed == s->batch_count)
            plan(s);
        c->op = s->batches[s->committed].op;
    }
}

static void ended(struct client *c, const struct tables_result *result)
{
    struct scheduler *s = &schedulers[c->process];
    if (c->op.kind == TABLES_TXN) {
        s->failed = result == NULL || result->err != E_OK || !result->number || (!w.calm && rng_chance(30000));
        s->committed++;
        return;
    }
    s->failed = result == NULL;
    s->fence = c->op.kind == TABLES_LOCK && result != NULL && result->err == E_OK ? result->value : 0;
    s->loaded = false;
}

const struct workload scheduler_workload = {.choose = choose, .ended = ended};

bool scheduler_jobs_finished(void)
{
    return finished;
}
