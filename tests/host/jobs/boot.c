/* Starts the server and a test as threads. A thread also yields at random before it takes a mutex. The environment
 * variable SEED selects another order. */
#include "machine.h"

#include <os/sync.h>
#include <pthread.h>
#include <sanitizer/asan_interface.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* The linker puts each __wrap_ function in the place of the __real_ one. */
__typeof__(pthread_create) __wrap_pthread_create;
__typeof__(os_mutex_lock) __real_os_mutex_lock, __wrap_os_mutex_lock;
__typeof__(usleep) __wrap_usleep;
int server_main(void);

/* LeakSanitizer would not see the variables that this check moves off a coroutine's stack. */
const char *__asan_default_options(void)
{
    return "detect_stack_use_after_return=0";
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
    if (rand_r(&the_kernel.seed) % 4 == 0)
        sleep_ms(0);
    __real_os_mutex_lock(m);
}

int __wrap_usleep(useconds_t us)
{
    sleep_ms(us / 1000);
    return 0;
}

void skip_days(uint32_t days)
{
    sleep_ms(days * 86400000ull + 3700000);
}

void step_calendar(int32_t days)
{
    the_kernel.calendar_ns += (uint64_t)(days * 86400000ll * (int64_t)MS_NS);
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
        if (given)
            the_kernel.seed = (unsigned)strtoul(given, NULL, 10);
        the_kernel.calendar_ns += (uint64_t)time(NULL) * 1000 * MS_NS; /* the host dates the files */
        system_boot();
        thread_create(run_server, NULL, true);
        thread_create(run_test, (void *)test, false);
        (void)wait_on(NULL, DEADLINE_NEVER);
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (status)
        printf("FAILED %s\n", name);
    any_failed |= status != 0;
}
