/* Opens streams on files. */
#define _GNU_SOURCE
#include "musl/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stdio/streams.h"

struct file_stream {
    FILE stream;
    unsigned char buffer[UNGET + STREAM_BUFFER_BYTES];
};

static FILE *fail(int error)
{
    errno = error;
    return NULL;
}

static bool is_mode(const char *mode)
{
    return *mode && strchr("rwa", *mode);
}

static unsigned flags_of(const char *mode)
{
    unsigned flags = F_FRESH | (*mode == 'a' ? F_APP : 0);
    if (!strchr(mode, '+'))
        flags |= *mode == 'r' ? F_NOWR : F_NORD;
    return flags;
}

/* "a" starts at the end, and "a+" reads from the start. */
static void place(int fd, const char *mode)
{
    const int error = errno;
    if (*mode == 'a' && !strchr(mode, '+'))
        lseek(fd, 0, SEEK_END);
    errno = error;
}

static FILE *begin(struct file_stream *made, int fd, const char *mode)
{
    if (fd < 0) {
        free(made);
        return NULL;
    }
    made->stream = (FILE)DESCRIPTOR_STREAM(fd, flags_of(mode), made->buffer, STREAM_BUFFER_BYTES);
    place(fd, mode);
    return __ofl_add(&made->stream);
}

/* The memory comes first, so that a call that fails has truncated nothing. */
FILE *fopen(const char *restrict path, const char *restrict mode)
{
    if (!is_mode(mode))
        return fail(EINVAL);
    struct file_stream *made = malloc(sizeof *made);
    return made ? begin(made, open(path, __fmodeflags(mode), 0666), mode) : NULL;
}

/* Gives an open descriptor what the mode asks for. Returns it, or -1. */
static int adopt(int fd, const char *mode)
{
    const int has = fcntl(fd, F_GETFL), wants = __fmodeflags(mode);
    if (has < 0)
        return -1;
    if ((has & O_ACCMODE) != O_RDWR && (has & O_ACCMODE) != (wants & O_ACCMODE)) {
        errno = EINVAL;
        return -1;
    }
    if ((wants & ~has & O_APPEND) && fcntl(fd, F_SETFL, has | O_APPEND))
        return -1;
    return (wants & O_CLOEXEC) && fcntl(fd, F_SETFD, FD_CLOEXEC) ? -1 : fd;
}

FILE *fdopen(int fd, const char *mode)
{
    if (!is_mode(mode))
        return fail(EINVAL);
    struct file_stream *made = malloc(sizeof *made);
    return made ? begin(made, adopt(fd, mode), mode) : NULL;
}

/* Opens the file under the number `fd`, unless that is -1. */
static int open_as(int fd, const char *path, const char *mode)
{
    const int flags = __fmodeflags(mode), opened = open(path, flags, 0666);
    if (opened < 0 || fd < 0 || opened == fd)
        return opened;
    const int result = dup3(opened, fd, flags & O_CLOEXEC), error = errno;
    shoal_fd_discard(opened);
    errno = error;
    return result;
}

FILE *freopen(const char *restrict path, const char *restrict mode, FILE *restrict f)
{
    if (!is_mode(mode) || f->close != __stdio_close)
        return fail(EINVAL);
    FLOCK(f);
    fflush(f);
    const int fd = path ? open_as(f->fd, path, mode) : adopt(f->fd, mode);
    if (fd >= 0) {
        f->fd = fd;
        f->flags = (f->flags & F_PERM) | (flags_of(mode) & (f->buf_size ? ~0u : ~F_FRESH));
        f->rpos = f->rend = f->wpos = f->wbase = f->wend = NULL;
        f->lbf = EOF;
        f->mode = 0;
        f->locale = NULL;
        place(fd, mode);
    } else { /* the FILE stays allocated, because programs call fclose after this failure */
        const int error = errno;
        __stdio_close(f);
        errno = error;
    }
    FUNLOCK(f);
    return fd >= 0 ? f : NULL;
}
