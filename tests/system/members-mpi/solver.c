/* solver STEPS: an iteration over a ring of ranks, with the image's Open MPI or MPICH. With 0 steps, it runs slowly
 * until the file `stop` exists. Each step exchanges the ranks' cells, and adds them to the file `field` with MPI-IO. So
 * a lost message or a write that is not taken back changes all later results. The library is loaded by name, so that
 * the test needs no MPI on the machine that compiles it. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CELLS           20000 /* too many for the libraries' protocols for short messages */
#define STORED          1500  /* of them. The ranks' parts of the file share blocks */
#define PAUSE_US        300000
#define CALL(name, ...) require(((int (*)(const void *, ...))dlsym(library, "MPI_" #name))(__VA_ARGS__), #name)

static void *library, *world, *longs;
static unsigned long cells[CELLS], received[CELLS];
static int rank, size;

static void require(int error, const char *name)
{
    if (!error)
        return;
    fprintf(stderr, "rank %d: MPI_%s has returned %d\n", rank, name, error);
    exit(1);
}

static void *handle(const char *in_open_mpi, long in_mpich)
{
    void *object = dlsym(library, in_open_mpi);
    return object ? object : (void *)in_mpich;
}

static void iterate(void)
{
    long status[8];
    CALL(Sendrecv, cells, CELLS, longs, (rank + 1) % size, 0, received, CELLS, longs, (rank + size - 1) % size, 0,
         world, status);
    for (int i = 0; i < CELLS; i++)
        cells[i] = ((cells[i] ^ cells[i] >> 29) + received[CELLS - 1 - i]) * 0x9e3779b97f4a7c15;
}

/* Each rank adds to the part that another has written in the step before. */
static void store(void *file, long step)
{
    unsigned long part[STORED] = {0};
    const long offset = (rank + step) % size * (long)sizeof part;
    long status[8];
    if (step > 1)
        CALL(File_read_at, file, offset, part, STORED, longs, status);
    for (int i = 0; i < STORED; i++)
        cells[i] = part[i] += cells[i];
    CALL(File_write_at, file, offset, part, STORED, longs, status);
    CALL(File_sync, file);
    CALL(Barrier, world);
    CALL(File_sync, file);
}

int main(int argc, char **argv)
{
    enum { CREATE = 1, READ_WRITE = 8 };
    void *open_mpi = dlopen("libmpi.so.40", RTLD_LAZY | RTLD_GLOBAL), *file = NULL;
    library = open_mpi ? open_mpi : dlopen("libmpich.so.12", RTLD_LAZY | RTLD_GLOBAL);
    world = handle("ompi_mpi_comm_world", 0x44000000);
    longs = handle("ompi_mpi_unsigned_long", 0x4c000808);
    const long steps = atol(argv[1]);
    CALL(Init, &argc, &argv);
    CALL(Comm_rank, world, &rank);
    CALL(Comm_size, world, &size);
    CALL(File_open, world, "field", CREATE | READ_WRITE, handle("ompi_mpi_info_null", 0x1c000000), &file);
    for (int i = 0; i < CELLS; i++)
        cells[i] = (unsigned long)rank * CELLS + (unsigned long)i;
    for (long step = 1, is_last = 0; !is_last; step++) {
        iterate();
        store(file, step);
        const unsigned long own[] = {cells[0], steps ? step == steps : access("stop", F_OK) == 0};
        unsigned long sums[2];
        CALL(Allreduce, own, sums, 2, longs, handle("ompi_mpi_op_sum", 0x58000003), world);
        is_last = sums[1] != 0;
        if (rank == 0 && (printf("step %ld: %lx\n", step, sums[0]) < 0 || fflush(stdout) != 0))
            return 1;
        if (!steps)
            usleep(PAUSE_US);
    }
    CALL(File_close, &file);
    CALL(Finalize, NULL);
    return 0;
}
