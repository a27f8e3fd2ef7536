/* The folder that gets what an undo takes back: UNDONE_ROOT/JOB/rankRANK.N, with the paths of /data below it. Its
 * directories are the admin's, so nobody else can redirect a name in it. */
#include <abi/roles.h>
#include <base/assert.h>
#include <idl/quotas.h>
#include <os/account_groups.h>
#include <os/owners.h>
#include <os/startup.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"

#define SUFFIX_BYTES_MAX 24u
#define COPY_BYTES       65536u

static char folder[128];
static uint64_t folder_inode;
static char **copies; /* their paths, until they are settled */
static size_t copy_count;

uint64_t kept_bytes_from(const struct file_attributes *file, uint64_t offset)
{
    return file->bytes - offset < file->allocated_bytes ? file->bytes - offset : file->allocated_bytes;
}

/* It leaves an eighth of the free space to other programs. */
void kept_require_space(uint64_t bytes)
{
    uint64_t free_bytes;
    if (!bytes)
        return;
    must(
        names_space(server_for(TO_DATA, mover.owner), DEADLINE_NEVER, STORE_MOUNT, NULL, &free_bytes, NULL, NULL, NULL),
        "find the free space in " STORE_MOUNT);
    if (bytes > free_bytes - free_bytes / 8)
        GIVE_UP(STORE_MOUNT " is too full: the undo needs %llu KiB", (unsigned long long)bytes / 1024 + 1);
}

static void must_keep(err_t err)
{
    if (err == E_FULL)
        GIVE_UP(STORE_MOUNT " is too full to keep what the undo would take back");
    must(err, "write a file in " UNDONE_ROOT);
}

void kept_settle(void)
{
    while (copy_count)
        free(copies[--copy_count]);
}

void kept_discard(void)
{
    EACH_OF (path, copies, copy_count)
        (void)names_unlink(DATA_CALL, false, *path);
    kept_settle();
}

const char *kept_begin(void)
{
    const unsigned long long job = data_task() / checkpoint_task(1, 0), rank = data_task() % checkpoint_task(1, 0);
    (void)data_directory(UNDONE_ROOT, 0755);
    const size_t used = (size_t)snprintf(folder, sizeof folder, UNDONE_ROOT "/%llu", job);
    (void)data_directory(folder, 0755);
    err_t err = E_EXISTS;
    for (uint32_t n = 1; err == E_EXISTS; n++) {
        snprintf(folder + used, sizeof folder - used, "/rank%llu.%u", rank, n);
        err = names_mkdir(DATA_CALL, 0750, folder);
    }
    must(err, "create a directory in " UNDONE_ROOT);
    must(names_change(DATA_CALL, CHANGE_GROUP, 0, 0, mover.owner, 0, 0, folder), "create a directory in " UNDONE_ROOT);
    folder_inode = data_directory(folder, 0750);
    return folder;
}

void kept_announce(const char *path)
{
    log_note("its changes to " STORE_MOUNT " since %s are taken back; what it had written is in %s",
             journal_is_of_watched(plan.first) ? "its start" : "the checkpoint", path);
}

/* Makes the directories of a path in the folder. Returns the last, or 0 if a file is in the way. */
static uint64_t make_parents(char *whole)
{
    static char last[STORE_PATH_MAX];
    static uint64_t last_inode;
    const size_t length = (size_t)(strrchr(whole, '/') - whole);
    if (strlen(last) == length && memcmp(last, whole, length) == 0)
        return last_inode;
    struct file_attributes a = {.inode = folder_inode};
    for (char *slash = whole + strlen(folder); a.inode;) {
        slash = strchr(slash + 1, '/');
        if (!slash)
            break;
        *slash = 0;
        const err_t err = names_mkdir(DATA_CALL, 0755, whole);
        must(err == E_EXISTS ? E_OK : err, "create a directory in " UNDONE_ROOT);
        must(data_attributes(whole, &a), "create a directory in " UNDONE_ROOT);
        if (a.kind != FILE_DIRECTORY || a.user != OWNER_ADMIN)
            a.inode = 0;
        *slash = '/';
    }
    snprintf(last, sizeof last, "%.*s", (int)length, whole);
    return last_inode = a.inode;
}

