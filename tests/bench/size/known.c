/* size-known: work whose cost is known, to check the counter. */
#include "measure.h"

#include <sys/stat.h>

static char from[MIB], to[MIB];

static void loop(long rounds)
{
    __asm__ volatile("1: dec %0; jnz 1b" : "+r"(rounds));
}

static void copy_bytes(void *target, const void *source, long bytes)
{
    __asm__ volatile("rep movsb" : "+D"(target), "+S"(source), "+c"(bytes)::"memory");
}

static void clear_words(void *target, long words)
{
    __asm__ volatile("rep stosq" : "+D"(target), "+c"(words) : "a"(0l) : "memory");
}

static void fork_and_wait(void)
{
    if (fork() == 0)
        _exit(0);
    MUST(wait(NULL) > 0);
}

int main(void)
{
    struct stat status;
    touch(from, MIB);
    touch(to, MIB);
    COUNT("loop of 2,000,000 instructions", 1, loop(1000000));
    COUNT("rep movsb of a MiB", 4, copy_bytes(to, from, MIB));
    COUNT("rep stosq of a MiB", 4, clear_words(to, MIB / 8));
    COUNT("stat of /tmp", 100, MUST(!stat("/tmp", &status)));
    COUNT("fork and wait", 5, fork_and_wait());
    return 0;
}
