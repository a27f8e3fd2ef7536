/* The specifications that the model submits. The keys come from the scheduler's table, and each needs values here. */
#include "job_model.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static const char *const keys[] = {
#include <job_options.def>
};

/* JOB stands for the id of any job. */
static const struct sample {
    const char *key, *values[4];
} samples[] = {
    {"name", {"a", "b"}},
    {"count", {"1", "3", "5"}},
    {"mem", {"8M", "40M", "90M"}},
    {"cpu", {"0.25", "0.5", "1"}},
    {"timeout", {"10m", "1h", "2h", "none"}},
    {"min-timeout", {"5s", "5m", "none"}},
    {"restart", {"never", "on-failure", "always"}},
    {"retries", {"0", "2"}},
    {"priority", {"-1", "0", "3"}},
    {"placement", {"pack", "spread"}},
    {"per-node", {"1", "2"}},
    {"node", {"n1", "n3"}},
    {"require", {"fast"}},
    {"avoid", {"a", "job"}},
    {"after", {"JOB", "JOB", "JOB:0", "JOB:2"}},
    {"env", {"A=1", "A=2", "A=3"}},
    {"file", {HASH "a", HASH "b"}},
    {"image", {HASH "a", HASH "b"}},
    {"each", {"a"}},
    {"max-running", {"1", "2", "none"}},
    {"max-fails", {"1", "2"}},
    {"after-any", {"JOB", "JOB", "JOB:0", "JOB:2"}},
    {"after-start", {"JOB", "JOB+20", "JOB:1", "JOB:0+9"}},
    {"after-failure", {"JOB", "JOB", "JOB:0", "JOB:2"}},
    {"after-rank", {"JOB"}},
    {"partition", {"part", "third,part", "part,third"}},
    {"licenses", {"x", "x:2", "y,x", "y:3"}},
    {"after-either", {"yes", "no"}},
    {"deadline", {"+10s", "+615s", "+24h"}},
    {"nice", {"-5", "0", "100"}},
    {"singleton", {"yes", "no"}},
    {"hold", {"yes"}},
    {"begin", {"now", "+5s", "+24h"}},
    {"warn", {"USR1@9s"}},
    {"cron", {"* * * * *"}},
    {"grace", {"1s", "1m"}},
    {"health", {"true"}},
    {"health-wait", {"5s"}},
    {"health-interval", {"1s"}},
    {"health-timeout", {"1s"}},
    {"health-retries", {"1"}},
    {"scratch", {"1G"}},
    {"stop-signal", {"INT"}},
    {"port", {"80", "80", "81", "80-81"}},
    {"volume", {"/data/a:/a"}},
    {"overlap", {"yes", "no"}},
    {"mpi", {"yes", "no"}},
    {"movable", {"yes", "no"}},
    {"checkpoint", {"1s", "1h"}},
    {"undo", {"always", "never"}},
    {"directory", {"/data", "scratch"}},
    {"inherit-env", {"yes"}},
    {"env-file", {"a"}},
    {"input", {"/a"}},
    {"output", {"/a", "/b"}},
    {"error", {"/a"}},
    {"append", {"yes"}},
    {"title", {"a"}},
    {"note", {"a=1"}},
    {"indices", {"1-4", "2-4:2", "0-3", "2-3"}},
    {"nodes", {"2"}},
    {"exclusive", {"yes", "no"}},
    {"rerun-lost", {"yes", "no"}},
    {"mail-type", {"all", "all,array_tasks,time_limit_50", "none"}},
    {"mail-user", {"a", "a@example.org,b"}},
    {"command", {"one", "two"}},
};

/* KEY alone takes any of its values. */
static const char *const kinds[] = {
    "count",
    "count;restart=on-failure",
    "count=66;max-running=8",
    "count=66;restart=on-failure;mem=40M",
    "count;movable=yes",
    "count;movable=yes;mem",
    "count;checkpoint",
    "count=5;checkpoint;cpu;max-fails",
    "count;checkpoint;restart=on-failure",
    "indices;checkpoint",
    "indices",
    "indices;after-rank",
    "count;after-rank;movable=yes",
    "count=66;after-rank",
    "after",
    "after-start;after-failure",
    "after;after-failure;after-start;after-either=yes",
    "count=5;cpu=1;deadline",
    "count=3;mpi=yes;cpu;partition",
    "count;restart=always",
    "count;restart=always;checkpoint",
    "restart=always;movable=yes",
    "count=3;mpi=yes;restart",
    "count;restart=always;port",
    "count;checkpoint;port;priority",
    "count;licenses;cpu;timeout",
    "count;licenses;checkpoint;timeout",
    "count;licenses;restart=always",
    "count=3;mpi=yes;licenses;cpu;timeout",
    "count=5;cpu=1;timeout",
    "nodes",
    "cron",
    "count;priority=5;mem=90M",
};

