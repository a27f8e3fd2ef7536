/* Compares the plan with /data, and gives up unless everything that the undo would touch is the task's alone.
 *
 *   - A file's claims must lead from its present token back to the first, or to its creation.
 *   - An older link must be at one of its chain's names, and its first name must be free once the undo is done.
 *   - An older file that the task has changed must have lost no name to another program, which may have copied it.
 *   - A new link that another program has renamed or removed is that one's, but no file may have taken its place.
 *   - A new directory must be empty once the undo is done. */
#include <abi/roles.h>
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"

#define NOTES_MAX 3u

static struct entry {
    const char *name;
    uint64_t inode, link; /* 0: there is none */
} *entries;
static size_t entry_count;
static struct map entry_index;  /* by directory and the checksum of the name */
static struct map first_tokens; /* of the inodes that the task has created; by inode, if that is known */
static struct map created;      /* those tokens */
static struct map by_inode;     /* present chains of directories, plus 1 */

static struct entry look_up(const struct name *n)
{
    const uint64_t hash = crc32c(0, n->text, strlen(n->text)), known = map_get(&entry_index, n->place.directory, hash);
    if (known && strcmp(entries[known - 1].name, n->text) == 0)
        return entries[known - 1];
    struct entry e = {n->text, 0, 0};
    const err_t err = recovery_find(DATA_CALL, n->place.directory, n->text, mover.authority, &e.inode, &e.link);
    must(err == E_NO_ENTRY ? E_OK : err, "look at a file in " STORE_MOUNT);
    *APPEND(entries, entry_count) = err ? (struct entry){n->text, 0, 0} : e;
    map_set(&entry_index, n->place.directory, hash, entry_count);
    return entries[entry_count - 1];
}

/* Below /data. The caller frees it. */
static char *path_of(const struct name *n)
{
    static struct data_inode directory;
    if (directory.attributes.inode != n->place.directory && !data_describe(n->place.directory, true, &directory))
        directory = (struct data_inode){0};
    const char *prefix = directory.path[0] ? directory.path : "/...";
    const size_t bytes = strlen(prefix) + strlen(n->text) + 2;
    char *path = resize(NULL, bytes);
    snprintf(path, bytes, "%s/%s", strcmp(prefix, "/") == 0 ? "" : prefix, n->text);
    return path;
}

static _Noreturn void give_up_on_name(const struct name *n, const char *deed)
{
    GIVE_UP("another program has %s " STORE_MOUNT "%.100s", deed, path_of(n));
}

static _Noreturn void give_up_on_inode(uint64_t inode)
{
    struct data_inode file;
    if (!data_describe(inode, true, &file) || !file.path[0])
        GIVE_UP("another program has written to a file in " STORE_MOUNT " that it has removed");
    GIVE_UP("another program has changed " STORE_MOUNT "%.100s too", file.path);
}

/* ---- contents ---- */

struct state {
    uint64_t token, digest;
    const struct change_claim *claim; /* that leads here */
    bool is_broken;                   /* another program has changed it since */
};

/* A digest covers the ids of chunks, which a restored file does not keep. */
static bool is_restored_from(const struct file_attributes *now, const struct change_claim *claim)
{
    return plan.is_restored && now->bytes == claim->bytes && now->modified_ns == claim->modified_ns &&
           now->mode == claim->mode && now->user == claim->user && now->group == claim->group;
}

/* What the inode was before the task's claims. A claim that the inode does not show was not carried out if nothing has
 * changed since, or if it has lost a race with the task's own claim of the same state. */
static struct state follow_claims(uint64_t inode, const struct data_inode *now)
{
    const size_t file = map_get(&plan.inodes, inode, 0);
    const struct change_claim *unexplained = NULL;
    struct state s = {now->token, now->digest, NULL, false};
    for (size_t at = file ? plan.files[file - 1].last_claim : 0; at; at = plan.claims[at - 1].earlier) {
        const struct change_claim *claim = &plan.claims[at - 1].before;
        const bool is_shown = claim->token == s.token;
        const bool was_last = claim->digest == s.digest || (s.token && claim->previous_token == s.token) ||
                              (!s.claim && is_restored_from(&now->attributes, claim));
        plan.claims[at - 1].is_void = was_last && !is_shown;
        if (plan.claims[at - 1].has_failed || plan.claims[at - 1].is_void)
            continue;
        s.is_broken |= unexplained && unexplained->digest != claim->digest;
        unexplained = is_shown ? NULL : claim;
        if (is_shown)
            s = (struct state){claim->previous_token, claim->digest, claim, s.is_broken};
    }
    s.is_broken |= unexplained != NULL;
    return s;
}

