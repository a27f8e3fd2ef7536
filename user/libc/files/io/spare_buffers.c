#include "spare_buffers.h"

#include <abi/ipc.h>
#include <os/sync.h>

enum { SPARE_BUFFERS = 4 };

static struct os_mutex spare_lock;
static struct os_memory spare[SPARE_BUFFERS];
static unsigned spare_count;

/* Never waits for the lock, whose holder may not exist after fork. */
err_t libc_buffer_take(struct os_memory *buffer_out)
{
    buffer_out->at = NULL;
    if (os_mutex_try(&spare_lock)) {
        if (spare_count > 0)
            *buffer_out = spare[--spare_count];
        os_mutex_unlock(&spare_lock);
    }
    if (buffer_out->at)
        return E_OK;
    return os_memory_create(IPC_LENT_MAX, 0, buffer_out);
}

void libc_buffer_return(struct os_memory *buffer)
{
    bool kept = false;
    if (os_mutex_try(&spare_lock)) {
        kept = spare_count < SPARE_BUFFERS;
        if (kept)
            spare[spare_count++] = *buffer;
        os_mutex_unlock(&spare_lock);
    }
    if (!kept)
        os_memory_destroy(buffer);
}
