/* Whatever happens to the index, a search finds what a reading of all files finds. */
#include <abi/roles.h>
#include <errno.h>
#include <jobs/history.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <test/check.h>
#include <unistd.h>

#define HISTORY STORE_ROOT "/history"
#define JOBS    120u
#define DAY_S   86400ull
#define LATE    5u /* the id of a long job */

static _Alignas(8) uint8_t bytes[1 << 18];
static struct history_batch batch = {.bytes = bytes, .capacity = sizeof bytes};
static struct job_summary model[JOBS + 1]; /* by id; one without a token is not in the history */
static uint32_t steps;

/* In the order in which a change writes them. */
static const char *const late_path[] = {HISTORY "/index/leaf-0", HISTORY "/index/branch-0", HISTORY "/index/root",
                                        HISTORY "/jobs/stamp", HISTORY "/jobs/0"};

enum { INDEX_FILES = 4, FILES };

/* The ids span several groups, leaves and branches. */
static void add(uint32_t n)
{
    struct job_summary *job = &model[n];
    *job = (struct job_summary){.row = {.id = n ? 6 + (uint64_t)n * n * n * 2 : LATE,
                                        .submitted_s = (1 + n) * DAY_S,
                                        .finished_s = (n ? 2 + n : 500) * DAY_S,
                                        .state = n % 17 ? JOB_SUCCEEDED : JOB_FAILED,
                                        .count = n % 10 ? 1 : 500},
                                .token = 1 + n,
                                .classes = (OWNER_ACCOUNT_FIRST + n % 13) << ACCOUNT_SHIFT};
    snprintf(job->row.name, sizeof job->row.name, "job%u", n % 50);
    CHECK(history_add_job(&batch, job, "", 0));
}

static void begin(bool has_index)
{
    CHECK(store_remove_tree(STORE_MOUNT) == 0 && mkdir(STORE_MOUNT, 0755) == 0);
    model[0].token = 0;
    for (uint32_t n = 1; n <= JOBS; n++)
        add(n);
    CHECK_EQUAL(history_write(&batch), 0);
    if (!has_index)
        CHECK(store_remove_tree(HISTORY "/index") == 0 && unlink(HISTORY "/jobs/stamp") == 0);
}

static void finish_late(void)
{
    add(0);
    CHECK_EQUAL(history_write(&batch), 0);
}

struct result {
    struct history_query query;
    uint32_t owner, visited, found;
    uint64_t last_id;
};

static bool matches(const struct result *r, const struct job_summary *job)
{
    const struct history_query *q = &r->query;
    const struct job_row *row = &job->row;
    return row->finished_s >= q->since_s && (!q->until_s || row->submitted_s <= q->until_s) &&
           (!q->outside.last_s || row->finished_s < q->outside.first_s || row->finished_s > q->outside.last_s) &&
           (!q->element || (row->id < q->element && q->element <= row->id + row->count)) &&
           (!q->states || q->states >> row->state & 1) && (!q->name || strcmp(q->name, row->name) == 0) &&
           (!r->owner || r->owner == cluster_user(job->classes));
}

static void count_match(const struct job_summary *job, void *context)
{
    struct result *r = context;
    CHECK(!r->visited++ || (r->query.newest_first ? job->row.id < r->last_id : job->row.id > r->last_id));
    r->last_id = job->row.id;
    r->found += matches(r, job);
}

