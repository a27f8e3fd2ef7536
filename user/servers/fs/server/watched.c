/* The inodes that programs of this node watch. A task reads them in scans, to find the changes of other nodes.
 *
 * - The name space has the watches. Each scan copies their masks, and forgets the inodes that have none.
 * - A directory keeps the names that its watches know. After a change it is listed, and the differences are reported.
 *   That happens a scan later, and skips names that this node has changed meanwhile: those have had their events.
 * - Only the task frees an inode, and not while it has holds. */
#include "files/history/frozen.h"
#include "files/lending/lending.h"
#include "files/names/directory.h"
#include "heal/heal.h"
#include "server/name_space.h"

#define SCAN_PAUSE     NS_PER_S
#define IDLE_FACTOR    9u /* a pause is at least so many times as long as the scan before it */
#define MEMORY_SHARE   8u /* names take at most this fraction of the server's memory */
#define SCANS_OF_SPLIT 3u /* the inode of a split directory changes only once a second */

struct name {
    struct hash_link link;
    uint64_t told, seen; /* its inode for the watches, and in the last listing; 0: none */
    uint8_t told_kind, seen_kind;
    bool is_touched; /* by this node, since that listing began */
    char text[];
};

struct hash_table watched_inodes;
static uint64_t name_bytes;
static bool has_task;

static struct watched *next_watched(const struct watched *w)
{
    return HASH_ITEM(hash_after(&watched_inodes, w ? &w->link : NULL), struct watched, link);
}

void watched_report(const struct file_event *event)
{
    if (NAMES_CALL(inotify_report, event, sizeof *event) == E_OK)
        return;
    for (struct watched *w = next_watched(NULL); w; w = next_watched(w))
        w->has_gap = true;
}

static void report_own(const struct watched *w, uint32_t mask)
{
    watched_report(&(struct file_event){mask, .file = {SPACE_DATA, w->link.hash}});
}

/* ---- the names of a directory ---- */

static struct name *next_name(const struct watched *w, const struct name *n)
{
    return HASH_ITEM(hash_after(&w->names, n ? &n->link : NULL), struct name, link);
}

static void free_name(struct watched *w, struct name *n)
{
    hash_remove(&w->names, &n->link);
    name_bytes -= sizeof *n + strlen(n->text);
    release(n);
}

static void free_names(struct watched *w)
{
    for (struct name *n = next_name(w, NULL), *next; n; n = next) {
        next = next_name(w, n);
        free_name(w, n);
    }
    release(w->names.buckets);
    w->names = (struct hash_table){0};
}

/* Adds it if need be. NULL: the directory is too large. */
static struct name *name_in(struct watched *w, struct slice text)
{
    const uint64_t hash = directory_hash(w->link.hash, text);
    for (struct hash_link *at = hash_find(&w->names, hash); at; at = hash_find_next(at)) {
        struct name *n = HASH_ITEM(at, struct name, link);
        if (slices_equal(text, (struct slice){n->text, strlen(n->text)}))
            return n;
    }
    w->is_too_large |= name_bytes > host_memory_bytes() / MEMORY_SHARE;
    if (w->is_too_large) {
        free_names(w);
        return NULL;
    }
    struct name *n = allocate(sizeof *n + text.bytes + 1);
    memcpy(n->text, text.at, text.bytes);
    name_bytes += sizeof *n + text.bytes;
    hash_add(&w->names, &n->link, hash);
    return n;
}

const char *watched_name(const struct watched *directory, uint64_t hash, uint64_t inode)
{
    const struct name *n = HASH_ITEM(hash_find(&directory->names, hash), struct name, link);
    return n && n->told == inode ? n->text : NULL;
}

void watched_set_name(const struct file_name *name, uint64_t inode, uint32_t kind)
{
    struct watched *w = watched_find(name->directory.id);
    struct name *n = w ? name_in(w, (struct slice){name->text, strlen(name->text)}) : NULL;
    if (!n)
        return;
    n->told = inode;
    n->told_kind = (uint8_t)kind;
    n->is_touched = true;
    if (!w->scans_due)
        w->scans_due++;
}