static const char *const kinds_with_members[] = {
    "nodes=2;checkpoint=1s",           "nodes=2;checkpoint=1s;restart=on-failure;mem", "nodes=3;checkpoint=1s",
    "nodes=3;checkpoint;cpu;priority", "nodes=2;movable=yes;mem;rerun-lost",           "nodes=1;checkpoint=1s;timeout",
};

/* Drawn more often than the rest. */
static const char *const common_updates[] = {"priority", "timeout", "mem",       "cpu", "command",
                                             "node",     "begin",   "max-fails", "port"};

static struct sched_draft draft;

struct sched_job *draw_job(void)
{
    if (s->queue_count && draw(4))
        return s->queue[draw(s->queue_count)];
    return s->job_count ? s->jobs[draw(s->job_count)] : NULL;
}

static const char *draw_value(const char *key)
{
    static char id[24];
    const struct sample *sample = samples;
    while (strcmp(sample->key, key) != 0)
        if (++sample == samples + COUNT(samples))
            violated("the model has no values for the option %s", key);
    const char *value = NULL;
    while (!value)
        value = sample->values[draw(COUNT(sample->values))];
    if (strncmp(value, "JOB", 3) != 0)
        return value;
    const struct sched_job *other = draw_job();
    snprintf(id, sizeof id, "%" PRIu64 "%s", other ? other->id : 1, value + 3);
    return id;
}

static bool set(const char *key, const char *value)
{
    if (!value)
        value = draw_value(key);
    trace("    --%s %s", key, value);
    if (strcmp(key, "begin") == 0)
        return sched_read_begin(value, s->now_s, &draft.spec.begin_s);
    if (strcmp(key, "deadline") == 0)
        return sched_read_begin(value, s->now_s, &draft.spec.deadline_s);
    return sched_draft_option(&draft, key, value);
}

/* Takes the items of `base` whose tags the draft lacks. */
static const struct sched_spec *complete(const struct sched_spec *base)
{
    const struct sched_spec given = draft.spec;
    SCHED_EACH_ITEM(item, base, 0)
    {
        if (sched_item_tag(item) != SCHED_KNOWN && !sched_item_next(&given, sched_item_tag(item), NULL))
            CHECK(sched_draft_add(&draft, sched_item_tag(item), item));
    }
    return sched_draft_check(&draft) ? &draft.spec : NULL;
}

static void begin_draft(void)
{
    sched_draft_free(&draft);
    sched_draft_init(&draft);
    draft.heap = (struct sched_heap){malloc, free};
}

static void make_large(void)
{
    char *path = sched_draft_append(&draft, SCHED_PATH, JOB_SPEC_MAX);
    CHECK(path);
    memset(path, '/', JOB_SPEC_MAX);
}

const struct sched_spec *draw_submission(void)
{
    char text[64], *rest = text;
    _Static_assert(COUNT(keys) == COUNT(samples), "each option has values");
    if (favours_members && draw(3))
        snprintf(text, sizeof text, "%s", kinds_with_members[draw(COUNT(kinds_with_members))]);
    else
        snprintf(text, sizeof text, "%s", kinds[draw(COUNT(kinds))]);
    begin_draft();
    draft.spec.classes = draw(2) ? CLASS_ADMIN : OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT;
    for (char *value = strsep(&rest, ";"); value; value = strsep(&rest, ";")) {
        const char *key = strsep(&value, "=");
        CHECK(set(key, value));
    }
    while (draw(2))
        if (!set(keys[draw(COUNT(keys))], NULL))
            return NULL;
    if (s->last_id % 4 == 1)
        make_large();
    return complete(spec_of(""));
}

const struct sched_spec *draw_update(const struct sched_job *job)
{
    begin_draft();
    draft.spec = job->spec;
    draft.spec.items = draft.items;
    draft.spec.items_bytes = 0;
    do {
        if (!set(draw(2) ? keys[draw(COUNT(keys))] : common_updates[draw(COUNT(common_updates))], NULL))
            return NULL;
    } while (draw(3) == 0);
    return complete(&job->spec);
}
