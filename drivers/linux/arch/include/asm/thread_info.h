/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#pragma once

#include <asm/page.h>

#define THREAD_SIZE_ORDER 3 /* interrupt handlers run on the thread's stack too */
#define THREAD_SIZE       (PAGE_SIZE << THREAD_SIZE_ORDER)

#ifndef __ASSEMBLY__
#include <asm/processor.h>

struct thread_info {
    unsigned long flags;
    int preempt_count;
};

#define INIT_THREAD_INFO(task) {.preempt_count = INIT_PREEMPT_COUNT}
#endif

#define TIF_SYSCALL_TRACE 0
#define TIF_NOTIFY_RESUME 1
#define TIF_SIGPENDING    2
#define TIF_NEED_RESCHED  3
#define TIF_NOTIFY_SIGNAL 4
#define TIF_MEMDIE        5

#define _TIF_SIGPENDING    (1 << TIF_SIGPENDING)
#define _TIF_NEED_RESCHED  (1 << TIF_NEED_RESCHED)
#define _TIF_NOTIFY_SIGNAL (1 << TIF_NOTIFY_SIGNAL)
