/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#pragma once

#include <asm/irqflags.h>
#include <asm/ptrace.h>

struct thread_struct {
    void *stack_pointer;
    int (*function)(void *argument);
    void *argument;
    struct pt_regs registers;
};

#define INIT_THREAD                                                                                                    \
    {                                                                                                                  \
    }
#define TASK_SIZE          (~0ul)
#define TASK_UNMAPPED_BASE 0ul
#define NET_IP_ALIGN       0

#define task_pt_regs(task) (&(task)->thread.registers)
#define KSTK_EIP(task)     0ul
#define KSTK_ESP(task)     0ul
#define __get_wchan(task)  0ul
#define cpu_relax()        shoal_poll()
