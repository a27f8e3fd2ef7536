/* Writes the job history of a year into the folder `data`, as the scheduler would have written it.
 *
 *     history JOBS END
 *
 * The ids are 1 to JOBS, and the jobs end at even intervals up to the Unix time END. Every tenth one has failed, and
 * keeps its two inputs. The first FORMER_ACCOUNTS accounts own jobs only in the first half of the year. No job has a
 * log. */
#include <abi/cluster.h>
#include <abi/info.h>
#include <abi/roles.h>
#include <jobs/history.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <test/check.h>
#include <unistd.h>

#define YEAR_S          (365 * 86400ull)
#define RUN_S           60u
#define ACCOUNTS        12u
#define FORMER_ACCOUNTS 4u
#define SERIES          200u  /* consecutive jobs of one account */
#define REVISIONS       1000u /* of the script that fails */
#define BATCH_BYTES     (256u << 10)
#define JOB_BYTES_MAX   (2 * JOB_SPEC_MAX)

struct input {
    char hash[SCHED_HASH_CHARS + 1];
    uint64_t prefix;
};

static uint64_t job_count, end_s;
static struct input scripts[REVISIONS], settings[ACCOUNTS];

static struct input store_line(const char *start, uint32_t number)
{
    struct input input;
    char digits[17];
    FILE *file = fopen("input", "w");
    CHECK(file && fprintf(file, "%s %u\n", start, number) > 0 && fclose(file) == 0);
    CHECK(!store_hash_file("input", input.hash) && !store_put_input(input.hash, "input", geteuid(), 1));
    snprintf(digits, sizeof digits, "%.16s", input.hash);
    input.prefix = strtoull(digits, NULL, 16);
    return input;
}

static uint32_t account_of(uint64_t id)
{
    const uint32_t first = id > job_count / 2 ? FORMER_ACCOUNTS : 0;
    return first + (uint32_t)(id / SERIES % (ACCOUNTS - first));
}

static struct job_summary summary_of(uint64_t id)
{
    const bool fails = id % 10 == 0;
    const uint64_t finished_s = end_s - YEAR_S * (job_count - id) / job_count;
    struct job_summary job = {.row = {.id = id,
                                      .submitted_s = finished_s - RUN_S,
                                      .finished_s = finished_s,
                                      .state = fails ? JOB_FAILED : JOB_SUCCEEDED,
                                      .count = 1,
                                      .succeeded = !fails,
                                      .failed = fails},
                              .token = id * 0x9e3779b97f4a7c15ull,
                              .started_s = finished_s - RUN_S,
                              .cpu_ms = 1000,
                              .peak_bytes = 1 << 20,
                              .classes = CLUSTER_MAY_READ | CLUSTER_MAY_JOBS |
                                         (OWNER_ACCOUNT_FIRST + account_of(id)) << ACCOUNT_SHIFT,
                              .ranks_begun = 1,
                              .allocations = 1};
    snprintf(job.row.name, sizeof job.row.name, "series-%lu", id / SERIES);
    return job;
}

static void add_attempt(struct history_batch *batch, const struct job_summary *job)
{
    const struct task_attempt attempt = {
        .usage = {job->started_s * 1000, job->row.finished_s * 1000, job->cpu_ms, job->peak_bytes},
        .allocation = 1,
        .attempt = 1,
        .node = 1 + (uint32_t)(job->row.id % 3),
        .code = job->row.failed,
        .cause = EXIT_EXITED,
        .outcome = job->row.failed ? ATTEMPT_FAILED : ATTEMPT_SUCCEEDED};
    CHECK(history_add_attempt(batch, job->row.id, job->token, false, &attempt));
}

static void add_item(struct sched_spec *spec, char *items, char tag, const char *hash, const char *text)
{
    spec->items_bytes += (uint32_t)sprintf(items + spec->items_bytes, "%c%s%s", tag, hash, text) + 1;
}

static void add_job(struct history_batch *batch, uint64_t id)
{
    struct job_summary job = summary_of(id);
    char items[SCHED_ITEMS_MAX];
    uint8_t encoded[JOB_SPEC_MAX];
    struct sched_spec spec = {.token = job.token, .count = 1, .classes = job.classes, .prefix = "", .items = items};
    add_item(&spec, items, SCHED_NAME, "", job.row.name);
    add_item(&spec, items, SCHED_ARG, "", job.row.failed ? "sh" : "true");
    if (job.row.failed) {
        const struct input *script = &scripts[(id - 1) * REVISIONS / job_count], *own = &settings[account_of(id)];
        add_item(&spec, items, SCHED_FILE_ARG, "", "script");
        add_item(&spec, items, SCHED_FILE, script->hash, "script");
        add_item(&spec, items, SCHED_FILE, own->hash, "settings");
        CHECK(history_add_inputs(batch, &job, (uint64_t[]){script->prefix, own->prefix}, 2));
    }
    snprintf(job.row.command, sizeof job.row.command, job.row.failed ? "sh script" : "true");
    add_attempt(batch, &job);
    CHECK(history_add_job(batch, &job, encoded, sched_spec_encode(&spec, encoded)));
}

int main(int count, char **words)
{
    static _Alignas(8) uint8_t bytes[BATCH_BYTES];
    struct history_batch batch = {.bytes = bytes, .capacity = sizeof bytes};
    CHECK(count == 3);
    job_count = strtoull(words[1], NULL, 10);
    end_s = strtoull(words[2], NULL, 10);
    umask(022);
    CHECK_EQUAL(mkdir(STORE_MOUNT, 0755), 0);
    for (uint32_t i = 0; i < REVISIONS; i++)
        scripts[i] = store_line("echo revision", i);
    for (uint32_t i = 0; i < ACCOUNTS; i++)
        settings[i] = store_line("account", i);
    for (uint64_t id = 1; id <= job_count; id++) {
        add_job(&batch, id);
        if (batch.capacity - batch.used < JOB_BYTES_MAX || id == job_count)
            CHECK_EQUAL(history_write(&batch), 0);
    }
    return 0;
}
