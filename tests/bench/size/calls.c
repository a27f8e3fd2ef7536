/* size-calls all|few: operations that every core of a busy node does. Without an argument it exits at once. */
#include "measure.h"

#include <linux/futex.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>

enum { FAULTS = 2000, SLEEPERS = 2000 };

static char data[65536];
static int turn;
static int *volatile newest_word;

static void futex(int *word, int operation, int value)
{
    syscall(SYS_futex, word, operation | FUTEX_PRIVATE_FLAG, value, NULL);
}

static void start_thread(void *(*run)(void *))
{
    pthread_t thread;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 65536);
    MUST(!(errno = pthread_create(&thread, &small, run, NULL)));
}

static void pass_turn(int to)
{
    __atomic_store_n(&turn, to, __ATOMIC_SEQ_CST);
    futex(&turn, FUTEX_WAKE, 1);
    while (__atomic_load_n(&turn, __ATOMIC_SEQ_CST) == to)
        futex(&turn, FUTEX_WAIT, to);
}

static _Noreturn void *partner(void *unused)
{
    for (;;)
        pass_turn(0);
}

static _Noreturn void *sleeper(void *unused)
{
    int word = 0;
    for (;;) {
        newest_word = &word;
        futex(&word, FUTEX_WAIT, 0);
    }
}

static void wake_newest(void)
{
    int *word = newest_word;
    newest_word = NULL;
    while (!newest_word) {
        futex(word, FUTEX_WAKE, 1);
        sched_yield();
    }
}

static void small_file(void)
{
    const int file = open("/tmp/small", O_CREAT | O_WRONLY, 0600);
    MUST(write(file, data, PAGE) == PAGE && !close(file) && !unlink("/tmp/small"));
}

static void short_mapping(long bytes)
{
    char *pages = map(bytes, MAP_PRIVATE);
    touch(pages, bytes);
    MUST(!munmap(pages, bytes));
}

static void run_nothing(const char *self)
{
    int status;
    const pid_t child = fork();
    if (child == 0)
        _exit(execl(self, self, NULL));
    MUST(waitpid(child, &status, 0) == child && status == 0);
}

static void few(void)
{
    int ends[2];
    char *pages = map(FAULTS * PAGE, MAP_PRIVATE);
    MUST(!pipe(ends));
    madvise(pages, FAULTS * PAGE, MADV_NOHUGEPAGE);
    COUNT("page fault", FAULTS, touch(pages + i * PAGE, 1));
    MUST(!munmap(pages, FAULTS * PAGE));
    pages = map(FAULTS * PAGE, MAP_PRIVATE);
    for (long i = 0; i < FAULTS; i++)
        touch(pages + i * PAGE, 1);
    COUNT("munmap", FAULTS, MUST(!munmap(pages + i * PAGE, PAGE)));
    COUNT("futex wake of nobody", 2000, futex(&turn, FUTEX_WAKE, 1));
    COUNT("4 KiB through a pipe", 500, MUST(write(ends[1], data, PAGE) == PAGE && read(ends[0], data, PAGE) == PAGE));
    COUNT("/tmp create, write 4 KiB, unlink", 300, small_file());
}

static void others(const char *self)
{
    const int file = open("/tmp/large", O_CREAT | O_RDWR, 0600);
    struct stat status;
    COUNT("/tmp stat", 500, MUST(!stat("/tmp/large", &status)));
    COUNT("/tmp write of 64 KiB", 128, MUST(write(file, data, sizeof(data)) == sizeof(data)));
    COUNT("/tmp read of 64 KiB", 128, MUST(pread(file, data, sizeof(data), i * sizeof(data)) == sizeof(data)));
    COUNT("mmap, touch, munmap of 256 KiB", 50, short_mapping(MIB / 4));
    run_nothing(self);
    COUNT("fork, exec, wait", 30, run_nothing(self));
    start_thread(partner);
    COUNT("futex round trip", 1000, pass_turn(1));
    for (int i = 0; i < SLEEPERS; i++)
        start_thread(sleeper);
    usleep(200000);
    COUNT("futex wake of the newest of 2,000 sleepers", 200, wake_newest());
}

int main(int count, char **words)
{
    if (count < 2)
        return 0;
    few();
    if (strcmp(words[1], "all") == 0)
        others(words[0]);
    return 0;
}
