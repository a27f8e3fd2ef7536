/* Reads the records of abi/changes.h into the plan. It keeps no file's bytes in memory, only where they are.
 *
 * Indexes are made here and never read from a journal. Each `earlier` is less than its own index, so all lists end. */
#include <abi/roles.h>
#include <base/assert.h>
#include <stdlib.h>
#include <string.h>

#include "changes.h"
#include "data.h"

struct plan plan;

static char *copy_text(const char *text, size_t bytes)
{
    char *copy = memcpy(resize(NULL, bytes + 1), text, bytes);
    copy[bytes] = 0;
    return copy;
}

/* ---- names ---- */

static size_t add_name(struct change_place place, const char *text, size_t bytes, size_t chain)
{
    *APPEND(plan.names, plan.name_count) = (struct name){place, copy_text(text, bytes), .chain = chain};
    map_set(&plan.links, place.link, 0, plan.name_count);
    return plan.name_count;
}

static bool is_among(uint64_t link, struct change_links links)
{
    return link >= links.first && link < links.end;
}

/* Every other change that takes such a link id has a record. */
static bool is_unrecorded_creation(uint64_t link)
{
    if (map_get(&plan.links, link, 0))
        return false;
    EACH_OF (creating, plan.creating, plan.creating_count)
        if (is_among(link, creating->links))
            return true;
    return false;
}

static void add_creation(struct change_place place, const char *text, size_t bytes, uint32_t kind)
{
    *APPEND(plan.chains, plan.chain_count) = (struct chain){.first_token = place.link, .kind = kind, .steps = 1};
    add_name(place, text, bytes, plan.chain_count - 1);
}

static size_t chain_of(const struct change_name *change)
{
    if (change->from.link && is_unrecorded_creation(change->from.link))
        add_creation(change->from, (const char *)(change + 1), change->from_bytes, change->kind);
    const size_t known = change->from.link ? map_get(&plan.links, change->from.link, 0) : 0;
    if (known)
        return plan.names[known - 1].chain;
    struct chain *chain = APPEND(plan.chains, plan.chain_count);
    chain->kind = change->kind;
    chain->first_token = change->is_new ? change->to.link : 0;
    if (change->from.link)
        chain->origin = add_name(change->from, (const char *)(change + 1), change->from_bytes, plan.chain_count - 1);
    return plan.chain_count - 1;
}

static void read_name(uint64_t inode, const struct change_name *change)
{
    const size_t index = chain_of(change);
    ASSERT(index < plan.chain_count);
    struct chain *chain = &plan.chains[index];
    chain->inode = inode;
    if (!change->to.link) {
        chain->was_deleted = true;
        return;
    }
    chain->steps++;
    add_name(change->to, (const char *)(change + 1) + change->from_bytes, change->to_bytes, index);
    plan.names[plan.name_count - 1].is_by_undo = change->is_by_undo;
}

/* If a claim's length has counted, the check must still compare its state with that of the claim that took effect. */
static void read_failure(uint64_t link)
{
    const size_t name = map_get(&plan.links, link, 0), claim = map_get(&plan.tokens, link, 0);
    if (name && !plan.names[name - 1].has_failed) {
        plan.names[name - 1].has_failed = true;
        plan.chains[plan.names[name - 1].chain].steps--;
    }
    if (claim && !plan.claims[claim - 1].is_settled)
        plan.claims[claim - 1].has_failed = true;
}

static bool add_if_created(const char *name, uint64_t inode, void *directory)
{
    struct change_place place = {.directory = *(const uint64_t *)directory};
    struct data_inode file;
    const err_t err = recovery_find(DATA_CALL, place.directory, name, mover.authority, &inode, &place.link);
    must(err == E_NO_ENTRY ? E_OK : err, "look at a file in " STORE_MOUNT);
    if (!err && is_unrecorded_creation(place.link) && data_describe(inode, false, &file))
        add_creation(place, name, strlen(name), file.attributes.kind);
    return true;
}

void plan_find_creations(void)
{
    struct map listed = {0};
    EACH_OF (creating, plan.creating, plan.creating_count) {
        struct data_inode now;
        handle_t directory;
        if (map_get(&listed, creating->directory, 0) || !data_describe(creating->directory, false, &now) ||
            now.is_removed)
            continue;
        map_set(&listed, creating->directory, 0, true);
        must(recovery_open(DATA_CALL, creating->directory, OWNER_ADMIN, OPEN_READ | OPEN_DIRECTORY, 0, data_task(), 0,
                           mover.authority, &directory),
             "list a directory in " STORE_MOUNT);
        data_list(directory, add_if_created, &creating->directory);
        os_handle_close(directory);
    }
    map_clear(&listed);
}

/* ---- contents ---- */

static struct claimed *file_of(uint64_t inode)
{
    if (!map_get(&plan.inodes, inode, 0))
        GIVE_UP("its journal is damaged");
    return &plan.files[map_get(&plan.inodes, inode, 0) - 1];
}

static void lower(struct claimed *file, uint64_t bytes)
{
    if (bytes < file->low)
        file->low = bytes;
}

static void read_claim(uint64_t inode, const struct change_claim *before)
{
    if (!map_get(&plan.inodes, inode, 0)) {
        *APPEND(plan.files, plan.file_count) = (struct claimed){inode, .low = UINT64_MAX};
        map_set(&plan.inodes, inode, 0, plan.file_count);
    }
    struct claimed *file = file_of(inode);
    *APPEND(plan.claims, plan.claim_count) = (struct claim){.before = *before, .earlier = file->last_claim};
    file->last_claim = plan.claim_count;
    map_set(&plan.tokens, before->token, 0, plan.claim_count);
}

