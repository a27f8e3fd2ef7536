/* Queries and expiry cost about as much in a history of 3,000,000 ids as in one of 1,000 jobs.
 *
 * To be quick, the old groups have one job each. With HISTORY_FULL in the environment, every id has a job. */
#include "machine.h"

#include <base/levels.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define BATCH_BYTES (64u << 10)
#define HOUR_S      3600ull
#define DAY_S       86400u
#define TODAY       300u /* jobs */
#define ARRAY       500u /* the id of an array, before the last */
#define LATE        3u   /* the id of a long job that has finished today */

enum { DASHBOARD, LAST_20, OF_TODAY, BY_ID, BY_ELEMENT, BY_NAME, BY_OWNER, PEAK_MEMORY, MEASURES };

static const char *const names[MEASURES] = {"the dashboard", "the last 20", "today",    "an id",
                                            "an element",    "a name",      "an owner", "peak memory in expiry"};
static uint64_t (*costs)[MEASURES]; /* of the short history and the long one; both boots share them */
static uint64_t last_id, last_expired, midnight_s;

static struct job_summary job_of(uint64_t id, uint64_t now_s)
{
    const bool is_rare = id == last_id - ARRAY;
    struct job_summary job = {
        .row = {.id = id, .state = id % 10 ? JOB_SUCCEEDED : JOB_FAILED, .count = is_rare ? 100 : 1, .succeeded = 1},
        .token = id * 7,
        .classes = ACCOUNT(is_rare ? 99 : (uint32_t)id % 4),
        .cpu_ms = 1000,
        .peak_bytes = 1 << 20,
        .version = 1,
        .ranks_begun = 1};
    job.row.finished_s = id <= last_expired ? now_s - DAY_S : midnight_s - 1;
    if (id == LATE || id > last_id - TODAY)
        job.row.finished_s = midnight_s;
    job.started_s = job.row.submitted_s = job.row.finished_s - 60;
    snprintf(job.row.name, sizeof job.row.name, is_rare ? "rare" : "sample-%u", (unsigned)(id % 100));
    snprintf(job.row.command, sizeof job.row.command, "python3 analyse.py --sample %u", (unsigned)id);
    return job;
}