/* Returns the most jobs that a query has read. */
static uint32_t check_queries(void)
{
    const struct result queries[] = {{.query.since_s = 119 * DAY_S},
                                     {.query = {.since_s = 40 * DAY_S, .until_s = 42 * DAY_S}},
                                     {.query.outside = {5 * DAY_S, 400 * DAY_S}},
                                     {.query.element = model[100].row.id + 500},
                                     {.query.element = LATE + 400},
                                     {.query.states = 1u << JOB_FAILED},
                                     {.query.name = "job0"},
                                     {.query.name = "job7"},
                                     {.owner = OWNER_ACCOUNT_FIRST}};
    uint32_t most = 0;
    for (size_t i = 0; i < 2 * sizeof queries / sizeof *queries; i++) {
        struct result r = queries[i / 2];
        uint32_t expected = 0;
        r.query.newest_first = i % 2;
        if (r.owner)
            history_owners_add(&r.query.owners, r.owner);
        for (uint32_t n = 0; n <= JOBS; n++)
            if (model[n].token && matches(&r, &model[n]))
                expected++;
        CHECK_EQUAL(history_search(&r.query, count_match, &r), 0);
        CHECK_EQUAL(r.found, expected);
        if (r.visited > most)
            most = r.visited;
    }
    return most;
}

static bool is_indexed(void)
{
    return check_queries() < JOBS / 6;
}

static void count_step(bool excludes)
{
    if (excludes)
        steps++;
}

static void test_a_long_job_finishes_late_and_jobs_are_removed(void)
{
    begin(true);
    CHECK(is_indexed());
    finish_late();
    CHECK(is_indexed());
    for (uint32_t n = 0; n <= JOBS; n++) {
        CHECK_EQUAL(history_remove(&model[n], 1), 0);
        model[n].token = 0;
        CHECK(n % 8 || is_indexed());
    }
    CHECK(unlink(HISTORY "/index/root") == 0 && rmdir(HISTORY "/index") == 0);
}

struct copy {
    char bytes[32 << 10];
    size_t count;
};

static void save(const char *path, struct copy *copy)
{
    FILE *file = fopen(path, "r");
    CHECK(file);
    copy->count = fread(copy->bytes, 1, sizeof copy->bytes, file);
    CHECK(copy->count && fclose(file) == 0);
}

static void restore(const char *path, const struct copy *copy, size_t count)
{
    FILE *file = fopen(path, "w");
    CHECK(file && fwrite(copy->bytes, 1, count, file) == count && fclose(file) == 0);
}

static struct copy before[FILES], after[FILES];

static void save_both_states(void)
{
    begin(true);
    for (size_t i = 0; i < FILES; i++)
        save(late_path[i], &before[i]);
    finish_late();
    for (size_t i = 0; i < FILES; i++)
        save(late_path[i], &after[i]);
}

static void restore_state(size_t file, bool is_old)
{
    if (is_old)
        restore(late_path[file], &before[file], before[file].count);
    else
        restore(late_path[file], &after[file], after[file].count);
}

static void test_the_writer_is_lost_after_any_file(void)
{
    save_both_states();
    for (size_t written = 0; written < FILES; written++) {
        for (size_t i = 0; i < FILES; i++)
            restore_state(i, i >= written);
        model[0].token = 0;
        CHECK(is_indexed());
        finish_late();
        CHECK(is_indexed());
    }
}

/* Each mixture, except that in which the stamp is old too. */
static void test_files_of_the_index_are_stale(void)
{
    save_both_states();
    for (uint32_t stale = 1; stale < 1u << (INDEX_FILES - 1); stale++) {
        for (size_t i = 0; i < INDEX_FILES; i++)
            restore_state(i, stale >> i & 1);
        (void)check_queries();
    }
    CHECK(history_index_build(true, count_step) == 0 && is_indexed());
}

static void test_a_file_of_the_index_is_damaged_or_missing(void)
{
    for (size_t i = 0; i < INDEX_FILES; i++) {
        save_both_states();
        for (size_t at = 0; at < after[i].count; at += 1 + after[i].count / 4) {
            restore(late_path[i], &after[i], at);
            (void)check_queries();
            after[i].bytes[at] ^= 0x10;
            restore(late_path[i], &after[i], after[i].count);
            after[i].bytes[at] ^= 0x10;
            (void)check_queries();
        }
        CHECK_EQUAL(unlink(late_path[i]), 0);
        (void)check_queries();
        if (i % 2)
            finish_late();
        (void)check_queries();
        CHECK(history_index_build(true, count_step) == 0 && is_indexed());
    }
}

