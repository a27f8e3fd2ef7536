/* mpi_world [FAULT]: describes its world, with Open MPI or MPICH, whichever the image has. Rank 2 commits the fault.
 * The library is loaded by name, so that the test needs no MPI on the machine that compiles it. */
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
