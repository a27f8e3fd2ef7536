/* The two sides run alternately. Each time is the best of many short batches, which leaves out the host's other work.
 */
#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "contest.h"

enum { BATCH_NS = 20000, ROW_NS = 15000000, BATCHES_MIN = 5, ATTEMPTS = 4 };

uint8_t *source, *destination;

static const struct {
    const char *name;
    void (*run)(void);
} parts[] = {{"memory", measure_memory}, {"strings", measure_strings}, {"malloc", measure_malloc},
             {"hashes", measure_hashes}, {"ciphers", measure_ciphers}, {"images", measure_images}};

static double now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static double time_of(batch *run, void *routine, size_t bytes, size_t count)
{
    const double start = now_ns();
    run(routine, bytes, count);
    return (now_ns() - start) / (double)count;
}

void measure(const struct contest *c, size_t bytes)
{
    const uint64_t result = c->run(c->ours, bytes, 1);
    if (result != c->run(c->theirs, bytes, 1))
        errx(1, "%s, %zu bytes: the result differs from that of %s", c->name, bytes, c->peer);
    double ours = INFINITY, theirs = INFINITY;
    bool misses = true;
    for (int attempt = 0; misses && attempt < ATTEMPTS; attempt++) {
        const double end = now_ns() + ROW_NS;
        for (int n = 0; n < BATCHES_MIN || now_ns() < end; n++) {
            const size_t count = 1 + (size_t)(BATCH_NS / fmax(theirs, 1));
            ours = fmin(ours, time_of(c->run, c->ours, bytes, count));
            theirs = fmin(theirs, time_of(c->run, c->theirs, bytes, count));
        }
        misses = c->target != NO_TARGET && ours > c->target * theirs;
    }
    printf("{\"name\":\"%s\",\"peer\":\"%s\",\"bytes\":%zu,\"ns\":%f,\"peer_ns\":%f,\"target\":%g}\n", c->name, c->peer,
           bytes, ours, theirs, c->target);
}

static size_t part_named(const char *name)
{
    for (size_t i = 0; i < COUNT(parts); i++)
        if (strcmp(name, parts[i].name) == 0)
            return i;
    fprintf(stderr, "unknown part %s; the parts are:", name);
    for (size_t i = 0; i < COUNT(parts); i++)
        fprintf(stderr, " %s", parts[i].name);
    fputc('\n', stderr);
    exit(2);
}

int main(int argc, char **argv)
{
    bool chosen[COUNT(parts)] = {false};
    for (int i = 1; i < argc; i++)
        chosen[part_named(argv[i])] = true;
    source = aligned_alloc(4096, AREA_BYTES);
    destination = aligned_alloc(4096, AREA_BYTES);
    if (!source || !destination)
        err(1, "cannot allocate the buffers");
    for (size_t i = 0; i < AREA_BYTES; i++)
        source[i] = (uint8_t)(i * 0x9e3779b1 >> 16);
    for (size_t i = 0; i < COUNT(parts); i++)
        if (argc == 1 || chosen[i])
            parts[i].run();
    return 0;
}
