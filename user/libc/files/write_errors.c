/* Writes to regular files that were not stored. /data buffers writes, so the error may come only with a call that
 * cannot return it: dup2, sync, or the streams that exit flushes. Such an error fails the next exec, or the exit. */
#include <shoal/fd.h>

#include "files.h"

static err_t any_error, unreported_error;
static bool exiting;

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

err_t write_error_take_unreported(void)
{
    return __atomic_exchange_n(&unreported_error, E_OK, __ATOMIC_RELAXED);
}

int shoal_take_write_error(void)
{
    err_t err = __atomic_exchange_n(&any_error, E_OK, __ATOMIC_RELAXED);
    (void)write_error_take_unreported();
    return err ? libc_errno(err) : 0;
}
