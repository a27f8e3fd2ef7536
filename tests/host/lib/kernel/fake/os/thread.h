/* Replaces libos's header: the threads of the fake kernel. */
#pragma once

#include <abi/ipc.h>

struct os_thread {
    struct ipc_buffer *ipc;
    handle_t handle;
    handle_t lock;
};

struct os_thread *os_self(void);

static inline struct ipc_buffer *os_ipc_buffer(void)
{
    return os_self()->ipc;
}
