/* Writes the journals of abi/journal.h. The kernel tells which journal a caller has, so a restarted server continues
 * it.
 *
 * A change of a name is recorded at once. Writes are only counted, and recorded just before their file is committed. A
 * journal that has been removed takes no record, so a copy of a task that was restored elsewhere cannot commit. What
 * this server forgets about a journal only makes later changes count as ones that cannot be undone. */
#include "files/paths.h"
#include "shoal/server.h"

#include <abi/journal.h>
#include <base/crc32c.h>
#include <base/format.h>
#include <os/capture.h>

#define JOURNALS_KEPT 256u
#define TRACKED_KEPT  4096u /* files and paths of one journal */

struct tracked {
    struct journal_record before, now; /* a commit can come before or after the last write has been buffered */
    bool unrecorded;
};

struct journal {
    struct journal *next;
    struct task_mark mark;
    uint32_t users;
    bool invalid;
    struct array files;   /* struct tracked */
    struct array created; /* the hashes of paths */
};

static struct journal *journals; /* the newest first */
static const struct caller admin;

/* ---- the table ---- */

static bool is_idle(const struct journal *j)
{
    EACH (const struct tracked, file, j->files) {
        if (file->unrecorded && file_find(&the_fs, file->now.inode))
            return false;
    }
    return !j->users;
}

static void forget_old(uint64_t task)
{
    uint32_t count = 0;
    for (struct journal **link = &journals, *j; (j = *link);) {
        if ((j->mark.task != task && ++count < JOURNALS_KEPT) || !is_idle(j)) {
            link = &j->next;
            continue;
        }
        *link = j->next;
        array_free(&j->files);
        array_free(&j->created);
        release(j);
    }
}

static err_t before_commit(struct file *file);

/* NULL: the caller's changes need no records. Otherwise leave() follows. */
static struct journal *enter(const struct request *r)
{
    const struct task_mark mark = request_mark(r);
    struct journal *j = mark.journal ? journals : NULL;
    while (j && (j->mark.task != mark.task || j->mark.journal != mark.journal))
        j = j->next;
    if (!mark.journal || (j && j->invalid))
        return NULL;
    if (!j) {
        forget_old(mark.task);
        j = allocate(sizeof *j);
        *j = (struct journal){.next = journals, .mark = mark};
        journals = j;
        the_fs.files.before_commit = before_commit;
    }
    j->users++;
    return j;
}

static err_t leave(struct journal *j, err_t err)
{
    ASSERT(j->users);
    j->users--;
    return err;
}

static struct tracked *tracked_of(const struct journal *j, uint64_t inode)
{
    EACH (struct tracked, file, j->files) {
        if (file->now.inode == inode)
            return file;
    }
    return NULL;
}

static void forget_recorded(struct journal *j)
{
    struct array kept = {0};
    EACH (const struct tracked, file, j->files) {
        if (file->unrecorded)
            array_add(&kept, SLICE_OF(*file));
    }
    array_free(&j->files);
    j->files = kept;
}

static void track(struct journal *j, struct journal_record start)
{
    if (j->files.bytes >= TRACKED_KEPT * sizeof(struct tracked))
        forget_recorded(j);
    array_add(&j->files, SLICE_OF(((struct tracked){start, start, false})));
}

static uint64_t hash_of(const char *path)
{
    uint64_t hash = 14695981039346656037ull; /* FNV-1a */
    while (*path)
        hash = (hash ^ (uint8_t)*path++) * 1099511628211ull;
    return hash;
}

static bool has_created(const struct journal *j, const char *path)
{
    const uint64_t hash = hash_of(path);
    EACH (const uint64_t, created, j->created) {
        if (*created == hash)
            return true;
    }
    return false;
}

/* ---- records. All of these block. ---- */

static void add_record(struct array *records, struct journal_record record, const char *text)
{
    const size_t at = records->bytes, length = strlen(text);
    record.version = JOURNAL_VERSION;
    record.text_bytes = length ? (uint16_t)((length + 8) & ~7u) : 0;
    array_add(records, SLICE_OF(record));
    array_add(records, (struct slice){text, length});
    array_add(records, (struct slice){&(uint64_t){0}, record.text_bytes - length});
    uint8_t *stored = (uint8_t *)array_slice(records).at + at;
    record.checksum = crc32c(0, stored + sizeof record.checksum, records->bytes - at - sizeof record.checksum);
    memcpy(stored, &record.checksum, sizeof record.checksum);
}

/* Frees the records. */
static err_t store(const struct journal *j, struct array *records)
{
    char path[96];
    struct opener o;
    base_format(path, sizeof path, CHECKPOINTS_DIRECTORY "/%llx/%llx" JOURNAL_SUFFIX, (unsigned long long)j->mark.task,
                (unsigned long long)j->mark.journal);
    err_t err = opener_open(&the_fs, &admin, path, OPEN_WRITE | OPEN_APPEND, 0, (struct fence){0}, &o);
    if (!err) {
        err = opener_write(&o, FILE_OFFSET_OWN, array_slice(records), (struct fence){0});
        const err_t closed = opener_close(&o);
        err = err ? err : closed;
    }
    array_free(records);
    return err == E_NO_ENTRY ? E_STALE_FENCE : err;
}

