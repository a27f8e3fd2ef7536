/* `job_latency NODE`, run on that node, submits itself as the job "latency". The task prints the microseconds from
 * before the `run` command was started until its own start. */
#include <os/syscall.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    unsigned long long now_us = os_clock(CLOCK_ID_MONOTONIC_NS) / 1000;
    char stamp[24];
    pid_t child;
    int status;
    if (argc != 2)
        return 2;
    if (getenv("SHOAL_JOB"))
        return printf("%llu\n", now_us - strtoull(argv[1], NULL, 10)) < 0;
    snprintf(stamp, sizeof stamp, "%llu", now_us);
    char *words[] = {"run", "--job", "--wait", "--name", "latency", "--node", argv[1], "job_latency", stamp, NULL};
    return posix_spawn(&child, "/bin/run", NULL, NULL, words, environ) || waitpid(child, &status, 0) < 0 || status;
}
