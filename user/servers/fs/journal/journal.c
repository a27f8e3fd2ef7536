/* The table of journals, their files, and their space.
 *
 * A task's journals are *abandoned* by truncating them and deleting what they keep. That happens in these cases:
 * - A record finds no space.
 * - Less than an eighth of /data is free, and the journals keep more than is left.
 * - Other programs keep changing a file or name while the task's change is being recorded.
 * - Two programs map a file writable.
 * - A watched task has overwritten so much that the copies would slow it down, or it can no longer be repeated.
 * - A task with `--undo never` makes its first change. */
#include "journal/journal.h"
#include "files/accounts/reservations.h"
#include "files/accounts/reserve.h"
#include "files/accounts/usage.h"
#include "files/names/paths.h"
#include "quorum/garbage.h"

#include <base/crc32c.h>
#include <base/format.h>

#define JOBS_DIRECTORY   "/.jobs"
#define JOURNALS_KEPT    256u       /* in memory */
#define NOTICEABLE_BYTES (1u << 20) /* a journal that keeps less is never in the way */
#define LOW_SPACE_SHARE  8u         /* of /data */
#define JOURNAL_LOCK     UINT64_MAX /* in the fences of a journal's inode */

enum { FENCE_OF_WRITER = 1, FENCE_OF_SEAL };

static const struct origin as_writer = {.fence = {JOURNAL_LOCK, FENCE_OF_WRITER}};

struct path {
    char text[96];
};

/* With a NULL suffix, the task's directory. */
static struct path path_of(uint64_t task, uint64_t number, const char *suffix)
{
    struct path path;
    base_format(path.text, sizeof path.text, CHECKPOINTS_DIRECTORY "/%llx", (unsigned long long)task);
    const size_t used = strlen(path.text);
    if (suffix)
        base_format(path.text + used, sizeof path.text - used, "/%llx%s", (unsigned long long)journal_number(number),
                    suffix);
    return path;
}

/* ---- the table ---- */

static struct journal *find(const struct fs *fs, struct writer writer)
{
    struct journal *j = fs->journals;
    while (j && (j->task != writer.task || j->number != writer.journal))
        j = j->next;
    return j;
}

bool journal_is_known_abandoned(const struct fs *fs, struct writer writer)
{
    const struct journal *j = find(fs, writer);
    return j && j->state == JOURNAL_ABANDONED;
}

/* Returns what the task's earlier journal keeps. */
static uint64_t forget_old(struct fs *fs, uint64_t task)
{
    uint64_t kept_bytes = 0;
    uint32_t count = 0;
    for (struct journal **link = &fs->journals, *j;;) {
        j = *link;
        if (!j)
            break;
        if (j->task == task)
            kept_bytes = larger(kept_bytes, j->kept_bytes);
        if (j->users || (j->task != task && ++count < JOURNALS_KEPT)) {
            link = &j->next;
            continue;
        }
        *link = j->next;
        release(j);
    }
    return kept_bytes;
}

static err_t read_state(struct journal *j, const struct inode *inode)
{
    struct PACKED {
        struct change_record record;
        struct change_begun begun;
    } first = {0};
    if (inode->fields.bytes >= sizeof first)
        TRY(inode_read_bytes(j->fs, inode, 0, &first, sizeof first));
    if (first.record.kind != CHANGE_BEGUN)
        j->state = JOURNAL_ABANDONED;
    else if (first.begun.never_undone)
        j->state = JOURNAL_NEVER_UNDONE;
    return E_OK;
}

static err_t read_journal(struct journal *j)
{
    struct inode inode;
    err_t err = path_lookup(j->fs, ADMIN, path_of(j->task, j->number, CHANGES_SUFFIX).text, &inode);
    TRY(err == E_NO_ENTRY ? E_STALE_FENCE : err);
    j->inode = inode.value->id;
    err = read_state(j, &inode);
    value_drop(inode.value);
    return err == E_NOT_FOUND ? E_IO : err;
}

static err_t acquire(struct fs *fs, struct writer writer, struct journal **journal)
{
    struct journal loaded = {.fs = fs, .task = writer.task, .number = writer.journal};
    if (!find(fs, writer))
        TRY(read_journal(&loaded));
    if (!find(fs, writer)) { /* another request may have added it meanwhile */
        loaded.kept_before = forget_old(fs, writer.task);
        loaded.next = fs->journals;
        fs->journals = memcpy(allocate(sizeof loaded), &loaded, sizeof loaded);
    }
    *journal = find(fs, writer);
    (*journal)->users++;
    return E_OK;
}

