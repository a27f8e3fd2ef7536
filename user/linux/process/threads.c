/* The guest's threads. Each runs on a thread of the runtime, which has its own small stack and thread pointer. */
#include <abi/page_policy.h>
#include <abi/topology.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <shoal/process_state.h>
#include <string.h>
#include <unistd.h>

#include "../ptrace/tracee.h"

__thread struct task task;
struct task *tasks;

static struct os_mutex lock;

void runtime_lock(void)
{
    os_mutex_lock(&lock);
}

void runtime_unlock(void)
{
    os_mutex_unlock(&lock);
}

struct task *task_find(pid_t id)
{
    struct task *found = id ? tasks : &task;
    while (found && id && found->id != id)
        found = found->next;
    return found;
}

static void begin(const char *name)
{
    signal_control_of(os_ipc_buffer())->held = 1;
    pointers_begin_thread();
    task.ipc = os_ipc_buffer();
    task.guest = guest_state_of(os_ipc_buffer());
    task.id = (pid_t)shoal_thread_id();
    task.thread = os_self()->handle;
    task.mask = os_control(task.thread, OP_THREAD_MASK, 0, 0, 0, 0).value;
    strlcpy(task.name, name, sizeof task.name);
    if (task.is_companion)
        return;
    runtime_lock();
    task.next = tasks;
    tasks = &task;
    runtime_unlock();
}

void task_begin_first(const char *name)
{
    begin(name);
    task.policy = (int)shoal_inherited_more()->policy;
}

void task_forked(void)
{
    tasks = &task;
    task.next = NULL;
    task.id = (pid_t)shoal_thread_id();
    task.clear_id = NULL;
    task.policy &= ~POLICY_RESET_ON_FORK;
}

void task_apply(const struct clone_request *request)
{
    struct thread_registers *r = &task.guest->registers;
    r->rax = 0;
    if (request->stack)
        r->rsp = request->stack;
    if (request->flags & CLONE_SETTLS)
        r->fs_base = request->tls;
    if ((request->flags & CLONE_CHILD_SETTID) && can_write(request->child_id, sizeof(pid_t)))
        *request->child_id = task.id;
    if (request->flags & CLONE_CHILD_CLEARTID)
        task.clear_id = (uint32_t *)request->child_id;
}

/* On the creator's stack, which waits until `id` is set. */
struct birth {
    const struct clone_request *request;
    const struct task *creator;
    uint32_t mxcsr;
    uint16_t x87_control;
    bool is_followed;
    uint32_t id;
};

static void thread_main(void *argument)
{
    struct birth *birth = argument;
    const struct task *creator = birth->creator;
    struct cpu_mask affinity;
    if (os_control(creator->thread, OP_THREAD_CPUS, (uint64_t)&affinity, false, 0, 0).err == E_OK)
        os_control(os_self()->handle, OP_THREAD_CPUS, (uint64_t)&affinity, true, 0, 0);
    task.is_companion = !(birth->request->flags & CLONE_THREAD);
    begin(creator->name);
    if (!task.is_companion)
        birth->is_followed = tracee_begin(creator->id, birth->is_followed);
    task.policy = creator->policy & ~POLICY_RESET_ON_FORK;
    *page_policy_of(task.ipc) = *page_policy_of(creator->ipc);
    task.guest->registers = creator->guest->registers;
    memcpy(task.xmm, creator->xmm, sizeof task.xmm);
    __asm__ volatile("ldmxcsr %0; fldcw %1" : : "m"(birth->mxcsr), "m"(birth->x87_control));
    task_apply(birth->request);
    if (birth->request->flags & CLONE_PARENT_SETTID)
        *birth->request->parent_id = task.id;
    signals_set_mask(creator->mask);
    __atomic_store_n(&birth->id, (uint32_t)task.id, __ATOMIC_RELEASE);
    os_futex_wake(&birth->id, 1);
    calls_serve();
}

/* Blocks until the thread runs. */
long task_create(const struct clone_request *request)
{
    struct birth birth = {.request = request, .creator = &task};
    companion_refuse();
    birth.is_followed = (request->flags & CLONE_THREAD) && tracee_is_followed(request->flags);
    __asm__ volatile("stmxcsr %0; fnstcw %1" : "=m"(birth.mxcsr), "=m"(birth.x87_control));
    if (shoal_thread_start(thread_main, &birth))
        return -EAGAIN;
    while (!__atomic_load_n(&birth.id, __ATOMIC_ACQUIRE))
        os_futex_wait(&birth.id, 0, DEADLINE_NEVER);
    if (birth.is_followed)
        tracee_created(request->flags, (pid_t)birth.id);
    return birth.id;
}

void task_clear_id(void)
{
    if (task.clear_id && can_write(task.clear_id, sizeof *task.clear_id)) {
        __atomic_store_n(task.clear_id, 0, __ATOMIC_RELEASE);
        os_futex_wake(task.clear_id, 1);
    }
}

LINUX_CALL(exit, int status)
{
    static int first_status; /* the process reports its first thread's */
    if (task.is_companion)
        companion_exit(status);
    signals_set_mask(UINT64_MAX);
    tracee_ends((status & 0xff) << 8, false);
    shoal_release_held_locks(); /* before a joiner frees their list */
    runtime_lock();
    struct task **link = &tasks;
    while (*link != &task)
        link = &(*link)->next;
    *link = task.next;
    if (task.id == getpid())
        first_status = status;
    const bool last = !tasks;
    runtime_unlock();
    task_clear_id();
    if (last)
        process_exit(first_status);
    shoal_thread_exit();
}

LINUX_CALL(gettid, void)
{
    return task.id;
}

LINUX_CALL(set_tid_address, uint32_t *address)
{
    task.clear_id = address;
    return task.id;
}

LINUX_CALL(arch_prctl, unsigned operation, uint64_t address)
{
    enum { SET_FS = 0x1002, GET_FS = 0x1003, GET_GS = 0x1004, GET_CPUID = 0x1011, CET_STATUS = 0x3001 };
    switch (operation) {
    case SET_FS:
        if (address >= USER_END)
            return -EPERM;
        task.guest->registers.fs_base = address;
        return 0;
    case GET_FS:
        *OUT((uint64_t *)address) = task.guest->registers.fs_base;
        return 0;
    case GET_GS:
        *OUT((uint64_t *)address) = 0;
        return 0;
    case GET_CPUID: /* the instruction is enabled */
        return 1;
    case CET_STATUS: /* asked by every program of some distributions */
        return -EINVAL;
    default:
        return unsupported(EINVAL, "operation", operation);
    }
}
