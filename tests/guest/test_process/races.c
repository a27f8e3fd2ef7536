/* Faults, futexes and copies of lent memory, which run in parallel, against fork, munmap and kills. */
#include "test.h"

enum { PAGE = 4096, WORKERS = 3, PAGES = 600, ROUNDS = 12, FILE_PAGES = 24 };

struct page {
    size_t marks[PAGE / sizeof(size_t)]; /* one for each worker */
};

static pthread_barrier_t barrier;
static struct page *area;
static int file;

static struct page *map(size_t pages)
{
    struct page *at = mmap(NULL, pages * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(at != MAP_FAILED);
    return at;
}

/* Into fresh pages, and then into the same again. */
static void copy_through_file(size_t worker)
{
    const size_t bytes = FILE_PAGES * sizeof *area;
    const off_t offset = (off_t)(worker * bytes);
    struct page *copy = map(FILE_PAGES);
    for (size_t first = 0; first < 2; first++) {
        CHECK(pwrite(file, area + first, bytes, offset) == (ssize_t)bytes);
        CHECK(pread(file, copy, bytes, offset) == (ssize_t)bytes);
        for (size_t i = 0; i < FILE_PAGES; i++)
            CHECK(copy[i].marks[worker] == first + i + 1);
    }
    CHECK(munmap(copy, bytes) == 0);
}

/* All workers fault on the same pages. */
static _Noreturn void *work(void *number)
{
    const size_t worker = (size_t)number;
    for (;;) {
        pthread_barrier_wait(&barrier);
        for (size_t i = 0; i < PAGES; i++)
            __atomic_store_n(&area[i].marks[worker], i + 1, __ATOMIC_RELEASE);
        copy_through_file(worker);
        pthread_barrier_wait(&barrier);
    }
}

static size_t pages_marked(size_t worker)
{
    size_t count = 0;
    while (count < PAGES && area[count].marks[worker] == count + 1)
        count++;
    return count;
}

static void sees_one_moment(void)
{
    for (size_t worker = 0; worker < WORKERS; worker++)
        for (size_t i = pages_marked(worker); i < PAGES; i++)
            CHECK(area[i].marks[worker] == 0);
}

static void start_workers(void)
{
    file = open("file", O_RDWR | O_CREAT, 0600);
    CHECK(file >= 0 && pthread_barrier_init(&barrier, NULL, WORKERS + 1) == 0);
    for (size_t worker = 0; worker < WORKERS; worker++)
        CHECK(pthread_create(&(pthread_t){0}, NULL, work, (void *)worker) == 0);
}

static void begin_round(void)
{
    area = map(PAGES);
    pthread_barrier_wait(&barrier);
}

static void faults_race_with_fork_and_munmap(void)
{
    start_workers();
    for (int round = 0; round < ROUNDS; round++) {
        begin_round();
        if (round % 2)
            CHECK(status_of(in_child(sees_one_moment), 0) == 0);
        pthread_barrier_wait(&barrier);
        for (size_t worker = 0; worker < WORKERS; worker++)
            CHECK(pages_marked(worker) == PAGES);
        CHECK(munmap(area, PAGES * sizeof *area) == 0);
    }
}

static size_t last_page;

static void die_while_faulting(void)
{
    start_workers();
    begin_round();
    while (!__atomic_load_n(&area[last_page].marks[0], __ATOMIC_ACQUIRE))
        sched_yield();
    kill(getpid(), SIGKILL);
    idle();
}

static void faults_race_with_kills(void)
{
    for (last_page = PAGES / ROUNDS - 1; last_page < PAGES; last_page += PAGES / ROUNDS) {
        const int status = status_of(in_child(die_while_faulting), 0);
        CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    }
}

const struct test_case race_cases[] = {CASE(faults_race_with_fork_and_munmap), CASE(faults_race_with_kills), {0}};
