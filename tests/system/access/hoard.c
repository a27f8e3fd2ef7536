/* hoard KIND MOST: takes up to MOST of a resource, prints how many it got, and keeps them until its input ends. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

enum { PAGE = 4096 };

static int new_file(void)
{
    return open("/tmp", O_TMPFILE | O_RDWR, 0600);
}

static bool take_name(void)
{
    return new_file() >= 0;
}

static bool take_open_file(void)
{
    return open("/dev/null", O_RDONLY) >= 0;
}

static bool take_pipe(void)
{
    int ends[2];
    return pipe(ends) == 0 && close(ends[1]) == 0;
}

static bool take_terminal(void)
{
    return posix_openpt(O_RDWR | O_NOCTTY) >= 0;
}

static bool take_process(void)
{
    const pid_t child = fork();
    if (child == 0)
        _exit(0);
    return child > 0;
}

static sigjmp_buf no_space;

static void give_up(int number)
{
    siglongjmp(no_space, 1);
}

static bool take_mapped_page(void)
{
    static const size_t bytes = 1ul << 32;
    static volatile char *next;
    if (!next) {
        const int fd = new_file();
        if (ftruncate(fd, bytes) != 0 ||
            (next = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
            return false;
        signal(SIGBUS, give_up);
    }
    if (sigsetjmp(no_space, 0))
        return false;
    *next = 1;
    next += PAGE;
    return true;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *kind;
        bool (*take)(void);
    } kinds[] = {{"names", take_name},         {"files", take_open_file},   {"pipes", take_pipe},
                 {"terminals", take_terminal}, {"processes", take_process}, {"mapping", take_mapped_page}};
    long count = 0;
    if (argc != 3 || setrlimit(RLIMIT_NOFILE, &(struct rlimit){65536, 65536}) != 0)
        return 2;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        while (strcmp(kinds[i].kind, argv[1]) == 0 && count < atol(argv[2]) && kinds[i].take())
            count++;
    printf("%ld\n", count);
    fflush(stdout);
    while (getchar() != EOF)
        continue;
    return 0;
}
