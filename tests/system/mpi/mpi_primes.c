/* Counts the primes below a limit with MPICH. Each rank takes every size-th number, and passes its count around a ring.
 * The declarations are MPICH's stable ABI, so that the test needs no MPI on the machine that compiles it. */
#include <stdio.h>
#include <stdlib.h>

enum { COMM_WORLD = 0x44000000, TYPE_LONG = 0x4c000807, OP_SUM = 0x58000003 };
#define STATUS_IGNORE ((void *)1)

__attribute__((weak)) int MPI_Init(int *, char ***), MPI_Finalize(void), MPI_Comm_rank(int, int *),
    MPI_Comm_size(int, int *);
__attribute__((weak)) int MPI_Allreduce(const void *, void *, int, int, int, int);
__attribute__((weak)) int MPI_Sendrecv_replace(void *, int, int, int, int, int, int, int, void *);

static int is_prime(long n)
{
    for (long divisor = 2; divisor * divisor <= n; divisor++)
        if (n % divisor == 0)
            return 0;
    return n > 1;
}

int main(int argc, char **argv)
{
    int rank, size;
    long own = 0, total, around = 0;
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(COMM_WORLD, &rank);
    MPI_Comm_size(COMM_WORLD, &size);
    for (long n = rank, limit = strtol(argv[1], NULL, 10); n < limit; n += size)
        if (is_prime(n))
            own++;
    MPI_Allreduce(&own, &total, 1, TYPE_LONG, OP_SUM, COMM_WORLD);
    for (int step = 0; step < size; step++, around += own)
        MPI_Sendrecv_replace(&own, 1, TYPE_LONG, (rank + 1) % size, 0, (rank + size - 1) % size, 0, COMM_WORLD,
                             STATUS_IGNORE);
    if (rank == 0)
        printf("%d ranks: %ld primes, %ld around the ring\n", size, total, around);
    return MPI_Finalize();
}
