/* jobs: submits four tasks, waits for them, and prints their output and the ranks that failed. */
#include <shoal/jobs.h>

static void print_failure(const struct task_row *task, void *context)
{
    if (shoal_task_status(task) != 0)
        printf("rank %u failed with status %d\n", (unsigned)task->rank, shoal_task_status(task));
}

int main(void)
{
    const char *options[] = {"count=4", "env=WORD=hello", NULL};
    const char *command[] = {"echo $WORD from $SHOAL_RANK; test $SHOAL_RANK != 2", NULL};
    handle_t cluster = shoal_cluster();
    struct job_row row;
    uint64_t job;
    if (shoal_job_submit(cluster, shoal_in_ms(60000), options, command, &job) ||
        shoal_job_wait(cluster, SHOAL_NEVER, job, &row) ||
        shoal_job_logs(cluster, shoal_in_ms(60000), job, SHOAL_ALL_RANKS, stdout) ||
        shoal_job_tasks(cluster, shoal_in_ms(60000), job, print_failure, NULL)) {
        fprintf(stderr, "jobs: %s\n", shoal_job_error());
        return 1;
    }
    printf("%u of %u succeeded\n", (unsigned)row.succeeded, (unsigned)row.count);
    return 0;
}
