/* paged_file ACTION FILE MIB [COMMAND]: uses a shared mapping of a file in which each page holds its own number.
 *   store    fills the file through the mapping        scan     checks it through the mapping, in two processes
 *   read     checks it with read()                     peek     checks one page through the mapping
 *   crowd    scans it while most free memory is taken  calls    gives the kernel pages that are not loaded
 *   lose     stores to a page until that raises SIGBUS, while COMMAND runs
 *   keep     scans it after COMMAND, which any action runs once the file is mapped
 *   work     scans it again and again while it reads the file that STREAM in the environment names, through a mapping
 *   touch    peeks, and stores a line of text
 *   remap    opens and maps it once more, and stores through that mapping
 *   write    fills the file with write()
 *   many     maps COUNT other files, which are named after it, and checks a page of each after COMMAND
 * With PRIVATE in the environment, the mapping is private. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))
#define MIB                (1u << 20)

struct page {
    uint64_t words[PAGE_BYTES / sizeof(uint64_t)];
};

static const char *path;
static int file;
static struct page *view;
static size_t pages;

/* No byte is zero, as in a hole. */
static uint64_t word_of(size_t page)
{
    return page * 0x9e3779b97f4a7c15ull | 0x0101010101010101ull;
}

static void check(const struct page *page, size_t number)
{
    REQUIRE(page->words[0] == word_of(number) && page->words[511] == word_of(number));
}

static void await(pid_t child)
{
    int status;
    REQUIRE(waitpid(child, &status, 0) == child && status == 0);
}

static void store(void)
{
    REQUIRE(ftruncate(file, (off_t)(pages * PAGE_BYTES)) == 0);
    for (size_t i = 0; i < pages; i++)
        for (size_t j = 0; j < sizeof view->words / sizeof *view->words; j++)
            view[i].words[j] = word_of(i);
    REQUIRE(msync(view, pages * PAGE_BYTES, MS_SYNC) == 0);
}

static void scan(void)
{
    const pid_t child = fork();
    for (size_t i = 0; i < pages; i++)
        check(&view[i], i);
    if (!child)
        _exit(0);
    await(child);
}

static void read_all(void)
{
    static struct page block[16];
    for (size_t i = 0; i < pages; i++) {
        REQUIRE(i % 16 || read(file, block, sizeof block) == sizeof block);
        check(&block[i % 16], i);
    }
}

static void peek(void)
{
    check(&view[pages / 2], pages / 2);
}

static void touch(void)
{
    peek();
    memcpy(view, "\nresumed\n", 10);
}

static void remap(void)
{
    close(file);
    REQUIRE((file = open(path, O_RDWR)) >= 0);
    view = mmap(NULL, pages * PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    REQUIRE(view != MAP_FAILED);
    store();
}

static void crowd(void)
{
    const size_t bytes = (size_t)sysconf(_SC_AVPHYS_PAGES) * PAGE_BYTES - 24 * MIB;
    volatile char *own = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    REQUIRE(bytes > 24 * MIB && own != MAP_FAILED);
    for (size_t at = 0; at < bytes; at += PAGE_BYTES)
        own[at] = 1;
    scan();
    for (size_t at = 0; at < bytes; at += PAGE_BYTES)
        REQUIRE(own[at] == 1 && own[at + 1] == 0);
}

static void work(void)
{
    const char *name = getenv("STREAM");
    const int input = name ? open(name, O_RDONLY) : -1;
    REQUIRE(input >= 0);
    const size_t bytes = (size_t)lseek(input, 0, SEEK_END);
    const struct page *stream = mmap(NULL, bytes, PROT_READ, MAP_SHARED, input, 0);
    REQUIRE(stream != MAP_FAILED);
    for (size_t i = 0; i < bytes / PAGE_BYTES; i++) {
        for (size_t j = 0; i % (pages / 4) == 0 && j < pages; j++)
            check(&view[j], j);
        check(&stream[i], i);
    }
}

static void write_all(void)
{
    static struct page block[16];
    for (size_t i = 0; i < pages; i++) {
        for (size_t j = 0; j < sizeof view->words / sizeof *view->words; j++)
            block[i % 16].words[j] = word_of(i);
        REQUIRE(i % 16 != 15 || write(file, block, sizeof block) == sizeof block);
    }
    REQUIRE(fsync(file) == 0);
}

/* The stores to the rest of the file make the server unpin the lock's page. */
static void abandon_lock(void)
{
    pthread_mutex_t *lock = (pthread_mutex_t *)view;
    pthread_mutexattr_t attributes;
    REQUIRE(!pthread_mutexattr_init(&attributes) && !pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST) &&
            !pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED) &&
            !pthread_mutex_init(lock, &attributes));
    const pid_t child = fork();
    if (!child) {
        REQUIRE(pthread_mutex_lock(lock) == 0);
        for (size_t i = 1; i < pages; i++)
            view[i].words[0] = word_of(i);
        _exit(0);
    }
    await(child);
    REQUIRE(pthread_mutex_trylock(lock) == EOWNERDEAD);
}

