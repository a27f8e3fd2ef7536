/* Between the files that put musl's streams on Shoal's descriptors. */
#pragma once

#include "musl/stream.h"

#include <stdbool.h>

/* A stream has the first size, or more if its file or setvbuf asks for it. */
#define STREAM_BUFFER_BYTES     4096
#define STREAM_BUFFER_BYTES_MAX (64u << 20)

#define DESCRIPTOR_STREAM(descriptor, stream_flags, buffer, buffer_bytes)                                              \
    {.fd = (descriptor),                                                                                               \
     .flags = (stream_flags),                                                                                          \
     .buf = (buffer) + UNGET,                                                                                          \
     .buf_size = (buffer_bytes),                                                                                       \
     .capacity = STREAM_BUFFER_BYTES,                                                                                  \
     .lbf = EOF,                                                                                                       \
     .read = __stdio_read,                                                                                             \
     .write = __stdio_write,                                                                                           \
     .seek = __stdio_seek,                                                                                             \
     .close = __stdio_close}

/* Drops what is buffered. Returns `taken`. */
static inline size_t stream_write_failed(FILE *f, size_t taken)
{
    f->wpos = f->wbase = f->wend = NULL;
    f->flags |= F_ERR;
    return taken;
}

/* newlib's initial struct _reent refers to the symbol; thread/lock.c corrects its pointers. */
extern FILE __standard_streams[3] __asm__("__sf");
