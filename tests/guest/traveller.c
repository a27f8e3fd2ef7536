/* traveller STOP: sets up one of everything that a checkpoint saves, and checks all of it in rounds until the file STOP
 * exists. It prints "ready", and "intact" at the end.  It runs as a job. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (printf("line %d: %s (errno %d)\n", __LINE__, #condition, errno), exit(1)))
#define RETRY(call)                                                                                                    \
    ({                                                                                                                 \
        long result_;                                                                                                  \
        while ((result_ = (call)) < 0 && errno == EINTR)                                                               \
            ;                                                                                                          \
        result_;                                                                                                       \
    })

#define HEAP_WORDS (1u << 18)
#define VAST_BYTES (1ull << 40) /* untouched but for the last byte */
#define PORT       7733

static volatile sig_atomic_t alarms, stopping;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static uint64_t asked, answered;
static _Thread_local uint64_t own;

static void on_alarm(int signal)
{
    (void)signal;
    alarms++;
}

static uint64_t now_ns(void)
{
    struct timespec t;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &t) == 0);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void *answer(void *unused)
{
    pthread_mutex_lock(&mutex);
    while (!stopping) {
        CHECK(own == answered);
        if (answered < asked)
            own = ++answered;
        pthread_cond_broadcast(&changed);
        pthread_cond_wait(&changed, &mutex);
    }
    pthread_mutex_unlock(&mutex);
    return unused;
}

/* It is nearly always in user mode, with its state in vector registers. It allocates enough to get its own heap. */
static void *compute(void *unused)
{
    enum { BLOCKS = 600 };
    double *blocks[BLOCKS] = {NULL};
    for (double sum = 0, steps = 0; !stopping; usleep(1000)) {
        for (size_t i = 0; i < BLOCKS; i++) {
            CHECK(!blocks[i] || *blocks[i] == steps);
            free(blocks[i]);
            CHECK((blocks[i] = malloc(sizeof **blocks + i % 64)));
            *blocks[i] = steps + 10000;
        }
        for (int i = 0; i < 20000; i++)
            sum += 0.5;
        CHECK(sum == (steps += 10000));
    }
    return unused;
}

static void ask_thread(void)
{
    pthread_mutex_lock(&mutex);
    asked++;
    pthread_cond_broadcast(&changed);
    while (answered < asked)
        pthread_cond_wait(&changed, &mutex);
    pthread_mutex_unlock(&mutex);
}

/* Echoes numbers from the pipe to the socket, and counts them in shared memory. */
static void echo(int from, int to, volatile uint64_t *shared)
{
    const pid_t self = getpid(), parent = getppid();
    for (uint64_t n; RETRY(read(from, &n, sizeof n)) == sizeof n;) {
        CHECK(getpid() == self && getppid() == parent && (*shared)++ == n);
        CHECK(RETRY(write(to, &n, sizeof n)) == sizeof n);
    }
    _exit(7);
}

static int new_file(const char *directory, const char *name, int remove)
{
    char path[200];
    snprintf(path, sizeof path, "%s/%s.%s", directory, name, getenv("SHOAL_JOB"));
    const int fd = open(path, O_RDWR | O_CREAT | O_EXCL, 0640);
    CHECK(fd >= 0 && (!remove || unlink(path) == 0));
    return fd;
}

static void check_file(int fd, uint64_t round)
{
    uint64_t read_back;
    struct stat status;
    CHECK(write(fd, &round, sizeof round) == sizeof round);
    CHECK(fstat(fd, &status) == 0 && (uint64_t)status.st_size == (round + 1) * sizeof round);
    CHECK(pread(fd, &read_back, sizeof round, (off_t)(round / 2 * sizeof round)) == sizeof round &&
          read_back == round / 2);
}

static pid_t child_that_exits(int status)
{
    const pid_t child = fork();
    CHECK(child >= 0);
    if (!child)
        _exit(status);
    return child;
}

static void check_exit(pid_t child, int expected)
{
    int status;
    CHECK(RETRY(waitpid(child, &status, 0)) == child && WIFEXITED(status) && WEXITSTATUS(status) == expected);
}

static int listen_on_port(void)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 4) == 0);
    return fd;
}

static void check_listener(int listener)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 && accept(listener, NULL, NULL) >= 0);
}

