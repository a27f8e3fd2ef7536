/* Simulated time and cooperative tasks. */
#include "sim.h"

#include <malloc.h>
#include <ucontext.h>

#define STACK_BYTES (256u << 10)
#define TIME_LIMIT  (SECOND * 20000)

struct task {
    struct fs *fs;
    void (*run)(struct fs *);
    ucontext_t start;
    void *resume[5]; /* of __builtin_setjmp */
    bool started;
};

/* Kept in an array, which every wait and every wake-up searches. */
struct sleeper {
    const struct event *awaited;
    uint64_t wake_at;
    struct task *task;
};

static struct array sleepers;
static struct task *current;
static uint64_t now = SECOND, random_state;

uint64_t host_memory_bytes(void)
{
    return world.server_bytes;
}

uint64_t host_now(void)
{
    return now;
}

uint64_t host_calendar_time(void)
{
    return now + world.calendar_offset + 1700000000 * SECOND;
}

struct host_clocks host_clocks(struct fs *fs)
{
    return (struct host_clocks){now - world.nodes[fs->node].paused_time, (now + fs->node * SECOND / 7) / SECOND};
}

void pause_node(uint32_t node, uint64_t duration)
{
    world.nodes[node].resumes_at = larger(world.nodes[node].resumes_at, now) + duration;
    world.nodes[node].paused_time += duration;
}

uint64_t host_checksum(struct slice bytes)
{
    pause_for(MILLISECOND / 100);
    return checksum(bytes, 0);
}

uint64_t host_random(void)
{
    random_state++;
    return checksum(SLICE_OF(random_state), 1);
}

uint64_t below(uint64_t limit)
{
    return host_random() % limit;
}

void *host_resize(void *memory, size_t bytes)
{
    world.heap_bytes -= malloc_usable_size(memory);
    if (!bytes) {
        free(memory);
        return NULL;
    }
    memory = realloc(memory, bytes);
    world.heap_bytes += malloc_usable_size(memory);
    return memory;
}

/* swapcontext makes a system call, but ASan can follow nothing else. */
#if __has_feature(address_sanitizer)
static void switch_tasks(struct task *from, struct task *to)
{
    swapcontext(&from->start, &to->start);
}
#else
static __attribute__((noinline)) void resume(struct task *task)
{
    if (task->started)
        __builtin_longjmp(task->resume, 1);
    setcontext(&task->start);
}

static __attribute__((noinline)) void switch_tasks(struct task *from, struct task *to)
{
    from->started = true;
    if (!__builtin_setjmp(from->resume))
        resume(to);
}
#endif

static struct sleeper *next_to_wake(void)
{
    for (;;) {
        struct sleeper *all = sleepers.at, *end = all + sleepers.bytes / sizeof *all, *next = all;
        for (struct sleeper *sleeper = all; sleeper < end; sleeper++)
            next = sleeper->wake_at < next->wake_at ? sleeper : next;
        const uint64_t resumes_at = next->task->fs ? world.nodes[next->task->fs->node].resumes_at : 0;
        if (resumes_at <= larger(now, next->wake_at))
            return next;
        next->wake_at = resumes_at;
    }
}

static void run_next_task(void)
{
    struct task *waiter = current;
    struct sleeper *all = sleepers.at, *last = all + sleepers.bytes / sizeof *all - 1, *next = next_to_wake();
    now = larger(now, next->wake_at);
    EXPECT(now < TIME_LIMIT);
    current = next->task;
    *next = *last;
    sleepers.bytes -= sizeof *last;
    if (current != waiter)
        switch_tasks(waiter, current);
}

static void task_entry(void)
{
    current->run(current->fs);
    run_next_task();
}

void host_spawn(struct fs *fs, void (*run)(struct fs *))
{
    struct task *task = allocate(sizeof *task);
    struct sleeper sleeper = {NULL, now, task};
    *task = (struct task){.fs = fs, .run = run};
    getcontext(&task->start);
    task->start.uc_stack = (stack_t){.ss_sp = malloc(STACK_BYTES), .ss_size = STACK_BYTES};
    makecontext(&task->start, task_entry, 0);
    array_add(&sleepers, SLICE_OF(sleeper));
}

void host_wait(struct event *event, uint64_t deadline)
{
    struct sleeper sleeper = {event, deadline, current};
    event->waiters++;
    array_add(&sleepers, SLICE_OF(sleeper));
    run_next_task();
}

void host_wake(struct event *event)
{
    if (!event->waiters)
        return;
    event->waiters = 0;
    EACH (struct sleeper, sleeper, sleepers) {
        if (sleeper->awaited == event)
            sleeper->wake_at = smaller(sleeper->wake_at, now + below(50000));
    }
}

/* Their memory stays, since SQLite still lists the VFS on one of the stacks. */
void end_tasks_of(const struct fs *fs)
{
    struct sleeper *kept = sleepers.at;
    EACH (const struct sleeper, sleeper, sleepers) {
        if (sleeper->task->fs != fs)
            *kept++ = *sleeper;
    }
    sleepers.bytes = (size_t)((char *)kept - (char *)sleepers.at);
}

void run_tasks(uint64_t seed, void (*first)(struct fs *))
{
    static struct task outside;
    random_state = seed << 40;
    current = &outside;
    host_spawn(NULL, first);
    run_next_task();
}
