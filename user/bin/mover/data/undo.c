/* Carries out a plan that was checked. It first copies the bytes that it will replace, then restores contents, and then
 * names. It deletes nothing. Each step is made only if the object is still as it was checked.
 *
 * Invariants, which hold whatever the journals contain:
 *   - Nothing is copied before the space is checked and the files are guarded.
 *   - Nothing is changed before the copies and the record CHANGE_UNDOING are durable.
 *   - A pending file has a claim to go back to, and a pending chain has a name that exists.
 *
 * Its copies must fit in seven eighths of the free space. A new file that another program has opened since the check is
 * moved back. */
#include <abi/roles.h>
#include <abi/xattr.h>
#include <base/assert.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"

static uint64_t journal;
static enum { STAGE_CHECKED, STAGE_RESERVED, STAGE_CHANGING } stage;

static void must_be_own(err_t err, const char *what)
{
    if (err == E_BUSY)
        GIVE_UP("another program has changed its files in " STORE_MOUNT " during the undo");
    must(err, what);
}

/* Another try would copy the file again. */
static void must_restore(err_t err)
{
    if (err == E_FULL)
        GIVE_UP(STORE_MOUNT " has become full during the undo");
    must_be_own(err, "restore a file that the task has changed");
}

/* ---- contents ---- */

#define EACH_PIECE(p, file) for (const struct piece *p = piece_at((file)->last_piece); p; p = piece_at(p->earlier))

static const struct piece *piece_at(size_t index)
{
    ASSERT(index <= plan.piece_count);
    return index ? &plan.pieces[index - 1] : NULL;
}

static handle_t open_file(const struct claimed *file)
{
    handle_t handle;
    must(recovery_open(DATA_CALL, file->inode, OWNER_ADMIN, OPEN_READ | OPEN_WRITE, 0, data_task(), file->token,
                       mover.authority, &handle),
         "open a file that the task has changed");
    return handle;
}

/* For the copies, and for the earlier bytes. */
static uint64_t space_for(const struct claimed *file)
{
    struct data_inode now;
    if (!data_describe(file->inode, false, &now) || now.attributes.kind != FILE_REGULAR)
        return 0;
    const uint64_t size = now.attributes.bytes, end = file->low < size ? file->low : size;
    uint64_t bytes = kept_bytes_from(&now.attributes, end);
    EACH_PIECE (p, file)
        bytes += p->offset < end ? 2 * p->bytes : p->bytes;
    return bytes;
}

static void keep_contents(const struct claimed *file, handle_t handle, const struct data_inode *now)
{
    const uint64_t size = now->attributes.bytes, end = file->low < size ? file->low : size;
    handle_t copy = HANDLE_NONE;
    EACH_PIECE (p, file) {
        if (p->offset >= end)
            continue;
        if (!copy)
            copy = kept_create(now, ".overwritten");
        kept_copy(handle, p->offset, p->offset + p->bytes < end ? p->offset + p->bytes : end, copy, p->offset);
    }
    kept_close(copy);
    if (size == end)
        return;
    copy = kept_create(now, end ? ".appended" : "");
    kept_copy(handle, end, size, copy, 0);
    kept_close(copy);
}

/* From the last piece to the first, which has the bytes of the checkpoint. */
static void restore_contents(const struct claimed *file, handle_t handle, uint64_t size)
{
    char *bytes = resize(NULL, CHANGE_BYTES_MAX);
    if (file->low < size)
        must_restore(file_truncate(handle, DEADLINE_NEVER, file->low));
    if (file->low < file->first->bytes)
        must_restore(file_truncate(handle, DEADLINE_NEVER, file->first->bytes));
    EACH_PIECE (p, file) {
        data_read(p->journal, p->stored_at, bytes, p->bytes, "read a journal");
        must_restore(data_write(handle, p->offset, bytes, p->bytes));
    }
    must_restore(file_sync(handle, DEADLINE_NEVER));
    free(bytes);
}

static void restore_attributes(const struct change_claim *before, handle_t handle, uint32_t kind)
{
    const uint32_t times = kind == FILE_DIRECTORY ? 0 : CHANGE_ACCESSED | CHANGE_MODIFIED;
    must_be_own(file_change(handle, DEADLINE_NEVER, CHANGE_MODE | CHANGE_USER | CHANGE_GROUP | times, before->mode,
                            before->user, before->group, before->accessed_ns, before->modified_ns),
                "restore a file that the task has changed");
}

static void restore_xattrs(const struct change_claim *before, handle_t handle)
{
    static_assert(offsetof(struct claim, before) == 0, "the cast");
    const struct piece *stored = &((const struct claim *)before)->xattrs;
    char set[XATTR_SET_MAX] = "";
    ASSERT(stored->bytes <= sizeof set);
    if (stored->bytes)
        data_read(stored->journal, stored->stored_at, set, stored->bytes, "read a journal");
    must_restore(
        file_xattr(handle, DEADLINE_NEVER, XATTR_ACTION_LOAD, set, (uint32_t)stored->bytes, set, sizeof set, NULL));
}