err_t journal_enter(struct fs *fs, struct writer writer, struct journal **journal)
{
    struct journal *j;
    err_t err = E_OK;
    *journal = NULL;
    if (!writer.journal)
        return E_OK;
    TRY(acquire(fs, writer, &j));
    if (j->state == JOURNAL_NEVER_UNDONE)
        err = journal_abandon(j, "changed /data, and has --undo never");
    if (err || j->state == JOURNAL_ABANDONED)
        journal_leave(j);
    else
        *journal = j;
    return err;
}

void journal_leave(struct journal *j)
{
    if (!j)
        return;
    ASSERT(j->users);
    j->users--;
}

err_t journal_directory(struct journal *j, uint64_t *directory)
{
    struct inode inode = {0};
    if (!j->removed) {
        const struct path path = path_of(j->task, j->number, REMOVED_SUFFIX);
        const err_t err = path_create(j->fs, ADMIN, path.text, FILE_DIRECTORY, 0700, NO_BYTES, &inode);
        if (err && err != E_EXISTS)
            return err == E_NO_ENTRY ? E_STALE_FENCE : err;
        j->removed = inode.value->id;
        value_drop(inode.value);
    }
    *directory = j->removed;
    return E_OK;
}

/* ---- records ---- */

void change_encode(struct array *to, enum change_kind kind, uint64_t subject, struct slice head, struct slice tail)
{
    struct change_record r = {0, CHANGES_VERSION, (uint8_t)kind, 0, head.bytes + tail.bytes, subject};
    ASSERT(r.bytes <= CHANGE_BYTES_MAX && to->bytes % 8 == 0);
    r.checksum = crc32c(0, &r.version, sizeof r - sizeof r.checksum);
    r.checksum = crc32c(crc32c(r.checksum, head.at, head.bytes), tail.at, tail.bytes);
    array_add(to, SLICE_OF(r));
    array_add(to, head);
    array_add(to, tail);
    array_add(to, (struct slice){&(uint64_t){0}, -r.bytes % 8});
}

struct batch batch_begin(struct journal *j)
{
    struct batch b = {.journal = j};
    b.err = file_acquire_id(j->fs, j->inode, &b.file);
    if (!b.err)
        b.failures = b.file->failures;
    return b;
}

static err_t make_directory(struct fs *fs, const char *path)
{
    return path_create(fs, ADMIN, path, FILE_DIRECTORY, 0755, NO_BYTES, NULL);
}

err_t journal_begin_watched(struct fs *fs, struct writer writer, uint32_t attempt)
{
    const struct path directory = path_of(writer.task, 0, NULL);
    err_t err = make_directory(fs, directory.text);
    if (err == E_NO_ENTRY) {
        (void)make_directory(fs, JOBS_DIRECTORY);
        (void)make_directory(fs, CHECKPOINTS_DIRECTORY);
        err = make_directory(fs, directory.text);
    }
    TRY(err);
    const struct change_begun begun = {.volume = fs->roster->volume, .attempt = attempt};
    struct array first = {0};
    change_encode(&first, CHANGE_BEGUN, 0, SLICE_OF(begun), NO_BYTES);
    err = path_create(fs, ADMIN, path_of(writer.task, writer.journal, CHANGES_SUFFIX).text, FILE_REGULAR, 0600,
                      array_slice(&first), NULL);
    array_free(&first);
    return err;
}

/* The task's directory has the group of its owner, unless the task is only watched. */
static err_t spare_reserve(struct journal *j)
{
    struct inode directory;
    if (!j->fs->accounts->is_warned || j->state != JOURNAL_RECORDS)
        return E_OK;
    if (j->role == ROLE_UNKNOWN && !journal_is_of_watched(j->number)) {
        TRY(path_lookup(j->fs, ADMIN, path_of(j->task, 0, NULL).text, &directory));
        j->role = directory.fields.group == OWNER_ADMIN ? ROLE_ADMIN : ROLE_LIMITED;
        value_drop(directory.value);
    }
    if (j->role == ROLE_ADMIN)
        return E_OK;
    return reserve_check(j->fs);
}

/* One append, so a commit never holds a part of a record. */
void batch_append(struct batch *b, struct slice records)
{
    if (b->err || !records.bytes)
        return;
    if (!b->undoes) {
        b->err = spare_reserve(b->journal);
        if (b->err)
            return;
    }
    mutex_lock(&b->file->mutex);
    b->err = file_buffer_write(b->file, FILE_OFFSET_OWN, records, as_writer, NULL);
    mutex_unlock(&b->file->mutex);
    b->journal->kept_bytes += records.bytes;
}