static err_t record(const struct journal *j, enum journal_kind kind, const char *text)
{
    struct array records = {0};
    add_record(&records, (struct journal_record){.kind = (uint8_t)kind}, text);
    return store(j, &records);
}

static err_t record_invalid(struct journal *j, const char *change)
{
    TRY(record(j, JOURNAL_INVALID, change));
    j->invalid = true;
    return E_OK;
}

static err_t record_invalid_at(struct journal *j, const char *change, const char *path)
{
    char text[128];
    base_format(text, sizeof text, "%s " MOUNT_POINT "%s", change, path);
    return record_invalid(j, text);
}

static err_t record_creation(struct journal *j, const char *path)
{
    const uint64_t hash = hash_of(path);
    TRY(record(j, JOURNAL_CREATED, path));
    if (j->created.bytes < TRACKED_KEPT * sizeof hash)
        array_add(&j->created, SLICE_OF(hash));
    return E_OK;
}

static err_t record_growth(struct journal *j, uint64_t inode)
{
    struct array records = {0};
    struct tracked *file = j->invalid ? NULL : tracked_of(j, inode);
    if (!file || !file->unrecorded)
        return E_OK;
    file->unrecorded = false;
    add_record(&records, file->before, "");
    add_record(&records, file->now, "");
    j->users++;
    return leave(j, store(j, &records));
}

static err_t before_commit(struct file *file)
{
    for (struct journal *j = journals; j; j = j->next)
        TRY(record_growth(j, file->id));
    return E_OK;
}

/* ---- names ---- */

/* E_OK: it exists. It has the caller's rights, since the caller can read the journal. */
static err_t look_up(const struct request *r, const char *path, struct file_attributes *attributes)
{
    struct inode inode;
    const bool is_checked = badge_user(r->badge);
    const err_t err = is_checked ? request_look_up(r, path - strlen(MOUNT_POINT), &inode) : E_OK;
    if (is_checked && !err)
        value_drop(inode.value);
    return err ? err : path_describe(&the_fs, &admin, path, attributes);
}

/* After any other error of a look-up, the request might succeed without a record. */
static bool makes_request_fail(err_t err)
{
    return err == E_NO_ENTRY || err == E_NOT_DIRECTORY || err == E_SYMLINK || err == E_TOO_LONG || err == E_ACCESS;
}

static err_t note_if_new(struct journal *j, const char *path, err_t found, bool *is_new_out)
{
    *is_new_out = found == E_NO_ENTRY;
    return *is_new_out ? record_creation(j, path) : makes_request_fail(found) ? E_OK : found;
}

err_t journal_create(const struct request *r, const char *path, bool *is_new_out)
{
    struct file_attributes attributes;
    struct journal *j = enter(r);
    return j ? leave(j, note_if_new(j, path, look_up(r, path, &attributes), is_new_out)) : E_OK;
}

static void forget_creation(struct journal *j, const char *path)
{
    EACH (uint64_t, created, j->created) {
        *created = *created == hash_of(path) ? 0 : *created;
    }
}

/* Another program may have won the name, which an undo must then leave alone. After other errors, the name may exist.
 */
err_t journal_created(const struct request *r, const char *path, const struct opener *o, err_t outcome)
{
    struct journal *j = enter(r);
    if (!j)
        return outcome;
    if (outcome == E_EXISTS || outcome == E_NOT_EMPTY || makes_request_fail(outcome)) {
        forget_creation(j, path);
        (void)record(j, JOURNAL_NOT_CREATED, path);
    } else if (!outcome && o && !tracked_of(j, o->file->id) && !file_size(o->file, &o->file->inode)) {
        const struct journal_record start = {.kind = JOURNAL_GROWN, .inode = o->file->id, .is_new = true};
        track(j, start);
    }
    return leave(j, outcome);
}

/* Whether the task has added all bytes from `offset` on since the checkpoint. */
static bool owns_from(const struct journal *j, uint64_t inode, uint64_t offset)
{
    const struct tracked *file = tracked_of(j, inode);
    return file && offset >= file->now.base;
}

/* A truncation is not buffered, so it is recorded at once. */
static err_t note_truncation(struct journal *j, uint64_t inode, uint64_t before, uint64_t after)
{
    const struct journal_record start = {.kind = JOURNAL_GROWN, .inode = inode, .base = before, .bytes = before};
    if (after == before)
        return E_OK;
    if (after > before && !tracked_of(j, inode))
        track(j, start);
    if (!owns_from(j, inode, after))
        return record_invalid(j, "truncated an older file");
    struct tracked *file = tracked_of(j, inode);
    if (before != file->now.bytes)
        return record_invalid(j, "shared a file with another writer");
    *file = (struct tracked){file->now, file->now, true};
    file->now.kind = after == file->now.base ? JOURNAL_GROWN : JOURNAL_REWRITTEN;
    file->now.bytes = after;
    file->now.crc = 0;
    return record_growth(j, inode);
}

