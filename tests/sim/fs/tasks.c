/* Simulated time and cooperative tasks. */
#include "sim.h"

#include <malloc.h>
#include <ucontext.h>

#define STACK_BYTES   (256u << 10)
#define SLEEPERS_MAX  (1u << 15)
#define EVENT_BUCKETS 4093u
#define TICK          (20 * NS_PER_MS)
#define TIME_LIMIT    (NS_PER_S * 20000)

struct task {
    struct fs *fs;
    task_function *run;
    void *argument;
    ucontext_t start;
    void *resume[5]; /* of __builtin_setjmp */
    bool started;
    const struct event *awaited;
    uint32_t index;    /* among the sleepers */
    struct task *next; /* in its event's bucket */
    uint64_t answered_at;
};

/* The first of the earliest sleepers runs next. `winners` is a tournament among them: a binary tree with its root at 1
 * and `leaves` leaves, each of which has a sleeper's index. */
static struct task *sleepers[SLEEPERS_MAX], *buckets[EVENT_BUCKETS];
static uint64_t wake_times[SLEEPERS_MAX];
static uint16_t winners[2 * SLEEPERS_MAX];
static uint32_t sleeper_count, leaves;
static struct task *current;
static uint64_t now = NS_PER_S, random_state;

uint64_t host_memory_bytes(void)
{
    return world.server_bytes;
}

static uint64_t clock_lag(const struct fs *fs)
{
    return world.stops_clocks && fs ? world.nodes[machine_of(fs->node)].paused_time : 0;
}

uint64_t true_now(void)
{
    return now;
}

uint64_t *task_answered_at(void)
{
    return &current->answered_at;
}

uint64_t host_now(void)
{
    return now - clock_lag(current ? current->fs : NULL);
}

void deliver(struct fs *fs, struct envelope *envelope)
{
    struct fs *own = current->fs;
    current->fs = fs;
    rpc_receive(fs, envelope);
    current->fs = own;
}

uint64_t host_calendar_time(void)
{
    return now + world.calendar_offset + 1700000000 * NS_PER_S;
}

struct host_clocks host_clocks(struct fs *fs)
{
    return (struct host_clocks){now - world.nodes[machine_of(fs->node)].paused_time,
                                (now + machine_of(fs->node) * NS_PER_S / 7) / NS_PER_S};
}

void host_copy(void *to, struct slice from)
{
    memcpy(to, from.at, from.bytes);
}

