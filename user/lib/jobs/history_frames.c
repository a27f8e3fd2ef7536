/* Reads the frames of a file of the history, and can remember them.
 *
 * A file only grows or is replaced, so a copy is current while the file has the same inode, size and date. The file is
 * still opened each time, which checks the reader's rights. */
#include <base/crc32c.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history_format.h"

#define FRAME_MAX    8192u
#define COPIES       64u
#define COPIED_BYTES (2u << 20) /* in all; the specifications of a group have less than 1 MiB */

uint32_t frame_crc(const struct frame *frame)
{
    return crc32c(0, (const char *)frame + sizeof frame->crc, sizeof *frame - sizeof frame->crc + frame->bytes);
}

struct scan {
    int (*visit)(const struct frame *frame, void *context);
    void *context;
    int error;
    bool damaged;
};

/* Returns how many bytes it has used. After damage, it tries each multiple of 8 as the start of a frame. */
static size_t scan_block(struct scan *scan, const char *block, size_t bytes, bool is_last)
{
    size_t at = 0;
    while (!scan->error && bytes - at >= (is_last ? sizeof(struct frame) : FRAME_MAX)) {
        const struct frame *frame = (const void *)(block + at);
        bool intact =
            frame->version == FRAME_VERSION && frame_size(frame) <= bytes - at && frame->crc == frame_crc(frame);
        scan->damaged |= !intact;
        scan->error = intact ? scan->visit(frame, scan->context) : 0;
        at += intact ? frame_size(frame) : 8;
    }
    scan->damaged |= is_last && at < bytes;
    return at;
}

static int scan_file(int fd, int (*visit)(const struct frame *frame, void *context), void *context)
{
    char *block = malloc(APPEND_BYTES + FRAME_MAX);
    struct scan scan = {visit, context, block ? 0 : ENOMEM, false};
    for (size_t bytes = 0; !scan.error;) {
        ssize_t count = read(fd, block + bytes, APPEND_BYTES);
        if (count < 0) {
            scan.error = errno;
            break;
        }
        bytes += (size_t)count;
        size_t used = scan_block(&scan, block, bytes, count == 0);
        memmove(block, block + used, bytes -= used);
        if (count == 0)
            break;
    }
    free(block);
    if (scan.error)
        return scan.error;
    return scan.damaged ? EBADMSG : 0;
}

/* ---- reading on ---- */

struct sequel {
    struct history_position *position;
    bool awaits_last; /* the frame that was read last, which shows that the file has only grown */
    int (*visit)(const struct frame *frame, void *context);
    void *context;
};

/* Damage makes the position too low, so the next reading finds it void. */
static int visit_sequel(const struct frame *frame, void *context)
{
    struct sequel *s = context;
    if (s->awaits_last) {
        s->awaits_last = frame->crc != s->position->last_crc;
        return s->awaits_last ? ESTALE : 0;
    }
    s->position->last_crc = frame->crc;
    s->position->last_bytes = frame_size(frame);
    s->position->end += frame_size(frame);
    return s->visit(frame, s->context);
}

static int scan_sequel(int fd, struct sequel *s)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || lseek(fd, (off_t)(s->position->end - s->position->last_bytes), SEEK_SET) < 0)
        return errno;
    if (s->awaits_last && status.st_ino != s->position->inode)
        return ESTALE;
    s->position->inode = status.st_ino;
    return scan_file(fd, visit_sequel, s);
}

int frames_read_after(const char *path, struct history_position *position,
                      int (*visit)(const struct frame *frame, void *context), void *context)
{
    struct sequel s = {position, position->end != 0, visit, context};
    const int fd = open(path, O_RDONLY);
    if (fd < 0 && errno != ENOENT)
        return errno;
    int error = 0;
    if (fd >= 0)
        error = scan_sequel(fd, &s);
    if (fd >= 0)
        close(fd);
    return s.awaits_last && (!error || error == EBADMSG) ? ESTALE : error;
}

/* ---- copies ---- */

struct copy {
    struct stat status;
    char *frames; /* the intact ones */
    size_t bytes;
    int error; /* 0 or EBADMSG */
};

static struct {
    struct copy *copies; /* the one that was used last is at the end */
    size_t count, bytes;
} memory;

void history_remember_files(void)
{
    if (!memory.copies)
        memory.copies = calloc(COPIES, sizeof *memory.copies);
}

static struct copy take_copy(size_t index)
{
    const struct copy copy = memory.copies[index];
    memmove(&memory.copies[index], &memory.copies[index + 1], (--memory.count - index) * sizeof copy);
    memory.bytes -= (size_t)copy.status.st_size;
    return copy;
}

static void keep_copy(const struct copy *copy)
{
    while (memory.count == COPIES || memory.bytes + (size_t)copy->status.st_size > COPIED_BYTES)
        free(take_copy(0).frames);
    memory.copies[memory.count++] = *copy;
    memory.bytes += (size_t)copy->status.st_size;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static int copy_frame(const struct frame *frame, void *context)
{
    struct copy *copy = context;
    if (copy->bytes + frame_size(frame) > (size_t)copy->status.st_size) /* the file has grown */
        return EAGAIN;
    memcpy(copy->frames + copy->bytes, frame, frame_size(frame));
    copy->bytes += frame_size(frame);
    return 0;
}

/* False: the file is to be read directly. */
static bool find_copy(int fd, struct copy *copy)
{
    *copy = (struct copy){0};
    if (!memory.copies || fstat(fd, &copy->status) != 0 || !copy->status.st_size ||
        (uint64_t)copy->status.st_size > COPIED_BYTES / 2)
        return false;
    for (size_t i = memory.count; i--;) {
        if (is_same_file(&memory.copies[i].status, &copy->status)) {
            *copy = take_copy(i);
            return true;
        }
    }
    copy->frames = malloc((size_t)copy->status.st_size);
    if (copy->frames)
        copy->error = scan_file(fd, copy_frame, copy);
    else
        copy->error = ENOMEM;
    if (!copy->error || copy->error == EBADMSG)
        return true;
    free(copy->frames);
    (void)lseek(fd, 0, SEEK_SET);
    return false;
}

/* The copy is out of `memory` meanwhile, so `visit` may read other files. */
static int scan_copy(const struct copy *copy, int (*visit)(const struct frame *frame, void *context), void *context)
{
    int error = 0;
    for (size_t at = 0; at < copy->bytes && !error;) {
        const struct frame *frame = (const void *)(copy->frames + at);
        error = visit(frame, context);
        at += frame_size(frame);
    }
    keep_copy(copy);
    if (error)
        return error;
    return copy->error;
}

int frames_read(const char *path, int (*visit)(const struct frame *frame, void *context), void *context)
{
    struct copy copy;
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return errno == ENOENT ? 0 : errno;
    int error;
    if (find_copy(fd, &copy))
        error = scan_copy(&copy, visit, context);
    else
        error = scan_file(fd, visit, context);
    close(fd);
    return error;
}
