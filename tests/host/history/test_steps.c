/* The stored records of steps, in a temporary directory of the host. */
#include <jobs/step_history.h>
#include <sys/stat.h>
#include <test/check.h>
#include <unistd.h>

static void append(uint64_t job, struct step_record record)
{
    record.magic = STEP_MAGIC;
    CHECK_EQUAL(step_history_append(job, 2, STORE_ANYONE, &(struct step_list){&record, 1}), 0);
}

static void test_the_newest_record_of_the_newest_run_counts(void)
{
    struct step_list list = {0};
    append(1, (struct step_record){.rank = 1, .epoch = 3});
    append(1, (struct step_record){.epoch = 5, .started_ms = 5, .ended_ms = 6, .status = 7});
    append(1, (struct step_record){.epoch = 5, .started_ms = 5});
    append(1, (struct step_record){.epoch = 5, .id = 1, .started_ms = 9}); /* it runs again after a checkpoint */
    append(1, (struct step_record){.epoch = 5, .id = 1, .started_ms = 7, .ended_ms = 8});
    append(1, (struct step_record){.epoch = 4, .id = 2});
    CHECK(step_history_read(1, 2, &list) == 0 && list.count == 3);
    CHECK(list.records[0].status == 7 && list.records[1].started_ms == 9 && list.records[2].rank == 1);
    list.count = 0;
    CHECK(store_log_remove(1, 2, NULL) == 0 && step_history_read(1, 2, &list) == 0 && !list.count);
    free(list.records);
}

static void test_a_partial_write_is_repeated(void)
{
    char path[STORE_PATH_MAX];
    struct step_list list = {0};
    for (uint32_t id = 0; id < 10000; id++)
        CHECK_EQUAL(step_list_add(&list, &(struct step_record){.magic = STEP_MAGIC, .id = id, .tasks = id + 1}), 0);
    store_steps_path(2, 2, path);
    CHECK(step_history_append(2, 2, STORE_ANYONE, &list) == 0 && truncate(path, 3 * sizeof *list.records + 41) == 0);
    CHECK_EQUAL(step_history_append(2, 2, STORE_ANYONE, &list), 0);
    list.count = 0;
    CHECK(step_history_read(2, 2, &list) == 0 && list.count == 10000);
    for (uint32_t id = 0; id < list.count; id++)
        CHECK(list.records[id].id == id && list.records[id].tasks == id + 1);
    free(list.records);
}

int main(void)
{
    char directory[] = "/tmp/shoal-steps-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0 && mkdir(STORE_MOUNT, 0755) == 0);
    RUN(test_the_newest_record_of_the_newest_run_counts);
    RUN(test_a_partial_write_is_repeated);
    return store_remove_tree(directory);
}
