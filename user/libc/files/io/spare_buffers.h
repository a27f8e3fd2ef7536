/* Memories of IPC_LENT_MAX bytes to lend with a call. A few are kept for the next calls. */
#pragma once

#include <os/memory.h>

err_t libc_buffer_take(struct os_memory *buffer_out);
void libc_buffer_return(struct os_memory *buffer);
