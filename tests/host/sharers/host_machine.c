#include "host_machine.h"

#include <arch/x86_64/cpu/features.h>
#include <arch/x86_64/cpu/machine.h>
#include <arch/x86_64/cpu/protection.h>
#include <arch/x86_64/memory/flush.h>
#include <arch/x86_64/memory/isolation.h>
#include <arch/x86_64/memory/paging.h>
#include <arch/x86_64/memory/pcid.h>
#include <asm/prctl.h>
#include <kernel/capture.h>
#include <kernel/lock.h>
#include <kernel/mm_init.h>
#include <kernel/realtime.h>
#include <kernel/system.h>
#include <kernel/topology.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <test/check.h>
#include <unistd.h>

/* The host's headers would clash with the kernel's sched_yield() and SYS_ names. */
int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument);
enum { HOST_YIELD = 24, HOST_ARCH_PRCTL = 158 };

#define MEMORY_BYTES (128ull << 20)

extern void (*const hook_sharing_init)(void), (*const hook_futex_init)(void), (*const hook_budget_init)(void),
    (*const hook_sched_init)(void);

struct machine_cpu machine_cpus[CPUS_MAX];
uint32_t machine_cpu_count = HOST_CPUS;
struct topology topology = {.numa_nodes = 2, .numa_node_of[HOST_CPUS - 1] = 1};
struct protection_info protection;
struct features features;
struct list system_log_watches = LIST_INIT(system_log_watches);

static bool interrupted[HOST_CPUS];
static _Thread_local uint64_t timer_at = UINT64_MAX;
static _Thread_local jmp_buf switched;

static void be_cpu(struct cpu *cpu)
{
    CHECK(syscall(HOST_ARCH_PRCTL, ARCH_SET_GS, cpu) == 0);
}

void machine_leave_kernel(void)
{
    sched_check();
    kernel_unlock();
}

static bool take_interrupt(void)
{
    const uint32_t index = cpu_this()->index;
    if (__atomic_exchange_n(&interrupted[index], false, __ATOMIC_RELAXED)) {
        kernel_share();
        mail_read(index);
    } else if (arch_ticks() >= timer_at) {
        timer_at = UINT64_MAX;
        kernel_share();
        sched_timer_tick(arch_ticks());
    } else {
        return false;
    }
    machine_leave_kernel();
    return true;
}

static _Noreturn void *run_cpu(void *cpu)
{
    be_cpu(cpu);
    kernel_lock();
    (void)_setjmp(switched);
    machine_leave_kernel();
    if (thread_current() == cpu_this()->idle)
        sched_idle();
    for (;;) {
        take_interrupt();
        user_step(thread_current());
    }
}

void machine_boot(void)
{
    CHECK(mmap(phys_to_virt(0), MEMORY_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) !=
          MAP_FAILED);
    for (uint32_t i = 0; i < HOST_CPUS; i++)
        machine_cpus[i].cpu = (struct cpu){.self = cpu_get(i), .index = i, .sibling = i};
    be_cpu(cpu_get(0));
    kernel_lock();
    pages_init(phys_to_virt(0), MEMORY_BYTES / PAGE_BYTES);
    pages_add(HUGE_BYTES, MEMORY_BYTES - HUGE_BYTES);
    hook_sharing_init();
    hook_futex_init();
    hook_budget_init();
    hook_sched_init();
    for (uint32_t i = 1; i < HOST_CPUS; i++) {
        be_cpu(cpu_get(i));
        sched_cpu_init();
    }
    be_cpu(cpu_get(0));
}

void machine_run(void)
{
    kernel_unlock();
    for (uint32_t i = 1; i < HOST_CPUS; i++)
        CHECK(pthread_create(&(pthread_t){0}, NULL, run_cpu, cpu_get(i)) == 0);
    run_cpu(cpu_get(0));
}

/* ---- what the kernel asks of its machine. A tick counts as a nanosecond. ---- */

/* The stores show a race if another CPU has either thread. */
void arch_rest(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as)
{
    from->kernel_sp++;
    to->kernel_sp++;
    _longjmp(switched, 1);
}

void arch_switch(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as)
{
    arch_rest(from, to, as);
}

void arch_idle(void)
{
    while (!take_interrupt())
        usleep(1);
}

/* A CPU that waits for the lock lets its holder have the host's processor. */
void flush_answer(void)
{
    syscall(HOST_YIELD);
}

void cpu_interrupt(uint32_t index)
{
    publish(interrupted[index], true);
}

struct cpu *cpu_get(uint32_t index)
{
    return &machine_cpus[index].cpu;
}

uint32_t cpu_count(void)
{
    return HOST_CPUS;
}

void arch_timer_arm(uint64_t at_ns)
{
    timer_at = at_ns;
}

uint64_t arch_ticks_to_ns(uint64_t ticks)
{
    return ticks;
}

uint64_t arch_ns_to_ticks(uint64_t ns)
{
    return ns;
}

uint64_t arch_irq_save(void)
{
    return 0;
}

uint64_t pte_bits(uint32_t flags)
{
    return PTE_PRESENT | PTE_NX | (flags & PAGE_WRITE ? PTE_WRITE : 0);
}

err_t copy_from_user(void *to, uint64_t from, size_t bytes)
{
    CHECK_EQUAL(bytes, sizeof(uint32_t));
    *(uint32_t *)to = peek(*(uint32_t *)from);
    return E_OK;
}

void flush_user(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    CHECK(kernel_lock_held());
}

void panic(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    abort();
}

void arch_irq_enable(void) {}
void flush_wait_begin(void) {}
void flush_wait_end(void) {}
void paging_copy_kernel_half(uint64_t *root) {}
void tlb_outdate(struct arch_aspace *as) {}
void reaper_start(void) {}
void call_init(struct call *c, const struct call_owner *owner, void *context) {}
void trace(uint32_t event, uint64_t a, uint64_t b) {}

/* No Memory is a cache. */
/* No thread here waits for a date. */
uint64_t time_realtime_ns(void)
{
    abort();
}

uint64_t time_now_ns(void)
{
    abort();
}

bool pager_await(void)
{
    return false;
}
