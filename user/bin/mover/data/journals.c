/* Creates a task's journals, and decides which of them an undo takes back.
 *
 * An undo has two parts. The first seals the journals and checks everything, and the second makes the changes. That one
 * is recorded in the task's next journal like any change of names, so it can be interrupted and repeated.
 *
 * Member 0 of a job does all of this for the others. */
#include <abi/roles.h>
#include <base/assert.h>
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"

#define DRAFT_SUFFIX ".draft"

static struct journal_file *journals; /* in rising order */
static size_t journal_count;
static enum { NOTHING_TO_UNDO, UNDO_PLANNED, UNDO_OF_0_3 } prepared;

static bool owns_journals(void)
{
    return data_task() == mover.task;
}

/* ---- writing ---- */

static void write_record(const char *path, uint32_t flags, struct change_record record, const void *body)
{
    alignas(8) uint8_t bytes[sizeof record + STORE_PATH_MAX] = {0};
    handle_t file;
    ASSERT(record.bytes <= STORE_PATH_MAX);
    record.version = CHANGES_VERSION;
    record.checksum = crc32c(crc32c(0, &record.version, sizeof record - sizeof record.checksum), body, record.bytes);
    memcpy(bytes, &record, sizeof record);
    memcpy(bytes + sizeof record, body, record.bytes);
    must(names_open(DATA_CALL, OPEN_WRITE | flags, 0600, path, &file, NULL, NULL), "write a journal");
    must(file_write(file, DEADLINE_NEVER, FILE_OFFSET_OWN, bytes, (uint32_t)change_record_size(&record), NULL),
         "write a journal");
    must(file_sync(file, DEADLINE_NEVER), "write a journal");
    os_handle_close(file);
}

void journal_append(uint64_t number, enum change_kind kind, uint64_t subject, const char *text)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(data_task(), number, CHANGES_SUFFIX, path);
    write_record(path, OPEN_APPEND,
                 (struct change_record){.kind = (uint8_t)kind, .bytes = strlen(text) + 1, .subject = subject}, text);
}

/* Its group tells the file server whose journals it has. */
void make_directory_of(uint64_t task)
{
    char path[STORE_PATH_MAX];
    struct file_attributes a;
    checkpoint_path(task, 0, NULL, path);
    if (!data_attributes(path, &a) && (mover.owner == OWNER_ADMIN || a.group == mover.owner))
        return;
    (void)data_directory(STORE_ROOT, 0755);
    (void)data_directory(CHECKPOINT_ROOT, 0755);
    (void)data_directory(path, 0755);
    if (mover.owner != OWNER_ADMIN)
        must(names_change(DATA_CALL, CHANGE_GROUP, 0, 0, mover.owner, 0, 0, path),
             "create a directory in " CHECKPOINT_ROOT);
}

void make_task_directory(void)
{
    make_directory_of(mover.task);
}

/* It gets its name only with its first record, since an empty journal is an abandoned one. Only admins can read it: it
 * may get bytes of a file that the task can write but not read. An earlier try of this allocation may have made it. */
void journal_create(uint64_t number, uint32_t attempt)
{
    char path[STORE_PATH_MAX], draft[STORE_PATH_MAX];
    struct file_attributes a;
    if (!owns_journals())
        return;
    make_task_directory();
    const struct change_begun begun = {data_volume(), attempt, mover.undo == SCHED_UNDO_NEVER};
    checkpoint_path(data_task(), number, CHANGES_SUFFIX, path);
    checkpoint_path(data_task(), number, DRAFT_SUFFIX, draft);
    const err_t err = data_attributes(path, &a);
    must(err == E_NO_ENTRY ? E_OK : err, "begin a journal");
    if (!err)
        return;
    write_record(draft, OPEN_CREATE | OPEN_TRUNCATE,
                 (struct change_record){.kind = CHANGE_BEGUN, .bytes = sizeof begun}, &begun);
    must(names_rename(DATA_CALL, draft, path), "begin a journal");
}

/* ---- reading ---- */

static bool note_journal(const char *name, uint64_t inode, void *first)
{
    char *suffix;
    const uint64_t number = strtoull(name, &suffix, 16);
    const bool is_of_0_3 = strcmp(suffix, JOURNAL_SUFFIX) == 0;
    if (number >= *(const uint64_t *)first && (is_of_0_3 || strcmp(suffix, CHANGES_SUFFIX) == 0))
        *APPEND(journals, journal_count) = (struct journal_file){number, is_of_0_3, .attributes.inode = inode};
    return true;
}

static int compare_numbers(const void *left, const void *right)
{
    const struct journal_file *a = left, *b = right;
    return (a->number > b->number) - (a->number < b->number);
}

static void list_journals(uint64_t first)
{
    char path[STORE_PATH_MAX];
    handle_t directory;
    checkpoint_path(data_task(), 0, NULL, path);
    const err_t err = names_open(DATA_CALL, OPEN_READ | OPEN_DIRECTORY, 0, path, &directory, NULL, NULL);
    if (err == E_NO_ENTRY)
        return;
    must(err, "list the task's journals");
    data_list(directory, note_journal, &first);
    os_handle_close(directory);
    if (journal_count)
        qsort(journals, journal_count, sizeof *journals, compare_numbers);
}