static err_t see_entry(const struct entry *e, void *watched)
{
    if (e->link & LINK_HIDDEN)
        return E_OK;
    struct name *n = name_in(watched, (struct slice){e->name, e->name_bytes});
    if (!n)
        return E_TOO_BIG;
    n->seen = e->inode;
    n->seen_kind = e->kind;
    return E_OK;
}

/* Blocks. A directory that is too large can only report that something has changed. */
static err_t scan(struct watched *w)
{
    for (struct name *n = next_name(w, NULL); n; n = next_name(w, n)) {
        n->seen = 0;
        n->is_touched = false;
    }
    w->scans_due--;
    const err_t err = directory_visit(&the_fs, w->link.hash, see_entry, w);
    w->is_scanned = !err;
    w->has_gap |= w->is_too_large && w->is_known;
    if (!err || w->is_too_large)
        return E_OK;
    w->scans_due++;
    return err;
}

static void report_name(const struct watched *w, const struct name *n, uint32_t mask)
{
    struct file_event e = {mask, .name.directory = {SPACE_DATA, w->link.hash}};
    strcpy(e.name.text, n->text);
    if (w->is_known && w->mask & mask & IN_ALL_EVENTS)
        watched_report(&e);
}

static void report_differences(struct watched *w)
{
    for (struct name *n = w->is_scanned ? next_name(w, NULL) : NULL, *next; n; n = next) {
        next = next_name(w, n);
        if (!n->is_touched && n->told != n->seen) {
            if (n->told)
                report_name(w, n, IN_DELETE | vfs_mask_of_kind(n->told_kind));
            if (n->seen)
                report_name(w, n, IN_CREATE | vfs_mask_of_kind(n->seen_kind));
            n->told = n->seen;
            n->told_kind = n->seen_kind;
        }
        if (!n->told)
            free_name(w, n);
    }
    w->is_scanned = false;
}

/* ---- one inode ---- */

/* A number that changes whenever another node writes the register. */
static uint64_t foreign_changes_of(const struct paxos_history *history)
{
    for (uint32_t i = 0; i < history->count; i++)
        if (history->changes[i].writer != the_fs.node)
            return history->changes[i].operation;
    return 0;
}

static void compare(struct watched *w, const struct inode *inode)
{
    const struct file_attributes now = inode_attributes(inode), old = w->attributes;
    const struct paxos_history *history = &inode->value->history;
    const struct link *link = inode_first_visible_link(inode);
    if (w->is_known && foreign_changes_of(history) != w->foreign_changes) {
        if (now.kind != FILE_DIRECTORY && (now.bytes != old.bytes || now.modified_ns != old.modified_ns))
            report_own(w, IN_MODIFY);
        if (now.mode != old.mode || now.user != old.user || now.group != old.group || now.links != old.links)
            report_own(w, IN_ATTRIB | vfs_mask_of_kind(now.kind));
        if (link && link->id != w->first_link && now.links == old.links)
            report_own(w, IN_MOVE_SELF);
    }
    if (now.kind == FILE_DIRECTORY && (!w->is_known || history->version != w->version))
        w->scans_due = inode->fields.children ? SCANS_OF_SPLIT : 1;
    w->attributes = now;
    w->version = history->version;
    w->foreign_changes = foreign_changes_of(history);
    w->first_link = link ? link->id : 0;
}

/* Blocks. A removal is reported a scan after it was seen, as names are. */
static err_t read_again(struct watched *w)
{
    struct inode inode;
    report_differences(w);
    events_closed(w->link.hash);
    TRY(volume_open(&the_fs));
    const err_t err = inode_read(&the_fs, w->link.hash, &inode);
    if (err && err != E_GONE)
        return err;
    w->is_removed = err || inode_is_removed(&inode);
    if (!err)
        compare(w, &inode);
    else
        w->scans_due = w->names.count > 0;
    value_drop(inode.value);
    if (w->scans_due)
        TRY(scan(w));
    if (!w->is_known)
        report_differences(w);
    w->is_known = true;
    if (w->has_gap) {
        w->has_gap = false;
        report_own(w, IN_Q_OVERFLOW);
    }
    return E_OK;
}

