/* bench OPERATION COUNT [CLIENTS [NODE]] on Linux: arguments, timing and the report. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "peer.h"
#include "stream.h"

enum { SAMPLES_MAX = 1000000 };

static uint64_t samples[SAMPLES_MAX];
static size_t sample_count;

uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

void require(bool holds, const char *what)
{
    if (holds)
        return;
    perror(what);
    exit(1);
}

void record(uint64_t began_ns)
{
    require(sample_count < SAMPLES_MAX, "too many samples");
    samples[sample_count++] = now_ns() - began_ns;
}

static int ascending(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int report(uint64_t began_ns, unsigned failed)
{
    double rate = (double)sample_count * 1e9 / (double)(now_ns() - began_ns);
    qsort(samples, sample_count, sizeof *samples, ascending);
    printf("{\"count\":%zu,\"failed\":%u,\"p50_us\":%lu,\"per_s\":%.1f}\n", sample_count, failed,
           samples[sample_count / 2] / 1000, rate);
    return 0;
}

static int spawn(unsigned count, const char *node)
{
    const uint64_t began = now_ns();
    unsigned failed = 0;
    for (unsigned i = 0; i < count; i++) {
        const uint64_t start = now_ns();
        int status = 1;
        if (fork() == 0)
            _exit(execl("/bin/on", "on", node, "/bin/true", NULL));
        wait(&status);
        failed += status != 0;
        record(start);
    }
    return report(began, failed);
}

int main(int argc, char **argv)
{
    unsigned numbers[3] = {0};
    const char *name = argc > 1 ? argv[1] : "";
    for (int i = 0; i < 3 && i + 2 < argc; i++)
        numbers[i] = (unsigned)strtoul(argv[i + 2], NULL, 10);
    if (strcmp(name, "serve") == 0)
        return serve();
    if (strcmp(name, "source") == 0)
        return bench_source(numbers[0], numbers[1]);
    if (strcmp(name, "drain") == 0)
        return bench_drain(numbers[0]);
    if (strcmp(name, "udp") == 0 || strcmp(name, "tcp") == 0)
        return round_trips(name[0] == 'u' ? SOCK_DGRAM : SOCK_STREAM, numbers[0], numbers[2]);
    if (strcmp(name, "tcp-bulk") == 0)
        return bulk(numbers[0], numbers[2]);
    if (strcmp(name, "spawn") == 0 && argc == 5)
        return spawn(numbers[0], argv[4]);
    if (strcmp(name, "gap") == 0)
        return etcd_gap(numbers[0], numbers[1]);
    return etcd_load(name, numbers[0], numbers[1]);
}
