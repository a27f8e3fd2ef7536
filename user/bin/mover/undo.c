/* Takes back a task's changes to /data since a checkpoint, by its journals.
 *
 * Nothing changes until all of it is known to be the task's own: a file loses only bytes whose length and checksum a
 * record has, and only a file that is then empty is removed. A new file that another program has renamed or removed is
 * that one's, and stays as it is. Every step can be repeated, so the journals go last. */
#include <abi/roles.h>
#include <base/crc32c.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mover.h"

#define FOREIGN "another program has changed a file in " STORE_MOUNT " that it was writing"

static uint64_t *journals; /* their numbers, in rising order */
static size_t journal_count;
static const struct journal_record **records;
static size_t record_count;

static struct file {
    uint64_t inode;
    uint64_t bytes, kept; /* its length now, and what is left of it after the records that were looked at */
    uint64_t base;        /* of the earliest of those */
    bool exists;
    bool is_new, is_named; /* the task has created it; it still has a name that the task has given it */
} * files;
static size_t file_count;
static struct map file_index;

/* ---- reading the journals ---- */

static int note_journal(const char *path, void *context)
{
    char *suffix;
    const uint64_t number = strtoull(strrchr(path, '/') + 1, &suffix, 16);
    if (number < *(const uint64_t *)context || strcmp(suffix, JOURNAL_SUFFIX) != 0)
        return 0;
    size_t at = journal_count++;
    for (journals = resize(journals, journal_count * sizeof *journals); at && journals[at - 1] > number; at--)
        journals[at] = journals[at - 1];
    journals[at] = number;
    return 0;
}

static const char *text_of(const struct journal_record *r)
{
    return (const char *)(r + 1);
}

static void cancel_creation(const char *path)
{
    for (size_t i = record_count; i-- > 0;) {
        if (records[i]->kind == JOURNAL_CREATED && strcmp(text_of(records[i]), path) == 0) {
            memmove(records + i, records + i + 1, (--record_count - i) * sizeof(struct journal_record *));
            return;
        }
    }
}

static void add_records(const uint8_t *bytes, size_t count)
{
    for (size_t at = 0; at < count;) {
        const struct journal_record *r = journal_record_at(bytes, count, &at);
        if (!r)
            fail(MOVER_CANNOT_UNDO, "its journal is damaged");
        if (r->kind == JOURNAL_INVALID)
            fail(MOVER_CANNOT_UNDO, "it has %s", text_of(r));
        if (r->kind == JOURNAL_BEGUN)
            continue;
        if (r->kind == JOURNAL_NOT_CREATED) {
            cancel_creation(text_of(r));
            continue;
        }
        if (record_count % 256 == 0)
            records = resize(records, (record_count + 256) * sizeof(struct journal_record *));
        records[record_count++] = r;
    }
}

static void read_journal(uint64_t number)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    checkpoint_path(mover.task, number, JOURNAL_SUFFIX, path);
    const int fd = open(path, O_RDONLY);
    if (fd < 0 || fstat(fd, &status) != 0)
        fail_with_errno(errno, "read a journal");
    uint8_t *bytes = resize(NULL, (size_t)status.st_size);
    const int error = file_read_at(fd, bytes, (size_t)status.st_size, 0);
    if (error)
        fail_with_errno(error, "read a journal");
    close(fd);
    add_records(bytes, (size_t)status.st_size);
}

/* ---- contents ---- */

/* HANDLE_NONE: it has been deleted. */
static handle_t open_inode(uint64_t inode)
{
    const struct saved_file saved = {.flags = OPEN_READ | OPEN_WRITE, .user = mover.owner, .node = inode};
    handle_t file = HANDLE_NONE;
    const err_t err =
        server_load(server_for(TO_DATA, OWNER_ADMIN), SAVED_FILE, 0, &saved, sizeof saved, HANDLE_NONE, NULL, &file);
    must(err == E_NO_ENTRY ? E_OK : err, "open a file that the task has written");
    return file;
}

static struct file *file_of(uint64_t inode)
{
    if (map_get(&file_index, inode, 0))
        return &files[map_get(&file_index, inode, 0) - 1];
    const handle_t handle = open_inode(inode);
    uint64_t bytes = 0;
    if (handle) {
        must(file_stat(handle, DEADLINE_NEVER, NULL, NULL, &bytes, NULL, NULL),
             "read a file that the task has written");
        os_handle_close(handle);
    }
    files = resize(files, ++file_count * sizeof *files);
    files[file_count - 1] = (struct file){inode, bytes, bytes, bytes, .exists = handle != HANDLE_NONE};
    map_set(&file_index, inode, 0, file_count);
    return &files[file_count - 1];
}

static bool has_checksum(const struct journal_record *r)
{
    uint8_t data[FILE_READ_DATA_MAX];
    uint32_t crc = 0, count = 1;
    const handle_t file = open_inode(r->inode);
    for (uint64_t at = r->base; at < r->bytes && count; at += count) {
        const uint32_t wanted = r->bytes - at < sizeof data ? (uint32_t)(r->bytes - at) : sizeof data;
        must(file_read(file, DEADLINE_NEVER, at, wanted, data, wanted, &count),
             "read a file that the task has written");
        crc = crc32c(crc, data, count);
    }
    os_handle_close(file);
    return crc == r->crc;
}

static void follow_contents(void)
{
    for (size_t i = record_count; i-- > 0;) {
        const struct journal_record *r = records[i];
        struct file *f = r->kind == JOURNAL_CREATED ? NULL : file_of(r->inode);
        if (!f || !f->exists)
            continue;
        if (r->bytes == f->kept && r->bytes > r->base && (r->kind == JOURNAL_REWRITTEN || has_checksum(r)))
            f->kept = r->base;
        f->base = r->base;
        f->is_new |= r->is_new;
    }
}

