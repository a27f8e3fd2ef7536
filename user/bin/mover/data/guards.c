/* An undo touches no file that another program has locked, or has open to write or to lock. Neither changes the file,
 * so its token does not tell. The guards are parked locks, whose anchor is the directory JOURNAL.locks. */
#include <abi/roles.h>
#include <base/assert.h>

#include "data.h"

#define ASKED_MAX 256u /* inodes in one recovery.find_used */

static char anchor_path[STORE_PATH_MAX];
static uint64_t anchor, own_directory;
static struct map guarded; /* enum touch, plus 1 */
static uint64_t *touched;
static size_t touched_count;

static _Noreturn void give_up_on(uint64_t inode, const char *who, const char *state)
{
    struct data_inode file;
    if (!data_describe(inode, true, &file) || !file.path[0])
        GIVE_UP("%s has a file in " STORE_MOUNT " that it has removed %s", who, state);
    GIVE_UP("%s has " STORE_MOUNT "%.100s %s", who, file.path, state);
}

void guards_begin(uint64_t journal)
{
    checkpoint_path(data_task(), 0, NULL, anchor_path);
    own_directory = data_directory(anchor_path, 0755);
    checkpoint_path(data_task(), journal, LOCKS_SUFFIX, anchor_path);
    anchor = journal ? data_directory(anchor_path, 0700) : 0;
}

void guards_add(uint64_t inode, uint64_t token, enum touch touch)
{
    ASSERT(anchor_path[0]); /* guards_begin() comes first */
    if (map_get(&guarded, inode, 0) > touch)
        return;
    map_set(&guarded, inode, 0, touch + 1);
    const err_t err = recovery_guard(DATA_CALL, inode, token, data_task(), anchor,
                                     touch == TOUCH_MOVES_AWAY ? own_directory : 0, mover.authority);
    if (err == E_AGAIN)
        give_up_on(inode, "another program", "locked");
    if (err == E_EXISTS)
        give_up_on(inode, "the checkpoint of another task", "open");
    if (err == E_BUSY)
        give_up_on(inode, "another program", "in use");
    must(err == E_NO_ENTRY ? E_OK : err, "lock a file that the task has changed");
    if (touch != TOUCH_NONE)
        *APPEND(touched, touched_count) = inode;
}

static uint64_t find_used(const uint64_t *inodes, size_t count, bool retires)
{
    uint64_t used;
    must(recovery_find_used(DATA_CALL, data_task(), retires, inodes, (uint32_t)(count * sizeof *inodes),
                            mover.authority, &used),
         "ask all nodes who uses its files in " STORE_MOUNT);
    return used;
}

void guards_require_unused(void)
{
    for (size_t at = 0; at < touched_count; at += ASKED_MAX) {
        const size_t count = touched_count - at < ASKED_MAX ? touched_count - at : ASKED_MAX;
        const uint64_t used = find_used(touched + at, count, false);
        if (used)
            give_up_on(used, "another program", "open to write or to lock");
    }
}

bool guards_retire(uint64_t inode)
{
    return !find_used(&inode, 1, true);
}

/* After a failure, the anchor goes with the task's other parked locks. */
void guards_end(void)
{
    if (anchor)
        (void)names_unlink(DATA_CALL, true, anchor_path);
    anchor = 0;
}
