/* Keeps the index of the history, and builds a new one. history_index.h has the rules. */
#include <abi/roles.h>
#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "history_index.h"

/* The last date of a digest is rounded up to this, so most appends leave the index as it is. Midnight is a multiple of
 * it in every time zone. */
#define QUARTER_HOUR_S 900u
#define RECENT_GROUPS  16u /* a check reads at least these again */

/* ---- digests ---- */

static void digest_merge(struct digest *d, const struct digest *other)
{
    d->last_finished_s = larger(d->last_finished_s, other->last_finished_s);
    d->not_first_finished_s = larger(d->not_first_finished_s, other->not_first_finished_s);
    d->not_first_submitted_s = larger(d->not_first_submitted_s, other->not_first_submitted_s);
    d->last_element = larger(d->last_element, other->last_element);
    d->states |= other->states;
    for (size_t i = 0; i < HISTORY_OWNER_WORDS; i++)
        d->owners.bits[i] |= other->owners.bits[i];
    for (size_t i = 0; i < NAME_WORDS; i++)
        d->names[i] |= other->names[i];
}

void digest_add_job(struct digest *digest, const struct job_summary *job)
{
    const struct job_row *row = &job->row;
    const uint64_t rounded_s = row->finished_s - row->finished_s % QUARTER_HOUR_S + (QUARTER_HOUR_S - 1);
    /* A job without a date matches every period. Ids are rounded up as dates are. */
    struct digest own = {.last_finished_s = row->finished_s ? larger(rounded_s, row->finished_s) : UINT64_MAX,
                         .not_first_finished_s = ~row->finished_s,
                         .not_first_submitted_s = ~row->submitted_s,
                         .last_element = larger(row->id + row->count, row->id) | (HISTORY_GROUP - 1),
                         .states = 1ull << row->state % 64};
    history_owners_add(&own.owners, cluster_user(job->classes));
    digest_add_name(&own, row->name);
    digest_merge(digest, &own);
}

static void add_to_digest(const struct job_summary *job, void *digest)
{
    digest_add_job(digest, job);
}

/* A damaged group promises any job, so that searches report the damage. */
static int digest_group(uint64_t group, struct index_entry *entry_out)
{
    *entry_out = (struct index_entry){.number = group};
    const int error = group_read(group, &(struct history_query){0}, add_to_digest, &entry_out->digest);
    if (error == EBADMSG)
        memset(&entry_out->digest, 0xff, sizeof entry_out->digest);
    return error == EBADMSG ? 0 : error;
}

/* ---- nodes ---- */

static int write_node(struct index_node *node)
{
    char path[STORE_PATH_MAX];
    index_path(node->level, node->number, path);
    node->crc = index_node_crc(node);
    const int fd = store_create(path, 0, STORE_ANYONE);
    if (fd < 0)
        return errno;
    const int error = store_write_all(fd, node, index_node_size(node));
    return close(fd) != 0 && !error ? errno : error;
}

static int write_stamp(const struct index_node *root)
{
    return write_node(&(struct index_node){
        .version = INDEX_VERSION, .level = INDEX_STAMP, .build = root->build, .generation = root->generation});
}

static int remove_node(enum index_level level, uint64_t number)
{
    char path[STORE_PATH_MAX];
    index_path(level, number, path);
    return unlink(path) == 0 || errno == ENOENT ? 0 : errno;
}

static int drop_root(void)
{
    return remove_node(INDEX_ROOT, 0);
}

/* It is complete if there are no jobs yet. */
static int begin_index(void)
{
    struct groups groups;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int error = groups_list(&groups);
    struct index_node root = {.version = INDEX_VERSION,
                              .level = INDEX_ROOT,
                              .build = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec,
                              .first_group = groups.count ? groups.numbers[groups.count - 1] + 1 : 0};
    free(groups.numbers);
    if (!error)
        error = drop_root();
    if (!error)
        error = store_remove_tree(INDEX_DIRECTORY);
    if (!error) /* a damaged block cannot be overwritten in part */
        error = remove_node(INDEX_STAMP, 0);
    if (!error)
        error = write_stamp(&root);
    if (error)
        return error;
    return write_node(&root);
}

/* Where the entry is or belongs. */
static struct index_entry *place_of(struct index_node *node, uint64_t number)
{
    struct index_entry *entry = node->entries + node->count;
    while (entry > node->entries && entry[-1].number >= number)
        entry--;
    return entry;
}

static struct index_entry *find_entry(struct index_node *node, uint64_t number)
{
    struct index_entry *entry = place_of(node, number);
    return entry < node->entries + node->count && entry->number == number ? entry : NULL;
}

