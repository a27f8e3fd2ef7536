/* What the rest of the kernel may ask of the machine. Implemented in kernel/arch/<machine>; only there: assembly,
 * model-specific registers, page-table bits, interrupt controllers.
 *
 * The kernel runs under one lock (see lock.h), taken on entry from user mode and from interrupts that need it,
 * released on the way out. Code that holds it runs with interrupts off. A kernel thread (cluster) runs without it,
 * interrupts on, and is preemptible there.
 */
#pragma once

#include <abi/info.h>
#include <abi/types.h>

struct thread;
struct process;

#define CPUS_MAX           256u
#define KERNEL_STACK_BYTES 16384u                /* per thread, with a guard page below */
#define USER_END           0x00007ffffffff000ull /* first address no process may use */
#ifndef PHYSMAP_BASE                             /* host tests have their own */
#define PHYSMAP_BASE 0xffff800000000000ull
#endif

static inline void *phys_to_virt(uint64_t phys)
{
    return (void *)(PHYSMAP_BASE + phys);
}

/* All user registers at kernel entry, on the kernel stack of the thread. */
struct trap_frame {
    uint64_t r15, r14, r13, r12, rbp, rbx, r11, r10, r9, r8, rax, rcx, rdx, rsi, rdi;
    uint64_t vector, error;
    uint64_t rip, cs, rflags, rsp, ss;
};

/* The machine's part of a thread, embedded in struct thread. Opaque outside arch but for `frame`. */
struct arch_thread {
    uint64_t kernel_sp;       /* saved while switched out */
    uint64_t stack_base;      /* lowest usable address of the kernel stack */
    struct trap_frame *frame; /* user registers; NULL for kernel threads */
    /* Both follow from `frame`, and are kept to spare the fast path of messages the arithmetic. */
    uint64_t entry_sp, resting_sp;
    uint64_t fs_base, gs_base;
    void *fpu;           /* extended state area, one page; NULL until the first use of the FPU */
    uint64_t fpu_credit; /* switches at which it is still loaded in advance */
    uint32_t fpu_cpu;    /* CPU whose registers hold it, or CPUS_MAX */

    uint64_t host_ip, host_sp, host_fs_base; /* where its `enter` returns to */
};

/* ---- processors ---- */

/* Per-CPU data. `arch` hides the machine's own part behind it. */
struct cpu {
    struct cpu *self;
    uint64_t kernel_entry_sp; /* this and the next: of the entry assembly, at fixed offsets */
    uint64_t user_sp_scratch;
    uint64_t unlocked;                         /* 1 as a sharer or in an unlocked section; at a fixed offset */
    uint64_t unlocked_calls, unlocked_replies; /* messages passed in such sections; not part of `counters` */
    uint32_t index;                            /* 0 = boot CPU; dense */
    uint32_t lock_depth;                       /* how it has the kernel lock; see lock.h */
    bool has_leaf_lock;
    uint32_t sibling;       /* the next in the ring of the CPUs of its core */
    struct thread *current; /* never NULL after INIT_THREADS */
    struct thread *idle;
    struct arch_aspace *aspace; /* whose page tables are loaded; NULL: the kernel's. Kernel threads leave it alone */
    uint64_t counters[COUNTER_COUNT];

    /* the scheduler's, here since every switch uses them */
    bool reschedule;          /* sched_check() has something to do at the next way out */
    uint8_t section_id;       /* what objects that it has claimed hold in `cpu`, or SECTIONS_CLOSED */
    uint32_t ready;           /* bit per priority of which threads wait to run here */
    uint64_t switched_ticks;  /* when the current thread got this CPU */
    uint64_t slice_end_ticks; /* 0: its slice is not timed */
    uint64_t timer_at_ticks;  /* when the one-shot timer fires; UINT64_MAX: never */
};

/* Interrupts must be off, or the caller pinned. In line, since nearly every path asks for it. */
static inline struct cpu *cpu_this(void)
{
    struct cpu *cpu;
    __asm__ volatile("mov %%gs:0, %0" : "=r"(cpu));
    return cpu;
}
static inline uint64_t cpu_counter(const struct cpu *cpu, uint32_t which)
{
    const bool per_message = which == COUNTER_FASTPATH || which == COUNTER_SYSRETS || which == COUNTER_CONTEXT_SWITCHES;
    return cpu->counters[which] + (per_message ? cpu->unlocked_calls + cpu->unlocked_replies : 0);
}
struct cpu *cpu_get(uint32_t index);
uint32_t cpu_count(void);           /* running CPUs */
uint32_t cpu_failed_count(void);    /* present, but not running */
void cpu_interrupt(uint32_t index); /* make it pass through sched_check() soon */

