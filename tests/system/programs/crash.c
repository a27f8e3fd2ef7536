/* Crashes in the way that its argument names, in a child with three threads, and prints how that ended. */
#define _GNU_SOURCE
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define MIB (1ul << 20)

static const char *way;
static volatile int is_spinning, is_reading;
char *heap, *sparse, *shared, *secret;

static int is(const char *name)
{
    return strcmp(way, name) == 0;
}

static char *map(size_t bytes, int flags)
{
    return mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_ANONYMOUS | flags, -1, 0);
}

static void block_signals(void)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
}

static int overflow(int depth)
{
    volatile char frame[1000] = {0};
    return depth < 0 ? 0 : overflow(depth + 1) + frame[0];
}

static void ignore(int number) {}

static int crash(const void *a, const void *b)
{
    if (is("abort") && signal(SIGABRT, ignore) != SIG_ERR)
        abort();
    if (is("overflow"))
        overflow(0);
    if (is("quit") && kill(getpid(), SIGQUIT) == 0)
        pause();
    if (is("terminate"))
        raise(SIGTERM);
    block_signals();
    return *(volatile int *)24;
}

static void *crasher(void *unused)
{
    while (!is_spinning || !is_reading)
        usleep(1000);
    qsort((int[]){2, 1}, 2, sizeof(int), crash);
    return NULL;
}

static void *spinner(void *unused)
{
    block_signals();
    for (;;)
        is_spinning = 1;
}

static void reader(void)
{
    int ends[2];
    block_signals();
    is_reading = pipe(ends) == 0;
    _exit((int)read(ends[0], ends, 1));
}

static void child(void)
{
    pthread_t thread;
    pthread_attr_t small;
    heap = strdup("on the heap");
    shared = strcpy(map(MIB, MAP_SHARED), "shared");
    sparse = map(MIB * MIB, MAP_PRIVATE | MAP_NORESERVE);
    strcpy(sparse + MIB * MIB / 2, "far away");
    secret = memset(map(3 * 4096, MAP_PRIVATE), 's', 3 * 4096);
    madvise(secret, 3 * 4096, MADV_DONTDUMP);
    madvise(secret + 4096, 4096, MADV_DODUMP);
    if (is("private"))
        prctl(PR_SET_DUMPABLE, 0ul, 0ul, 0ul, 0ul);
    if (is("large"))
        memset(sparse, 1, 16 * MIB);
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, MIB / 8);
    pthread_create(&thread, NULL, spinner, NULL);
    pthread_create(&thread, &small, crasher, NULL);
    reader();
}

int main(int argc, char **argv)
{
    siginfo_t info;
    int status;
    way = argv[1];
    const pid_t pid = fork();
    if (pid == 0)
        child();
    if (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOWAIT) || waitpid(pid, &status, WUNTRACED) != pid)
        return 1;
    printf("signal %d%s\n", WTERMSIG(status), WCOREDUMP(status) ? ", dumped" : "");
    return info.si_code != (WCOREDUMP(status) ? CLD_DUMPED : CLD_KILLED);
}
