/* Streams on descriptors: their transfers, their buffers, and the three standard ones.
 *
 * musl calls write with the bytes that do not fit the buffer, or that end a line of a line-buffered stream, or with
 * none to flush. It calls read when the buffer is empty. Only read is a cancellation point: a write that is
 * cancelled would leave unknown how much of the buffer has been sent.
 */
#include "musl/stream.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "stdio/streams.h"

/* Blocks. Returns how much was written. */
static size_t write_all(FILE *f, const unsigned char *from, size_t bytes)
{
    size_t done = 0;
    while (done < bytes) {
        const ssize_t count = write(f->fd, from + done, bytes - done);
        if (count <= 0)
            break;
        done += (size_t)count;
    }
    return done;
}

static size_t write_through_buffer(FILE *f, const unsigned char *from, size_t bytes)
{
    size_t taken = 0;
    if (f->wpos != f->wbase) { /* filled up first, so that a line is one write */
        taken = MIN(bytes, (size_t)(f->wend - f->wpos));
        memcpy(f->wpos, from, taken);
        const size_t pending = (size_t)(f->wpos - f->wbase) + taken;
        if (write_all(f, f->wbase, pending) < pending)
            return stream_write_failed(f, 0);
    }
    f->wpos = f->wbase = f->buf;
    f->wend = f->buf + f->buf_size;
    const size_t left = bytes - taken;
    if (f->lbf == EOF && left < f->buf_size) {
        f->wpos = (unsigned char *)memcpy(f->buf, from + taken, left) + left;
        return bytes;
    }
    const size_t written = write_all(f, from + taken, left);
    return written < left ? stream_write_failed(f, taken + written) : bytes;
}

size_t __stdio_write(FILE *f, const unsigned char *from, size_t bytes)
{
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    f->writing = true;
    const size_t taken = write_through_buffer(f, from, bytes);
    f->writing = false;
    pthread_setcancelstate(cancel_state, NULL);
    return taken;
}

/* A prompt appears before its answer is awaited. */
static void show_prompt(const FILE *input)
{
    if ((input->lbf != EOF || !input->buf_size) && stdout->lbf != EOF && stdout->wpos != stdout->wbase)
        fflush(stdout);
}

size_t __stdio_read(FILE *f, unsigned char *to, size_t bytes)
{
    const bool direct = bytes >= f->buf_size;
    __stream_user.reading = f;
    show_prompt(f);
    const ssize_t count = read(f->fd, direct ? to : f->buf, direct ? bytes : f->buf_size);
    __stream_user.reading = NULL;
    if (count <= 0) {
        f->flags |= count ? F_ERR : F_EOF;
        return 0;
    }
    if (direct)
        return (size_t)count;
    bytes = MIN(bytes, (size_t)count);
    memcpy(to, f->buf, bytes);
    f->rpos = f->buf + bytes;
    f->rend = f->buf + count;
    return bytes;
}

off_t __stdio_seek(FILE *f, off_t offset, int whence)
{
    return lseek(f->fd, offset, whence);
}

int __stdio_close(FILE *f)
{
    const int fd = f->fd;
    if (__stream_user.reading == f) /* a signal handler has left the read by longjmp */
        __stream_user.reading = NULL;
    f->fd = -1;
    f->rpos = f->rend = NULL;
    return close(fd);
}

static void replace_buffer(FILE *f, unsigned char *block)
{
    free(f->heap_buffer);
    f->heap_buffer = block;
    f->buf = block + UNGET;
}

static void enlarge_buffer(FILE *f, size_t bytes)
{
    unsigned char *larger = bytes > f->buf_size && bytes <= STREAM_BUFFER_BYTES_MAX ? malloc(UNGET + bytes) : NULL;
    if (!larger)
        return;
    replace_buffer(f, larger);
    f->buf_size = bytes;
}

/* The unread input moves to the end of a larger block. Transfers keep their size. */
int __stream_extend_pushback(FILE *f)
{
    const size_t unread = (size_t)(f->rend - f->rpos), bytes = MAX(f->buf_size, f->capacity) + 2 * unread;
    unsigned char *block = malloc(UNGET + bytes);
    if (!block)
        return 0;
    f->rend = block + UNGET + bytes;
    f->rpos = memcpy(f->rend - unread, f->rpos, unread);
    replace_buffer(f, block);
    return 1;
}

void __stream_choose_buffer(FILE *f)
{
    struct stat status;
    const int error = errno;
    f->flags &= ~F_FRESH;
    if (fstat(f->fd, &status) == 0) {
        enlarge_buffer(f, (size_t)status.st_blksize);
        if (S_ISCHR(status.st_mode) && isatty(f->fd))
            f->lbf = '\n';
    }
    errno = error;
}

int setvbuf(FILE *restrict f, char *restrict buffer, int mode, size_t bytes)
{
    if (mode != _IOFBF && mode != _IOLBF && mode != _IONBF) {
        errno = EINVAL;
        return EOF;
    }
    FLOCK(f);
    const int result = fflush(f);
    const bool holds_input = f->rpos != f->rend; /* of a pipe, which cannot take it back */
    f->flags &= ~F_FRESH;
    f->lbf = mode == _IOLBF ? '\n' : EOF;
    if (f->buf_size)
        f->capacity = f->buf_size;
    f->buf_size = mode == _IONBF ? 0 : f->capacity;
    if (mode != _IONBF && !holds_input && buffer && bytes > UNGET) {
        f->buf = (unsigned char *)buffer + UNGET;
        f->buf_size = bytes - UNGET;
    } else if (mode != _IONBF && !holds_input) {
        enlarge_buffer(f, bytes);
    }
    FUNLOCK(f);
    return result;
}

void setbuffer(FILE *f, char *buffer, int bytes)
{
    setvbuf(f, buffer, buffer ? _IOFBF : _IONBF, (size_t)bytes);
}

int setlinebuf(FILE *f)
{
    return setvbuf(f, NULL, _IOLBF, 0);
}

static unsigned char standard_buffers[3][UNGET + STREAM_BUFFER_BYTES];

FILE __standard_streams[3] = {
    DESCRIPTOR_STREAM(STDIN_FILENO, F_PERM | F_NOWR | F_FRESH, standard_buffers[0], STREAM_BUFFER_BYTES),
    DESCRIPTOR_STREAM(STDOUT_FILENO, F_PERM | F_NORD | F_FRESH, standard_buffers[1], STREAM_BUFFER_BYTES),
    DESCRIPTOR_STREAM(STDERR_FILENO, F_PERM, standard_buffers[2], 0),
};

FILE *stdin = &__standard_streams[0], *stdout = &__standard_streams[1], *stderr = &__standard_streams[2];
