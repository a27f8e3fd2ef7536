/* counter STOP: the ranks count together until the file STOP exists. In each round, every rank prints a sum that
 * depends on all earlier messages. The library is loaded by name, as in mpi/mpi_world.c. */
#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

#define NUMBERS         5000
#define CALL(name, ...) ((int (*)(const void *, ...))dlsym(library, "MPI_" #name))(__VA_ARGS__)

static void *library;
static long own[NUMBERS], sums[NUMBERS];

static void *handle(const char *in_open_mpi, long in_mpich)
{
    void *object = dlsym(library, in_open_mpi);
    return object ? object : (void *)in_mpich;
}

int main(int argc, char **argv)
{
    int rank;
    void *open_mpi = dlopen("libmpi.so.40", RTLD_LAZY | RTLD_GLOBAL);
    library = open_mpi ? open_mpi : dlopen("libmpich.so.12", RTLD_LAZY | RTLD_GLOBAL);
    void *world = handle("ompi_mpi_comm_world", 0x44000000);
    CALL(Init, &argc, &argv);
    CALL(Comm_rank, world, &rank);
    for (long round = 1; !sums[0]; round++) {
        own[0] = rank == 0 && access(argv[1], F_OK) == 0;
        own[NUMBERS - 1] = (sums[NUMBERS - 1] + round * (rank + 1)) % 1000003;
        CALL(Allreduce, own, sums, NUMBERS, handle("ompi_mpi_long", 0x4c000807), handle("ompi_mpi_op_sum", 0x58000003),
             world);
        printf("%d %ld %ld\n", rank, round, sums[NUMBERS - 1]);
        fflush(stdout);
        usleep(200000);
    }
    CALL(Finalize, NULL);
    return 0;
}
