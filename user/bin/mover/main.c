/* The mover's arguments, and its failures. */
#include <abi/roles.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "barriers.h"

struct mover mover;

static void remove_own(const char *suffix)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(mover.task, mover.number, suffix, path);
    (void)store_remove_tree(path);
}

static void remove_unfinished(void)
{
    static const char *const suffixes[] = {LOCKS_SUFFIX, IMAGE_SUFFIX, PAGES_SUFFIX, OPEN_SUFFIX, MANIFEST_SUFFIX};
    if (!mover.has_files)
        return;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        remove_own(suffixes[i]);
    if (!mover.has_given_journal)
        remove_own(CHANGES_SUFFIX);
}

void fail(enum mover_status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    undo_abandon(status);
    nfs_outputs_abandon();
    fflush(stdout);
    close(STDOUT_FILENO); /* the job server thaws the task now */
    remove_unfinished();
    _exit((int)status);
}

void must(err_t err, const char *what)
{
    if (err)
        fail(MOVER_FAILED, "cannot %s: %s", what, os_error_text(err));
}

void fail_with_errno(int error, const char *what)
{
    fail(MOVER_FAILED, "cannot %s: %s", what, strerror(error));
}

void fail_to_read(int error, const char *what)
{
    if (error == ENOENT || error == EBADMSG)
        fail(MOVER_DAMAGED, "%s is %s", what, error == ENOENT ? "missing" : "damaged");
    if (error == ENOTSUP)
        fail(MOVER_FAILED, "a later release has written %s", what);
    fail(error == EIO ? MOVER_UNREADABLE : MOVER_FAILED, "cannot read %s from " STORE_MOUNT ": %s", what,
         strerror(error));
}

void *resize(void *block, size_t bytes)
{
    block = realloc(block, bytes ? bytes : 1);
    if (!block)
        fail(MOVER_FAILED, "out of memory");
    return block;
}

int file_create(uint64_t number, const char *suffix)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(mover.task, number, suffix, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (fd < 0 && errno == ENOENT) {
        make_task_directory();
        fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    }
    int error = fd < 0 ? errno : 0;
    if (!error && mover.owner != OWNER_ADMIN)
        error = store_restrict(fd, mover.owner);
    if (!error && mover.owner != OWNER_ADMIN && fchmod(fd, 0640) != 0)
        error = errno;
    if (error)
        fail_with_errno(error, "create a file in " CHECKPOINT_ROOT);
    return fd;
}

int file_read_at(int fd, void *to, size_t bytes, uint64_t offset)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t got = pread(fd, (uint8_t *)to + done, bytes - done, (off_t)(offset + done));
        if (got <= 0)
            return got ? errno : EBADMSG;
        done += (size_t)got;
    }
    return 0;
}

/* mover save|restore|begin|undo TASK NUMBER BASE OWNER RAN_MS OPTIONS SCRATCH MEMBERS ALLOCATION. A restore's BASE is
 * the number of its journal. For `begin` and `undo`, NUMBER is that, and BASE is the attempt. OPTIONS is a word of
 * letters. */
int main(int argc, char **argv)
{
    mover.authority = os_startup_handle(STARTUP_SYSTEM);
    mover.control = os_startup_handle((enum startup_handle)MOVER_CONTROL);
    mover.stream = os_startup_handle((enum startup_handle)MOVER_STREAM);
    if (argc != 11 || !capture_is_permitted(mover.authority)) {
        fputs("mover: only the job server starts this program; see `job move`\n", stderr);
        return 2;
    }
    mover.task = strtoull(argv[2], NULL, 10);
    mover.number = strtoull(argv[3], NULL, 10);
    mover.base = strtoull(argv[4], NULL, 10);
    mover.owner = (uint32_t)strtoul(argv[5], NULL, 10);
    mover.journaled = strchr(argv[7], 'j');
    mover.stays_frozen = strchr(argv[7], 's');
    mover.force = strchr(argv[7], 'f');
    mover.has_frozen_execs = strchr(argv[7], 'x');
    mover.is_exact = strchr(argv[7], 'e');
    mover.has_reached_outside = strchr(argv[7], 'w');
    mover.members = (uint32_t)strtoul(argv[9], NULL, 10);
    mover.allocation = (uint32_t)strtoul(argv[10], NULL, 10);
    if (strchr(argv[7], 'a'))
        mover.undo = SCHED_UNDO_ALWAYS;
    if (strchr(argv[7], 'n'))
        mover.undo = SCHED_UNDO_NEVER;
    mover.scratch = argv[8];
    if (strcmp(argv[1], "save") == 0)
        task_save(strtoull(argv[6], NULL, 10));
    else if (strcmp(argv[1], "begin") == 0)
        journal_begin((uint32_t)mover.base, strchr(argv[7], 'u'));
    else if (strcmp(argv[1], "undo") == 0)
        undo_watched_attempt(mover.number);
    else
        task_restore();
    return 0;
}