/* An entry without jobs is removed. Returns whether the node has changed. */
static bool set_entry(struct index_node *node, const struct index_entry *entry)
{
    struct index_entry *place = place_of(node, entry->number);
    const size_t after = (size_t)(node->entries + node->count - place);
    const bool exists = after && place->number == entry->number, stays = entry->digest.states != 0;
    if (exists ? memcmp(place, entry, sizeof *entry) == 0 : !stays)
        return false;
    if (!stays) {
        memmove(place, place + 1, (after - 1) * sizeof *entry);
        node->count--;
        return true;
    }
    if (!exists) {
        memmove(place + 1, place, after * sizeof *entry);
        node->count++;
    }
    *place = *entry;
    return true;
}

static struct index_entry entry_for(const struct index_node *node)
{
    struct index_entry entry = {.number = node->number, .generation = node->generation};
    for (size_t i = 0; i < node->count; i++)
        digest_merge(&entry.digest, &node->entries[i].digest);
    return entry;
}

/* A file that its parent does not name is left from an interrupted change, and does not count. */
static int open_child(struct index_node *parent, uint64_t number, struct index_node **child_out)
{
    const struct index_entry *entry = find_entry(parent, number);
    if (entry)
        return index_read_child(parent, entry, child_out);
    *child_out = malloc(sizeof **child_out + INDEX_FANOUT * sizeof *entry);
    if (!*child_out)
        return ENOMEM;
    **child_out = (struct index_node){
        .version = INDEX_VERSION, .level = (uint16_t)(parent->level - 1), .number = number, .build = parent->build};
    return 0;
}

/* ---- changes ---- */

struct change {
    uint64_t leaf;
    const struct index_entry *groups; /* of that leaf */
    size_t count;
    bool narrows;
    bool builds;          /* then the next two are set */
    uint64_t build;       /* of the index for which the groups were listed */
    uint64_t first_group; /* from which on that index is complete after the change */
};

static bool change_leaf(struct index_node *leaf, const struct change *change)
{
    bool has_changed = false;
    ASSERT(change->count <= INDEX_FANOUT); /* for which the node has space */
    for (size_t i = 0; i < change->count; i++) {
        struct index_entry entry = change->groups[i];
        ASSERT(entry.number / INDEX_FANOUT == leaf->number);
        const struct index_entry *old = find_entry(leaf, entry.number);
        if (old && !change->narrows)
            digest_merge(&entry.digest, &old->digest);
        has_changed |= set_entry(leaf, &entry);
    }
    return has_changed;
}

/* Each level is compared, because an earlier change may have ended after any of them. */
static int change_path(struct index_node *path[INDEX_ROOT + 1], uint64_t stamp, const struct change *change)
{
    struct index_node *root = path[INDEX_ROOT];
    bool has_changed = change_leaf(path[INDEX_LEAF], change);
    int error = 0;
    for (uint32_t level = INDEX_LEAF; level < INDEX_ROOT && !error; level++) {
        if (has_changed && path[level]->count) {
            path[level]->generation = larger(path[level]->generation, stamp) + 1;
            error = write_node(path[level]);
        }
        const struct index_entry entry = entry_for(path[level]);
        has_changed = set_entry(path[level + 1], &entry);
    }
    if (change->builds)
        root->first_group = change->first_group;
    if (!error && (has_changed || change->builds)) {
        root->generation = stamp + 1;
        error = write_node(root);
    }
    if (!error && root->generation != stamp)
        error = write_stamp(root);
    for (uint32_t level = INDEX_LEAF; level < INDEX_ROOT && !error; level++)
        if (!path[level]->count)
            error = remove_node(level, path[level]->number);
    return error;
}

/* EBADMSG: the index cannot be used. The caller frees the path also after an error. */
static int open_path(uint64_t leaf, struct index_node *path[INDEX_ROOT + 1], uint64_t *stamp_out)
{
    TRY(index_read_root(&path[INDEX_ROOT], stamp_out));
    TRY(open_child(path[INDEX_ROOT], leaf / INDEX_FANOUT, &path[INDEX_BRANCH]));
    return open_child(path[INDEX_BRANCH], leaf, &path[INDEX_LEAF]);
}

static void free_path(struct index_node *path[INDEX_ROOT + 1])
{
    for (uint32_t level = INDEX_LEAF; level <= INDEX_ROOT; level++)
        free(path[level]);
}

static int apply(const struct change *change)
{
    struct index_node *path[INDEX_ROOT + 1] = {0};
    uint64_t stamp;
    int error = open_path(change->leaf, path, &stamp);
    if (!error && change->builds && change->build != path[INDEX_ROOT]->build)
        error = EAGAIN;
    if (!error)
        error = change_path(path, stamp, change);
    free_path(path);
    return error;
}

int index_widen(uint64_t group, const struct digest *digest)
{
    const struct index_entry entry = {.number = group, .digest = *digest};
    const struct change change = {.leaf = group / INDEX_FANOUT, .groups = &entry, .count = 1};
    int error = apply(&change);
    if (error == EBADMSG) {
        error = begin_index();
        if (!error)
            error = apply(&change);
    }
    return error;
}

