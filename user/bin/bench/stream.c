/* Writes to standard output, or reads standard input and reports the rate. */
#include "stream.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { BLOCK_KIB_MAX = 64, STDIO_BYTES = 1024 };

static char block[BLOCK_KIB_MAX * 1024];

static size_t block_bytes(unsigned block_kib)
{
    if (block_kib == 0)
        return STDIO_BYTES;
    return block_kib < BLOCK_KIB_MAX ? block_kib * 1024ul : sizeof block;
}

static double seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

int bench_source(unsigned mebibytes, unsigned block_kib)
{
    const size_t bytes = block_bytes(block_kib);
    for (size_t sent = 0; sent < (size_t)mebibytes << 20; sent += bytes)
        if ((block_kib ? (size_t)write(STDOUT_FILENO, block, bytes) : fwrite(block, 1, bytes, stdout)) != bytes)
            return 1;
    return fflush(stdout) != 0;
}

int bench_drain(unsigned block_kib)
{
    const size_t bytes = block_bytes(block_kib);
    const double began = seconds();
    long total = 0, got;
    while ((got = block_kib ? read(STDIN_FILENO, block, bytes) : (long)fread(block, 1, bytes, stdin)) > 0)
        total += got;
    printf("{\"op\":\"drain\",\"bytes\":%ld,\"mb_s\":%.2f}\n", total, (double)total / 1e6 / (seconds() - began));
    return got < 0 || ferror(stdin);
}