void kernel_lock(void); /* interrupts off first; nobody starves; not recursive */
void kernel_unlock(void);
bool kernel_lock_held(void); /* by this CPU */
uint64_t arch_irq_save(void);
void arch_irq_restore(uint64_t flags);
void arch_irq_enable(void); /* kernel lock not held; those that are pending are served at once */

/* An unlocked section of a system call. Such sections run in parallel on different CPUs, but never while another CPU
 * works under the kernel lock. One may change only its CPU's data and the objects whose `cpu` is its own. */
bool arch_unlocked_begin(struct cpu *cpu); /* false: the lock stays busy */
#define SECTIONS_CLOSED 255u
void arch_unlocked_open(struct cpu *cpu); /* gives this closed CPU its section_id; kernel lock held */
/* Ends the section, having changed nothing, and runs the system call under the lock. */
_Noreturn void arch_unlocked_abandon(void);
/* Ends the section as arch_rest() does, but goes straight to user mode: `to`, which rests, gets E_OK and the tag and
 * words in the frame of `from`. It must be in a system call. */
_Noreturn void arch_unlocked_deliver(struct cpu *cpu, struct arch_thread *from, struct arch_thread *to,
                                     struct arch_aspace *as);

/* Between these two the kernel may use AVX2, with interrupts off. False: it may not, and no end follows. */
bool arch_vector_begin(void);
void arch_vector_end(void);

struct protection_info;
const struct protection_info *arch_protection(void);

/* Whether *index is below *limit. Code that runs speculatively on a wrong guess finds *limit in *index. */
static inline __attribute__((__always_inline__)) bool arch_index_below(uint32_t *index, const uint32_t *limit)
{
    bool below;
    __asm__("cmpl %2, %1; cmovae %2, %1" : "=@ccb"(below), "+r"(*index) : "m"(*limit));
    return below;
}

/* For an index that a branch has checked against `limit`. Code that runs speculatively on a wrong guess gets 0. */
static inline uint64_t arch_index_masked(uint64_t index, uint64_t limit)
{
    uint64_t mask;
    __asm__ volatile("cmpq %2, %1; sbbq %0, %0" : "=r"(mask) : "r"(index), "rme"(limit) : "cc");
    return index & mask;
}

/* Nothing after it runs speculatively on a wrong guess about a check before it. */
static inline void arch_speculation_barrier(void)
{
    __asm__ volatile("lfence" ::: "memory");
}

static inline void arch_relax(void)
{
    __asm__ volatile("pause" ::: "memory");
} /* in a spinning loop */

/* Sleeps until an interrupt, interrupts on meanwhile; kernel lock not held. The idle thread's body. */
void arch_idle(void);

/* ---- threads ---- */

/* Allocates the kernel stack (guard page below) and prepares `t` so that the first switch to it either enters user mode
 * with ip/sp/arg (arg in rdi) or, for a kernel thread, calls entry(arg) without the kernel lock and with interrupts on.
 * E_NO_MEMORY when no pages. The pages are charged by the caller. */
err_t arch_thread_init(struct arch_thread *t, void (*kernel_entry)(void *), void *kernel_arg);
void arch_thread_set_user(struct arch_thread *t, uint64_t ip, uint64_t sp, uint64_t arg);
void arch_thread_set_fs_base(struct arch_thread *t, uint64_t address); /* below USER_END; also of the running thread */
void arch_thread_free(struct arch_thread *t);                          /* never the running one */

bool arch_is_in_syscall(const struct arch_thread *t);
/* Switches stacks, address space, FS base and FPU ownership; returns when `from` runs again, maybe on another CPU.
 * Kernel lock held across. `as` is the address space of `to`, NULL for kernel threads (what is loaded stays loaded).
 * The caller has set cpu_this()->current to `to` before. `from` may be a zeroed arch_thread: the context that runs now
 * becomes it (that is how each CPU's boot context turns into its idle thread). */
void arch_switch(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as);
/* The same, from a system call that has nothing left to do: `from` goes on where its system call leaves the kernel,
 * with what is in its frame then. */
_Noreturn void arch_rest(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as);

/* ---- address spaces ---- */

