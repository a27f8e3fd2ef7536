/* Reads the journals and saved files of release 0.3.
 *
 * Such a journal knows names only by path, and no writer. So it is taken back only where a checksum proves that the
 * bytes at a file's end are the task's. A new name counts as the task's if it leads to a new file of such bytes alone,
 * or is a directory above one. Inode numbers count only if the file that has them was never copied. */
#include <abi/roles.h>
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"

#define FOREIGN "another program has changed a file in " STORE_MOUNT " that it was writing"

static const struct journal_record **records;
static size_t record_count;

static struct file {
    uint64_t inode;
    uint64_t bytes, kept; /* its length now, and what is left of it after the records that were looked at */
    uint64_t base;        /* of the earliest of those */
    bool exists, is_new, is_removed;
    const char *path; /* not NULL: it is new, and still has a name that the task has given it */
} *files;
static size_t file_count;
static struct map file_index;
static const char **directories;
static size_t directory_count;
static struct map directory_inodes;

/* A write sets both times. A copy that keeps the first, as tar makes, has a later second one. */
static bool is_original(const struct file_attributes *a)
{
    return a->modified_ns == a->changed_ns;
}

/* ---- open files ---- */

#define WRITTEN_WITHIN_NS (3600 * 1000000000ull) /* of the moment that a checkpoint shows */

static void require_original_image(void)
{
    static bool is_known;
    char path[STORE_PATH_MAX];
    struct file_attributes image;
    if (is_known)
        return;
    checkpoint_path(mover.task, mover.number, IMAGE_SUFFIX, path);
    must(data_attributes(path, &image), "read its image");
    if (!is_original(&image) || image.changed_ns > mover.header.realtime_ns + WRITTEN_WITHIN_NS)
        GIVE_UP("its checkpoint is a copy of one of release 0.3, which cannot find its open files in " STORE_MOUNT);
    is_known = true;
}

struct data_file released_file_read(const struct saved_file *file)
{
    require_original_image();
    return (struct data_file){{.inode = file->node}, data_volume(), file->position, file->flags, .user = file->user};
}

/* ---- journals ---- */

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

uint32_t released_read(const struct journal_file *journal)
{
    const size_t count = journal->attributes.bytes;
    uint8_t *bytes = resize(NULL, count);
    uint32_t attempt = 0;
    data_read(journal->file, 0, bytes, count, "read a journal");
    if (count && !is_original(&journal->attributes))
        GIVE_UP("it was still running when " STORE_MOUNT " was backed up");
    for (size_t at = 0; at < count;) {
        const struct journal_record *r = journal_record_at(bytes, count, &at);
        if (!r)
            GIVE_UP("its journal is damaged");
        if (r->kind == JOURNAL_INVALID)
            GIVE_UP("it has %s", text_of(r));
        if (r->kind == JOURNAL_BEGUN) {
            attempt = (uint32_t)r->base;
        } else if (r->kind == JOURNAL_NOT_CREATED) {
            cancel_creation(text_of(r));
        } else {
            if (record_count % 256 == 0)
                records = resize(records, (record_count + 256) * sizeof(struct journal_record *));
            records[record_count++] = r;
        }
    }
    return attempt;
}

/* ---- checking ---- */

static handle_t open_inode(uint64_t inode)
{
    handle_t file;
    const err_t err =
        recovery_open(DATA_CALL, inode, mover.owner, OPEN_READ | OPEN_WRITE, 0, mover.task, 0, mover.authority, &file);
    if (err == E_ACCESS)
        GIVE_UP("its owner may not read and write a file in " STORE_MOUNT " that it has written");
    must(err, "open a file that the task has written");
    return file;
}

static struct file *file_of(uint64_t inode)
{
    struct data_inode now = {0};
    if (!map_get(&file_index, inode, 0)) {
        const bool exists = data_describe(inode, false, &now);
        const uint64_t bytes = now.attributes.bytes;
        *APPEND(files, file_count) =
            (struct file){inode, bytes, bytes, bytes, exists, .is_removed = !exists || now.is_removed};
        map_set(&file_index, inode, 0, file_count);
    }
    return &files[map_get(&file_index, inode, 0) - 1];
}

