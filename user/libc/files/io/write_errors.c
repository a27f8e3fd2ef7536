/* Writes to regular files that were not stored. /data buffers writes, so the error may come only with a call that
 * cannot return it: dup2, close_range, sync, or the streams that exit flushes. munmap and exec do return it, but
 * programs take that for another error or ignore it. Such an error fails every later exec, and the exit. */
#include <shoal/fd.h>

#include "files/files.h"

static err_t any_error, unreported_error;
static bool exiting, was_printed;

void write_errors_exiting(void)
{
    exiting = true;
}

err_t write_error_returned(err_t err)
{
    if (err)
        __atomic_store_n(&any_error, err, __ATOMIC_RELAXED);
    if (err && exiting)
        __atomic_store_n(&unreported_error, err, __ATOMIC_RELAXED);
    return err;
}

void write_error_unreported(err_t err)
{
    if (write_error_returned(err))
        __atomic_store_n(&unreported_error, err, __ATOMIC_RELAXED);
}

err_t write_error_pending(bool *is_new_out)
{
    const err_t err = __atomic_load_n(&unreported_error, __ATOMIC_RELAXED);
    *is_new_out = err && !__atomic_exchange_n(&was_printed, true, __ATOMIC_RELAXED);
    return err;
}

int shoal_take_write_error(void)
{
    err_t err = __atomic_exchange_n(&any_error, E_OK, __ATOMIC_RELAXED);
    __atomic_store_n(&unreported_error, E_OK, __ATOMIC_RELAXED);
    __atomic_store_n(&was_printed, false, __ATOMIC_RELAXED);
    return err ? libc_errno(err) : 0;
}
