/* The scheduler on 128 CPUs: two sockets, each with 32 cores of two threads. The test acts as one CPU at a time. */
#include <asm/prctl.h>
#include <kernel/lock.h>
#include <kernel/process.h>
#include <kernel/sched.h>
#include <kernel/system.h>
#include <kernel/topology.h>
#include <setjmp.h>
#include <test/check.h>
#include <unistd.h>

#include "touches.h"

enum { CPUS = 128, SOCKET = 64, THREADS = 400, MANY_PAGES = 4096, FEW_CPUS = 12, HOST_ARCH_PRCTL = 158 };

extern void (*const hook_sched_init)(void);
struct topology topology;
struct list system_log_watches = LIST_INIT(system_log_watches);

static struct {
    _Alignas(PAGE_BYTES) struct cpu cpu;
} pages[CPUS];
static struct budget budget = {.sharer = &budget, .used = 1u << 30};
static struct process process = {.object.budget = &budget};
static struct thread threads[THREADS];
static uint32_t thread_count;
static jmp_buf halted;

struct cpu *cpu_get(uint32_t index)
{
    return &pages[index].cpu;
}

uint32_t cpu_count(void)
{
    return CPUS;
}

void kernel_upgrade(void)
{
    cpu_this()->lock_depth = LOCK_HELD;
}

void kernel_share(void)
{
    cpu_this()->lock_depth = LOCK_SHARED;
}

bool kernel_lock_held(void)
{
    return !kernel_is_shared();
}

/* Only the idle loop calls it, after one round. */
void kernel_unlock(void)
{
    longjmp(halted, 1);
}

/* No slice ends unless the test ends it. */
uint64_t arch_ns_to_ticks(uint64_t ns)
{
    return ns << 20;
}

uint64_t arch_ticks_to_ns(uint64_t ticks)
{
    return ticks >> 20;
}

void thread_init_plain(struct thread *t, const char *name)
{
    t->affinity = cpu_mask_widen(UINT64_MAX);
}

void panic(const char *format, ...)
{
    abort();
}

void arch_idle(void) {}
void arch_switch(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as) {}
void arch_timer_arm(uint64_t at_ns) {}
void cpu_interrupt(uint32_t index) {}
void reaper_start(void) {}
void trace(uint32_t event, uint64_t a, uint64_t b) {}

static void be_cpu(uint32_t index)
{
    CHECK(syscall(HOST_ARCH_PRCTL, ARCH_SET_GS, cpu_get(index)) == 0);
    kernel_upgrade();
}

static void idle_once(void)
{
    if (!setjmp(halted))
        sched_idle();
}

/* Every CPU takes its interrupts. */
static void settle(void)
{
    for (uint32_t i = 0; i < 3 * CPUS; i++) {
        be_cpu(i % CPUS);
        kernel_share();
        mail_read(i % CPUS);
        sched_check();
    }
}

/* NO_PIN lets the scheduler choose. */
#define NO_PIN CPUS
static struct thread *start(uint32_t cpu)
{
    struct thread *t = &threads[thread_count++];
    *t = (struct thread){.process = &process, .priority = PRIORITY_NORMAL, .affinity = cpu_mask_widen(UINT64_MAX)};
    be_cpu(0);
    if (cpu != NO_PIN) {
        struct cpu_mask only = {0};
        cpu_mask_add(&only, cpu);
        CHECK_EQUAL(thread_affinity(t, only), E_OK);
    }
    sched_start(t);
    be_cpu(t->cpu);
    sched_check();
    return t;
}

/* It stays where it is, running or queued, but may move from now on. */
static struct thread *start_loose(uint32_t cpu, uint32_t new_pages)
{
    struct thread *t = start(cpu);
    t->affinity = cpu_mask_widen(UINT64_MAX);
    t->pinned = false;
    place_note_pages(t, new_pages);
    return t;
}

static void occupy(uint32_t first, uint32_t end, uint32_t step)
{
    for (uint32_t cpu = first; cpu < end; cpu += step)
        start(cpu);
}

static void block(uint32_t cpu)
{
    be_cpu(cpu);
    sched_block(DEADLINE_NEVER);
}

static struct thread *sleeper(uint32_t cpu, uint32_t new_pages)
{
    struct thread *t = start_loose(cpu, new_pages);
    block(cpu);
    return t;
}

static uint32_t wake(struct thread *t)
{
    be_cpu(0);
    kernel_share();
    mail_wake(t);
    settle();
    return t->cpu;
}

static void end_slice(uint32_t cpu)
{
    be_cpu(cpu);
    CHECK(cpu_this()->slice_end_ticks);
    cpu_this()->slice_end_ticks = 1;
    kernel_share();
    sched_timer_tick(0);
    settle();
}

static void end_all_threads(void)
{
    be_cpu(0);
    for (uint32_t i = 0; i < thread_count; i++)
        if (threads[i].state == THREAD_READY)
            sched_unready(&threads[i]);
    for (uint32_t cpu = 0; cpu < CPUS; cpu++) {
        be_cpu(cpu);
        if (thread_current()->process)
            block(cpu);
        idle_once();
    }
    thread_count = 0;
}

