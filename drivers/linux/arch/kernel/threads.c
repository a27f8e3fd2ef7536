/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux's threads are stacks within the process's one thread. */
#include <linux/sched/debug.h>
#include <linux/sched/stat.h>
#include <linux/sched/task_stack.h>
#include <linux/uaccess.h>
#include <shoal/internal.h>

#include <asm/switch_to.h>

enum { SAVED_REGISTERS = 6, YIELDS_MAX = 16 };

struct task_struct *shoal_current = &init_task;

void *shoal_new_stack(void *stack, void *function)
{
    void **top = stack + THREAD_SIZE;
    *--top = NULL; /* the function's return address */
    *--top = function;
    return memset(top - SAVED_REGISTERS, 0, SAVED_REGISTERS * sizeof *top);
}

static void begin_thread(struct task_struct *previous)
{
    schedule_tail(previous);
    do_exit(current->thread.function(current->thread.argument));
}

int copy_thread(struct task_struct *task, const struct kernel_clone_args *arguments)
{
    task->thread = (struct thread_struct){.stack_pointer = shoal_new_stack(task_stack_page(task), begin_thread),
                                          .function = arguments->fn,
                                          .argument = arguments->fn_arg};
    return 0;
}

struct task_struct *__switch_to(struct task_struct *previous, struct task_struct *next)
{
    BUG_ON(task_stack_end_corrupted(previous));
    shoal_current = next;
    return shoal_switch(previous, &previous->thread.stack_pointer, next->thread.stack_pointer);
}

/* Linux calls this for a warning. The addresses are those of build/user/programs/bin/linux_driver. */
void show_stack(struct task_struct *task, unsigned long *stack_pointer, const char *level)
{
    if (task && task != current)
        return;
    for (void **frame = __builtin_frame_address(0); frame && core_kernel_text((long)frame[1]); frame = frame[0])
        printk("%s  at 0x%lx\n", level, (long)frame[1]);
}

void show_regs(struct pt_regs *registers)
{
    show_stack(NULL, NULL, KERN_WARNING);
}

/* A report of a warning or of a lack of memory reads through pointers that may be null, and Linux cannot survive a
 * fault here. */
bool copy_from_kernel_nofault_allowed(const void *address, size_t bytes)
{
    return (unsigned long)address >= PAGE_SIZE;
}

struct call {
    struct work_struct work;
    long (*function)(void *argument);
    void *argument;
    long result;
};

static void run_call(struct work_struct *work)
{
    struct call *call = container_of(work, struct call, work);
    call->result = call->function(call->argument);
}

long shoal_call(long (*function)(void *argument), void *argument)
{
    struct call call = {.function = function, .argument = argument};
    INIT_WORK_ONSTACK(&call.work, run_call);
    queue_work(system_unbound_wq, &call.work);
    flush_work(&call.work);
    return call.result;
}

u64 linux_leave(bool was_idle)
{
    BUG_ON(irqs_disabled() || in_interrupt());
    for (int yields = 0; yields < YIELDS_MAX; yields++) {
        rcu_qs();
        if (single_task_running() && !need_resched())
            return was_idle ? max(shoal_timer_ns, shoal_next_timer_ns()) : shoal_timer_ns;
        yield();
    }
    return host_now_ns();
}
