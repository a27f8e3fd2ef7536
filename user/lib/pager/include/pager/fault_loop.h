/* The threads that serve the page faults in one Budget's caches. <abi/pager.h> has the kernel's rules.
 *
 *   - Their number grows while all are busy, so a slow file delays no other.
 *   - The first one makes the kernel repeat the faults that an earlier server has left unanswered.
 *   - They hold no lock of the server. `serve` takes what it needs. */
#pragma once

#include <abi/pager.h>
#include <abi/types.h>

#define FAULT_THREADS_MAX 32u

struct fault_loop {
    /* It may block. After an error, the program gets SIGBUS. */
    err_t (*serve)(struct fault_loop *loop, const struct page_fault *fault);
    err_t (*start_thread)(void (*run)(void *), void *argument);
    /* The rest is private, and starts as zero. */
    handle_t budget;
    uint32_t threads, idle_threads;
};

/* Does nothing if the loop runs already. Calls must not overlap. The loop ends with the Budget. */
err_t fault_loop_start(struct fault_loop *loop, handle_t budget);