void index_narrow(uint64_t group)
{
    struct index_entry entry;
    if (digest_group(group, &entry) == 0)
        (void)apply(&(struct change){.leaf = group / INDEX_FANOUT, .groups = &entry, .count = 1, .narrows = true});
}

/* ---- checking ---- */

/* Beside the writer, a sound path can look damaged. So only this decides. EBADMSG: it has begun a new index. */
static int apply_or_begin(const struct change *change, void (*exclude_writer)(bool))
{
    exclude_writer(true);
    const int error = apply(change), begin_error = error == EBADMSG ? begin_index() : 0;
    exclude_writer(false);
    if (begin_error)
        return begin_error;
    return error;
}

/* Adds those of a leaf's groups that it lacks. With `reads_all`, it also widens the digests of the others. */
static int check_leaf(const struct groups *groups, bool reads_all, void (*exclude_writer)(bool))
{
    struct index_entry *entries = calloc(groups->count, sizeof *entries);
    struct change change = {.leaf = groups->numbers[0] / INDEX_FANOUT, .groups = entries};
    struct index_node *path[INDEX_ROOT + 1] = {0};
    uint64_t stamp;
    int error = ENOMEM;
    if (entries)
        error = open_path(change.leaf, path, &stamp);
    for (size_t i = 0; i < groups->count && !error; i++)
        if (reads_all || !find_entry(path[INDEX_LEAF], groups->numbers[i]))
            error = digest_group(groups->numbers[i], &entries[change.count++]);
    if (error == EBADMSG || (!error && change_leaf(path[INDEX_LEAF], &change)))
        error = apply_or_begin(&change, exclude_writer);
    free_path(path);
    free(entries);
    return error;
}

/* A restore can bring groups that the index has never seen, and a deposed writer can overwrite the digests of the
 * newest ones. */
static int check_from(uint64_t first_group, void (*exclude_writer)(bool))
{
    struct groups all;
    int error = groups_list(&all);
    for (size_t left = all.count; !error && left && all.numbers[left - 1] >= first_group;) {
        const size_t end = left;
        const uint64_t first = larger(first_group, all.numbers[end - 1] / INDEX_FANOUT * INDEX_FANOUT);
        while (left && all.numbers[left - 1] >= first && end - left < INDEX_FANOUT)
            left--;
        const bool is_recent = all.numbers[all.count - 1] - all.numbers[end - 1] < RECENT_GROUPS;
        error = check_leaf(&(struct groups){all.numbers + left, end - left}, is_recent, exclude_writer);
    }
    free(all.numbers);
    return error;
}

static int open_sound_root(bool checks, void (*exclude_writer)(bool), struct index_node **root_out)
{
    uint64_t stamp;
    int error = index_read_root(root_out, &stamp);
    if (error == EBADMSG)
        error = apply_or_begin(&(struct change){0}, exclude_writer);
    else if (!error && checks)
        error = check_from((*root_out)->first_group, exclude_writer);
    else
        return error;
    free(*root_out);
    *root_out = NULL;
    if (error && error != EBADMSG)
        return error;
    return index_read_root(root_out, &stamp);
}

/* ---- building ---- */

/* Digests are only widened here, so the groups are read while the writer goes on. */
static int build_below(const struct index_node *root, const struct groups *groups, void (*exclude_writer)(bool))
{
    struct index_entry *entries = calloc(INDEX_FANOUT, sizeof *entries);
    size_t left = groups->count;
    int error = entries ? 0 : ENOMEM;
    while (left && groups->numbers[left - 1] >= root->first_group)
        left--;
    for (bool is_complete = false; !error && !is_complete;) {
        const uint64_t leaf = left ? groups->numbers[left - 1] / INDEX_FANOUT : 0;
        struct change change = {.leaf = leaf, .groups = entries, .builds = true, .build = root->build};
        while (!error && left && groups->numbers[left - 1] / INDEX_FANOUT == leaf && change.count < INDEX_FANOUT)
            error = digest_group(groups->numbers[--left], &entries[change.count++]);
        is_complete = !left;
        change.first_group = left ? groups->numbers[left - 1] + 1 : 0;
        exclude_writer(true);
        if (!error) {
            error = apply(&change);
            if (error == EBADMSG)
                (void)drop_root();
        }
        exclude_writer(false);
    }
    free(entries);
    return error;
}

int history_index_build(bool checks, void (*exclude_writer)(bool excludes))
{
    struct index_node *root = NULL;
    struct groups groups = {0};
    if (access(HISTORY_ROOT "/jobs", F_OK) != 0)
        return errno == ENOENT ? 0 : errno;
    int error = open_sound_root(checks, exclude_writer, &root);
    if (!error && root->first_group) {
        error = groups_list(&groups);
        if (!error)
            error = build_below(root, &groups, exclude_writer);
    }
    free(groups.numbers);
    free(root);
    return error;
}
