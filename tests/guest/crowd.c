/* crowd NODE COUNT: starts COUNT processes on NODE. Each reports through a pipe here, blocks reading another until all
 * have reported, and reports again. Fails unless every report arrives exactly once. */
#include <err.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { COUNT_MAX = 1000 };

static int member(long rank)
{
    static char input[65536];
    if (write(STDOUT_FILENO, &rank, sizeof rank) != sizeof rank || read(STDIN_FILENO, input, sizeof input) != 0)
        return 1;
    return write(STDOUT_FILENO, &rank, sizeof rank) != sizeof rank;
}

static void start(handle_t service, long rank, int input, int output)
{
    char text[24];
    struct spawned spawned;
    struct spawn s = {.service = service,
                      .path = "/bin/crowd",
                      .arguments = (char *[]){"crowd", text, NULL},
                      .deadline = DEADLINE_NEVER};
    snprintf(text, sizeof text, "%ld", rank);
    os_spawn_fd(&s, STDIN_FILENO, shoal_fd_handle(input));
    os_spawn_fd(&s, STDOUT_FILENO, shoal_fd_handle(output));
    err_t error = os_spawn(&s, &spawned);
    if (error)
        errx(1, "process %ld: %s", rank, os_error_text(error));
}

static void collect(int reports, long count, int round)
{
    static int seen[COUNT_MAX];
    for (long i = 0, rank; i < count; i++)
        if (read(reports, &rank, sizeof rank) != sizeof rank || rank < 0 || rank >= count || ++seen[rank] != round)
            errx(1, "round %d: report %ld is missing or wrong", round, i);
}

int main(int argc, char **argv)
{
    int gate[2], reports[2];
    handle_t service;
    if (argc == 2)
        return member(strtol(argv[1], NULL, 10));
    long count = argc == 3 ? strtol(argv[2], NULL, 10) : 0;
    if (count < 1 || count > COUNT_MAX)
        errx(2, "usage: crowd NODE COUNT");
    uint32_t node = (uint32_t)strtoul(argv[1], NULL, 10);
    if (pipe(gate) || pipe(reports) ||
        cluster_node_service(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, node, "process", &service))
        errx(1, "cannot reach node %u", node);
    for (long rank = 0; rank < count; rank++)
        start(service, rank, gate[0], reports[1]);
    close(reports[1]);
    collect(reports[0], count, 1);
    close(gate[1]);
    collect(reports[0], count, 2);
    return 0;
}
