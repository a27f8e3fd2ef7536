/* mpi_world [FAULT | trace | synced | unsynced | all | alltoall]: describes its world, with the image's Open MPI or
 * MPICH. Rank 2 commits the fault. `all` passes messages around a ring, and then does what `synced` does. The library
 * is loaded by name, so that the test needs no MPI on the machine that compiles it. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NUMBERS         50000 /* too many for one fragment of shared memory */
#define CALL(name, ...) ((int (*)(const void *, ...))dlsym(library, "MPI_" #name))(__VA_ARGS__)

static void *library;
static long own[NUMBERS], sums[NUMBERS];

static void *handle(const char *in_open_mpi, long in_mpich)
{
    void *object = dlsym(library, in_open_mpi);
    return object ? object : (void *)in_mpich;
}

static void commit(const char *fault, void *world)
{
    if (strcmp(fault, "exit") == 0)
        exit(7);
    if (strcmp(fault, "leave") == 0)
        exit(0);
    if (strcmp(fault, "abort") == 0)
        CALL(Abort, world, 5);
    if (strcmp(fault, "kill") == 0)
        raise(SIGKILL);
    if (strcmp(fault, "stall") == 0 && puts("stalled") >= 0 && fflush(stdout) == 0)
        for (;;)
            pause();
}

static int is_in_shared_memory(const char *text)
{
    char line[512], access[5], *start, *end;
    FILE *maps = fopen("/proc/self/maps", "r");
    while (fgets(line, sizeof line, maps))
        if (sscanf(line, "%p-%p %4s", (void **)&start, (void **)&end, access) == 3 && strcmp(access, "rw-s") == 0 &&
            end - start > 4096 /* no view of a socket */ && memmem(start, (size_t)(end - start), text, strlen(text)))
            return 1;
    return 0;
}

/* Rank 1 looks for the trace of a message from rank 0. */
static void trace_message(int rank, void *world)
{
    char text[] = "a message to trace", status[64];
    void *bytes = handle("ompi_mpi_byte", 0x4c00010d);
    if (rank == 0)
        CALL(Send, text, (int)sizeof text, bytes, 1, 0, world);
    if (rank != 1)
        return;
    CALL(Recv, text, (int)sizeof text, bytes, 0, 0, world, status);
    puts(is_in_shared_memory(text) ? "through shared memory" : "through a socket");
}

/* The libraries have different protocols for short and for long messages. */
static void pass_around(int rank, int size, void *world)
{
    static long sent[NUMBERS], received[NUMBERS];
    void *longs = handle("ompi_mpi_long", 0x4c000807);
    const int next = (rank + 1) % size, previous = (rank + size - 1) % size;
    long status[8];
    for (int count = NUMBERS; count; count /= 100) {
        int wrong = 0;
        for (int i = 0; i < count; i++)
            sent[i] = (count + i) * size + rank;
        CALL(Sendrecv, sent, count, longs, next, 0, received, count, longs, previous, 0, world, status);
        for (int i = 0; i < count; i++)
            if (received[i] != (count + i) * size + previous)
                wrong++;
        if (wrong)
            printf("rank %d, message of %d: %d wrong values\n", rank, count, wrong);
    }
}

/* A block is long enough that the libraries send it directly to its rank, and not by way of others. */
static void exchange_with_all(int rank, int size, void *world)
{
    enum { LONGS = 512 };
    void *longs = handle("ompi_mpi_long", 0x4c000807);
    long *sent = calloc((size_t)size * LONGS, sizeof *sent), *received = calloc((size_t)size * LONGS, sizeof *received);
    int wrong = 0;
    for (int i = 0; i < size * LONGS; i++)
        sent[i] = (long)rank * size * LONGS + i;
    CALL(Alltoall, sent, LONGS, longs, received, LONGS, longs, world);
    for (int i = 0; i < size * LONGS; i++)
        if (received[i] != ((long)(i / LONGS) * size + rank) * LONGS + i % LONGS)
            wrong++;
    if (wrong)
        printf("rank %d: %d wrong values\n", rank, wrong);
    free(sent);
    free(received);
}

static void settle(void *file, int syncs, void *world)
{
    if (syncs)
        CALL(File_sync, file);
    CALL(Barrier, world);
    if (syncs)
        CALL(File_sync, file);
}

/* In each step every rank writes the block that its neighbour wrote in the step before, and reads that neighbour's.
 * MPI requires sync, barrier, sync between those. HDF5 and PnetCDF use only the barrier. */
static void exchange_blocks(int rank, int size, int syncs, void *world)
{
    enum { CREATE = 1, READ_WRITE = 8, DELETE_ON_CLOSE = 16, STEPS = 4, LONGS = 2048 };
    void *file, *longs = handle("ompi_mpi_long", 0x4c000807), *no_hints = handle("ompi_mpi_info_null", 0x1c000000);
    long block[LONGS], status[8];
    if (CALL(File_open, world, "blocks", CREATE | READ_WRITE | DELETE_ON_CLOSE, no_hints, &file))
        exit(2);
    for (int step = 1; step <= STEPS; step++) {
        int wrong = 0;
        for (int i = 0; i < LONGS; i++)
            block[i] = step * size + rank;
        CALL(File_write_at, file, (rank + step) % size * sizeof block, block, LONGS, longs, status);
        settle(file, syncs, world);
        CALL(File_read_at, file, (rank + step + 1) % size * sizeof block, block, LONGS, longs, status);
        for (int i = 0; i < LONGS; i++)
            if (block[i] != step * size + (rank + 1) % size)
                wrong++;
        if (wrong)
            printf("rank %d, step %d: %d wrong values\n", rank, step, wrong);
        settle(file, syncs, world);
    }
    CALL(File_close, &file);
}

int main(int argc, char **argv)
{
    int rank, size, on_node;
    void *open_mpi = dlopen("libmpi.so.40", RTLD_LAZY | RTLD_GLOBAL), *node = NULL;
    library = open_mpi ? open_mpi : dlopen("libmpich.so.12", RTLD_LAZY | RTLD_GLOBAL);
    void *world = handle("ompi_mpi_comm_world", 0x44000000);
    CALL(Init, &argc, &argv);
    CALL(Comm_rank, world, &rank);
    CALL(Comm_size, world, &size);
    CALL(Comm_split_type, world, open_mpi ? 0 : 1, 0, handle("ompi_mpi_info_null", 0x1c000000), &node);
    CALL(Comm_size, node, &on_node);
    const char *fault = argc > 1 && rank == 2 ? argv[1] : "";
    commit(fault, world);
    if (argc > 1 && strcmp(argv[1], "trace") == 0)
        trace_message(rank, world);
    if (argc > 1 && strstr(argv[1], "synced"))
        exchange_blocks(rank, size, strcmp(argv[1], "synced") == 0, world);
    if (argc > 1 && strcmp(argv[1], "all") == 0) {
        pass_around(rank, size, world);
        exchange_blocks(rank, size, 1, world);
    }
    if (argc > 1 && strcmp(argv[1], "alltoall") == 0)
        exchange_with_all(rank, size, world);
    own[NUMBERS - 1] = rank;
    CALL(Allreduce, own, sums, NUMBERS, handle("ompi_mpi_long", 0x4c000807), handle("ompi_mpi_op_sum", 0x58000003),
         world);
    CALL(Finalize, NULL);
    if (rank == 0)
        printf("%d ranks, %d here, sum %ld\n", size, on_node, sums[NUMBERS - 1]);
    if (strcmp(fault, "late") != 0)
        return 0;
    sleep(2);
    return 3;
}