void batch_add(struct batch *b, enum change_kind kind, uint64_t subject, struct slice head, struct slice tail)
{
    struct array record = {0};
    change_encode(&record, kind, subject, head, tail);
    batch_append(b, array_slice(&record));
    array_free(&record);
}

err_t batch_finish(struct batch *b)
{
    if (b->file) {
        mutex_lock(&b->file->mutex);
        if (!b->err && !b->is_lazy)
            b->err = file_commit(b->file);
        if (!b->err && b->file->failures != b->failures)
            b->err = b->file->last_failure;
        mutex_unlock(&b->file->mutex);
        file_put(b->file);
    }
    return b->err == E_NO_ENTRY ? E_STALE_FENCE : b->err;
}

err_t journal_lock(struct fs *fs, struct writer writer, uint64_t inode)
{
    struct journal *j;
    err_t err = E_OK;
    if (!writer.journal)
        return E_OK;
    TRY(acquire(fs, writer, &j));
    uint64_t *known = &j->locked[inode % (sizeof j->locked / sizeof *j->locked)];
    if (j->state == JOURNAL_RECORDS && *known != inode) {
        struct batch b = batch_begin(j);
        batch_add(&b, CHANGE_LOCKED, inode, NO_BYTES, NO_BYTES);
        err = batch_finish(&b);
        if (!err)
            *known = inode;
    }
    if (err == E_FULL)
        err = journal_abandon(j, NULL);
    journal_leave(j);
    return err;
}

/* ---- abandoning ---- */

static err_t resize_journal(struct fs *fs, uint64_t inode, uint64_t bytes, struct origin origin)
{
    struct file *file;
    TRY(file_acquire_id(fs, inode, &file));
    mutex_lock(&file->mutex);
    (void)file_commit(file); /* records that nobody waits for */
    const err_t err = file_resize(file, bytes, origin);
    mutex_unlock(&file->mutex);
    file_put(file);
    return err;
}

err_t journal_seal(struct fs *fs, uint64_t inode)
{
    return resize_journal(fs, inode, FILE_SIZE_KEPT, (struct origin){.fence = {JOURNAL_LOCK, FENCE_OF_SEAL}});
}

static bool has_suffix(struct slice name, const char *suffix)
{
    const size_t bytes = strlen(suffix);
    return name.bytes > bytes && memcmp(slice_from(name, name.bytes - bytes).at, suffix, bytes) == 0;
}

static uint64_t number_in(struct slice name)
{
    uint64_t number = 0;
    for (const char *digit = name.at; *digit != '.'; digit++)
        number = number << 4 | (uint64_t)(*digit <= '9' ? *digit - '0' : *digit - 'a' + 10);
    return number;
}

/* No restore can use these any more. A failure only leaves them until the next checkpoints. */
static err_t free_if_earlier(const struct entry *entry, void *journal)
{
    const struct journal *j = journal;
    const struct slice name = {entry->name, entry->name_bytes};
    const uint64_t number = journal_number(j->number);
    if (has_suffix(name, REMOVED_SUFFIX) && number_in(name) <= number)
        (void)path_remove(j->fs, ADMIN, path_of(j->task, number_in(name), REMOVED_SUFFIX).text, true);
    if (has_suffix(name, OPEN_SUFFIX) && number_in(name) <= number)
        (void)path_remove(j->fs, ADMIN, path_of(j->task, number_in(name), OPEN_SUFFIX).text, true);
    if (has_suffix(name, CHANGES_SUFFIX) && number_in(name) < number)
        (void)resize_journal(j->fs, entry->inode, 0, (struct origin){0});
    return E_OK;
}

static void visit_task_directory(struct journal *j, err_t (*visit)(const struct entry *, void *))
{
    struct inode directory;
    if (path_lookup(j->fs, ADMIN, path_of(j->task, 0, NULL).text, &directory) != E_OK)
        return;
    (void)directory_visit(j->fs, directory.value->id, visit, j);
    value_drop(directory.value);
}

static void free_space(struct journal *j)
{
    visit_task_directory(j, free_if_earlier);
    if (j->kept_bytes + j->kept_before >= NOTICEABLE_BYTES)
        reaper_flush(j->fs);
    j->kept_bytes = j->kept_before = j->removed = 0;
}

err_t journal_abandon(struct journal *j, const char *deed)
{
    if (j->state == JOURNAL_ABANDONED)
        return E_OK;
    const err_t err = resize_journal(j->fs, j->inode, 0, as_writer);
    TRY(err == E_NO_ENTRY ? E_STALE_FENCE : err);
    j->state = JOURNAL_ABANDONED;
    if (deed) {
        struct batch b = batch_begin(j);
        batch_add(&b, CHANGE_ABANDONED, 0, (struct slice){deed, strlen(deed) + 1}, NO_BYTES);
        (void)batch_finish(&b);
    }
    free_space(j);
    return E_OK;
}

