/* Threads and the clock. A thread is a coroutine. Another one runs when it waits, and at random before it takes a
 * mutex. The environment variable SEED selects another order. */
#include "machine.h"

#include <os/sync.h>
#include <os/thread.h>
#include <pthread.h>
#include <sanitizer/asan_interface.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#define MS_NS       1000000ull
#define THREADS_MAX 512u
#define STACK_BYTES (256u << 10)
#define SPINS_MAX   1000000u /* turns at one instant */

/* The linker puts each __wrap_ function in the place of the __real_ one. */
__typeof__(malloc) __real_malloc;
__typeof__(pthread_create) __wrap_pthread_create;
__typeof__(os_mutex_lock) __real_os_mutex_lock, __wrap_os_mutex_lock;
__typeof__(usleep) __wrap_usleep;
int server_main(void);

static struct thread {
    ucontext_t context;
    void *stack;
    void *(*entry)(void *), *argument; /* NULL: it has ended, and waits for a new entry */
    bool is_servers;
    const void *channel;
    uint64_t deadline; /* it can run from then on */
    struct os_thread os;
    struct ipc_buffer ipc;
} threads[THREADS_MAX], *self;
static uint32_t thread_count, spins;
static uint64_t now_ns = MS_NS, calendar_ns;
static unsigned seed = 1;

/* ---- turns ---- */

static struct thread *choose(void)
{
    struct thread *best = NULL;
    for (uint32_t i = 0, first = (uint32_t)rand_r(&seed); i < thread_count; i++) {
        struct thread *t = &threads[(first + i) % thread_count];
        if (t->entry && (!best || (best->deadline > now_ns && t->deadline < best->deadline)))
            best = t;
    }
    CHECK(best && best->deadline != DEADLINE_NEVER && "some thread can run");
    spins = best->deadline > now_ns ? 0 : spins + 1;
    CHECK(spins < SPINS_MAX);
    now_ns = best->deadline > now_ns ? best->deadline : now_ns;
    return best;
}

/* LeakSanitizer would not see the variables that this check moves off a coroutine's stack. */
const char *__asan_default_options(void)
{
    return "detect_stack_use_after_return=0";
}

static void run_next(void)
{
    self = choose();
    __sanitizer_start_switch_fiber(NULL, self->stack, STACK_BYTES);
    setcontext(&self->context);
}

bool wait_on(const void *channel, uint64_t deadline)
{
    struct thread *t = self;
    const int error = errno;
    t->channel = channel;
    t->deadline = deadline;
    volatile bool is_back = false;
    getcontext(&t->context);
    if (!is_back) {
        is_back = true;
        run_next();
    }
    __sanitizer_finish_switch_fiber(NULL, NULL, NULL);
    errno = error;
    const bool was_woken = !t->channel;
    t->channel = NULL;
    return was_woken;
}

static uint32_t wake_some(const void *channel, uint32_t most)
{
    uint32_t count = 0;
    for (struct thread *t = threads; t < threads + thread_count && count < most; t++) {
        if (t->channel != channel)
            continue;
        t->channel = NULL;
        t->deadline = 0;
        count++;
    }
    return count;
}

void wake(const void *channel)
{
    (void)wake_some(channel, UINT32_MAX);
}

void sleep_ms(uint64_t ms)
{
    (void)wait_on(NULL, os_deadline_ms(ms));
}

static void run_entries(void)
{
    __sanitizer_finish_switch_fiber(NULL, NULL, NULL);
    for (;; sleep_ms(0)) {
        self->entry(self->argument);
        self->entry = NULL;
    }
}

void thread_create(void *(*entry)(void *), void *argument, bool is_servers)
{
    struct thread *t = threads;
    while (t->entry)
        CHECK(++t < threads + THREADS_MAX);
    t->entry = entry;
    t->argument = argument;
    t->is_servers = is_servers;
    t->os.ipc = &t->ipc;
    if (t < threads + thread_count)
        return;
    thread_count++;
    getcontext(&t->context);
    t->stack = __real_malloc(STACK_BYTES);
    t->context.uc_stack = (stack_t){.ss_sp = t->stack, .ss_size = STACK_BYTES};
    makecontext(&t->context, run_entries, 0);
}

bool thread_is_servers(void)
{
    return self && self->is_servers;
}

/* ---- what the server calls ---- */

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*entry)(void *), void *argument)
{
    void *stack = malloc(1); /* so that it can fail like an allocation */
    if (!stack)
        return EAGAIN;
    free(stack);
    thread_create(entry, argument, true);
    return 0;
}

void __wrap_os_mutex_lock(struct os_mutex *m)
{
    if (rand_r(&seed) % 4 == 0)
        sleep_ms(0);
    __real_os_mutex_lock(m);
}

int __wrap_usleep(useconds_t us)
{
    sleep_ms(us / 1000);
    return 0;
}

err_t os_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    return *word != expected || wait_on(word, deadline) ? E_OK : E_TIMED_OUT;
}

uint32_t os_futex_wake(const uint32_t *word, uint32_t count)
{
    return wake_some(word, count);
}

struct os_thread *os_self(void)
{
    return &self->os;
}

uint64_t os_clock(enum clock_id clock)
{
    return clock == CLOCK_ID_REALTIME_NS ? calendar_ns + now_ns : now_ns;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return now_ns + ms * MS_NS;
}

void skip_days(uint32_t days)
{
    sleep_ms(days * 86400000ull + 3700000);
}

void step_calendar(int32_t days)
{
    calendar_ns += (uint64_t)(days * 86400000ll * (int64_t)MS_NS);
}

/* ---- a boot is a child process, so the server starts with fresh variables ---- */

static void *run_server(void *unused)
{
    exit(server_main() + 1);
}

static void *run_test(void *test)
{
    sleep_ms(1);
    control_open(&admin, authority_of(ADMIN_CLASSES), DEADLINE_NEVER);
    ((void (*)(void))test)();
    CHECK(!faults.restart);
    exit(0);
}

static char directory[] = "/tmp/shoal-jobs-XXXXXX";
static pid_t parent;
bool any_failed;

static void remove_directory(void)
{
    if (getpid() == parent)
        (void)store_remove_tree(directory);
}

void machine_boot(const char *name, void (*test)(void), bool is_new)
{
    int status;
    if (!parent) {
        parent = getpid();
        CHECK(mkdtemp(directory) && !chdir(directory) && !atexit(remove_directory));
        setvbuf(stdout, NULL, _IOLBF, 0);
    }
    printf("run %s\n", name);
    CHECK(!store_remove_tree(TMP_MOUNT) && !mkdir(TMP_MOUNT, 0755));
    CHECK(!is_new || (!store_remove_tree(STORE_MOUNT) && !mkdir(STORE_MOUNT, 0755)));
    cluster_boot(is_new);
    const pid_t child = fork();
    if (!child) {
        const char *given = getenv("SEED");
        seed = given ? (unsigned)strtoul(given, NULL, 10) : seed;
        calendar_ns += (uint64_t)time(NULL) * 1000 * MS_NS; /* the host dates the files */
        thread_create(run_server, NULL, true);
        thread_create(run_test, (void *)test, false);
        run_next();
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (status)
        printf("FAILED %s\n", name);
    any_failed |= status != 0;
}