/* A file whose path does not fit is named by its inode. Returns the directory. */
static uint64_t choose_path(const char *path, uint64_t inode, const char *suffix, char whole[STORE_PATH_MAX])
{
    struct file_attributes a;
    uint64_t directory = 0;
    ASSERT(folder[0]); /* or the path would be that of the original */
    if (path[0] && strlen(folder) + strlen(path) + SUFFIX_BYTES_MAX < STORE_PATH_MAX &&
        strlen(strrchr(path, '/')) + SUFFIX_BYTES_MAX < NAME_BYTES) {
        snprintf(whole, STORE_PATH_MAX, "%s%s%s", folder, path, suffix);
        directory = make_parents(whole);
    }
    if (!directory)
        snprintf(whole, STORE_PATH_MAX, "%s/inode-%llx%s", folder, (unsigned long long)inode, suffix);
    const size_t used = strlen(whole);
    for (uint32_t n = 2; !data_attributes(whole, &a); n++)
        snprintf(whole + used, STORE_PATH_MAX - used, ".%u", n);
    return directory ? directory : folder_inode;
}

uint64_t kept_find_name(const char *path, uint64_t inode, char name[NAME_BYTES])
{
    char whole[STORE_PATH_MAX];
    const uint64_t directory = choose_path(path, inode, "", whole);
    snprintf(name, NAME_BYTES, "%s", strrchr(whole, '/') + 1);
    return directory;
}

bool owner_reads_as_member(const struct file_attributes *a)
{
    return group_is_granted(a->group, a->mode, MAY_READ) &&
           os_group_has_member(os_startup_handle(STARTUP_CLUSTER), a->group, mover.owner);
}

handle_t kept_create(const struct data_inode *original, const char *suffix)
{
    char whole[STORE_PATH_MAX];
    handle_t file;
    const struct file_attributes *a = &original->attributes;
    const bool is_readable = mover.owner == OWNER_ADMIN || a->user == mover.owner ||
                             owners_permit(mover.owner, a, MAY_READ) || owner_reads_as_member(a);
    (void)choose_path(original->path, a->inode, suffix, whole);
    must_keep(names_open(DATA_CALL, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, is_readable ? 0644 : 0600, whole, &file,
                         NULL, NULL));
    char *path = memcpy(resize(NULL, strlen(whole) + 1), whole, strlen(whole) + 1);
    *APPEND(copies, copy_count) = path;
    if (mover.owner != OWNER_ADMIN)
        must_keep(quotas_enforce(file, DEADLINE_NEVER));
    return file;
}

/* Holes are not read, and zeros stay holes. The last byte gives the copy its length. */
void kept_copy(handle_t from, uint64_t offset, uint64_t end, handle_t to, uint64_t to_offset)
{
    const char *const what = "read a file that the task has changed";
    char *bytes = resize(NULL, COPY_BYTES);
    for (uint64_t at = offset; at < end;) {
        const size_t part = end - at < COPY_BYTES ? end - at : COPY_BYTES;
        data_read(from, at, bytes, part, what);
        const bool is_skipped = at + part < end && !bytes[0] && memcmp(bytes, bytes + 1, part - 1) == 0;
        if (!is_skipped)
            must_keep(data_write(to, to_offset + (at - offset), bytes, part));
        at += part;
        if (is_skipped)
            must(recovery_skip_holes(from, DEADLINE_NEVER, at, mover.authority, &at), what);
        if (is_skipped && at >= end)
            at = end - 1;
    }
    free(bytes);
}

void kept_close(handle_t file)
{
    if (!file)
        return;
    must_keep(file_sync(file, DEADLINE_NEVER));
    os_handle_close(file);
}