err_t journal_abandon_for(struct fs *fs, struct writer writer, const char *deed)
{
    struct journal *j;
    TRY(journal_enter(fs, writer, &j));
    err_t err = E_OK;
    if (j)
        err = journal_abandon(j, deed);
    journal_leave(j);
    return err;
}

/* ---- space ---- */

static err_t add_kept(const struct entry *entry, void *journal)
{
    struct journal *j = journal;
    struct inode inode;
    const struct slice name = {entry->name, entry->name_bytes};
    if (has_suffix(name, REMOVED_SUFFIX)) {
        if (number_in(name) == journal_number(j->number))
            j->removed = entry->inode;
        (void)directory_visit(j->fs, entry->inode, add_kept, j);
    }
    if ((entry->link & LINK_HIDDEN || has_suffix(name, CHANGES_SUFFIX)) && !inode_read(j->fs, entry->inode, &inode)) {
        j->kept_before += inode_attributes(&inode).allocated_bytes;
        value_drop(inode.value);
    }
    return E_OK;
}

/* A server counts only what its own member keeps. */
static void measure_job(struct journal *j)
{
    j->kept_bytes = j->kept_before = 0;
    visit_task_directory(j, add_kept);
}

/* NULL unless it takes records. A job's journal may keep much before this server has used it. */
static struct journal *hold_recording(struct fs *fs, struct writer writer)
{
    struct journal *j;
    if (!writer.journal || (!(writer.journal & JOURNAL_OF_JOB) && !find(fs, writer)) || acquire(fs, writer, &j) != E_OK)
        return NULL;
    if (j->state == JOURNAL_RECORDS)
        return j;
    journal_leave(j);
    return NULL;
}

static bool is_in_the_way(struct journal *j, uint64_t more_bytes)
{
    struct fs_status s = {0};
    struct array rows = {0};
    j->checked_at = host_now();
    j->allowance = larger(j->allowance, NOTICEABLE_BYTES); /* or every rank of a member would look at once */
    const err_t err = j->fs->space->read_status(j->fs, &s, &rows);
    array_free(&rows);
    s.free_bytes = reserve_deduct(s.free_bytes, s.total_bytes);
    j->allowance = s.free_bytes / 4;
    if (err || !s.total_bytes)
        return false;
    const uint64_t left = s.free_bytes - smaller(s.free_bytes, more_bytes);
    if (left >= s.total_bytes / LOW_SPACE_SHARE)
        return false;
    if (j->number & JOURNAL_OF_JOB && (!j->measured_at || left < j->measured_at - j->measured_at / 4)) {
        j->measured_at = left;
        measure_job(j);
    }
    const uint64_t kept = j->kept_bytes + j->kept_before + more_bytes;
    return left < kept && kept >= NOTICEABLE_BYTES;
}

static bool is_due_for_look(struct journal *j, uint64_t written_bytes, uint64_t kept_bytes)
{
    if (!(j->number & JOURNAL_OF_JOB) && j->kept_bytes + j->kept_before + kept_bytes < NOTICEABLE_BYTES)
        return false;
    j->allowance -= smaller(j->allowance, written_bytes + kept_bytes);
    return !j->allowance || host_now() >= j->checked_at + NS_PER_S;
}

err_t journal_watch_space(struct fs *fs, struct writer writer, uint64_t written_bytes, uint64_t kept_bytes)
{
    struct journal *j = hold_recording(fs, writer);
    err_t err = E_OK;
    if (j && is_due_for_look(j, written_bytes, kept_bytes) && is_in_the_way(j, kept_bytes))
        err = journal_abandon(j, NULL);
    journal_leave(j);
    return err;
}

bool journal_give_way(struct fs *fs, struct writer writer, err_t refusal)
{
    const char *deed = refusal == E_QUOTA ? "filled a quota, so the files that its journal kept were freed"
                                          : "needed the space that its journal took";
    struct journal *j = hold_recording(fs, writer);
    if (j && j->number & JOURNAL_OF_JOB)
        measure_job(j);
    const bool keeps_space = j && (j->removed || j->kept_bytes + j->kept_before >= NOTICEABLE_BYTES);
    const bool has_given = keeps_space && journal_abandon(j, deed) == E_OK;
    journal_leave(j);
    return has_given;
}
