/* What newlib's streams offered beyond musl's, for newlib's other parts and for programs of earlier SDKs. */
#define _GNU_SOURCE
#include "musl/stream.h"

#include <stdarg.h>
#include <stdlib.h>
#include <wchar.h>

/* The same function under another name, in a section of its own so that the linker can drop it. */
#define ALSO_CALLED(function, name)                                                                                    \
    __asm__(".pushsection .text." #name ", \"ax\"; .weak " #name "; .type " #name ", @function; " #name                \
            ": jmp " #function "; .popsection")

ALSO_CALLED(printf, iprintf);
ALSO_CALLED(fprintf, fiprintf);
ALSO_CALLED(sprintf, siprintf);
ALSO_CALLED(snprintf, sniprintf);
ALSO_CALLED(asprintf, asiprintf);
ALSO_CALLED(asnprintf, asniprintf);
ALSO_CALLED(dprintf, diprintf);
ALSO_CALLED(vprintf, viprintf);
ALSO_CALLED(vfprintf, vfiprintf);
ALSO_CALLED(vsprintf, vsiprintf);
ALSO_CALLED(vsnprintf, vsniprintf);
ALSO_CALLED(vasprintf, vasiprintf);
ALSO_CALLED(vasnprintf, vasniprintf);
ALSO_CALLED(vdprintf, vdiprintf);
ALSO_CALLED(scanf, iscanf);
ALSO_CALLED(fscanf, fiscanf);
ALSO_CALLED(sscanf, siscanf);
ALSO_CALLED(vscanf, viscanf);
ALSO_CALLED(vfscanf, vfiscanf);
ALSO_CALLED(vsscanf, vsiscanf);
ALSO_CALLED(getline, __getline);
ALSO_CALLED(getdelim, __getdelim);

__attribute__((weak)) char *vasnprintf(char *buffer, size_t *length, const char *format, va_list arguments)
{
    const size_t capacity = buffer ? *length : 0;
    va_list again;
    va_copy(again, arguments);
    int count = vsnprintf(buffer, capacity, format, arguments);
    if (count >= 0 && (size_t)count >= capacity)
        count = vasprintf(&buffer, format, again);
    va_end(again);
    if (count < 0)
        return NULL;
    *length = (size_t)count;
    return buffer;
}

__attribute__((weak)) char *asnprintf(char *restrict buffer, size_t *restrict length, const char *restrict format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = vasnprintf(buffer, length, format, arguments);
    va_end(arguments);
    return text;
}

/* newlib's getc_unlocked and putc_unlocked count down, and call these when the buffer is empty or full. */
int __srget_r(struct _reent *thread, FILE *f);
int __swbuf_r(struct _reent *thread, int byte, FILE *f);

int __srget_r(struct _reent *thread, FILE *f)
{
    f->old_r = 0;
    return getc_unlocked(f);
}

int __swbuf_r(struct _reent *thread, int byte, FILE *f)
{
    f->old_w = 0;
    return putc_unlocked(byte, f);
}

struct bsd_functions {
    void *cookie;
    int (*read)(void *, char *, int);
    int (*write)(void *, const char *, int);
    fpos_t (*seek)(void *, fpos_t, int);
    int (*close)(void *);
};

static int at_most_int(size_t bytes)
{
    return bytes < __INT_MAX__ ? (int)bytes : __INT_MAX__;
}

static ssize_t bsd_read(void *functions, char *to, size_t bytes)
{
    const struct bsd_functions *f = functions;
    return f->read(f->cookie, to, at_most_int(bytes));
}

static ssize_t bsd_write(void *functions, const char *from, size_t bytes)
{
    const struct bsd_functions *f = functions;
    size_t done = 0;
    for (ssize_t count; done < bytes; done += (size_t)count) {
        count = f->write(f->cookie, from + done, at_most_int(bytes - done));
        if (count <= 0)
            return -1;
    }
    return (ssize_t)done;
}

static int bsd_seek(void *functions, off_t *offset, int whence)
{
    const struct bsd_functions *f = functions;
    return (*offset = f->seek(f->cookie, *offset, whence)) < 0 ? -1 : 0;
}

static int bsd_close(void *functions)
{
    const struct bsd_functions f = *(struct bsd_functions *)functions;
    free(functions);
    return f.close ? f.close(f.cookie) : 0;
}

__attribute__((weak)) FILE *funopen(const void *cookie, int (*read)(void *, char *, int),
                                    int (*write)(void *, const char *, int), fpos_t (*seek)(void *, fpos_t, int),
                                    int (*close)(void *))
{
    struct bsd_functions *functions = malloc(sizeof *functions);
    if (!functions)
        return NULL;
    *functions = (struct bsd_functions){(void *)cookie, read, write, seek, close};
    const char *mode = "?";
    if (read)
        mode = write ? "r+" : "r";
    else if (write)
        mode = "w";
    FILE *f =
        fopencookie(functions, mode, (cookie_io_functions_t){bsd_read, bsd_write, seek ? bsd_seek : NULL, bsd_close});
    if (!f)
        free(functions);
    return f;
}
