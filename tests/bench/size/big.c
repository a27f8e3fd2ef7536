/* size-big MIB: what the calls of a large process cost. Without an argument it exits at once. */
#include "measure.h"

#include <spawn.h>

/* Frees two pages and touches them again. */
static void recycle(char *first, char *second)
{
    MUST(!madvise(first, PAGE, MADV_DONTNEED) && !madvise(second, PAGE, MADV_DONTNEED));
    touch(first, 1);
    touch(second, 1);
}

static void spawn_and_wait(char *self)
{
    pid_t child;
    int status;
    MUST(!(errno = posix_spawn(&child, self, NULL, NULL, (char *[]){self, NULL}, environ)));
    MUST(waitpid(child, &status, 0) == child && status == 0);
}

static pid_t fork_sleeper(void)
{
    const pid_t child = fork();
    MUST(child >= 0);
    if (child == 0)
        _exit(pause());
    return child;
}

int main(int count, char **words)
{
    if (count < 2)
        return 0;
    const long bytes = atol(words[1]) * MIB, half = bytes / 2;
    char *early = map(2 * PAGE, MAP_PRIVATE), *heap = map(bytes, MAP_PRIVATE);
    pid_t child = 0;
    touch(early, 2 * PAGE);
    COUNT("free and touch two pages, empty node", 200, recycle(early, early + PAGE));
    COUNT("touch all", 1, touch(heap, bytes));
    COUNT("free and touch two pages, filled node", 200, recycle(early, heap + bytes - PAGE));
    COUNT("mprotect", 1, MUST(!mprotect(heap, bytes, PROT_READ)));
    MUST(!mprotect(heap, bytes, PROT_READ | PROT_WRITE));
    COUNT("posix_spawn and wait", 1, spawn_and_wait(words[0]));
    COUNT("touch all after posix_spawn", 1, touch(heap, bytes));
    COUNT("fork", 1, child = fork_sleeper());
    COUNT("exit of the copy", 1, MUST(!kill(child, SIGKILL) && waitpid(child, NULL, 0) == child));
    char *other = map(bytes, MAP_PRIVATE | MAP_NORESERVE);
    COUNT("mremap", 1, MUST(mremap(heap, bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, other) == other));
    COUNT("munmap of half", 1, MUST(!munmap(other + half, half)));
    COUNT("MAP_FIXED over half", 1,
          MUST(mmap(other, half, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == other));
    return 0;
}
