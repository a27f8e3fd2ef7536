/* Output that passes through a function: that of memory and cookie streams, and printf on an unbuffered stream. */
#include "musl/stream.h"

#include <stdarg.h>

#include "stdio/streams.h"

/* musl's memory and cookie streams take a short write for success, and drop the rest. */
size_t __stream_write_checked(FILE *f, const unsigned char *from, size_t bytes)
{
    const size_t pending = (size_t)(f->wpos - f->wbase);
    f->wpos = f->wbase;
    if (pending && f->unchecked_write(f, f->wbase, pending) < pending)
        return stream_write_failed(f, 0);
    const size_t written = bytes ? f->unchecked_write(f, from, bytes) : 0;
    return written < bytes ? stream_write_failed(f, written) : bytes;
}

static size_t forward(FILE *helper, const unsigned char *from, size_t bytes)
{
    return __fwritex(from, bytes, helper->cookie);
}

/* vfprintf lends a buffer on its stack to an unbuffered stream. A helper takes it, because a signal handler, a longjmp
 * or a forked child would otherwise find it in the real stream. */
int __stream_print_unbuffered(FILE *f, const char *format, va_list arguments)
{
    FILE helper = {.buf = f->buf,
                   .lbf = EOF,
                   .lock = -1,
                   .cookie = f,
                   .write = __stream_write_checked,
                   .unchecked_write = forward};
    FLOCK(f);
    const int result = vfprintf(&helper, format, arguments);
    FUNLOCK(f);
    return result;
}
