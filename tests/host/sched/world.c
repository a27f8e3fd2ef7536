/* The test world of world.h. */
#include "world.h"

#include <base/assert.h>

#define KEYS_MAX 32768u

static struct sched state;
struct sched *const s = &state;
struct world world;
static struct sched_record *stored[KEYS_MAX]; /* by key */

void base_assert_failed(const char *condition, const char *file, int line)
{
    fprintf(stderr, "%s:%d: %s\n", file, line, condition);
    abort();
}

static void apply(const struct sched_record *record)
{
    uint32_t at = 0;
    for (uint32_t step = KEYS_MAX; step; step /= 2)
        if (at + step <= world.keys && strcmp(stored[at + step - 1]->key, record->key) < 0)
            at += step;
    bool exists = at < world.keys && strcmp(stored[at]->key, record->key) == 0, stays = record->bytes;
    if (exists)
        free(stored[at]);
    if (stays && !exists)
        memmove(stored + at + 1, stored + at, (world.keys++ - at) * sizeof(void *));
    if (exists && !stays)
        memmove(stored + at, stored + at + 1, (--world.keys - at) * sizeof(void *));
    if (!stays)
        return;
    stored[at] = malloc(sizeof *record + record->bytes);
    *stored[at] = *record;
    stored[at]->value = memcpy(stored[at] + 1, record->value, record->bytes);
}

static err_t commit(void *context, const struct sched_record *records, uint32_t count)
{
    bool fails = ++world.commits == world.fail_at;
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < count && (!fails || world.applied); i++) {
        bytes += SCHED_RECORD_BYTES + records[i].bytes;
        apply(&records[i]);
    }
    CHECK(count <= SCHED_BATCH_RECORDS && bytes <= SCHED_BATCH_BYTES);
    return fails ? E_UNKNOWN : E_OK;
}

void overwrite(const char *name, const char *value)
{
    struct sched_record record = {.value = (const uint8_t *)value, .bytes = value ? (uint32_t)strlen(value) : 0};
    snprintf(record.key, sizeof record.key, SCHED_KEY_PREFIX "%s", name);
    apply(&record);
    world.damaged++;
}

bool plan(void)
{
    uint32_t position = 0;
    EACH_NODE_OF (n, &world.nodes) {
        struct sched_node *node = sched_add_node(s, n);
        position++;
        if (!node) /* a commit has failed */
            break;
        node->node = n;
        node->up = true;
        node->drained = world.drained[n];
        if (!node->name[0])
            snprintf(node->name, sizeof node->name, "n%u", position);
        s->cpu_features[n - 1] = world.cpu_features[n];
        node->scratch = world.scratch[n].mib ? world.scratch[n] : (struct sched_scratch){.mib = 3000};
        const uint32_t cpus = world.cpus ? world.cpus : 1;
        sched_register(s, n, world.fences[n], cpus * (96ull << 20), cpus);
    }
    if (sched_plan(s) == E_OK)
        return true;
    failover();
    return false;
}

void failover(void)
{
    sched_clear(s);
    world.schedulers++;
    world.queued_failures = world.queued_jobs = 0;
    world.skipped = 0;
    for (uint32_t i = 0; i < world.keys; i++)
        if (sched_load(s, stored[i]->key, stored[i]->value, stored[i]->bytes) == E_CORRUPT)
            world.skipped++;
    CHECK(!s->error && (world.damaged || !world.skipped));
    sched_loaded(s);
    plan();
}

void world_reset(void)
{
    while (world.keys)
        free(stored[--world.keys]);
    world = (struct world){.nodes = {{(1u << NODES) - 1}}, .fences = {0, 1, 2, 3}};
    s->host = (struct sched_host){.allocate = malloc, .release = free, .commit = commit};
    s->level = LEVEL_PREVIOUS_RELEASE;
    failover();
}

