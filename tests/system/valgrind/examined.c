/* examined CASE: a program for valgrind. A comment names the line of each error. */
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

static int shared;
static sigjmp_buf recovery;

static void *count(void *unused)
{
    shared++; /* race */
    return NULL;
}

static void *wait_forever(void *unused)
{
    for (;;)
        pause();
}

static int descend(int depth)
{
    volatile char frame[4096];
    frame[0] = 1;
    return depth ? descend(depth - 1) + frame[0] : 0;
}

static void recover(int number)
{
    siglongjmp(recovery, number);
}

static void note(int number)
{
    shared = number;
}

/* What valgrind does in its own way: the stack's growth, threads, faults, interrupted calls, addresses and children. */
static int correct(void)
{
    pthread_t thread;
    int channel[2], status;
    printf("depth %d\n", descend(500));
    pthread_create(&thread, NULL, count, NULL);
    pthread_join(thread, NULL);
    printf("counted %d\n", shared);

    volatile char *page = mmap(NULL, 4096, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    signal(SIGSEGV, recover);
    if (!sigsetjmp(recovery, 1))
        *page = 1;
    else
        puts("recovered");

    sigaction(SIGALRM, &(struct sigaction){.sa_handler = note}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 200000}, {0, 200000}}, NULL);
    if (pipe(channel) == 0 && read(channel[0], &status, 1) < 0)
        printf("interrupted by %d\n", shared);
    signal(SIGALRM, SIG_IGN);
    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);

    int mapped = 0;
    for (int i = 0; i < 48; i++) /* 3 GiB, which valgrind places from low addresses up */
        if (mmap(NULL, 64 << 20, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED)
            mapped++;
    printf("mapped %d\n", mapped);

    fflush(stdout);
    if (fork() == 0)
        execl("/bin/echo", "echo", "from a child", NULL);
    wait(&status);
    return status;
}

static int make_errors(void)
{
    int *volatile cells = malloc(4 * sizeof *cells);
    cells[4] = 1;      /* overflow */
    if (cells[1] == 7) /* undefined */
        puts("seven");
    free(cells);
    shared = cells[0];  /* freed */
    cells = malloc(24); /* leak */
    cells = NULL;
    return *(volatile int *)8; /* crash */
}

/* It ends while another thread is blocked. */
static int race(void)
{
    pthread_t thread;
    pthread_create(&thread, NULL, count, NULL);
    count(NULL);
    pthread_join(thread, NULL);
    return pthread_create(&thread, NULL, wait_forever, NULL);
}

int main(int argc, char **argv)
{
    if (strcmp(argv[1], "errors") == 0)
        return make_errors();
    if (strcmp(argv[1], "race") == 0)
        return race();
    return correct();
}
