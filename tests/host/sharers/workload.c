/* Threads pass turns around in rings, through futexes, so a lost wake-up stops their ring for good. Meanwhile they
 * fault in pages of one process, and take the kernel lock to free pages, disturb each other and check the counts. */
#include <abi/syscall.h>
#include <arch/x86_64/cpu/features.h>
#include <kernel/lock.h>
#include <kernel/mm.h>
#include <kernel/syscall.h>
#include <mm/vm_local.h>
#include <string.h>
#include <test/check.h>

#include "host_machine.h"

enum { RINGS = 4, MEMBERS = 3, THREADS = RINGS * MEMBERS, TURNS = 1000, PAGES = 3 * HUGE_PAGES, TOUCHES = 8 };
#define BASE (1ull << 30)

static struct process process;
static struct region region = {
    .process = &process, .start = BASE, .end = BASE + PAGES * PAGE_BYTES, .flags = VM_READ | VM_WRITE, .private = true};
static struct thread threads[THREADS];
static struct trap_frame frames[THREADS];
static uint32_t turns[RINGS], shared_faults;
static uint64_t pages_at_start;

static uint32_t below(uint32_t limit)
{
    static _Thread_local uint64_t state;
    state = state * 6364136223846793005ull + 2ull * cpu_this()->index + 1;
    return (uint32_t)(state >> 33) % limit;
}

static void futex(uint64_t op, uint32_t *word, uint64_t argument, uint64_t deadline)
{
    struct trap_frame *f = thread_current()->arch.frame;
    *f = (struct trap_frame){.rdi = op, .rsi = (uint64_t)word, .rdx = argument, .r10 = deadline};
    kernel_share();
    const err_t err = sys_futex(f);
    CHECK(err == E_OK || err == E_AGAIN);
    machine_leave_kernel();
}

static void touch(uint64_t address, bool write)
{
    kernel_share();
    if (!(arch_aspace_lookup(&process.aspace, address).flags & (write ? PAGE_WRITE : PAGE_READ))) {
        CHECK_EQUAL(vm_user_fault(address, write, false), E_OK);
        __atomic_fetch_add(&shared_faults, kernel_is_shared(), __ATOMIC_RELAXED);
    }
    machine_leave_kernel();
}

/* A page is new, or has the address that this function gave it: no page is in two places. */
static bool count_pages(struct page_entry *e, void *count)
{
    uint64_t *word = phys_to_virt(e->phys);
    CHECK(*word == 0 || *word == e->address);
    *word = e->address;
    *(uint64_t *)count += e->flags & PAGE_HUGE ? HUGE_PAGES : 1;
    return true;
}

static void check_counts(void)
{
    uint64_t pages = 0;
    arch_aspace_visit(&process.aspace, region.start, region.end, VISIT_PRIVATE, count_pages, &pages);
    CHECK_EQUAL(process.own_pages, pages);
    CHECK_EQUAL(root_budget.used, pages * PAGE_BYTES + process.table_bytes);
    CHECK_EQUAL(pages_free() + root_budget.used / PAGE_BYTES, pages_at_start);
    for (const struct thread *t = threads; t < threads + THREADS; t++) {
        CHECK_EQUAL(list_linked(&t->wait_node), t->state == THREAD_WAITING);
        CHECK_EQUAL(list_linked(&t->run_node), t->state == THREAD_READY);
        CHECK_EQUAL(cpu_get(t->cpu)->current == t, t->state == THREAD_RUNNING);
    }
}

static void act_as_holder(void)
{
    kernel_lock();
    check_counts();
    const uint64_t block = BASE + below(PAGES / HUGE_PAGES) * HUGE_BYTES;
    entries_release(&process, block, block + HUGE_BYTES);
    CHECK_EQUAL(thread_affinity(&threads[below(THREADS)], cpu_mask_widen(1 + below((1u << HOST_CPUS) - 1))), E_OK);
    if (!below(8))
        percpu_pages_give_back();
    uint32_t done = 0;
    for (uint32_t ring = 0; ring < RINGS; ring++)
        if (peek(turns[ring]) >= TURNS)
            done++;
    if (done == RINGS) {
        CHECK(peek(shared_faults) > process.page_faults / 2);
        printf("finished\n");
        exit(0);
    }
    machine_leave_kernel();
}

void user_step(struct thread *t)
{
    const uint32_t number = (uint32_t)(t - threads), ring = number / MEMBERS;
    for (uint32_t i = below(TOUCHES); i > 0; i--)
        touch(BASE + below(PAGES) * PAGE_BYTES, below(8));
    if (!below(64))
        act_as_holder();
    const uint32_t turn = peek(turns[ring]);
    if (turn % MEMBERS == number % MEMBERS) {
        publish(turns[ring], turn + 1);
        futex(FUTEX_OP_WAKE, &turns[ring], MEMBERS, 0);
    } else { /* one ring's waits race with their deadlines */
        futex(FUTEX_OP_WAIT, &turns[ring], turn, ring ? DEADLINE_NEVER : arch_ticks() + below(1000000));
    }
}

int main(int count, char **words)
{
    features.is_pausable = count > 1 && strcmp(words[1], "pausable") == 0; /* its kernel lock has no queue */
    printf("started\n");
    fflush(stdout);
    machine_boot();
    process.object.budget = &root_budget;
    process.has_aspace = true;
    list_init(&process.regions);
    CHECK_EQUAL(arch_aspace_init(&process.aspace, 0), E_OK);
    region_insert(&region);
    pages_at_start = pages_free();
    for (uint32_t i = 0; i < THREADS; i++) {
        thread_init_plain(&threads[i], NULL);
        threads[i].process = &process;
        threads[i].priority = PRIORITY_NORMAL;
        threads[i].arch.frame = &frames[i];
        sched_start(&threads[i]);
    }
    machine_run();
}
