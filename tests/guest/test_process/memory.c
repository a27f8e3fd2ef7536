/* Mappings and named semaphores. */
#include "test.h"

#include <semaphore.h>

#define PAGE     4096
#define WRITABLE (PROT_READ | PROT_WRITE)

static void protection_and_placement(void)
{
    char *at = mmap(NULL, 3 * PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(at != MAP_FAILED && mprotect(at, 3 * PAGE, WRITABLE) == 0);
    memset(at, 1, 3 * PAGE);
    CHECK(mmap(at + PAGE, PAGE, WRITABLE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == at + PAGE);
    CHECK(at[0] == 1 && at[PAGE] == 0 && at[2 * PAGE] == 1 && madvise(at, PAGE, MADV_DONTNEED) == 0 && at[0] == 0);
    memcpy(at, "\xb8\x2a\0\0\0\xc3", 6); /* return 42 */
    CHECK(mprotect(at, PAGE, PROT_READ | PROT_EXEC) == 0 && ((int (*)(void))at)() == 42);
    CHECK(munmap(at + PAGE, PAGE) == 0 && munmap(at + PAGE, PAGE) == 0);
    FAILS(mprotect(at, 3 * PAGE, PROT_READ), ENOMEM);
    FAILS(mmap(NULL, PAGE, WRITABLE, MAP_ANONYMOUS, -1, 0), EINVAL);
    FAILS(mmap(NULL, PAGE, WRITABLE, MAP_PRIVATE, -1, 0), EBADF);
}

static void anonymous_memory_is_shared_with_children(void)
{
    sem_t *pair = mmap(NULL, PAGE, WRITABLE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(sem_init(&pair[0], true, 1) == 0 && sem_init(&pair[1], true, 0) == 0);
    pid_t pid = fork();
    for (int i = 0; i < 50; i++)
        CHECK(sem_wait(&pair[pid != 0]) == 0 && sem_post(&pair[pid == 0]) == 0);
    CHECK(!pid || status_of(pid, 0) == 0);
}

static void change_through_own_mapping(void)
{
    char *at = mmap(NULL, PAGE, WRITABLE, MAP_SHARED, open("file", O_RDWR), 0);
    CHECK(at != MAP_FAILED && at[0] == 'j');
    at[4] = 'y';
}

static void files_are_shared(void)
{
    char got[16] = "";
    write_file("file", "hello", 0644);
    FAILS(mmap(NULL, 5, WRITABLE, MAP_SHARED, open("file", O_RDONLY), 0), EACCES);
    int fd = open("file", O_RDWR);
    char *at = mmap(NULL, 5, WRITABLE, MAP_SHARED, fd, 0);
    CHECK(at != MAP_FAILED);
    at[0] = 'j';
    CHECK(status_of(in_child(change_through_own_mapping), 0) == 0 && strcmp(at, "jelly") == 0);
    CHECK(pwrite(fd, "o", 1, 1) == 1 && msync(at, 5, MS_SYNC | MS_INVALIDATE) == 0 && strcmp(at, "jolly") == 0);
    at[0] = 'h';
    CHECK(munmap(at, 5) == 0 && read(fd, got, sizeof got) == 5 && strcmp(got, "holly") == 0);
}

static void semaphores_have_names(void)
{
    char name[32];
    snprintf(name, sizeof name, "/test-process-%d", (int)getpid());
    pid_t pid = fork();
    sem_t *s = sem_open(name, O_CREAT, 0600, 0);
    CHECK(s != SEM_FAILED && sem_open(name, 0) == s);
    CHECK(sem_open(name, O_CREAT | O_EXCL, 0600, 0) == SEM_FAILED && errno == EEXIST);
    if (pid == 0)
        _exit(sem_post(s));
    CHECK(sem_wait(s) == 0 && status_of(pid, 0) == 0 && sem_close(s) == 0 && sem_unlink(name) == 0);
    FAILS(sem_trywait(s), EAGAIN);
    CHECK(sem_open(name, 0) == SEM_FAILED && errno == ENOENT);
}

const struct test_case memory_cases[] = {
    CASE(protection_and_placement),
    CASE(anonymous_memory_is_shared_with_children),
    CASE(files_are_shared),
    CASE(semaphores_have_names),
    {0},
};