struct arch_aspace {
    uint64_t root_phys;
    uint64_t user_root_phys; /* 0 without page-table isolation */
    uint64_t stamp;          /* changes whenever translations that a CPU has kept may be wrong */
    uint64_t domain;         /* programs of different domains share no branch predictions; 0: a server */
    uint32_t table_pages;    /* pages that the tables use, which the caller charges */
    bool lost_table;         /* since the last flush */
    uint64_t spare_tables;   /* a list of one for each huge page, so that splitting cannot fail */
    /* A bit for each CPU that may have it loaded. Messages without the lock set none, so the claimant's bit stays. */
    uint64_t cpus[CPUS_MAX / 64];
    uint32_t claimant;
};

static inline void arch_aspace_mark(struct arch_aspace *as, uint32_t cpu)
{
    if (!(__atomic_load_n(&as->cpus[cpu / 64], __ATOMIC_RELAXED) >> cpu % 64 & 1))
        __atomic_fetch_or(&as->cpus[cpu / 64], 1ull << cpu % 64, __ATOMIC_RELAXED);
}

/* From now on that CPU may load it without the kernel lock. */
static inline void arch_aspace_claim(struct arch_aspace *as, uint32_t cpu)
{
    as->claimant = cpu;
    arch_aspace_mark(as, cpu);
}

enum { PAGE_READ = 1, PAGE_WRITE = 2, PAGE_EXEC = 4, PAGE_DEVICE = 8 /* uncached */, PAGE_COMBINE = 16 };
/* Marks that the processor ignores. An entry with one keeps its page also without PAGE_READ. */
enum { PAGE_OWN = 32, PAGE_COW = 64, PAGE_PRIVATE = PAGE_OWN | PAGE_COW, PAGE_SAVED = 128 };
/* One private entry for an aligned block of HUGE_BYTES. Whatever changes a part of it splits it first. */
enum { PAGE_HUGE = 256 };
#define HUGE_PAGES 512u
#define HUGE_BYTES (HUGE_PAGES * PAGE_BYTES)

struct page_entry {
    uint64_t address, phys;
    uint32_t flags; /* 0: empty */
};
/* May change e->flags. False: stop at this entry. */
typedef bool page_visitor(struct page_entry *e, void *context);

uint32_t arch_aspace_root_pages(void); /* what the next takes */
err_t arch_aspace_init(struct arch_aspace *as, uint64_t domain);
/* Unloads it from every CPU and frees tables, not the pages mapped, while sched_spend() allows. False: only the root is
 * left, for the next to free. */
bool arch_aspace_trim(struct arch_aspace *as);
void arch_aspace_free(struct arch_aspace *as);
/* Exchanges their tables. No CPU has used either. */
void arch_aspace_swap(struct arch_aspace *a, struct arch_aspace *b);

/* How many new table pages mapping `address` would need (0..3); lets the caller charge first. */
uint32_t arch_aspace_tables_needed(const struct arch_aspace *as, uint64_t address);
/* Replaces the entry. With PAGE_HUGE the block must be huge or have an empty table, and then needs a flush. */
err_t arch_aspace_map(struct arch_aspace *as, uint64_t address, uint64_t phys, uint32_t page_flags);
/* Whether the block around `address` has a table in which every entry has these flags. */
bool arch_aspace_block_is(const struct arch_aspace *as, uint64_t address, uint32_t page_flags);
/* Turns a full block into a huge page at `phys`. Its pages are copied and freed. Flushes. */
void arch_aspace_gather(struct arch_aspace *as, uint64_t address, uint64_t phys, uint32_t page_flags);
/* Fills the empty entries of a run within one existing table. A frame may be PAGE_NONE. Returns how many it has filled;
 * sharers of the kernel lock may compete for them. */
uint64_t arch_aspace_fill(struct arch_aspace *as, uint64_t address, const uint64_t *frames, uint64_t count,
                          uint32_t page_flags);
bool arch_aspace_is_vacant(const struct arch_aspace *as, uint64_t address); /* its table exists, with an empty entry */
/* Within a huge page: its flags, and the frame of the small page. */
struct page_entry arch_aspace_lookup(const struct arch_aspace *as, uint64_t address);
void arch_aspace_unmap(struct arch_aspace *as, uint64_t address, uint64_t bytes); /* leaves PAGE_PRIVATE entries */
/* Moves the marks of access from such entries as that removes to `accessed`. True: there were some, so flush. */
bool arch_aspace_take_accessed(struct arch_aspace *as, uint64_t address, uint64_t bytes, bool *accessed);
enum visit_way {
    VISIT_PRIVATE = 1, /* only PAGE_PRIVATE entries */
    VISIT_SMALL = 2,   /* splits every huge page, not only those that the range cuts */
    VISIT_PACED = 4,   /* stops after a table if sched_spend() says so */
    VISIT_PRUNE = 8    /* for a visitor that empties every entry: frees the tables that it leaves empty */
};
/* Visits the entries that are not empty. Returns where it stopped. */
uint64_t arch_aspace_visit(struct arch_aspace *as, uint64_t address, uint64_t end, uint32_t way, page_visitor *visit,
                           void *context);