static bool is_new(const struct claimed *file)
{
    for (size_t at = file->last_claim; at; at = plan.claims[at - 1].earlier)
        if (map_get(&created, plan.claims[at - 1].before.previous_token, 0))
            return true;
    return map_get(&first_tokens, file->inode, 0);
}

static void check_file(struct claimed *file)
{
    struct data_inode now;
    if (is_new(file) || !data_describe(file->inode, false, &now))
        return;
    const struct state before = follow_claims(file->inode, &now);
    if (before.is_broken)
        give_up_on_inode(file->inode);
    file->first = before.claim;
    file->token = now.token;
    file->is_pending = before.claim && before.digest != now.digest;
}

/* ---- names ---- */

static void find_present(void)
{
    for (size_t i = plan.name_count; i-- > 0;) {
        const struct name *n = &plan.names[i];
        struct chain *chain = &plan.chains[n->chain];
        if (chain->present || n->has_failed || !chain->steps)
            continue;
        const struct entry e = look_up(n);
        if (e.link != n->place.link)
            continue;
        chain->present = i + 1;
        chain->inode = e.inode;
        if (chain->kind == FILE_DIRECTORY)
            map_set(&by_inode, e.inode, 0, n->chain + 1);
    }
    EACH_CHAIN (chain) {
        if (chain->first_token)
            map_set(&created, chain->first_token, 0, true);
        if (chain->first_token && chain->inode)
            map_set(&first_tokens, chain->inode, 0, chain->first_token);
    }
}

static bool is_same_name(const struct name *a, const struct name *b)
{
    return a->place.directory == b->place.directory && strcmp(a->text, b->text) == 0;
}

static void check_chain(struct chain *chain)
{
    struct data_inode now;
    const struct name *origin = chain->origin ? &plan.names[chain->origin - 1] : NULL;
    const uint64_t first_token = map_get(&first_tokens, chain->inode, 0);
    if (!chain->present && origin && chain->steps && !chain->was_deleted)
        give_up_on_name(origin, "moved or removed what was");
    if (!chain->present)
        return;
    const struct name *present = &plan.names[chain->present - 1];
    if (!data_describe(chain->inode, false, &now))
        fail(MOVER_FAILED, "another program is removing its files in " STORE_MOUNT);
    chain->token = now.token;
    if (origin)
        chain->is_pending = !is_same_name(origin, present);
    else
        chain->is_pending = !(present->place.link & CHANGE_LINK_HIDDEN) && !present->is_by_undo;
    if (!origin && first_token && !present->is_by_undo) {
        const struct state before = follow_claims(chain->inode, &now);
        const bool is_own = !before.is_broken && before.token == first_token;
        if (!is_own)
            give_up_on_inode(chain->inode);
    }
    if (chain->is_pending)
        chain->path = path_of(origin ? origin : present);
}

static struct chain *chain_at(uint64_t link)
{
    const size_t name = link ? map_get(&plan.links, link, 0) : 0;
    return name ? &plan.chains[plan.names[name - 1].chain] : NULL;
}

/* A claim that was not carried out may have come from a server's stale copy of the inode, with names that it once had.
 */
static void check_known_name(const struct known_name *known)
{
    const struct chain *chain = chain_at(known->place.link);
    if (plan.claims[known->claim].has_failed || plan.claims[known->claim].is_void)
        return;
    if (is_new(&plan.files[map_get(&plan.inodes, known->inode, 0) - 1]))
        return;
    err_t err = E_NO_ENTRY;
    if (!chain || !chain->steps)
        err = recovery_has_link(DATA_CALL, known->inode, known->place.link, mover.authority);
    else if (chain->present || chain->was_deleted)
        err = E_OK;
    if (err == E_NO_ENTRY)
        give_up_on_name(&(struct name){known->place, .text = ""},
                        "renamed, replaced or removed a file that it changed in");
    must(err, "look at a file in " STORE_MOUNT);
}

/* Whether the undo frees the name that has this link. */
static bool leaves(uint64_t link)
{
    return chain_at(link) && chain_at(link)->is_pending;
}