/* Blocks. */
static err_t refresh(struct watched *w, bool only_if_new)
{
    w->holds++;
    mutex_lock(&w->reading);
    err_t err = E_OK;
    if (!only_if_new || !w->is_known)
        err = read_again(w);
    mutex_unlock(&w->reading);
    w->holds--;
    return err;
}

/* ---- scans ---- */

static struct watched *enter(uint64_t inode)
{
    static const struct observer observer = {events_of_name, events_of_change};
    struct watched *w = watched_find(inode);
    if (!w) {
        w = allocate(sizeof *w);
        hash_add(&watched_inodes, &w->link, inode);
        lent_files_recall_all(&the_fs); /* reads under a grant give no events */
    }
    the_fs.observer = &observer;
    return w;
}

/* After an error all masks stay. */
static void copy_masks(void)
{
    static struct watched_file rows[INOTIFY_WATCHED_FILES_MAX / sizeof(struct watched_file)];
    struct array all = {0};
    uint32_t index = 0, bytes;
    err_t err;
    for (;;) {
        err = NAMES_CALL(inotify_watched, index, &index, rows, sizeof rows, &bytes);
        if (err || !bytes)
            break;
        array_add(&all, (struct slice){rows, bytes});
    }
    for (struct watched *w = NULL; !err;) {
        w = next_watched(w);
        if (!w)
            break;
        w->mask = 0;
    }
    EACH (const struct watched_file, row, all) {
        if (!id_is_alias(row->id))
            enter(row->id)->mask |= (uint32_t)row->mask | IN_IGNORED;
    }
    array_free(&all);
}

static void forget_unwatched(void)
{
    for (struct watched *w = next_watched(NULL), *next; w; w = next) {
        next = next_watched(w);
        if (w->mask || w->holds)
            continue;
        free_names(w);
        hash_remove(&watched_inodes, &w->link);
        release(w);
    }
}

/* Blocks. Returns how long it has worked; a wait for a missing quorum does not count. */
static uint64_t refresh_all(bool only_new)
{
    struct array ids = {0};
    uint64_t worked = 0;
    for (const struct watched *w = next_watched(NULL); w; w = next_watched(w))
        array_add(&ids, SLICE_OF(w->link.hash));
    EACH (const uint64_t, id, ids) {
        const uint64_t start = host_now();
        struct watched *w = watched_find(*id);
        if (w && refresh(w, only_new) != E_OK)
            w->has_gap |= !w->is_known;
        else
            worked += smaller(host_now() - start, SCAN_PAUSE);
    }
    array_free(&ids);
    return worked;
}

static void scans_task(void *unused)
{
    for (uint64_t worked = 0; watched_inodes.count; worked = refresh_all(false)) {
        pause_for(larger(SCAN_PAUSE, IDLE_FACTOR * worked));
        copy_masks();
        forget_unwatched();
    }
    the_fs.observer = NULL;
    has_task = false;
}

static void start_scans(void)
{
    has_task = has_task || (watched_inodes.count && task_start(scans_task, NULL) == E_OK);
}

err_t watched_add(uint64_t inode, struct watched **watched_out)
{
    *watched_out = enter(inode);
    start_scans();
    if (!has_task)
        return E_NO_MEMORY;
    return refresh(*watched_out, true);
}

void watched_resume(bool has_gap)
{
    if (!name_space(false)) /* it has not started yet */
        return;
    copy_masks();
    for (struct watched *w = NULL; has_gap;) {
        w = next_watched(w);
        if (!w)
            break;
        w->has_gap = true;
    }
    start_scans();
    if (!has_gap)
        (void)refresh_all(true);
}