static void calls(void)
{
    REQUIRE(os_futex_wait((uint32_t *)&view[100], (uint32_t)word_of(100), DEADLINE_POLL) == E_TIMED_OUT);
    struct handle_info *info = (struct handle_info *)&view[200];
    REQUIRE(os_handle_info(os_process(), info) == E_OK && info->type == OBJECT_PROCESS);
    REQUIRE(pread(file, &view[300], 2 * PAGE_BYTES, 0) == 2 * PAGE_BYTES);
    check(&view[301], 1);
    REQUIRE(pwrite(file, &view[400], 2 * PAGE_BYTES, 500 * PAGE_BYTES) == 2 * PAGE_BYTES);
    check(&view[501], 401);
    const int copy = open("/tmp/paged", O_RDWR | O_CREAT, 0600);
    REQUIRE(write(copy, &view[600], MIB) == MIB && pread(copy, &view[1000], MIB, 0) == MIB && !unlink("/tmp/paged"));
    for (size_t i = 0; i < MIB / PAGE_BYTES; i++)
        check(&view[1000 + i], 600 + i);
    abandon_lock();
}

static void report(int number)
{
    REQUIRE(write(STDOUT_FILENO, "SIGBUS\n", 7) == 7);
    _exit(0);
}

static void lose(const char *command)
{
    signal(SIGBUS, report);
    view->words[1]++;
    if (!fork()) {
        munmap(view, pages * PAGE_BYTES);
        _exit(system(command) != 0);
    }
    for (;;)
        ++*(volatile uint64_t *)&view->words[1];
}

/* Each mapping reaches far beyond its file, so that a scratch file fills on demand too. */
static void many(const char *prefix, const char *command)
{
    const char *text = getenv("COUNT");
    const size_t count = text ? strtoul(text, NULL, 10) : 1;
    const uint64_t **words = calloc(count, sizeof *words);
    REQUIRE(!munmap(view, pages * PAGE_BYTES) && !close(file)); /* or the exit would report a restart */
    for (size_t i = 0; i < count; i++) {
        char name[256];
        snprintf(name, sizeof name, "%s%zu", prefix, i);
        const int fd = open(name, O_RDWR | O_CREAT, 0600);
        REQUIRE(words && fd >= 0 && write(fd, &(uint64_t){word_of(i)}, sizeof(uint64_t)) == sizeof(uint64_t));
        words[i] = mmap(NULL, pages * PAGE_BYTES, PROT_READ, MAP_SHARED, fd, 0);
        REQUIRE(words[i] != MAP_FAILED && close(fd) == 0);
    }
    REQUIRE(system(command) == 0);
    for (size_t i = 0; i < count; i++)
        REQUIRE(*words[i] == word_of(i));
    exit(0);
}

int main(int count, char **arguments)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } actions[] = {{"store", store}, {"scan", scan},       {"read", read_all}, {"peek", peek},
                   {"crowd", crowd}, {"calls", calls},     {"keep", scan},     {"touch", touch},
                   {"work", work},   {"write", write_all}, {"remap", remap}};
    const bool is_private = getenv("PRIVATE");
    REQUIRE(count >= 4);
    /* O_CREAT must not make a reader's exit report a restart of the file server as a lost write. */
    file = open(arguments[2], (is_private ? O_RDONLY : O_RDWR) | O_CREAT, 0600);
    REQUIRE(file >= 0);
    path = arguments[2];
    pages = strtoul(arguments[3], NULL, 10) * MIB / PAGE_BYTES;
    view = mmap(NULL, pages * PAGE_BYTES, PROT_READ | PROT_WRITE, is_private ? MAP_PRIVATE | MAP_NORESERVE : MAP_SHARED,
                file, 0);
    REQUIRE(view != MAP_FAILED);
    if (strcmp(arguments[1], "lose") == 0)
        lose(arguments[4]);
    if (strcmp(arguments[1], "many") == 0)
        many(arguments[2], arguments[4]);
    if (count > 4)
        REQUIRE(system(arguments[4]) == 0);
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
        if (strcmp(arguments[1], actions[i].name) == 0) {
            actions[i].run();
            return 0;
        }
    }
    errx(2, "unknown action %s", arguments[1]);
}