void world_use_nodes(const struct node_set *nodes)
{
    CHECK(!s->job_count);
    while (world.keys)
        free(stored[--world.keys]);
    world.nodes = *nodes;
    EACH_NODE_OF (n, nodes)
        world.fences[n] = n;
    failover();
}

static bool archive_attempt(const struct sched_job *of, const struct task_attempt *attempt)
{
    if (attempt->outcome == ATTEMPT_FAILED)
        world.queued_failures++;
    return true;
}

static bool archive_job(const struct sched_job *of)
{
    world.queued_jobs++;
    return true;
}

void world_with_history(void)
{
    world_reset();
    s->host.archive_attempt = archive_attempt;
    s->host.archive_job = archive_job;
}

void archive(void)
{
    sched_archive_begin(s);
    world.stored_failures += world.queued_failures;
    world.stored_jobs += world.queued_jobs;
    world.queued_failures = world.queued_jobs = 0;
    sched_archive_end(s);
    plan();
}

void pass_time(uint64_t ms)
{
    s->now_ms += ms;
    plan();
}

const struct sched_spec *spec_of(const char *options)
{
    static struct sched_draft d;
    char text[256];
    uint32_t line, bytes = (uint32_t)snprintf(text, sizeof text, "command=true;%s", options);
    for (char *at = strchr(text, ';'); at; at = strchr(at, ';'))
        *at = '\n';
    sched_draft_init(&d);
    CHECK(sched_draft_file(&d, text, bytes, &line) && (d.spec.named || sched_draft_add(&d, SCHED_NAME, "job")));
    d.spec.classes = world.classes;
    return &d.spec;
}

uint64_t submit(const char *options)
{
    uint64_t id = sched_submit(s, spec_of(options), world.refusal);
    plan();
    return id;
}

struct job_row job(uint64_t id)
{
    struct job_row row;
    CHECK(sched_find(s, id));
    sched_describe(s, sched_find(s, id), &row);
    return row;
}

struct job_wait_row wait_row(uint64_t id)
{
    struct job_wait_row row;
    CHECK(sched_waits(s, id - 1, &row, 1) == 1 && row.job == id);
    return row;
}

uint32_t tasks_on(uint32_t node, uint64_t id)
{
    uint32_t count = 0;
    for (const struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node)
        if (task->row.job == id)
            count++;
    return count;
}

/* Id 0: the tasks that were asked to stop. */
static uint32_t end_tasks(uint64_t id, uint32_t cause, uint32_t code)
{
    struct task_row rows[128];
    uint32_t ended = 0;
    EACH_NODE_OF (n, &world.nodes) {
        uint32_t count = sched_changes(s, n, world.fences[n], &(uint64_t){0}, rows, 128);
        for (const struct task_row *row = rows; row < rows + count; row++) {
            if (id ? row->job != id : !row->stop)
                continue;
            sched_news(s, n, row->fence, &(struct task_news){.report = {row->job, 1, row->allocation, code, cause, 0}});
            ended++;
        }
    }
    plan();
    return ended;
}

uint32_t exit_all(uint64_t id, uint32_t status)
{
    return end_tasks(id, EXIT_EXITED, status);
}

uint32_t obey_stops(void)
{
    return end_tasks(0, EXIT_KILLED, 15);
}

void tell(const struct sched_task *task, struct task_news news)
{
    news.report.job = task->row.job;
    news.report.allocation = task->row.allocation;
    sched_news(s, task->row.node, task->row.fence, &news);
}

uint32_t exit_on(uint32_t node, uint64_t id, uint32_t status)
{
    uint32_t ended = 0;
    for (const struct sched_task *task = s->on_node[node - 1], *next; task; task = next) {
        next = task->next_on_node;
        if (task->row.job == id)
            ended++;
        if (task->row.job == id)
            tell(task, (struct task_news){.report = {.cause = EXIT_EXITED, .code = status}});
    }
    plan();
    return ended;
}