/* Returns the attempt that the first one begins, if that is of release 0.3. */
static uint32_t read_journals(uint64_t next)
{
    uint32_t attempt = 0;
    plan.first = journal_count ? journals[0].number : 0;
    EACH_OF (j, journals, journal_count) {
        if (!j->is_of_0_3 && j->number != next)
            must(recovery_seal(DATA_CALL, j->attributes.inode, mover.authority), "close a journal");
    }
    EACH_OF (j, journals, journal_count) {
        must(recovery_open(DATA_CALL, j->attributes.inode, OWNER_ADMIN, OPEN_READ, 0, data_task(), 0, mover.authority,
                           &j->file),
             "read a journal");
        must(file_attributes(j->file, DEADLINE_NEVER, &j->attributes, sizeof j->attributes, NULL), "read a journal");
        if (!j->is_of_0_3)
            plan_read(j);
        const uint32_t begun = j->is_of_0_3 ? released_read(j) : 0;
        if (j == journals)
            attempt = begun;
    }
    return attempt;
}

void undo_require_permission(bool may_have_served)
{
    if (mover.undo == SCHED_UNDO_NEVER)
        GIVE_UP("it has changed " STORE_MOUNT ", and has --undo never");
    if ((mover.has_reached_outside || may_have_served) && mover.undo != SCHED_UNDO_ALWAYS)
        GIVE_UP("it has changed " STORE_MOUNT ", and a client, a key or work elsewhere may depend on that");
}

static void check(void)
{
    plan.is_restored = plan.volume && plan.volume != data_volume();
    if (plan.is_restored && !data_has_ids_of(plan.volume))
        GIVE_UP("it was still running when " STORE_MOUNT " was backed up");
    const bool has_changes = plan_check(), has_older_changes = released_check();
    if (has_changes && has_older_changes)
        GIVE_UP("it has changed " STORE_MOUNT " both before and after `upgrade finalize`");
    if (has_changes)
        prepared = UNDO_PLANNED;
    if (has_older_changes)
        prepared = UNDO_OF_0_3;
    if (prepared)
        undo_require_permission(false);
}

static void reserve(uint64_t next)
{
    if (prepared == UNDO_PLANNED)
        plan_reserve(next);
    if (prepared == UNDO_OF_0_3)
        released_reserve();
}

void undo_abandon(enum mover_status status)
{
    kept_discard();
    guards_end();
    if (status == MOVER_CANNOT_UNDO && plan.unfinished)
        log_note("an undo has stopped halfway; what it has taken back is in %s", plan.unfinished);
}

void undo_prepare(uint64_t next)
{
    if (!owns_journals())
        return;
    list_journals(mover.number);
    if (mover.header.version > 1 && (!journal_count || journals[0].number != mover.number))
        GIVE_UP("its journal is missing");
    (void)read_journals(next);
    check();
    reserve(next);
}

/* Those of release 0.3 cannot be sealed, and would be taken back again. */
static void remove_released_journals(void)
{
    char path[STORE_PATH_MAX];
    for (size_t i = journal_count; i-- > 0;) {
        checkpoint_path(data_task(), journals[i].number, JOURNAL_SUFFIX, path);
        if (journals[i].is_of_0_3)
            must(names_unlink(DATA_CALL, false, path), "remove a journal");
    }
}

/* The log is cut back to the checkpoint, so it has lost the notes of earlier undos. */
static void carry_out(uint64_t next)
{
    for (size_t i = 0; i < plan.folder_count; i++)
        kept_announce(plan.folders[i]);
    plan_note_taken_files();
    if (prepared == UNDO_PLANNED)
        plan_carry_out(next);
    if (prepared == UNDO_OF_0_3)
        released_carry_out();
    guards_end();
    remove_released_journals();
}

static bool has_records(void)
{
    return plan.name_count || plan.claim_count;
}

void undo_finish(uint64_t next)
{
    if (!owns_journals())
        return;
    journal_create(next, 0);
    carry_out(next);
    if (has_records())
        journal_append(next, CHANGE_UNDONE, plan.first, "");
}

/* ---- before the first checkpoint ---- */

/* True if the journals stay, and the attempt continues them. */
static bool undo_previous_attempt(uint32_t attempt)
{
    list_journals(0);
    const uint32_t older = read_journals(mover.number);
    const bool is_continued =
        journal_count && !journals[0].is_of_0_3 && plan.first_attempt && plan.last_attempt + 1 >= attempt;
    check();
    if (prepared && !is_continued && (!older || older + 1 != attempt))
        GIVE_UP("its journals do not reach back to its start");
    reserve(mover.number);
    if (is_continued) {
        journal_create(mover.number, attempt);
        undo_finish(mover.number);
    } else if (prepared) {
        if (prepared == UNDO_PLANNED)
            journal_create(mover.number, 0);
        carry_out(mover.number);
    }
    return is_continued;
}

void undo_watched_attempt(uint64_t next)
{
    list_journals(0);
    if (!journal_count || !journal_is_of_watched(journals[0].number))
        GIVE_UP("its journal is missing");
    (void)read_journals(next);
    plan_find_creations();
    check();
    reserve(next);
    undo_finish(next);
}

void journal_begin(uint32_t attempt, bool undoes)
{
    char directory[STORE_PATH_MAX];
    if (undoes && owns_journals() && undo_previous_attempt(attempt))
        return;
    checkpoint_path(mover.task, 0, NULL, directory);
    const int error = store_remove_tree(directory);
    if (error)
        fail_with_errno(error, "begin a journal");
    journal_create(mover.number, attempt);
}