int main(int argc, char **argv)
{
    int down[2], up[2], parked[2], datagrams[2];
    char text[16], data_path[200];
    pthread_t threads[2];
    sigset_t blocked;
    CHECK(argc == 2);
    snprintf(data_path, sizeof data_path, "%s.rounds", argv[1]);
    volatile uint64_t *shared = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(shared != MAP_FAILED && pipe(down) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, up) == 0);
    const pid_t self = getpid(), zombie = child_that_exits(3), child = fork();
    if (!child) {
        close(down[1]);
        echo(down[0], up[1], shared);
    }
    CHECK(pipe(parked) == 0 && write(parked[1], "parked", 6) == 6 && close(parked[1]) == 0);
    CHECK(socketpair(AF_UNIX, SOCK_DGRAM, 0, datagrams) == 0 && write(datagrams[0], "a", 1) == 1 &&
          write(datagrams[0], "bc", 2) == 2);
    const int files[] = {new_file("/tmp", "kept", 0), new_file(getenv("SHOAL_SCRATCH"), "removed", 1),
                         open(data_path, O_RDWR | O_CREAT | O_APPEND, 0644)};
    const int mapped = new_file("/dev/shm", "mapped", 0), listener = listen_on_port(), set = epoll_create1(0);
    CHECK(ftruncate(mapped, 4096) == 0 &&
          epoll_ctl(set, EPOLL_CTL_ADD, up[0], &(struct epoll_event){EPOLLIN, {.u64 = 42}}) == 0);
    volatile uint64_t *view = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, mapped, 0);
    uint64_t *heap = calloc(HEAP_WORDS, sizeof *heap), round = 0, sum = 0;
    char *vast = mmap(NULL, VAST_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(view != MAP_FAILED && heap && vast != MAP_FAILED);
    vast[VAST_BYTES - 1] = 1;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGUSR1);
    CHECK(sigprocmask(SIG_BLOCK, &blocked, NULL) == 0 && kill(self, SIGUSR1) == 0);
    CHECK(sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm, .sa_flags = SA_RESTART}, NULL) == 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 50000}, {0, 50000}}, NULL) == 0);
    CHECK(pthread_create(&threads[0], NULL, answer, NULL) == 0 &&
          pthread_create(&threads[1], NULL, compute, NULL) == 0);
    CHECK(puts("ready") >= 0 && fflush(stdout) == 0);

    for (uint64_t before = now_ns(), n; access(argv[1], F_OK) != 0; round++) {
        struct epoll_event event;
        CHECK(RETRY(write(down[1], &round, sizeof round)) == sizeof round);
        CHECK(RETRY(epoll_wait(set, &event, 1, -1)) == 1 && event.data.u64 == 42);
        CHECK(RETRY(read(up[0], &n, sizeof n)) == sizeof n && n == round && *shared == round + 1);
        ask_thread();
        for (size_t i = 0; i < sizeof files / sizeof *files; i++)
            check_file(files[i], round);
        *view = round;
        CHECK(pread(mapped, &n, sizeof n, 0) == sizeof n && n == round);
        heap[round * 4099 % HEAP_WORDS] += round;
        sum += round;
        if (round % 8 == 0)
            check_exit(child_that_exits(5), 5);
        for (const int seen = alarms; seen == alarms;)
            poll(NULL, 0, 10);
        CHECK(getpid() == self && kill(child, 0) == 0);
        n = now_ns();
        CHECK(n > before && n - before < 60000000000);
        before = n;
    }

    for (size_t i = 0; i < HEAP_WORDS; i++)
        sum -= heap[i];
    CHECK(vast[0] == 0 && vast[VAST_BYTES - 1] == 1);
    CHECK(sum == 0 && sigpending(&blocked) == 0 && sigismember(&blocked, SIGUSR1));
    CHECK(read(parked[0], text, sizeof text) == 6 && memcmp(text, "parked", 6) == 0 && read(parked[0], text, 1) == 0);
    CHECK(read(datagrams[1], text, sizeof text) == 1);
    CHECK(read(datagrams[1], text, sizeof text) == 2);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL) == 0 && close(down[1]) == 0);
    check_exit(child, 7);
    check_exit(zombie, 3);
    pthread_mutex_lock(&mutex);
    stopping = 1;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
    CHECK(pthread_join(threads[0], NULL) == 0 && pthread_join(threads[1], NULL) == 0);
    check_listener(listener);
    puts("intact");
    return 0;
}