static bool check_entry(const char *name, uint64_t inode, void *context)
{
    const struct chain *directory = context;
    uint64_t link = 0;
    const err_t err = recovery_find(DATA_CALL, directory->inode, name, mover.authority, NULL, &link);
    must(err == E_NO_ENTRY ? E_OK : err, "look at a file in " STORE_MOUNT);
    if (!leaves(link))
        give_up_on_name(&plan.names[directory->present - 1], "put a file in");
    return true;
}

/* If it stayed, the task would find a directory that it has yet to make. */
static void check_new_directory(struct chain *chain)
{
    handle_t directory;
    must(recovery_open(DATA_CALL, chain->inode, OWNER_ADMIN, OPEN_READ | OPEN_DIRECTORY, 0, data_task(), 0,
                       mover.authority, &directory),
         "list a directory in " STORE_MOUNT);
    data_list(directory, check_entry, chain);
    os_handle_close(directory);
}

static struct chain *chain_of_directory(uint64_t inode)
{
    const size_t index = map_get(&by_inode, inode, 0);
    return index ? &plan.chains[index - 1] : NULL;
}

static void check_origin(const struct chain *chain, struct map *taken)
{
    struct data_inode directory;
    const struct name *origin = &plan.names[chain->origin - 1];
    const struct chain *parent = chain_of_directory(origin->place.directory);
    if (parent && !parent->origin && parent->is_pending)
        give_up_on_name(&plan.names[parent->present - 1], "put a file in");
    const bool is_restored = parent && parent->origin && parent->is_pending;
    if (!is_restored && (!data_describe(origin->place.directory, false, &directory) || directory.is_removed))
        GIVE_UP("the directory that had %.100s in " STORE_MOUNT " is gone", origin->text);
    const struct entry e = look_up(origin);
    const uint64_t hash = crc32c(0, origin->text, strlen(origin->text));
    const size_t rival = map_get(taken, origin->place.directory, hash);
    if ((e.link && !leaves(e.link)) || (rival && is_same_name(&plan.names[rival - 1], origin)))
        give_up_on_name(origin, "made a new");
    map_set(taken, origin->place.directory, hash, chain->origin);
}

/* Whether it is a new link that another program has renamed or removed. */
static bool is_taken_away(const struct name *n)
{
    const struct chain *chain = &plan.chains[n->chain];
    return !chain->origin && !chain->present && !chain->was_deleted && !n->has_failed;
}

/* A file that has the name now, or gets it back, may be an edited copy with what the task has written. */
static void check_not_replaced(size_t index, const struct map *taken)
{
    const struct name *n = &plan.names[index];
    const uint64_t link = look_up(n).link;
    const size_t origin = map_get(taken, n->place.directory, crc32c(0, n->text, strlen(n->text)));
    if ((link && !chain_at(link)) || (origin > index && is_same_name(&plan.names[origin - 1], n)))
        give_up_on_name(n, "replaced");
}

bool plan_check(void)
{
    static struct map taken;
    bool has_work = false;
    find_present();
    EACH_FILE (file) {
        check_file(file);
        has_work |= file->is_pending;
    }
    EACH_CHAIN (chain) {
        check_chain(chain);
        has_work |= chain->is_pending;
    }
    EACH_OF (known, plan.known_names, plan.known_name_count)
        check_known_name(known);
    EACH_CHAIN (chain)
        if (chain->is_pending && !chain->origin && chain->kind == FILE_DIRECTORY)
            check_new_directory(chain);
    EACH_CHAIN (chain)
        if (chain->is_pending && chain->origin)
            check_origin(chain, &taken);
    for (size_t i = 0; i < plan.name_count; i++)
        if (is_taken_away(&plan.names[i]))
            check_not_replaced(i, &taken);
    return has_work;
}

void plan_note_taken_files(void)
{
    size_t count = 0;
    for (size_t i = plan.name_count; i-- > 0;) {
        if (!is_taken_away(&plan.names[i]))
            continue;
        plan.chains[plan.names[i].chain].was_deleted = true;
        if (count++ < NOTES_MAX)
            log_note("may make " STORE_MOUNT "%s a second time: the first is not there any more",
                     path_of(&plan.names[i]));
    }
    if (count > NOTES_MAX)
        log_note("the same goes for %zu more files", count - NOTES_MAX);
}