/* After the names were checked. */
static void check_files(void)
{
    for (struct file *f = files; f < files + file_count; f++) {
        if (f->is_new && !f->is_named)
            f->kept = f->bytes;
        else if (f->kept != f->base)
            fail(MOVER_CANNOT_UNDO, FOREIGN);
    }
}

static void truncate_files(void)
{
    for (const struct file *f = files; f < files + file_count; f++) {
        const handle_t file = f->kept < f->bytes ? open_inode(f->inode) : HANDLE_NONE;
        if (!file)
            continue;
        const err_t err = server_load(file, SAVED_LENGTH, f->kept, &f->bytes, sizeof f->bytes, HANDLE_NONE, NULL, NULL);
        if (err == E_BUSY)
            fail(MOVER_CANNOT_UNDO, FOREIGN);
        must(err, "shorten a file that the task has written");
        os_handle_close(file);
    }
}

/* ---- names, with the owner's rights. A directory stays if it holds the files of others. ---- */

typedef err_t name_step(handle_t data, const char *path, const struct file_attributes *a);

static err_t check_name(handle_t data, const char *path, const struct file_attributes *a)
{
    struct file *f = map_get(&file_index, a->inode, 0) ? file_of(a->inode) : NULL;
    if (a->kind == FILE_REGULAR && (f ? f->kept : a->bytes))
        fail(MOVER_CANNOT_UNDO, FOREIGN);
    if (f)
        f->is_named = true;
    return E_OK;
}

static err_t open_directory(handle_t data, const char *path, const struct file_attributes *a)
{
    const bool is_closed = a->kind == FILE_DIRECTORY && (a->mode & S_IRWXU) != S_IRWXU;
    return is_closed ? names_change(data, DEADLINE_NEVER, CHANGE_MODE, a->mode | S_IRWXU, 0, 0, 0, 0, path) : E_OK;
}

static err_t remove_name(handle_t data, const char *path, const struct file_attributes *a)
{
    (void)check_name(data, path, a);
    return names_unlink(data, DEADLINE_NEVER, a->kind == FILE_DIRECTORY, path);
}

static void take_step(const struct journal_record *r, name_step *step)
{
    char path[NAMES_UNLINK_PATH_MAX + 1];
    _Alignas(8) uint8_t attributes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX];
    const handle_t data = server_for(TO_DATA, mover.owner);
    snprintf(path, sizeof path, STORE_MOUNT "%s", text_of(r));
    err_t err = names_attributes(data, DEADLINE_NEVER, path, attributes, sizeof attributes, NULL);
    if (!err)
        err = step(data, path, (const void *)attributes);
    if (err != E_NO_ENTRY && err != E_NOT_DIRECTORY && err != E_SYMLINK && err != E_NOT_EMPTY && err != E_ACCESS &&
        err != E_NO_RIGHT)
        must(err, "remove a file that the task has created");
}

static void each_creation(name_step *step, bool backwards)
{
    for (size_t i = 0; i < record_count; i++) {
        const struct journal_record *r = records[backwards ? record_count - 1 - i : i];
        if (r->kind == JOURNAL_CREATED)
            take_step(r, step);
    }
}

static void list_journals(uint64_t first)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(mover.task, 0, NULL, path);
    const int error = store_each_entry(path, note_journal, &first);
    if (error)
        fail_with_errno(error, "list the task's journals");
}

static void undo_listed(void)
{
    char path[STORE_PATH_MAX];
    for (size_t i = 0; i < journal_count; i++)
        read_journal(journals[i]);
    follow_contents();
    each_creation(check_name, false);
    check_files();
    each_creation(open_directory, false);
    truncate_files();
    each_creation(remove_name, true);
    for (size_t i = journal_count; i-- > 0;) {
        checkpoint_path(mover.task, journals[i], JOURNAL_SUFFIX, path);
        if (unlink(path) != 0)
            fail_with_errno(errno, "remove a journal");
    }
}

void journals_undo(void)
{
    list_journals(mover.number);
    undo_listed();
}

/* ---- before the first checkpoint ---- */

static bool begins_attempt(uint64_t journal, uint32_t attempt)
{
    char path[STORE_PATH_MAX];
    struct journal_record r;
    checkpoint_path(mover.task, journal, JOURNAL_SUFFIX, path);
    const int fd = open(path, O_RDONLY), error = fd < 0 ? errno : file_read_at(fd, &r, sizeof r, 0);
    close(fd);
    if (error && error != EBADMSG)
        fail_with_errno(error, "read a journal");
    return !error && r.kind == JOURNAL_BEGUN && r.base == attempt;
}

void journal_begin(uint32_t attempt, bool undoes)
{
    char directory[STORE_PATH_MAX];
    struct journal_record r = {.version = JOURNAL_VERSION, .kind = JOURNAL_BEGUN, .base = attempt};
    r.checksum = crc32c(0, &r.version, sizeof r - sizeof r.checksum);
    if (undoes)
        list_journals(0);
    if (journal_count && begins_attempt(journals[0], attempt - 1))
        undo_listed();
    checkpoint_path(mover.task, 0, NULL, directory);
    int error = store_remove_tree(directory);
    const int fd = error ? -1 : file_create(mover.number, JOURNAL_SUFFIX);
    if (error || (error = store_write_all(fd, &r, sizeof r)) || close(fd) != 0)
        fail_with_errno(error ? error : errno, "begin a journal");
}
