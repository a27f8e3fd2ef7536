/* Opens a task's files in /data again, with its owner's rights, and takes their locks.
 *
 * On the volume where they were saved, and after the restore of its whole backup, they are known by inode. In any
 * other copy they are known by path, and must be as they were. */
#include <abi/binds.h>
#include <abi/directory.h>
#include <abi/roles.h>
#include <base/time_units.h>
#include <string.h>

#include "data.h"

#define REOPEN_FLAGS (OPEN_READ | OPEN_WRITE | OPEN_APPEND | OPEN_DIRECTORY | OPEN_NAME_ONLY | OPEN_BIND_BITS)

static _Noreturn void give_up_on(const struct data_file *saved, const char *why)
{
    if (!saved->path[0])
        GIVE_UP("a file that it had open in " STORE_MOUNT " %s", why);
    GIVE_UP(STORE_MOUNT "%.90s, which it had open, %s", saved->path, why);
}

static void must_open(const struct data_file *saved, err_t err)
{
    if (err == E_NO_ENTRY || err == E_NOT_DIRECTORY || err == E_IS_DIRECTORY || err == E_SYMLINK)
        give_up_on(saved, "is gone");
    if (err == E_ACCESS)
        give_up_on(saved, "is closed to its owner now");
    must(err, "open a file in " STORE_MOUNT " again");
}

/* Only an admin's task can have had the rights of another user. */
static uint32_t user_of(const struct data_file *saved)
{
    return mover.owner == OWNER_ADMIN ? saved->user : mover.owner;
}

static handle_t open_inode(const struct data_file *saved)
{
    handle_t file;
    const uint32_t flags = saved->flags | (saved->attributes.kind == FILE_DIRECTORY ? OPEN_DIRECTORY : 0);
    must_open(saved, recovery_open(DATA_CALL, saved->attributes.inode, user_of(saved), flags, saved->position,
                                   data_task(), 0, mover.authority, &file));
    return file;
}

/* A backup keeps whole seconds. Others may have added to a file that the task only appends to. */
static bool is_copy_of(const struct file_attributes *now, const struct data_file *saved)
{
    const struct file_attributes *then = &saved->attributes;
    if (now->kind != then->kind || now->user != then->user)
        return false;
    if (then->kind == FILE_DIRECTORY)
        return true;
    if (saved->flags & OPEN_APPEND && now->bytes > then->bytes)
        return true;
    return now->bytes == then->bytes && now->modified_ns / NS_PER_S == then->modified_ns / NS_PER_S;
}

static handle_t open_path(const struct data_file *saved)
{
    char path[sizeof STORE_MOUNT + DATA_PATH_BYTES];
    struct file_attributes now;
    handle_t file;
    if (!saved->path[0])
        give_up_on(saved, "was removed, and is not in the backup");
    if (saved->attributes.kind == FILE_DIRECTORY && saved->position)
        give_up_on(saved, "lists its files in another order now");
    snprintf(path, sizeof path, STORE_MOUNT "%s", strcmp(saved->path, "/") == 0 ? "" : saved->path);
    must_open(saved, names_open(server_for(TO_DATA, user_of(saved)), DEADLINE_NEVER, saved->flags & REOPEN_FLAGS, 0,
                                path, &file, NULL, NULL));
    must_open(saved, file_attributes(file, DEADLINE_NEVER, &now, sizeof now, NULL));
    if (!is_copy_of(&now, saved))
        give_up_on(saved, "is not as it was saved");
    must_open(saved, file_seek(file, DEADLINE_NEVER, (int64_t)saved->position, 0, NULL));
    return file;
}

/* What a lock protects may have changed if another program has had an exclusive one since the checkpoint.
 * The locks of an exact checkpoint were parked, and have been in force all the time. */
static void require_locks_unbroken(const struct data_file *saved)
{
    struct data_inode now;
    if (mover.is_exact || !data_describe(saved->attributes.inode, false, &now))
        return;
    const bool was_own = now.lock_count == saved->lock_count + 1 && now.lock_task == data_task();
    if (now.lock_count != saved->lock_count && !was_own)
        give_up_on(saved, "has been locked by another program");
}

/* It checks before, so that it does not wait in vain, and after, so that nobody can come in between. */
static void restore_locks(const struct data_file *saved, handle_t file, bool is_same_volume)
{
    if (is_same_volume)
        require_locks_unbroken(saved);
    IMAGE_EACH (const struct saved_lock, lock, RECORD_LOCK, record_of(saved)->owner) {
        const err_t err = recovery_lock(file, DEADLINE_NEVER, data_task(), lock, sizeof *lock, mover.authority);
        if (err == E_AGAIN)
            fail(MOVER_FAILED, "another program holds a lock on " STORE_MOUNT "%.100s", saved->path);
        must(err, "lock a file in " STORE_MOUNT " again");
        lock_guard(file, lock);
    }
    if (is_same_volume)
        require_locks_unbroken(saved);
}

void data_files_restore(void)
{
    IMAGE_EACH (const struct saved_file, older, RECORD_FILE, ANY_OWNER) {
        if (older->kind != SAVED_AS_INODE)
            continue;
        const struct data_file saved = released_file_read(older);
        restored_set(record_of(older)->owner, open_inode(&saved));
    }
    IMAGE_EACH (const struct data_file, saved, RECORD_DATA_FILE, ANY_OWNER) {
        const bool is_same_volume = data_has_ids_of(saved->volume);
        const handle_t file = is_same_volume ? open_inode(saved) : open_path(saved);
        restored_set(record_of(saved)->owner, file);
        if (saved->has_locks)
            restore_locks(saved, file, is_same_volume);
    }
}

handle_t data_memory_restore(uint64_t serial, uint64_t journal)
{
    const struct data_file *best = NULL;
    handle_t memory;
    IMAGE_EACH (const struct data_file, saved, RECORD_DATA_FILE, ANY_OWNER)
        if (saved->memory == serial && saved->flags & OPEN_READ && (!best || data_file_may_store(saved)))
            best = saved;
    if (!best)
        fail(MOVER_DAMAGED, "its image lacks a file");
    must(recovery_map(restored(record_of(best)->owner), DEADLINE_NEVER, data_task(), journal_mark(journal),
                      best->mapped_low, best->mapped_high, best->has_stores, false, mover.authority, &memory),
         "map a file in " STORE_MOUNT " again");
    return memory;
}
