/* The segments of logs, in a temporary directory of the host. */
#include <jobs/store.h>
#include <sys/stat.h>
#include <test/check.h>
#include <unistd.h>

#define LIMIT  8000u
#define RECORD 100u
#define LOG    STORE_ROOT "/logs/1-2/"

static void append(const char *name, uint64_t limit_bytes, uint32_t records)
{
    struct log_writer w = {.job = 1, .token = 2, .limit_bytes = limit_bytes};
    snprintf(w.name, sizeof w.name, "%s", name);
    for (FILE *file; records; records--)
        CHECK(store_log_append(&w, &file) == 0 && fwrite((char[RECORD]){0}, RECORD, 1, file) == 1 && fclose(file) == 0);
}

static int add_size(const char *path, void *sum)
{
    struct stat status;
    CHECK(stat(path, &status) == 0);
    *(off_t *)sum += status.st_size;
    return 0;
}

static off_t log_bytes(void)
{
    off_t sum = 0;
    CHECK(store_log_segments(1, 2, add_size, &sum) == 0);
    return sum;
}

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static void test_a_log_without_a_limit_is_whole(void)
{
    append("1-a-0", 0, 200);
    CHECK(log_bytes() == (off_t)200 * RECORD && !exists(LOG STORE_LOG_TRIMMED) && store_log_remove(1, 2, NULL) == 0);
}

static void test_the_oldest_parts_go_and_each_node_keeps_its_last(void)
{
    append("2-b-0", LIMIT, 1);
    append("1-a-0", LIMIT, 60);
    CHECK(log_bytes() == (off_t)61 * RECORD && !exists(LOG STORE_LOG_TRIMMED));
    append("1-a-0", LIMIT, 940);
    CHECK(log_bytes() > LIMIT * 3 / 4 && log_bytes() <= LIMIT + RECORD);
    CHECK(exists(LOG STORE_LOG_TRIMMED) && exists(LOG "2-b-0.1") && exists(LOG "1-a-0.100") && !exists(LOG "1-a-0.92"));
}

int main(void)
{
    char directory[] = "/tmp/shoal-segments-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0 && mkdir(STORE_MOUNT, 0755) == 0);
    RUN(test_a_log_without_a_limit_is_whole);
    RUN(test_the_oldest_parts_go_and_each_node_keeps_its_last);
    return store_remove_tree(directory);
}
