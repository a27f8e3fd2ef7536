/* Threads, memory, time and entropy for the file server and for SQLite.
 *   - A task is a thread. It holds `tasks_mutex` whenever it runs, and releases it only inside UNLOCKED().
 *   - A waiter reads the event's sequence under the lock and sleeps only if that is unchanged, so no wake-up is lost.
 *   - Allocation does not fail: without memory the server ends, and the supervisor restarts it. */
#include "server/server.h"

#include <abi/hardware_clock.h>
#include <base/format.h>
#include <os/clock_copy.h>
#include <os/log.h>
#include <os/sync.h>
#include <os/thread.h>
#include <sqlite3.h>
#include <stdlib.h>

#define STACK_BYTES   (128u << 10)
#define TASK_PRIORITY 18u /* as in fs.svc: above programs, below the network and the Raft log */
#define WAKES_MAX     16u

struct task {
    void (*run)(void *);
    void *argument;
};

static struct os_mutex tasks_mutex;
/* Wake-ups wait until the lock is free, since the woken threads need it. */
static const uint32_t *wakes[WAKES_MAX];
static uint32_t wake_count;

void tasks_lock(void)
{
    os_mutex_lock(&tasks_mutex);
}

void tasks_unlock(void)
{
    const uint32_t *words[WAKES_MAX];
    uint32_t count = wake_count;
    memcpy(words, wakes, count * sizeof *words);
    wake_count = 0;
    os_mutex_unlock(&tasks_mutex);
    for (uint32_t i = 0; i < count; i++)
        os_futex_wake(words[i], UINT32_MAX);
}

err_t tasks_relock(err_t result)
{
    tasks_lock();
    return result;
}

void host_wait(struct event *event, uint64_t deadline)
{
    uint32_t sequence = event->sequence;
    event->waiters++;
    UNLOCKED(os_futex_wait(&event->sequence, sequence, deadline));
}

void host_wake(struct event *event)
{
    if (!event->waiters)
        return;
    event->waiters = 0;
    event->sequence++;
    if (wake_count < WAKES_MAX)
        wakes[wake_count++] = &event->sequence;
    else
        os_futex_wake(&event->sequence, UINT32_MAX);
}

static void run_task(void *argument)
{
    struct task *task = argument;
    tasks_lock();
    task->run(task->argument);
    release(task);
    tasks_unlock();
}

err_t thread_start(void (*run)(void *), void *argument)
{
    struct os_thread *thread;
    TRY(os_thread_create(run, argument, STACK_BYTES, TASK_PRIORITY, &thread));
    os_thread_detach(thread);
    return E_OK;
}

err_t task_start(void (*run)(void *), void *argument)
{
    struct task *task = allocate(sizeof *task);
    *task = (struct task){run, argument};
    const err_t err = thread_start(run_task, task);
    if (err)
        release(task);
    return err;
}

bool task_is_waiting(handle_t thread)
{
    enum { WAITING = 2 };
    struct thread_info info;
    const err_t err = os_control(thread, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0).err;
    ASSERT(!err);
    return info.state == WAITING;
}

static _Noreturn void out_of_memory(void)
{
    os_log_error("fs: out of memory; uncommitted writes on this node are lost");
    _Exit(1);
}

struct core_task {
    task_function *run;
    void *argument;
};

static void run_core_task(void *argument)
{
    struct core_task *task = argument;
    task->run(&the_fs, task->argument);
    release(task);
}

void host_spawn(struct fs *fs, task_function *run, void *argument)
{
    struct core_task *task = allocate(sizeof *task);
    *task = (struct core_task){run, argument};
    if (task_start(run_core_task, task) != E_OK)
        out_of_memory();
}

void *host_resize(void *memory, size_t bytes)
{
    if (!bytes) {
        free(memory);
        return NULL;
    }
    void *resized;
    if (memory)
        resized = realloc(memory, bytes);
    else
        resized = malloc(bytes); /* realloc would take the heap's lock twice */
    if (!resized)
        out_of_memory();
    return resized;
}

static uint64_t budget_bytes(void)
{
    static struct budget_info budget;
    if (!budget.limit_bytes)
        os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    return budget.limit_bytes;
}

/* fs.svc grants 80 % of the machine: 30 % for the server, and 50 % for files that programs map. */
uint64_t host_memory_bytes(void)
{
    return budget_bytes() / 8 * 3;
}

uint64_t mirrors_bytes_max(void)
{
    return budget_bytes() - host_memory_bytes();
}

uint64_t host_now(void)
{
    static struct clock_copy copy;
    return clock_copy_monotonic_ns(&copy);
}

struct host_clocks host_clocks(struct fs *fs)
{
    return (struct host_clocks){host_now(), os_syscall(SYS_clock, CLOCK_ID_HARDWARE_S, 0, 0, 0, 0, 0).value};
}

uint64_t host_member_until(uint32_t group, uint32_t user)
{
    return vfs_cluster_member_until(group, user);
}

uint64_t host_calendar_time(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS);
}

/* A node without entropy joins no cluster, so nothing depends on the result there. */
void random_bytes(void *to, size_t bytes)
{
    err_t err = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)to, bytes, 0, 0).err;
    ASSERT(!err || !the_fs.node);
}

uint64_t host_checksum(struct slice bytes)
{
    tasks_unlock();
    const uint64_t sum = checksum(bytes, 0);
    tasks_relock(E_OK);
    return sum;
}

void host_copy(void *to, struct slice from)
{
    if (from.bytes < PARALLEL_COPY_BYTES) {
        memcpy(to, from.at, from.bytes);
        return;
    }
    tasks_unlock();
    memcpy(to, from.at, from.bytes);
    tasks_lock();
}

uint64_t host_random(void)
{
    uint64_t value = host_now();
    random_bytes(&value, sizeof value);
    return value;
}

void host_log_event(struct fs *fs, enum log_event event, enum log_severity severity, const char *format, ...)
{
    char line[200];
    va_list arguments;
    va_start(arguments, format);
    base_vformat(line, sizeof line, format, arguments);
    va_end(arguments);
    os_log_event(event, severity, "fs: %s", line);
}

/* Tasks run one at a time and may yield inside SQLite, so it must not take mutexes. */
__attribute__((constructor)) static void configure_sqlite(void)
{
    sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    sqlite3_config(SQLITE_CONFIG_LOOKASIDE, 0, 0);
}
