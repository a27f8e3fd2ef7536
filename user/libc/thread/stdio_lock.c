/* Locks of streams, which newlib has inside but does not offer. */
#include <stdio.h>
#include <sys/lock.h>

#include "libc.h"

void flockfile(FILE *stream)
{
    (void)fileno(stream); /* newlib creates the locks of the standard streams on first use */
    __lock_acquire_recursive(stream->_lock);
}

int ftrylockfile(FILE *stream)
{
    return __lock_try_acquire_recursive(stream->_lock) ? 0 : -1;
}

void funlockfile(FILE *stream)
{
    __lock_release_recursive(stream->_lock);
}
