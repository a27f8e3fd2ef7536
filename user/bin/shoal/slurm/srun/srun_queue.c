/* The queue of the steps that wait for the same CPUs. Only the first watches the table, so a change wakes one of them.
 *
 * 1. Each waiter holds a named pipe open, and reads that of the waiter before it. The read returns when that waiter has
 *    begun its step or was killed, or when the node of either is lost.
 * 2. The pipe of the last waiter has the queue's name. A new waiter replaces it under the table's guard.
 * 3. A pipe keeps a name while it is open, since a checkpoint needs one.
 * 4. The queue only saves work, and the guard decides who gets CPUs. So a waiter that meets an error counts as first,
 *    as does one behind a killed waiter. A saved srun of release 0.5 does not use the queue.
 * 5. Each waiter writes a byte to its pipe every few seconds. One behind a silent waiter, which is probably stopped,
 *    counts as first too. */
#include "srun.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/names.h>

#define SIGN_MS    5000u
#define SILENCE_MS (3 * SIGN_MS)

static handle_t open_pipe(handle_t names, const char *path, uint32_t flags)
{
    handle_t end;
    return names_open(names, DEADLINE_NEVER, flags | OPEN_NO_WAIT, 0, path, &end, NULL, NULL) ? HANDLE_NONE : end;
}

uint64_t queue_show_life(handle_t own)
{
    static uint64_t next;
    uint32_t count;
    if (os_deadline_ms(0) < next)
        return next;
    next = os_deadline_ms(SIGN_MS);
    if (own)
        (void)file_write(own, next, FILE_OFFSET_NO_WAIT, "", 1, &count);
    return next;
}

static void await_predecessor(handle_t names, const char *path, handle_t own)
{
    char signs[256];
    const handle_t end = open_pipe(names, path, OPEN_READ);
    bool is_closed = false;
    for (uint64_t silent_at = os_deadline_ms(SILENCE_MS); end && !is_closed && os_deadline_ms(0) < silent_at;) {
        uint32_t count;
        const uint64_t sign_at = queue_show_life(own);
        const err_t err = file_read(end, sign_at, FILE_OFFSET_OWN, sizeof signs, signs, sizeof signs, &count);
        is_closed = !err && !count;
        if (!err)
            silent_at = os_deadline_ms(SILENCE_MS);
        else if (err != E_INTERRUPTED && os_deadline_ms(0) < sign_at) /* a deadline gives the errors of a lost link */
            break;
    }
    os_handle_close(end);
    if (is_closed)
        (void)names_unlink(names, DEADLINE_NEVER, false, path);
}

handle_t queue_await_turn(const struct step_table *table, handle_t names, const char *table_path)
{
    char last[STORE_PATH_MAX], before[STORE_PATH_MAX];
    handle_t own = HANDLE_NONE;
    snprintf(last, sizeof last, "%s.queue-%x", table_path, layout_kind());
    snprintf(before, sizeof before, "%s.before-%llx", table_path, (unsigned long long)table->owner);
    if (step_table_guard(table, true))
        return HANDLE_NONE;
    const bool follows = names_rename(names, DEADLINE_NEVER, last, before) == E_OK;
    if (names_mknod(names, DEADLINE_NEVER, FILE_PIPE, 0600, last, HANDLE_NONE) == E_OK)
        own = open_pipe(names, last, OPEN_READ | OPEN_WRITE);
    step_table_release(table);
    if (follows)
        await_predecessor(names, before, own);
    return own;
}
