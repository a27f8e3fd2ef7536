/* Built with an old and with the present SDK: `neighbour OTHER` starts `OTHER --child`. They check what the child
 * inherits, and count together in named shared memory. */
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define ROUNDS 300
#define FD     40

struct shared {
    pthread_mutex_t mutex;
    long count;
};

static volatile sig_atomic_t handled;

static void handle(int number)
{
    handled = number;
}

static struct shared *map(int flags)
{
    const int fd = shm_open("/counter", O_RDWR | flags, 0600);
    assert(fd >= 0 && (!flags || ftruncate(fd, sizeof(struct shared)) == 0));
    struct shared *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert(shared != MAP_FAILED && close(fd) == 0);
    return shared;
}

static void count(struct shared *shared)
{
    for (int i = 0; i < ROUNDS; i++) {
        assert(pthread_mutex_lock(&shared->mutex) == 0);
        const long before = shared->count;
        sched_yield();
        shared->count = before + 1;
        assert(pthread_mutex_unlock(&shared->mutex) == 0 && msync(shared, sizeof *shared, MS_SYNC) == 0);
    }
}

static int child(void)
{
    struct rlimit limit;
    sigset_t mask;
    assert(getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur == 99 && umask(0) == 027 && getuid() == 0);
    assert(signal(SIGHUP, SIG_DFL) == SIG_IGN && sigprocmask(SIG_BLOCK, NULL, &mask) == 0 &&
           sigismember(&mask, SIGUSR2));
    assert(write(FD, "x", 1) == 1 && kill(getppid(), SIGUSR1) == 0 && sem_post(sem_open("/started", 0)) == 0);
    count(map(0));
    return 7;
}

int main(int argc, char **argv)
{
    char *words[] = {argv[1], "--child", NULL}, byte;
    pthread_mutexattr_t attributes;
    sigset_t mask;
    pid_t children[2];
    int ends[2], status;
    if (strcmp(argv[1], "--child") == 0)
        return child();
    struct shared *shared = map(O_CREAT | O_EXCL);
    sem_t *started = sem_open("/started", O_CREAT | O_EXCL, 0600, 0);
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    assert(pthread_mutex_init(&shared->mutex, &attributes) == 0 && pipe(ends) == 0 && dup2(ends[1], FD) == FD);
    sigemptyset(&mask);
    sigaddset(&mask, SIGUSR2);
    signal(SIGHUP, SIG_IGN);
    signal(SIGUSR1, handle);
    umask(027);
    assert(sigprocmask(SIG_BLOCK, &mask, NULL) == 0 && setrlimit(RLIMIT_NOFILE, &(struct rlimit){99, 99}) == 0);
    assert(posix_spawn(&children[0], argv[1], NULL, NULL, words, environ) == 0);
    children[1] = fork();
    if (children[1] == 0)
        _exit(execv(argv[1], words));
    while (sem_wait(started) != 0)
        continue;
    count(shared);
    for (int i = 0; i < 2; i++)
        assert(waitpid(children[i], &status, 0) == children[i] && WEXITSTATUS(status) == 7 &&
               read(ends[0], &byte, 1) == 1);
    assert(handled == SIGUSR1 && shm_unlink("/counter") == 0 && sem_unlink("/started") == 0);
    printf("counted %ld\n", shared->count);
    return 0;
}