/* A bad sector in /data gives EIO, and so does the start of a process's memory. */
static void test_a_file_of_the_index_is_unreadable(void)
{
    for (size_t i = 0; i < 2 * INDEX_FILES; i++) {
        begin(true);
        CHECK(unlink(late_path[i / 2]) == 0 && symlink("/proc/self/mem", late_path[i / 2]) == 0);
        (void)check_queries();
        if (i % 2)
            finish_late();
        CHECK(history_index_build(true, count_step) == 0 && is_indexed());
    }
}

static void query_and_write(bool excludes)
{
    if (excludes || ++steps % 16 != 2)
        return;
    (void)check_queries();
    finish_late();
}

static void test_an_old_history_is_indexed_beside_the_writer(void)
{
    begin(false);
    CHECK(!is_indexed());
    steps = 0;
    CHECK(history_index_build(false, query_and_write) == 0 && steps > 50 && is_indexed());
    steps = 0;
    CHECK(history_index_build(true, count_step) == 0 && !steps);
}

static void test_an_interrupted_build_continues(void)
{
    char path[STORE_PATH_MAX];
    begin(false);
    snprintf(path, sizeof path, HISTORY "/jobs/%llu", (unsigned long long)model[30].row.id / HISTORY_GROUP);
    CHECK(rename(path, HISTORY "/aside") == 0 && mkdir(path, 0755) == 0);
    CHECK_EQUAL(history_index_build(false, count_step), EISDIR);
    CHECK(rmdir(path) == 0 && rename(HISTORY "/aside", path) == 0);
    CHECK(check_queries() < JOBS / 2);
    steps = 0;
    CHECK(history_index_build(false, count_step) == 0 && steps < 10 && is_indexed());
}

static size_t torn;

static void finish_the_write(bool excludes)
{
    if (excludes)
        steps++;
    restore_state(torn, false);
}

static void test_a_check_meets_a_write(void)
{
    save_both_states();
    for (torn = 0; torn < INDEX_FILES; torn++) {
        restore(late_path[torn], &after[torn], after[torn].count / 2);
        steps = 0;
        CHECK(history_index_build(true, finish_the_write) == 0 && steps == 1 && is_indexed());
    }
}

/* Makes model[n] a job of the history, and leaves the index as it was. */
static void add_behind_the_index(uint32_t n)
{
    CHECK(rename(HISTORY "/index", HISTORY "/aside") == 0);
    save(HISTORY "/jobs/stamp", &before[0]);
    CHECK(history_add_job(&batch, &model[n], "", 0) && history_write(&batch) == 0);
    CHECK(store_remove_tree(HISTORY "/index") == 0 && rename(HISTORY "/aside", HISTORY "/index") == 0);
    restore(HISTORY "/jobs/stamp", &before[0], before[0].count);
}

static void test_a_check_finds_what_the_index_has_missed(void)
{
    begin(true);
    CHECK_EQUAL(history_remove(&model[57], 1), 0);
    add_behind_the_index(57);
    model[JOBS].row.state = JOB_FAILED;
    add_behind_the_index(JOBS);
    steps = 0;
    CHECK(history_index_build(true, count_step) == 0 && steps == 2 && is_indexed());
}

int main(void)
{
    char directory[] = "/tmp/shoal-history-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0);
    RUN(test_a_long_job_finishes_late_and_jobs_are_removed);
    RUN(test_the_writer_is_lost_after_any_file);
    RUN(test_files_of_the_index_are_stale);
    RUN(test_a_file_of_the_index_is_damaged_or_missing);
    RUN(test_a_file_of_the_index_is_unreadable);
    RUN(test_an_old_history_is_indexed_beside_the_writer);
    RUN(test_an_interrupted_build_continues);
    RUN(test_a_check_meets_a_write);
    RUN(test_a_check_finds_what_the_index_has_missed);
    return store_remove_tree(directory);
}