uint64_t host_checksum(struct slice bytes)
{
    pause_for(NS_PER_MS / 100);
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

/* After a tail call, setcontext would overwrite the saved registers. */
static __attribute__((noinline, disable_tail_calls)) void switch_tasks(struct task *from, struct task *to)
{
    from->started = true;
    if (!__builtin_setjmp(from->resume))
        resume(to);
}
#endif

static void play(uint32_t match)
{
    const uint16_t left = winners[2 * (size_t)match], right = winners[2 * match + 1];
    winners[match] = wake_times[right] < wake_times[left] ? right : left;
}

static void set_wake_time(uint32_t index, uint64_t time)
{
    wake_times[index] = time;
    for (uint32_t match = (leaves + index) / 2; match; match /= 2)
        play(match);
}

void pause_node(uint32_t node, uint64_t duration)
{
    world.nodes[node].resumes_at = larger(world.nodes[node].resumes_at, now) + duration;
    world.nodes[node].paused_time += duration;
    for (uint32_t i = 0; world.stops_clocks && i < sleeper_count; i++)
        if (sleepers[i]->fs && sleepers[i]->fs == on(node) && wake_times[i] != DEADLINE_NEVER)
            set_wake_time(i, wake_times[i] + duration);
}

static void grow_tournament(void)
{
    leaves = leaves ? 2 * leaves : 64;
    EXPECT(leaves <= SLEEPERS_MAX);
    for (uint32_t i = 0; i < leaves; i++) {
        winners[leaves + i] = (uint16_t)i;
        if (i >= sleeper_count)
            wake_times[i] = DEADLINE_NEVER;
    }
    for (uint32_t match = leaves - 1; match; match--)
        play(match);
}

static struct task **bucket_of(const struct event *event)
{
    return &buckets[(uintptr_t)event % EVENT_BUCKETS];
}

static void add_sleeper(struct task *task, const struct event *awaited, uint64_t wake_at)
{
    if (sleeper_count == leaves)
        grow_tournament();
    task->awaited = awaited;
    task->next = *bucket_of(awaited);
    *bucket_of(awaited) = sleepers[sleeper_count] = task;
    task->index = sleeper_count++;
    set_wake_time(task->index, wake_at);
}

static void leave_bucket(const struct task *task)
{
    struct task **link = bucket_of(task->awaited);
    while (*link != task)
        link = &(*link)->next;
    *link = task->next;
}

static void move_sleeper(uint32_t from, uint32_t to)
{
    sleepers[to] = sleepers[from];
    sleepers[to]->index = to;
    set_wake_time(to, wake_times[from]);
}

static uint32_t next_to_wake(void)
{
    for (;;) {
        const uint32_t next = winners[1];
        const struct fs *fs = sleepers[next]->fs;
        const uint64_t resumes_at = fs ? world.nodes[machine_of(fs->node)].resumes_at : 0;
        if (resumes_at <= larger(now, wake_times[next]))
            return next;
        set_wake_time(next, resumes_at);
    }
}

static void run_next_task(void)
{
    struct task *waiter = current;
    const uint32_t next = next_to_wake();
    const uint64_t before = now;
    now = larger(now, wake_times[next]);
    if (world.on_tick && now / TICK != before / TICK)
        world.on_tick();
    EXPECT(now < TIME_LIMIT);
    current = sleepers[next];
    leave_bucket(current);
    move_sleeper(--sleeper_count, next);
    set_wake_time(sleeper_count, DEADLINE_NEVER);
    if (current != waiter)
        switch_tasks(waiter, current);
}

static void task_entry(void)
{
    current->run(current->fs, current->argument);
    run_next_task();
}

void host_spawn(struct fs *fs, task_function *run, void *argument)
{
    struct task *task = malloc(sizeof *task); /* never freed, so no part of the servers' heap */
    *task = (struct task){.fs = fs, .run = run, .argument = argument};
    getcontext(&task->start);
    task->start.uc_stack = (stack_t){.ss_sp = malloc(STACK_BYTES), .ss_size = STACK_BYTES};
    makecontext(&task->start, task_entry, 0);
    add_sleeper(task, NULL, now);
}

static void run_plain(struct fs *fs, void *task)
{
    ((void (*)(struct fs *))task)(fs);
}

void spawn(struct fs *fs, void (*task)(struct fs *))
{
    host_spawn(fs, run_plain, (void *)task);
}

void host_wait(struct event *event, uint64_t deadline)
{
    event->waiters++;
    add_sleeper(current, event, deadline == DEADLINE_NEVER ? deadline : deadline + clock_lag(current->fs));
    run_next_task();
}

static int compare_indexes(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

void host_wake(struct event *event)
{
    static uint16_t woken[SLEEPERS_MAX];
    uint32_t count = 0;
    if (!event->waiters)
        return;
    event->waiters = 0;
    for (const struct task *task = *bucket_of(event); task; task = task->next)
        if (task->awaited == event)
            woken[count++] = (uint16_t)task->index;
    qsort(woken, count, sizeof *woken, compare_indexes);
    for (uint32_t i = 0; i < count; i++)
        set_wake_time(woken[i], smaller(wake_times[woken[i]], now + below(50000)));
}

/* Their memory stays, since SQLite still lists the VFS on one of the stacks. */
void end_tasks_of(const struct fs *fs)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < sleeper_count; i++) {
        if (sleepers[i]->fs == fs)
            leave_bucket(sleepers[i]);
        else
            move_sleeper(i, kept++);
    }
    while (sleeper_count > kept)
        set_wake_time(--sleeper_count, DEADLINE_NEVER);
}

void run_tasks(uint64_t seed, void (*first)(struct fs *))
{
    static struct task outside;
    random_state = seed << 40;
    current = &outside;
    spawn(NULL, first);
    run_next_task();
}