/* No CPU uses old translations of the range when it returns. Kernel lock held (waiting CPUs answer while they spin). */
void arch_aspace_flush(struct arch_aspace *as, uint64_t address, uint64_t bytes);

/* Copies between kernel memory and the current address space. E_BAD_POINTER for anything that is not mapped user memory
 * with the needed permission, after asking vm_fault() to bring lazily mapped pages in if the caller holds the kernel
 * lock. Never panics. */
err_t copy_from_user(void *to, uint64_t from, size_t bytes);
err_t copy_to_user(uint64_t to, const void *from, size_t bytes);

/* ---- time ---- */
uint64_t time_now_ns(void);          /* monotonic, the same on all CPUs to within a microsecond */
uint64_t arch_rtc_count(void);       /* CLOCK_ID_HARDWARE_S */
void arch_rtc_set(uint64_t seconds); /* since 1970; dates that the hardware cannot hold are ignored */
struct clock_course;
void time_course(struct clock_course *out);
/* The raw counter behind it; in line, so that a trace event costs next to nothing. */
static inline uint64_t arch_ticks(void)
{
    uint64_t low, high;
    __asm__ volatile("rdtsc" : "=a"(low), "=d"(high));
    return high << 32 | low;
}
uint64_t arch_ticks_to_ns(uint64_t ticks); /* as a time */
uint64_t arch_ns_to_ticks(uint64_t ns);
uint64_t arch_ticks_span_ns(uint64_t ticks); /* as a difference of two times */
void arch_timer_arm(uint64_t at_ns);         /* one shot on this CPU; UINT64_MAX: none */

/* ---- entropy, power, devices ---- */
bool arch_random(void *to, size_t bytes); /* false: no source on this machine. Kernel lock held */
_Noreturn void arch_power(bool restart, uint32_t exit_code);
/* In object/platform.c. Kernel lock held, or the other CPUs stopped. */
void platform_run_final_steps(void);

/* For panics: halt for ever, halt all other CPUs, the emulator's exit device, the fault's address and table root, the
 * stack that `address` lies in (false: none), and text pushed out of the caches. */
_Noreturn void arch_halt(void);
void arch_stop_others(void);
_Noreturn void arch_emulator_exit(uint32_t code);
uint64_t arch_fault_address(void);
uint64_t arch_table_root(void);
bool arch_stack_bounds(uint64_t address, uint64_t *low_out, uint64_t *high_out);
void arch_cache_flush(const void *start, size_t bytes);

/* Called by arch from the entry paths, all with the kernel lock held and interrupts off. It may be only shared for
 * vm_user_fault(), sched_timer_tick() and sched_check(). */
void syscall_dispatch(struct trap_frame *frame);
/* A fault of user code that vm_fault did not cure. FAULT_NO_MEMORY in `error`: the Budget could not pay for the page
 * (EXIT_MEMORY); the low 32 bits are the processor's error code. */
void trap_user_fault(struct trap_frame *frame, enum fault_kind kind, uint64_t address, uint64_t error);
#define FAULT_NO_MEMORY (1ull << 32)
/* Page fault of the current thread's user code or of copy_*_user on its behalf; write and exec say what was tried.
 * E_OK: the page is there now. E_NO_MEMORY: the Budget could not pay. E_RANGE: FAULT_BUS. */
err_t vm_fault(uint64_t address, bool write, bool exec);
err_t vm_user_fault(uint64_t address, bool write, bool exec); /* only for user code: it may release the lock */
void sched_timer_tick(uint64_t now_ns);                       /* the one-shot timer of this CPU fired */
void sched_check(void); /* on every way out of the kernel, a thread's first way to user mode included: it ends the
                         * thread if it is to die, and switches when another should run */
void irq_deliver(uint32_t irq_line); /* a device interrupt */

/* Own page tables; pages can be allocated. Called by kernel_main at INIT_EARLY. */
void arch_early_init(void);

/* ---- the list of what is called before INIT_THREADS is over ----
 * Up to then the boot CPU runs on its boot stack with the kernel lock held and interrupts off, cpu_this()->current is
 * NULL, and nothing may block. */
