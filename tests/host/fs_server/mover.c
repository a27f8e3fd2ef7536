/* What user/bin/mover/data needs of the mover and the C library, and running it as a process. */
#include "machine.h"

#include "data/data.h"
#include "fs.h"

#include <idl/capture.h>
#include <stdarg.h>

__typeof__(file_write) __real_file_write, __wrap_file_write;

#define ERRORS HANDLES_MAX /* the task's standard error */

extern struct fs the_fs;
struct mover mover;
struct undo undo;
static void (*steps)(void);
static bool is_killed;

/* ---- the process ---- */

static void run_mover(struct fs *unused, void *argument)
{
    steps();
    undo.has_ended = true;
}

void mover_start(void (*what)(void), struct undo_options options)
{
    extern char __start_mover_bss[], __stop_mover_bss[];
    clear_section(__start_mover_bss, __stop_mover_bss);
    mover = (struct mover){.task = TASK + options.rank,
                           .members = options.members,
                           .journaled = true,
                           .number = options.checkpoint,
                           .base = options.next,
                           .owner = user,
                           .has_reached_outside = options.has_reached_outside,
                           .authority = system_handle()};
    mover.header.version = options.is_of_0_3 ? 1 : CHECKPOINT_VERSION;
    if (options.is_always)
        mover.undo = SCHED_UNDO_ALWAYS;
    if (options.is_never)
        mover.undo = SCHED_UNDO_NEVER;
    caller_mark = (struct task_mark){0};
    steps = what;
    host_spawn(&the_fs, run_mover, NULL);
}

void mover_kill(void)
{
    is_killed = true;
    (void)mover_await();
}

const char *mover_await(void)
{
    while (!undo.has_ended)
        pause_for(NS_PER_S / 10);
    return undo.reason;
}

void mover_creates(void)
{
    journal_create(mover.base, 0);
}

void mover_undoes(void)
{
    undo_prepare(mover.base);
    if (after_check)
        after_check();
    undo_finish(mover.base);
}

void mover_undoes_attempt(void)
{
    undo_watched_attempt(mover.base);
}

void mover_begins(void)
{
    mover.number = mover.base;
    journal_begin(checkpoint_allocation(mover.base), checkpoint_allocation(mover.base) > 1);
}

void fail(enum mover_status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(undo.reason, sizeof undo.reason, format, arguments);
    va_end(arguments);
    undo_abandon(status);
    undo.has_given_up = status == MOVER_CANNOT_UNDO;
    for (undo.has_ended = true;;)
        pause_for(1000 * NS_PER_S);
}

void must(err_t err, const char *what)
{
    while (is_killed) {
        undo.has_ended = true;
        pause_for(1000000 * NS_PER_S);
    }
    if (err)
        fail(MOVER_FAILED, "cannot %s: error %u", what, err);
}

void fail_with_errno(int error, const char *what)
{
    fail(MOVER_FAILED, "cannot %s", what);
}

void refuse(const char *format, ...)
{
    fail(MOVER_FAILED, "%s", format);
}

void *resize(void *block, size_t bytes)
{
    return realloc(block, bytes ? bytes : 1);
}

void *image_next(enum record_kind kind, uint64_t owner, size_t *cursor)
{
    return NULL;
}

/* ---- servers ---- */

handle_t server_for(enum server_kind server, uint32_t id)
{
    static handle_t admin;
    if (server == TO_ERRORS)
        return ERRORS;
    if (!admin)
        admin = server_endpoint(OWNER_ADMIN);
    return id == OWNER_ADMIN ? admin : data;
}

err_t __wrap_file_write(handle_t file, uint64_t deadline, uint64_t offset, const void *bytes, uint32_t count,
                        uint32_t *written)
{
    if (file != ERRORS)
        return __real_file_write(file, deadline, offset, bytes, count, written);
    snprintf(undo.log + strlen(undo.log), sizeof undo.log - strlen(undo.log), "%.*s", (int)count, (const char *)bytes);
    return E_OK;
}

err_t server_load(handle_t object, enum saved_kind what, uint64_t subject, const void *record, size_t bytes,
                  handle_t related, uint64_t *number_out, handle_t *made_out)
{
    return capture_load(object, NEVER, what, subject, record, (uint32_t)bytes, system_handle(), related, number_out,
                        made_out);
}

static bool remove_entry(const char *name, uint64_t inode, void *directory)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", (const char *)directory, name);
    return !names_unlink(DATA_CALL, false, path) || !names_unlink(DATA_CALL, true, path);
}

/* A task's directory has only files, and directories with hidden entries. */
int store_remove_tree(const char *path)
{
    handle_t directory;
    if (names_open(DATA_CALL, OPEN_READ, 0, path, &directory, NULL, NULL))
        return 0;
    data_list(directory, remove_entry, (void *)path);
    os_handle_close(directory);
    return (int)names_unlink(DATA_CALL, true, path);
}