static void test_a_busy_sibling_does_not_drive_a_thread_from_its_memory(void)
{
    struct thread *large = sleeper(70, MANY_PAGES), *small = sleeper(72, 10);
    occupy(SOCKET + 1, CPUS, 2);
    CHECK_EQUAL(wake(large), 70);
    CHECK(wake(small) < SOCKET);
    block(70);
    block(101);
    CHECK_EQUAL(wake(large), 100);
}

static void test_a_thread_leaves_rather_than_wait_and_comes_back(void)
{
    struct thread *naps = sleeper(70, MANY_PAGES), *computes = sleeper(70, MANY_PAGES);
    occupy(SOCKET, CPUS, 1);
    CHECK_EQUAL(wake(naps), 0);
    CHECK_EQUAL(wake(computes), 2);
    end_slice(2);
    CHECK_EQUAL(computes->cpu, 2);
    block(90);
    end_slice(2);
    CHECK(cpu_get(90)->current == computes && !cpu_get(90)->slice_end_ticks);
    block(0);
    block(99);
    CHECK_EQUAL(wake(naps), 99);
}

static void test_the_home_follows_most_pages(void)
{
    struct thread *t = sleeper(70, MANY_PAGES);
    t->cpu = 4;
    place_note_pages(t, MANY_PAGES / 2);
    CHECK(t->has_home && t->home == 1);
    place_note_pages(t, MANY_PAGES);
    t->cpu = 70;
    CHECK(wake(t) < SOCKET);
}

static void test_new_threads_get_a_core_each(void)
{
    for (uint32_t core = 0; core < CPUS / 2; core++)
        CHECK_EQUAL(start(NO_PIN)->cpu / 2, core);
}

static void test_a_reply_does_not_draw_a_thread_away(void)
{
    struct thread *t = sleeper(70, MANY_PAGES);
    start(3);
    sched_block_switch(DEADLINE_NEVER, t, E_OK);
    settle();
    CHECK(cpu_get(70)->current == t);
}

static void test_stealing_begins_on_the_own_socket(void)
{
    occupy(0, CPUS, 1);
    const struct thread *far = start_loose(1, MANY_PAGES), *near = start_loose(66, MANY_PAGES);
    block(127);
    CHECK(thread_current() == near);
    block(127);
    CHECK(thread_current() == far);
}

static void test_a_stream_of_new_threads_does_not_starve_an_old_one(void)
{
    struct thread old = {.process = &process, .cpu_ticks = UINT64_MAX / 2}, fresh;
    uint32_t overtakers = 0;
    be_cpu(0);
    old.virtual_ticks = budget.share.thread_clock;
    share_charge(&old, true);
    do {
        fresh = (struct thread){.process = &process};
        share_charge(&fresh, true);
        share_chosen(&fresh, RANK_FAIR);
    } while (share_precedes(&fresh, RANK_FAIR, &old, RANK_FAIR) && ++overtakers < 1000);
    CHECK(overtakers > 0 && overtakers <= 16);
}

static void test_few_cpus_are_read(void)
{
    static const uint32_t steps[] = {CPUS, 2, 1}; /* one CPU is busy, or each core, or each CPU */
    for (uint32_t i = 0; i < 3; i++) {
        struct thread *t = sleeper(0, 0);
        occupy(0, CPUS, steps[i]);
        be_cpu(0);
        touches_begin(pages, sizeof pages);
        sched_wake(t, E_OK);
        while (thread_current()->process)
            block(0);
        idle_once();
        CHECK(touches_end() <= FEW_CPUS);
        end_all_threads();
    }
    occupy(0, CPUS, 1);
    for (uint32_t cpu = 1; cpu < CPUS; cpu++)
        start_loose(cpu, 0);
    be_cpu(0);
    touches_begin(pages, sizeof pages);
    block(0);
    CHECK(touches_end() <= FEW_CPUS && thread_current()->process);
}

#define RUN_ALONE(test)                                                                                                \
    do {                                                                                                               \
        RUN(test);                                                                                                     \
        end_all_threads();                                                                                             \
    } while (0)

int main(void)
{
    for (uint32_t i = 0; i < CPUS; i++) {
        *cpu_get(i) = (struct cpu){.self = cpu_get(i), .index = i, .sibling = i ^ 1};
        be_cpu(i);
        (i ? sched_cpu_init : hook_sched_init)();
    }
    topology.numa_nodes = 2;
    memset(topology.numa_node_of + SOCKET, 1, SOCKET);
    place_survey(CPUS);
    RUN_ALONE(test_a_busy_sibling_does_not_drive_a_thread_from_its_memory);
    RUN_ALONE(test_a_thread_leaves_rather_than_wait_and_comes_back);
    RUN_ALONE(test_the_home_follows_most_pages);
    RUN_ALONE(test_new_threads_get_a_core_each);
    RUN_ALONE(test_a_reply_does_not_draw_a_thread_away);
    RUN_ALONE(test_stealing_begins_on_the_own_socket);
    RUN_ALONE(test_a_stream_of_new_threads_does_not_starve_an_old_one);
    RUN_ALONE(test_few_cpus_are_read);
    return 0;
}
