/* file_model PATH MIB STEPS [STOP]: fills a file, changes it at random, and compares it with a model. It maps the file
 * and removes its name halfway. With STOP it prints "ready" then, and goes on until that file exists. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#define UNIT      1000l /* bytes with one value */
#define RUN_UNITS 200l

#define CHECK(condition) ((condition) ? (void)0 : (printf("line %d: %s\n", __LINE__, strerror(errno)), exit(1)))

static char buffer[RUN_UNITS * UNIT], *model, *mapped;
static long capacity, size;
static int fd;

static void put(long first, long count, int stores)
{
    for (long i = 0; i < count; i++)
        memset((stores ? mapped + first * UNIT : buffer) + i * UNIT, model[first + i] = (char)random(), UNIT);
    CHECK(stores || pwrite(fd, buffer, count * UNIT, first * UNIT) == count * UNIT);
    size = MAX(size, first + count);
}

static void compare(long first, long count, int loads)
{
    const char *at = loads ? mapped + first * UNIT : buffer;
    CHECK(loads || pread(fd, buffer, count * UNIT, first * UNIT) == count * UNIT);
    for (long i = 0; i < count; i++, at += UNIT)
        CHECK(*at == model[first + i] && !memcmp(at, at + 1, UNIT - 1));
}

static void compare_all(int loads)
{
    CHECK(lseek(fd, 0, SEEK_END) == size * UNIT);
    for (long first = 0; first < size; first += RUN_UNITS)
        compare(first, MIN(RUN_UNITS, size - first), loads);
}

static void step(void)
{
    const long late = capacity - RUN_UNITS - random() % (4 * RUN_UNITS);
    const long first = random() % 2 ? late : random() % late, count = 1 + random() % (random() % 2 ? RUN_UNITS : 4);
    const long inside = MAX(MIN(count, size - first), 0);
    const int maps = mapped && inside == count && random() % 2;
    switch (random() % 8) {
    case 0:
        CHECK(!ftruncate(fd, late * UNIT));
        memset(model + late, 0, capacity - late);
        size = late;
        break;
    case 1:
        CHECK(!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, first * UNIT, count * UNIT));
        memset(model + first, 0, count);
        break;
    case 2:
        CHECK(!fallocate(fd, 0, first * UNIT, count * UNIT));
        size = MAX(size, first + count);
        break;
    case 3:
    case 4:
        put(first, count, maps);
        break;
    default:
        compare(first, inside, maps);
    }
}

int main(int argc, char **argv)
{
    CHECK(argc >= 4);
    fd = open(argv[1], O_RDWR | O_CREAT | O_EXCL, 0600);
    CHECK(fd >= 0);
    capacity = (atol(argv[2]) << 20) / UNIT;
    CHECK((model = calloc(capacity, 1)));
    while (size < capacity)
        put(size, MIN(RUN_UNITS, capacity - size), 0);
    for (long left = atol(argv[3]); left > 0; left--)
        step();
    compare_all(0);
    mapped = mmap(NULL, capacity * UNIT, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    CHECK(mapped != MAP_FAILED && !unlink(argv[1]));
    for (long left = atol(argv[3]); left > 0; left--)
        step();
    if (argc > 4)
        for (dprintf(STDOUT_FILENO, "ready\n"); access(argv[4], F_OK); usleep(20000))
            step();
    compare_all(1);
    puts("intact");
}