err_t journal_open(const struct request *r, const char *path, uint32_t flags, bool *is_new_out)
{
    struct file_attributes a;
    struct journal *j = flags & (OPEN_CREATE | OPEN_TRUNCATE) ? enter(r) : NULL;
    if (!j)
        return E_OK;
    const err_t found = look_up(r, path, &a);
    if (!found && flags & OPEN_TRUNCATE && !(flags & OPEN_EXCLUSIVE) && a.kind == FILE_REGULAR)
        return leave(j, a.bytes && !owns_from(j, a.inode, 0) ? record_invalid_at(j, "truncated", path)
                                                             : note_truncation(j, a.inode, a.bytes, 0));
    return leave(j, found == E_NO_ENTRY && !(flags & OPEN_CREATE) ? E_OK : note_if_new(j, path, found, is_new_out));
}

static err_t note_removal(const struct request *r, struct journal *j, const char *path,
                          struct file_attributes *attributes)
{
    const err_t found = look_up(r, path, attributes);
    if (found)
        return makes_request_fail(found) ? E_OK : found;
    return has_created(j, path) ? E_OK : record_invalid_at(j, "removed, renamed or replaced", path);
}

err_t journal_remove(const struct request *r, const char *path)
{
    struct file_attributes attributes;
    struct journal *j = enter(r);
    return j ? leave(j, note_removal(r, j, path, &attributes)) : E_OK;
}

err_t journal_rename(const struct request *r, const char *from, const char *to, bool *is_new_out)
{
    struct file_attributes source = {0}, target = {0};
    struct journal *j = enter(r);
    if (!j)
        return E_OK;
    err_t err = note_removal(r, j, from, &source);
    if (err || j->invalid || !source.kind)
        return leave(j, err);
    if (source.kind == FILE_DIRECTORY)
        return leave(j, record_invalid_at(j, "renamed the directory", from));
    const err_t found = look_up(r, to, &target);
    return leave(j, found ? note_if_new(j, to, found, is_new_out) : note_removal(r, j, to, &target));
}

err_t journal_invalidate(const struct request *r, const char *change)
{
    struct journal *j = enter(r);
    return j ? leave(j, record_invalid(j, change)) : E_OK;
}

/* ---- contents ---- */

/* It waits for a write or a commit in flight, which may be recording this file. Nothing blocks between here and the
 * start of the caller's own write, so each write that was counted has been buffered or rejected by then. */
static uint64_t size_of(struct file *file)
{
    mutex_lock(&file->mutex);
    const uint64_t bytes = file_size(file, &file->inode);
    mutex_unlock(&file->mutex);
    return bytes;
}

/* After writes were lost, as on a full disk, the count starts again at the file's end. The records of the commits that
 * succeeded take an undo the rest of the way. */
static void discount_lost_writes(struct journal *j, struct journal_record start)
{
    struct tracked *file = tracked_of(j, start.inode);
    if (!file || start.bytes >= file->now.bytes)
        return;
    start.is_new = file->now.is_new;
    *file = (struct tracked){start, start, false};
}

static err_t note_write(struct journal *j, struct opener *o, uint64_t offset, struct slice data)
{
    const uint64_t inode = o->file->id, size = size_of(o->file);
    const struct journal_record start = {.kind = JOURNAL_GROWN, .inode = inode, .base = size, .bytes = size};
    offset = offset != FILE_OFFSET_OWN ? offset : o->flags & OPEN_APPEND ? size : o->position;
    discount_lost_writes(j, start);
    if (!tracked_of(j, inode))
        track(j, start);
    if (!owns_from(j, inode, offset))
        return record_invalid(j, "overwritten older data");
    struct tracked *file = tracked_of(j, inode);
    const bool appends = offset == size;
    if (!appends && size != file->now.bytes)
        return record_invalid(j, "shared a file with another writer");
    *file = (struct tracked){file->now, file->now, true};
    file->now.kind = appends ? file->now.kind : JOURNAL_REWRITTEN;
    file->now.bytes = appends ? file->now.bytes + data.bytes : max64(size, offset + data.bytes);
    file->now.crc = crc32c(file->now.crc, data.at, data.bytes);
    return E_OK;
}

err_t journal_write(const struct request *r, struct opener *o, uint64_t offset, struct slice data)
{
    struct journal *j = o->flags & OPEN_WRITE && data.bytes ? enter(r) : NULL;
    if (!j)
        return opener_write(o, offset, data, request_fence(r));
    const err_t err = note_write(j, o, offset, data);
    return leave(j, err ? err : opener_write(o, offset, data, request_fence(r)));
}

err_t journal_truncate(const struct request *r, struct opener *o, uint64_t bytes)
{
    struct journal *j = o->flags & OPEN_WRITE ? enter(r) : NULL;
    return j ? leave(j, note_truncation(j, o->file->id, size_of(o->file), bytes)) : E_OK;
}