static void each_file(bool restores)
{
    ASSERT(stage == (restores ? STAGE_CHANGING : STAGE_RESERVED));
    EACH_FILE (file) {
        struct data_inode now;
        if (!file->is_pending || !data_describe(file->inode, !restores, &now))
            continue;
        ASSERT(file->first);
        const handle_t handle = open_file(file);
        const bool is_regular = now.attributes.kind == FILE_REGULAR;
        if (is_regular && !restores)
            keep_contents(file, handle, &now);
        if (is_regular && restores)
            restore_contents(file, handle, now.attributes.bytes);
        if (restores)
            restore_attributes(file->first, handle, now.attributes.kind);
        if (restores && (is_regular || now.attributes.kind == FILE_DIRECTORY))
            restore_xattrs(file->first, handle);
        os_handle_close(handle);
    }
}

/* ---- names ---- */

/* With `directory` 0, it goes to the journal's directory for removed files. */
static err_t move(struct chain *chain, uint64_t directory, const char *text)
{
    struct name *from = &plan.names[chain->present - 1];
    return recovery_move(DATA_CALL, data_task(), journal_mark(journal), from->place.directory, from->text,
                         from->place.link, chain->token, directory, text, mover.authority);
}

static void move_to_folder(struct chain *chain)
{
    char text[NAME_BYTES];
    struct name *present = &plan.names[chain->present - 1];
    const uint64_t directory = kept_find_name(chain->path, chain->inode, text);
    must_be_own(move(chain, directory, text), "move a file that the task has made");
    present->place.directory = directory;
    present->text = memcpy(resize(present->text, sizeof text), text, sizeof text);
    must(recovery_find(DATA_CALL, directory, text, mover.authority, NULL, &present->place.link), "move a file");
}

/* A program that has opened the file since the check gets it back. */
static void move_away(struct chain *chain)
{
    char text[NAME_BYTES];
    struct data_inode now;
    const uint64_t directory = plan.names[chain->present - 1].place.directory;
    snprintf(text, sizeof text, "%s", plan.names[chain->present - 1].text);
    move_to_folder(chain);
    if (guards_retire(chain->inode) && (!data_describe(chain->inode, false, &now) || now.token == chain->token))
        return;
    chain->token = 0;
    (void)move(chain, directory, text);
    GIVE_UP("another program has opened " STORE_MOUNT "%.100s during the undo", chain->path);
}

/* A second name of a file that stays has nothing to keep. */
static bool is_second_name(const struct chain *chain)
{
    struct data_inode file;
    return !chain->first_token && data_describe(chain->inode, false, &file) && file.attributes.links > 1;
}

/* False: another move has to come first. */
static bool try_step(struct chain *chain)
{
    ASSERT(stage == STAGE_CHANGING);
    ASSERT(chain->present && chain->present <= plan.name_count && chain->origin <= plan.name_count);
    err_t err = E_OK;
    if (chain->origin)
        err = move(chain, plan.names[chain->origin - 1].place.directory, plan.names[chain->origin - 1].text);
    else if (chain->kind == FILE_DIRECTORY || is_second_name(chain))
        err = move(chain, 0, "");
    else
        move_away(chain);
    if (err == E_EXISTS || err == E_NOT_EMPTY || err == E_NO_ENTRY || err == E_INVALID)
        return false;
    must_be_own(err, "restore a name that the task has changed");
    chain->is_pending = false;
    return true;
}

/* The latest chains go first, which mostly frees each name in time. */
static void take_steps(void)
{
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (size_t i = plan.chain_count; i-- > 0;)
            has_moved |= plan.chains[i].is_pending && try_step(&plan.chains[i]);
    }
}

/* Names that were exchanged wait for each other, so their files pass through the folder. */
static void restore_names(void)
{
    take_steps();
    EACH_CHAIN (chain)
        if (chain->is_pending && chain->origin)
            move_to_folder(chain);
    take_steps();
    EACH_CHAIN (chain)
        if (chain->is_pending)
            GIVE_UP("another program has used the name " STORE_MOUNT "%.100s during the undo", chain->path);
}

/* The task's locks may protect its other files, so those are guarded too. */
void plan_reserve(uint64_t number)
{
    uint64_t bytes = 0;
    EACH_FILE (file)
        bytes += file->is_pending ? space_for(file) : 0;
    kept_require_space(bytes);
    guards_begin(number);
    stage = STAGE_RESERVED;
    EACH_CHAIN (chain) {
        if (!chain->is_pending || chain->kind == FILE_SYMLINK)
            continue;
        guards_add(chain->inode, chain->token,
                   chain->origin || is_second_name(chain) ? TOUCH_CHANGES : TOUCH_MOVES_AWAY);
    }
    EACH_FILE (file)
        if (file->is_pending)
            guards_add(file->inode, file->token, TOUCH_CHANGES);
    EACH_OF (inode, plan.locked, plan.locked_count)
        guards_add(*inode, 0, TOUCH_NONE);
    guards_require_unused();
}

void plan_carry_out(uint64_t number)
{
    journal = number;
    const char *folder = kept_begin();
    each_file(false);
    journal_append(journal, CHANGE_UNDOING, 0, folder);
    kept_settle();
    stage = STAGE_CHANGING;
    plan.unfinished = folder;
    each_file(true);
    restore_names();
    plan.unfinished = NULL;
    kept_announce(folder);
}