static bool has_checksum(const struct journal_record *r)
{
    uint8_t bytes[FILE_READ_DATA_MAX];
    uint32_t crc = 0;
    const handle_t file = open_inode(r->inode);
    for (uint64_t at = r->base, part; at < r->bytes; at += part) {
        part = r->bytes - at < sizeof bytes ? r->bytes - at : sizeof bytes;
        data_read(file, at, bytes, part, "read a file that the task has written");
        crc = crc32c(crc, bytes, part);
    }
    os_handle_close(file);
    return crc == r->crc;
}

static void follow_contents(void)
{
    for (size_t i = record_count; i-- > 0;) {
        const struct journal_record *r = records[i];
        struct file *f = r->kind == JOURNAL_CREATED ? NULL : file_of(r->inode);
        if (f && f->is_removed && !r->is_new)
            GIVE_UP(FOREIGN);
        if (!f || !f->exists)
            continue;
        if (r->kind == JOURNAL_REWRITTEN)
            GIVE_UP("it has rewritten a file in " STORE_MOUNT ", and its journal is of release 0.3");
        if (r->bytes == f->kept && r->bytes > r->base && has_checksum(r))
            f->kept = r->base;
        f->base = r->base;
        f->is_new |= r->is_new;
    }
}

static void check_name(const char *name)
{
    char path[sizeof STORE_MOUNT + DATA_PATH_BYTES];
    struct file_attributes a;
    snprintf(path, sizeof path, STORE_MOUNT "%s", name);
    const err_t err = data_attributes(path, &a);
    if (err == E_NO_ENTRY || err == E_NOT_DIRECTORY || err == E_SYMLINK)
        return;
    must(err, "look at a file that the task has created");
    struct file *f = map_get(&file_index, a.inode, 0) ? file_of(a.inode) : NULL;
    if (a.kind == FILE_DIRECTORY)
        map_set(&directory_inodes, a.inode, 0, true);
    if (a.kind == FILE_DIRECTORY)
        *APPEND(directories, directory_count) = name;
    else if (f && f->is_new)
        f->path = name;
    else
        GIVE_UP("its journal is of release 0.3, and cannot tell who has made " STORE_MOUNT "%.70s", name);
}

/* Notes the directories above a new file. */
static void note_parents(const struct file *f, struct map *parents)
{
    for (const char *slash = f->path;;) {
        slash = strchr(slash + 1, '/');
        if (!slash)
            break;
        const size_t length = (size_t)(slash - f->path);
        map_set(parents, crc32c(0, f->path, length), length, (uint64_t)(f - files) + 1);
    }
}

static bool check_entry(const char *name, uint64_t inode, void *directory)
{
    const size_t file = map_get(&file_index, inode, 0);
    if (!(file && files[file - 1].path) && !map_get(&directory_inodes, inode, 0))
        GIVE_UP("another program has put a file in " STORE_MOUNT "%.100s", (const char *)directory);
    return true;
}

/* It must be above a new file, and hold nothing that stays. */
static void check_directory(const char *name, const struct map *parents)
{
    char path[sizeof STORE_MOUNT + DATA_PATH_BYTES];
    handle_t directory;
    const size_t length = strlen(name), file = map_get(parents, crc32c(0, name, length), length);
    if (!file || strncmp(files[file - 1].path, name, length) != 0)
        GIVE_UP("its journal is of release 0.3, and cannot tell who has made " STORE_MOUNT "%.70s", name);
    snprintf(path, sizeof path, STORE_MOUNT "%s", name);
    must(names_open(DATA_CALL, OPEN_READ | OPEN_DIRECTORY, 0, path, &directory, NULL, NULL),
         "list a directory in " STORE_MOUNT);
    data_list(directory, check_entry, (void *)name);
    os_handle_close(directory);
}

/* The journal does not say whether the task has served clients. */
static bool has_port(void)
{
    IMAGE_EACH (const struct saved_socket, s, RECORD_SOCKET, ANY_OWNER)
        if (s->listens || (s->bound && !s->connected))
            return true;
    return false;
}

