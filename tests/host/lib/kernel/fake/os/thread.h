/* Replaces libos's header: the threads of the fake kernel. */
#pragma once

#include <abi/ipc.h>

struct os_thread {
    struct ipc_buffer *ipc;
    handle_t handle;
    handle_t lock;
};

struct os_thread *os_self(void);

/* A test that needs these two defines them. */
err_t os_thread_create(void (*entry)(void *), void *argument, uint64_t stack_bytes, uint32_t priority,
                       struct os_thread **thread_out);
void os_thread_detach(struct os_thread *thread);

static inline struct ipc_buffer *os_ipc_buffer(void)
{
    return os_self()->ipc;
}
