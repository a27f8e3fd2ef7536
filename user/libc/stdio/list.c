/* The list of open streams, and what concerns all of them: flushing, exit and fork.
 *
 * A walk locks only streams that hold output. One that another thread is reading may stay locked for any time. */
#define _GNU_SOURCE
#include "musl/stream.h"

#include <errno.h>

#include "libc.h"
#include "stdio/streams.h"

static FILE *first;
static FILE list_lock; /* only its lock is used */

FILE **__ofl_lock(void)
{
    flockfile(&list_lock);
    return &first;
}

void __ofl_unlock(void)
{
    funlockfile(&list_lock);
}

/* Returns EOF if any call did. */
static int for_each_stream(int (*call)(FILE *))
{
    int result = 0;
    for (FILE *f = *__ofl_lock(); f; f = f->next)
        result |= call(f);
    __ofl_unlock();
    for (FILE *f = __standard_streams; f < __standard_streams + 3; f++)
        result |= call(f);
    return result;
}

/* Input that cannot be given back, as that of a pipe, stays in the buffer. */
static int flush_locked(FILE *f)
{
    const int error = errno;
    if (f->wpos != f->wbase) {
        f->write(f, (const unsigned char *)"", 0);
        if (!f->wpos)
            return EOF;
    }
    f->wpos = f->wbase = f->wend = NULL;
    if (f->rpos == f->rend || f->seek(f, f->rpos - f->rend, SEEK_CUR) >= 0)
        f->rpos = f->rend = NULL;
    errno = error;
    return 0;
}

static int flush(FILE *f)
{
    FLOCK(f);
    const int result = flush_locked(f);
    FUNLOCK(f);
    return result;
}

static int flush_output(FILE *f)
{
    return f->wpos != f->wbase ? flush(f) : 0;
}

int fflush(FILE *f)
{
    return f ? flush(f) : for_each_stream(flush_output);
}

int fflush_unlocked(FILE *f) __attribute__((weak, alias("fflush")));

static int flush_last(FILE *f)
{
    if (f->rpos == f->rend || ftrylockfile(f))
        return flush_output(f);
    const int result = flush_locked(f);
    funlockfile(f);
    return result;
}

void streams_exiting(void)
{
    __stream_user.exiting = true;
    for_each_stream(flush_last);
}

/* As with glibc, the streams stay usable. */
__attribute__((weak)) int fcloseall(void)
{
    return for_each_stream(flush_last);
}

static int release_foreign_lock(FILE *f)
{
    if (f->lock > 0 && (f->lock & ~MAYBE_WAITERS) != __stream_user.tid)
        f->lock = f->lockcount = f->writing = 0;
    return 0;
}

/* The forward links are whole at every moment; the backward ones may not be. */
void streams_forked(void)
{
    release_foreign_lock(&list_lock);
    for (FILE *f = first, *before = NULL; f; before = f, f = f->next)
        if (f->prev != before)
            f->prev = before;
    for_each_stream(release_foreign_lock);
}
