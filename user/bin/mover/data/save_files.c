/* Saves a task's open files in /data, with their locks and shared mappings.
 *
 * A checkpoint has a hidden link to each in its directory NUMBER.open, so no other program's removal takes one away. If
 * the task is to leave, its locks stay in force for as long as the directory NUMBER.locks exists.
 *
 * A periodic checkpoint keeps no lock in force. The inode only counts how often exclusive locks on the saved ranges
 * pass to another program. If any has passed, a restore after a loss gives up.
 *
 * Members that share a journal share both directories too, which are member 0's. */
#include <abi/roles.h>

#include "data.h"

static uint64_t *inodes; /* of the regular files that the trial capture has found */
static size_t inode_count;
static struct mapping {
    uint64_t memory, low, high;
    handle_t file;       /* that permits the most */
    uint32_t has_stores; /* as in struct data_file */
} *mappings;
static size_t mapping_count;

static uint64_t own_directory(const char *suffix, uint64_t *known)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(data_task(), mover.number, suffix, path);
    if (!*known) {
        make_directory_of(data_task());
        *known = data_directory(path, 0700);
    }
    return *known;
}

/* Returns the file's count of locks. */
static uint64_t hold(handle_t file, bool parks_locks)
{
    static uint64_t open_files, anchor;
    uint64_t count;
    const uint64_t directory = own_directory(OPEN_SUFFIX, &open_files);
    must(recovery_hold(file, DEADLINE_NEVER, data_task(), directory,
                       parks_locks ? own_directory(LOCKS_SUFFIX, &anchor) : 0, mover.authority, &count),
         "keep a file that it has open in " STORE_MOUNT);
    return count;
}

void data_files_forget(void)
{
    inode_count = mapping_count = 0;
}

static struct mapping *mapping_of(uint64_t memory)
{
    EACH_OF (m, mappings, mapping_count)
        if (m->memory == memory)
            return m;
    return NULL;
}

static void note_mapping(const struct object *o, const struct data_file *file)
{
    if (!file->memory || !(file->flags & OPEN_READ) || !map_get(&capture.index, file->memory, 0))
        return;
    struct mapping *m = mapping_of(file->memory);
    if (m && !data_file_may_store(file))
        return;
    if (!m)
        m = APPEND(mappings, mapping_count);
    *m = (struct mapping){file->memory, file->mapped_low, file->mapped_high, o->copy, file->has_stores};
}

static void save_locks(const struct object *o)
{
    struct saved_lock lock;
    err_t err;
    for (uint64_t n = 0;; n++) {
        err = recovery_save_lock(o->copy, DEADLINE_NEVER, n, mover.authority, &lock, sizeof lock, NULL);
        if (err)
            break;
        IMAGE_ADD(RECORD_LOCK, o->id, &lock);
    }
    must(err == E_NOT_FOUND ? E_OK : err, "read its locks");
}

void data_file_save(const struct object *o)
{
    struct data_file file;
    const err_t err = recovery_save(o->copy, DEADLINE_NEVER, capture.final, mover.authority, &file, sizeof file, NULL);
    if (err == E_AGAIN)
        refuse("has lost a write or a lock in " STORE_MOUNT ", and has not learned that yet");
    must(err, "save a file that it has open in " STORE_MOUNT);
    if (mover.stream && (file.has_locks || (file.memory && map_get(&capture.index, file.memory, 0))))
        fail(MOVER_FAILED, "it has a lock or a shared mapping in " STORE_MOUNT ", which its copy would conflict with");
    const bool is_regular = file.attributes.kind == FILE_REGULAR;
    if (capture.final && (is_regular || file.has_locks))
        file.lock_count = hold(o->copy, file.has_locks && mover.stays_frozen);
    else if (is_regular)
        *APPEND(inodes, inode_count) = file.attributes.inode;
    if (file.has_locks)
        save_locks(o);
    note_mapping(o, &file);
    IMAGE_ADD(RECORD_DATA_FILE, o->id, &file);
}

/* The C library of release 0.3 has no handle to the Memory, and would not recognise the new one. */
bool data_memory_is_saved(const struct object *o)
{
    const struct mapping *m = mapping_of(o->id);
    return m && o->has_handle && (!m->has_stores || o->info.holders == o->references + m->has_stores);
}

void data_files_hold(void)
{
    for (size_t i = 0; i < inode_count; i++) {
        handle_t file;
        if (recovery_open(DATA_CALL, inodes[i], OWNER_ADMIN, 0, 0, data_task(), 0, mover.authority, &file) != E_OK)
            continue;
        (void)hold(file, false);
        os_handle_close(file);
    }
}

void data_files_commit(void)
{
    must(recovery_commit(DATA_CALL, mover.task, mover.authority), "commit its writes to " STORE_MOUNT);
    if (data_task() != mover.task) /* a member is itself only until it has a journal */
        must(recovery_commit(DATA_CALL, data_task(), mover.authority), "commit its writes to " STORE_MOUNT);
}

void data_files_begin_journal(uint64_t journal)
{
    EACH_OF (m, mappings, mapping_count) {
        handle_t memory;
        if (!m->has_stores)
            continue;
        must(recovery_map(m->file, DEADLINE_NEVER, data_task(), journal_mark(journal), m->low, m->high, true, true,
                          mover.authority, &memory),
             "commit its stores to " STORE_MOUNT);
        os_handle_close(memory);
    }
}