static void read_known_names(const struct change_record *r)
{
    const struct change_place *places = (const void *)((const struct change_claim *)(r + 1) + 1);
    for (size_t i = 0; i < (r->bytes - sizeof(struct change_claim)) / sizeof *places; i++)
        *APPEND(plan.known_names, plan.known_name_count) =
            (struct known_name){r->subject, places[i], plan.claim_count - 1};
}

/* A claim may yet fail, so its length counts only from the next record on. */
static struct claimed *settled_file(uint64_t inode)
{
    struct claimed *file = file_of(inode);
    ASSERT(file->settled_claim <= file->last_claim && file->last_claim <= plan.claim_count);
    for (size_t at = file->last_claim; at > file->settled_claim; at = plan.claims[at - 1].earlier) {
        plan.claims[at - 1].is_settled = true;
        if (!plan.claims[at - 1].has_failed)
            lower(file, plan.claims[at - 1].before.bytes);
    }
    file->settled_claim = file->last_claim;
    return file;
}

/* What lies beyond the least length so far is the task's own, or an earlier record has it. */
static void read_bytes(uint64_t inode, struct piece piece)
{
    struct claimed *file = settled_file(inode);
    if (piece.offset >= file->low)
        return;
    if (piece.bytes > file->low - piece.offset)
        piece.bytes = file->low - piece.offset;
    piece.earlier = file->last_piece;
    *APPEND(plan.pieces, plan.piece_count) = piece;
    file->last_piece = plan.piece_count;
}

/* ---- journals ---- */

static void forget_changes(void)
{
    while (plan.name_count)
        free(plan.names[--plan.name_count].text);
    plan.chain_count = plan.claim_count = plan.piece_count = plan.file_count = 0;
    plan.known_name_count = plan.locked_count = plan.creating_count = 0;
    map_clear(&plan.links);
    map_clear(&plan.tokens);
    map_clear(&plan.inodes);
}

static void read_begun(const struct journal_file *journal, const struct change_begun *begun)
{
    if (!plan.volume)
        plan.volume = begun->volume;
    if (journal->number == plan.first)
        plan.first_attempt = begun->attempt;
    if (begun->attempt)
        plan.last_attempt = begun->attempt;
}

static void read_record(const struct journal_file *journal, const struct change_record *r, uint64_t at)
{
    const void *body = r + 1;
    const uint64_t *number = body;
    switch ((enum change_kind)r->kind) {
    case CHANGE_BEGUN:
        read_begun(journal, body);
        break;
    case CHANGE_ABANDONED:
        GIVE_UP("it has %s", (const char *)body);
    case CHANGE_NAME:
        read_name(r->subject, body);
        break;
    case CHANGE_FAILED:
        read_failure(r->subject);
        break;
    case CHANGE_CLAIM:
        read_claim(r->subject, body);
        read_known_names(r);
        break;
    case CHANGE_XATTRS:
        plan.claims[file_of(r->subject)->last_claim - 1].xattrs =
            (struct piece){.bytes = r->bytes, .stored_at = at + sizeof *r, .journal = journal->file};
        break;
    case CHANGE_CREATING:
        *APPEND(plan.creating, plan.creating_count) = (struct creating){r->subject, *(const struct change_links *)body};
        break;
    case CHANGE_LOCKED:
        *APPEND(plan.locked, plan.locked_count) = r->subject;
        break;
    case CHANGE_BYTES:
        read_bytes(r->subject, (struct piece){*number, r->bytes - sizeof *number, at + sizeof *r + sizeof *number,
                                              journal->file, 0});
        break;
    case CHANGE_CUT:
        lower(settled_file(r->subject), *number);
        break;
    case CHANGE_UNDOING:
        *APPEND(plan.folders, plan.folder_count) = copy_text(body, strlen(body));
        plan.unfinished = plan.folders[plan.folder_count - 1];
        break;
    case CHANGE_UNDONE:
        plan.unfinished = NULL;
        if (r->subject <= plan.first)
            forget_changes();
        break;
    }
}

/* Requests in flight may have added records to an abandoned journal, even before the reason. */
void plan_read(const struct journal_file *journal)
{
    struct change_record *r = resize(NULL, sizeof *r + CHANGE_BYTES_MAX);
    bool is_abandoned = true;
    for (uint64_t at = 0, end = journal->attributes.bytes; at < end; at += change_record_size(r)) {
        if (end - at < sizeof *r)
            GIVE_UP("its journal is damaged");
        data_read(journal->file, at, r, sizeof *r, "read a journal");
        if (r->bytes > CHANGE_BYTES_MAX || end - at < change_record_size(r))
            GIVE_UP("its journal is damaged");
        data_read(journal->file, at + sizeof *r, r + 1, r->bytes, "read a journal");
        if (r->version > CHANGES_VERSION)
            fail(MOVER_FAILED, "a later release has written its journal");
        if (!change_record_is_valid(r))
            GIVE_UP("its journal is damaged");
        if (!at)
            is_abandoned = r->kind != CHANGE_BEGUN;
        if (!is_abandoned || r->kind == CHANGE_ABANDONED)
            read_record(journal, r, at);
    }
    free(r);
    if (is_abandoned && mover.undo == SCHED_UNDO_NEVER) /* a later journal has the reason */
        undo_require_permission(false);
    if (is_abandoned)
        GIVE_UP(STORE_MOUNT " was too full to keep what would undo its changes");
    EACH_FILE (file)
        (void)settled_file(file->inode);
}
