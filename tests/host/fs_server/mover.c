/* What user/bin/mover/undo.c needs of the mover and the C library. A descriptor is a handle. The linker puts each
 * __wrap_ function in the place of the real one. */
#include "machine.h"

#include "fs.h"
#include "mover.h"

#include <errno.h>
#include <fcntl.h>
#include <idl/capture.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <unistd.h>

__typeof__(open) __wrap_open;
__typeof__(fstat) __wrap_fstat;
__typeof__(close) __wrap_close;
__typeof__(unlink) __wrap_unlink;

struct mover mover;
void (*before_truncation)(void);
static char reason[256];
static bool has_ended;

static void run_undo(struct fs *unused)
{
    journals_undo();
    has_ended = true;
}

const char *undo(void)
{
    mover = (struct mover){.task = caller_mark.task, .number = 1, .owner = user};
    caller_mark = (struct task_mark){0};
    host_spawn(NULL, run_undo);
    while (!has_ended)
        pause_for(SECOND);
    return reason;
}

void fail(enum mover_status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    for (has_ended = true;;)
        pause_for(1000 * SECOND);
}

void must(err_t err, const char *what)
{
    if (err)
        fail(MOVER_FAILED, "cannot %s: error %u", what, err);
}

void fail_with_errno(int error, const char *what)
{
    fail(MOVER_FAILED, "cannot %s", what);
}

void *resize(void *block, size_t bytes)
{
    return realloc(block, bytes ? bytes : 1);
}

handle_t server_for(enum server_kind server, uint32_t id)
{
    static handle_t admin;
    admin = admin ? admin : server_endpoint(OWNER_ADMIN);
    return id == OWNER_ADMIN ? admin : data;
}

err_t server_load(handle_t object, enum saved_kind what, uint64_t subject, const void *record, size_t bytes,
                  handle_t related, uint64_t *number_out, handle_t *made_out)
{
    if (what == SAVED_LENGTH && before_truncation)
        before_truncation();
    return capture_load(object, NEVER, what, subject, record, (uint32_t)bytes, system_handle(), related, number_out,
                        made_out);
}

int __wrap_open(const char *path, int flags, ...)
{
    handle_t file;
    return names_open(server_for(TO_DATA, OWNER_ADMIN), NEVER, OPEN_READ, 0, path, &file, NULL, NULL) ? -1 : (int)file;
}

int __wrap_fstat(int fd, struct stat *status)
{
    return file_stat((handle_t)fd, NEVER, NULL, NULL, (uint64_t *)&status->st_size, NULL, NULL) ? -1 : 0;
}

int __wrap_close(int fd)
{
    return os_handle_close((handle_t)fd) ? -1 : 0;
}

int __wrap_unlink(const char *path)
{
    return names_unlink(server_for(TO_DATA, OWNER_ADMIN), NEVER, false, path) ? -1 : 0;
}

int file_read_at(int fd, void *to, size_t bytes, uint64_t offset)
{
    for (uint32_t done = 0, count; done < bytes; done += count) {
        const uint32_t wanted = (uint32_t)min64(bytes - done, FILE_READ_DATA_MAX);
        if (file_read((handle_t)fd, NEVER, offset + done, wanted, (char *)to + done, wanted, &count) || !count)
            return EIO;
    }
    return 0;
}

/* The tests number a task's journals from 1, and have at most two. */
int store_each_entry(const char *directory, int (*visit)(const char *path, void *context), void *context)
{
    char path[STORE_PATH_MAX];
    for (uint64_t number = 2; number; number--) {
        checkpoint_path(mover.task, number, JOURNAL_SUFFIX, path);
        if (!names_stat(server_for(TO_DATA, OWNER_ADMIN), NEVER, path, NULL, NULL, NULL, NULL, NULL))
            CHECK_EQUAL(visit(path, context), 0);
    }
    return 0;
}