bool released_check(void)
{
    static struct map parents; /* indexes of files, plus 1, by the checksum and the length of a path */
    bool has_work = false;
    follow_contents();
    for (size_t i = 0; i < record_count; i++)
        if (records[i]->kind == JOURNAL_CREATED)
            check_name(text_of(records[i]));
    EACH_OF (f, files, file_count)
        if (f->path)
            note_parents(f, &parents);
    for (size_t i = 0; i < directory_count; i++)
        check_directory(directories[i], &parents);
    EACH_OF (f, files, file_count) {
        if (f->is_new && !f->path) /* another program has taken it */
            f->kept = f->bytes;
        else if (f->kept != f->base)
            GIVE_UP(FOREIGN);
        has_work |= f->path || f->kept < f->bytes;
    }
    if (has_work && mover.header.version)
        undo_require_permission(has_port());
    return has_work;
}

/* ---- taking back ---- */

static bool is_shortened(const struct file *f)
{
    return !f->path && f->kept < f->bytes;
}

/* Such a journal cannot name the holder of a guard, so nothing is guarded. */
void released_reserve(void)
{
    uint64_t bytes = 0;
    struct data_inode now;
    guards_begin(0);
    EACH_OF (f, files, file_count) {
        if (f->path || is_shortened(f))
            guards_add(f->inode, 0, TOUCH_CHANGES);
        if (is_shortened(f) && data_describe(f->inode, false, &now))
            bytes += kept_bytes_from(&now.attributes, f->kept);
    }
    guards_require_unused();
    kept_require_space(bytes);
}

static void keep_appended(const struct file *f)
{
    struct data_inode now;
    if (!data_describe(f->inode, true, &now))
        return;
    const handle_t file = open_inode(f->inode), copy = kept_create(&now, ".appended");
    kept_copy(file, f->kept, f->bytes, copy, 0);
    kept_close(copy);
    os_handle_close(file);
}

static void shorten(const struct file *f)
{
    const handle_t file = open_inode(f->inode);
    const err_t err = server_load(file, SAVED_LENGTH, f->kept, &f->bytes, sizeof f->bytes, HANDLE_NONE, NULL, NULL);
    if (err == E_BUSY)
        GIVE_UP(FOREIGN);
    must(err, "shorten a file that the task has written");
    os_handle_close(file);
}

static void move_to_folder(const struct file *f)
{
    char path[sizeof STORE_MOUNT + DATA_PATH_BYTES], name[NAME_BYTES];
    struct file_attributes directory;
    uint64_t inode, link;
    const char *own = strrchr(f->path, '/') + 1;
    snprintf(path, sizeof path, STORE_MOUNT "%.*s", (int)(own - 1 - f->path), f->path);
    must(data_attributes(path, &directory), "move a file that the task has made");
    must(recovery_find(DATA_CALL, directory.inode, own, mover.authority, &inode, &link),
         "move a file that the task has made");
    if (inode != f->inode)
        GIVE_UP(FOREIGN);
    const uint64_t to = kept_find_name(f->path, f->inode, name);
    must(recovery_move(DATA_CALL, 0, 0, directory.inode, own, link, 0, to, name, mover.authority),
         "move a file that the task has made");
}

void released_carry_out(void)
{
    char path[sizeof STORE_MOUNT + DATA_PATH_BYTES];
    const char *folder = kept_begin();
    EACH_OF (f, files, file_count)
        if (is_shortened(f))
            keep_appended(f);
    kept_settle();
    kept_announce(folder);
    EACH_OF (f, files, file_count) {
        if (f->path)
            move_to_folder(f);
        else if (is_shortened(f))
            shorten(f);
    }
    for (size_t i = directory_count; i-- > 0;) {
        snprintf(path, sizeof path, STORE_MOUNT "%s", directories[i]);
        if (names_unlink(DATA_CALL, true, path) == E_NOT_EMPTY)
            GIVE_UP("another program has put a file in %.100s during the undo", path);
    }
}