/* As release 0.6 leaves it: without an index. */
static void write_history(uint64_t now_s)
{
    struct history_batch batch = {.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    const bool is_full = getenv("HISTORY_FULL");
    for (uint64_t id = 2; id <= last_id; id++) {
        const bool is_element = id > last_id - ARRAY && id <= last_id - ARRAY + 100;
        if (is_element || (!is_full && id > HISTORY_GROUP && id + 1000 < last_id && id % HISTORY_GROUP))
            continue;
        const struct job_summary job = job_of(id, now_s);
        if (batch.used > BATCH_BYTES - 1024)
            CHECK_EQUAL(history_write(&batch), 0);
        CHECK(job.row.state != JOB_FAILED || history_add_inputs(&batch, &job, (uint64_t[]){2 * id, 2 * id + 1}, 2));
        CHECK(history_add_job(&batch, &job, "", 0));
    }
    CHECK_EQUAL(history_write(&batch), 0);
    CHECK(store_remove_tree(STORE_ROOT "/history/index") == 0 && unlink(STORE_ROOT "/history/jobs/stamp") == 0);
    free(batch.bytes);
}

struct answer {
    uint64_t count, first, last;
};

static void note_job(const struct job_summary *job, void *context)
{
    struct answer *answer = context;
    CHECK(job->row.id > answer->last);
    answer->last = job->row.id;
    if (!answer->count++)
        answer->first = job->row.id;
}

static uint64_t cost_of_list(struct control_job_filter filter, uint64_t count, uint64_t first)
{
    struct answer answer = {0};
    data_bytes_read = 0;
    CHECK_EQUAL(control_jobs_query(&admin, &filter, note_job, &answer), E_OK);
    CHECK_EQUAL(answer.count, count);
    CHECK_EQUAL(answer.first, first);
    return data_bytes_read;
}

static uint64_t cost_of_word(const char *word, uint64_t id)
{
    struct job_summary job;
    data_bytes_read = 0;
    CHECK_EQUAL(control_job_summary(&admin, word, &job), id ? E_OK : E_NOT_FOUND);
    CHECK(!id || job.row.id == id);
    return data_bytes_read;
}

static void measure_queries(uint64_t cost[MEASURES])
{
    const uint64_t array = last_id - ARRAY;
    char word[24];
    cost[DASHBOARD] = cost_of_list((struct control_job_filter){.state = "active", .last = 100}, 0, 0) +
                      cost_of_list((struct control_job_filter){.state = "finished", .last = 100}, 100, last_id - 99);
    cost[LAST_20] = cost_of_list((struct control_job_filter){.last = 20}, 20, last_id - 19);
    cost[OF_TODAY] = cost_of_list((struct control_job_filter){.since_s = midnight_s}, TODAY + 1, LATE);
    snprintf(word, sizeof word, "%llu", (unsigned long long)array);
    cost[BY_ID] = cost_of_word(word, array);
    snprintf(word, sizeof word, "%llu", (unsigned long long)array + 100);
    cost[BY_ELEMENT] =
        cost_of_word(word, 0) + cost_of_list((struct control_job_filter){.element = array + 100, .last = 1}, 1, array);
    cost[BY_NAME] = cost_of_word("rare", array) + cost_of_list((struct control_job_filter){.name = "rare"}, 1, array);
    snprintf(word, sizeof word, "%u", OWNER_ACCOUNT_FIRST + 99);
    cost[BY_OWNER] = cost_of_list((struct control_job_filter){.owner = word}, 1, array);
}

static void measure(uint64_t cost[MEASURES])
{
    const uint64_t now_s = os_clock(CLOCK_ID_REALTIME_NS) / 1000000000;
    struct job_summary job;
    midnight_s = (now_s / HOUR_S + 12) * HOUR_S;
    history_days = "1";
    write_history(now_s);
    const struct job_row first = finish(submit("command = task 0 0 0"), JOB_SUCCEEDED);
    CHECK_EQUAL(control_job_remove(&admin, &first), E_OK);
    skip_days(0);
    measure_queries(cost);

    sleep_ms(22 * HOUR_S * 1000);
    peak_bytes = 0;
    sleep_ms(4 * HOUR_S * 1000);
    cost[PEAK_MEMORY] = peak_bytes;
    CHECK(history_find(2, &job) == ENOENT && history_find(last_expired, &job) == ENOENT);
    CHECK(history_find(LATE, &job) == 0 && history_find(last_expired + HISTORY_GROUP, &job) == 0);
}

static void test_a_short_history(void)
{
    last_id = 1000;
    last_expired = HISTORY_GROUP / 2;
    measure(costs[0]);
}

static void test_a_long_history(void)
{
    last_id = 3000000;
    last_expired = 80 * HISTORY_GROUP;
    measure(costs[1]);
    for (size_t i = 0; i < MEASURES; i++)
        printf("    %s: %llu and %llu bytes\n", names[i], (unsigned long long)costs[0][i],
               (unsigned long long)costs[1][i]);
    for (size_t i = 0; i < MEASURES; i++)
        CHECK(costs[0][i] && 2 * costs[1][i] <= (i == PEAK_MEMORY ? 3 : 6) * costs[0][i]);
}

/* As `sacct` does. */
static void test_the_details_of_many_jobs_read_each_file_once(void)
{
    struct job_summary job;
    last_id = 1000;
    midnight_s = DAY_S;
    write_history(0);
    data_bytes_read = 0; /* the writer has read the index */
    CHECK_EQUAL(history_find(2, &job), 0);
    const uint64_t once = data_bytes_read;
    history_remember_files();
    for (uint64_t id = 2; id < HISTORY_GROUP; id++)
        CHECK(history_find(id, &job) == 0 && job.token == id * 7);
    CHECK_EQUAL(data_bytes_read, 2 * once);

    struct history_batch batch = {.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    job.cpu_ms = 5;
    CHECK(history_add_job(&batch, &job, "", 0) && history_write(&batch) == 0);
    CHECK(history_find(job.row.id, &job) == 0 && job.cpu_ms == 5);
    CHECK(history_remove(&job, 1) == 0 && history_find(job.row.id, &job) == ENOENT);
    free(batch.bytes);
}

int main(void)
{
    costs = mmap(NULL, 2 * sizeof *costs, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    TEST(test_a_short_history);
    TEST(test_a_long_history);
    TEST(test_the_details_of_many_jobs_read_each_file_once);
    return any_failed;
}
