/* Observes the calls on names: "changes to names are durable when the call returns", and are atomic across nodes.
 *
 * 1. Each path has a history of changes, each of which makes it absent or present.
 * 2. A lookup may see any change, unless that had returned before another began that was confirmed before the lookup.
 * 3. A lookup that only one change explains confirms it, and with it the other half of a rename.
 * 4. A rename makes the history of all paths below both names void. A symbolic link, an unusual path or a restore ends
 * all checks, since two paths may then be one name. */
#include "../../wrap.h"
#include "oracles.h"
#include "snapshots/transfer.h"

#include <vfs/vfs.h>

#define BUCKETS   16381u
#define ANY_INODE UINT64_MAX

PROBE(path_lookup);
PROBE(path_open);
PROBE(path_describe);
PROBE(path_change);
PROBE(path_create);
PROBE(path_remove);
PROBE(path_link);
PROBE(path_link_inode);
PROBE(path_rename);
PROBE(import_change);
PROBE(expect_no_garbage);

struct name_event {
    struct name_event *next, *twin;
    uint64_t inode; /* 0: the name is absent afterwards */
    uint64_t begun, returned, confirmed;
    bool is_refused;   /* it has had no effect */
    bool is_unusual;   /* its path is */
    bool is_exclusive; /* it has found the name absent */
    bool may_be_idle;  /* its success does not show that it has had an effect */
};

struct observed_name {
    struct observed_name *next;
    uint64_t hash;
    struct name_event *events; /* the newest first */
    uint32_t renames;          /* in flight or in doubt */
    uint64_t renamed;
};

static struct observed_name *names[BUCKETS];
static struct observed_open *expected_open;
static bool has_aliases, has_hard_links;

static struct observed_name *name_of(const char *path, size_t bytes, bool creates)
{
    const uint64_t hash = checksum((struct slice){path, bytes}, world.fresh_starts);
    struct observed_name **link = &names[hash % BUCKETS];
    while (*link && (*link)->hash != hash)
        link = &(*link)->next;
    if (!*link && creates) {
        *link = oracle_allocate(sizeof **link);
        (*link)->hash = hash;
    }
    return *link;
}

static const char *plain(const char *path)
{
    return path + strspn(path, "/");
}

static bool is_usual(const struct caller *caller, const char *path)
{
    const size_t bytes = strlen(path);
    return caller->start == VFS_ROOT && caller->to_start == VFS_ROOT && bytes && path[0] != '.' &&
           path[bytes - 1] != '/' && !strstr(path, "//") && !strstr(path, "/.");
}

/* Events from before this moment may have been about another name. */
static uint64_t valid_since(const char *path)
{
    uint64_t since = 0;
    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        const struct observed_name *parent = name_of(path, (size_t)(slash - path), false);
        if (parent)
            since = larger(since, parent->renames ? NO_MOMENT : parent->renamed);
    }
    return since;
}

/* Events are never freed, since calls in flight and twins point to them. */
static struct name_event *event_begin(const struct caller *caller, const char *path, uint64_t inode)
{
    struct name_event *event = oracle_allocate(sizeof *event);
    *event = (struct name_event){.inode = inode, moment_now(), NO_MOMENT, NO_MOMENT};
    path = plain(path);
    if (!is_usual(caller, path)) {
        event->is_unusual = true;
        return event;
    }
    struct observed_name *name = name_of(path, strlen(path), true);
    event->next = name->events;
    name->events = event;
    return event;
}

static void event_end(struct name_event *event, err_t err)
{
    event->returned = moment_now();
    event->is_refused = err && err != E_IO && err != E_FULL;
    has_aliases |= event->is_unusual && !event->is_refused;
    if (!err && !event->may_be_idle)
        event->confirmed = smaller(event->confirmed, event->returned);
}

static bool is_shown_by(const struct name_event *event, uint64_t inode)
{
    return !event->is_refused && (event->inode == inode || (inode && event->inode == ANY_INODE));
}

static void check_name(struct observed_call call, const struct caller *caller, const char *path, uint64_t inode)
{
    path = plain(path);
    const struct observed_name *name = is_usual(caller, path) ? name_of(path, strlen(path), false) : NULL;
    if (!name || has_aliases || world.may_lose_data)
        return;
    const uint64_t since = valid_since(path);
    uint64_t replaced_before = 0;
    uint32_t count = 0;
    struct name_event *shown = NULL;
    for (const struct name_event *e = name->events; e; e = e->next)
        if (e->begun > since && e->confirmed < call.begun)
            replaced_before = larger(replaced_before, e->begun);
    for (struct name_event *e = name->events; e && replaced_before; e = e->next) {
        if (e->returned > replaced_before && is_shown_by(e, inode)) {
            shown = e;
            count++;
        }
    }
    if (replaced_before && !count)
        violated("changes to names are durable when the call returns, and atomic across nodes", "node %u finds %s %s",
                 call.fs->node, path, inode ? "present" : "absent");
    if (count == 1 && !shown->may_be_idle) {
        shown->confirmed = smaller(shown->confirmed, moment_now());
        if (shown->twin && !shown->twin->may_be_idle)
            shown->twin->confirmed = smaller(shown->twin->confirmed, shown->confirmed);
    }
}

static void check_lookup(struct observed_call call, const struct caller *caller, const char *path, err_t err,
                         const struct inode *inode)
{
    if (!err || err == E_NO_ENTRY)
        check_name(call, caller, path, err ? 0 : inode->value->id);
    service_note_call(call, call.begun_at, err);
}

/* Two calls can both find a name absent only if a removal may lie between them. */
static void check_exclusive(struct name_event *event, const char *path)
{
    const struct observed_name *name = name_of(plain(path), strlen(plain(path)), false);
    if (!name || event->is_unusual || has_aliases || world.may_lose_data)
        return;
    const uint64_t since = valid_since(plain(path));
    const struct name_event *rival = name->events;
    while (rival && !rival->is_exclusive)
        rival = rival->next;
    event->is_exclusive = true;
    if (!rival || smaller(rival->begun, event->begun) < since)
        return;
    for (const struct name_event *e = name->events; e; e = e->next)
        if (!e->inode && !e->is_refused &&
            (e->confirmed == NO_MOMENT || e->returned > smaller(rival->begun, event->begun)))
            return;
    violated("link, mkdir and O_EXCL are atomic across nodes", "%s was created twice", path);
}

static err_t end_creation(struct observed_call call, struct name_event *event, const char *path, err_t err)
{
    event_end(event, err);
    if (!err)
        check_exclusive(event, path);
    service_note_call(call, call.begun_at, err);
    return err;
}

void names_expect_open(struct observed_open *open)
{
    expected_open = open;
}

err_t probe_path_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                      struct inode *inode, bool *is_new)
{
    struct observed_open *open = expected_open;
    const struct observed_call call = call_begin(fs);
    const uint64_t found = borrower_finds(fs, caller, path);
    if (found)
        check_name(call, caller, path, found);
    const bool creates = flags & OPEN_CREATE && !(flags & OPEN_UNNAMED);
    struct name_event *event = creates ? event_begin(caller, path, ANY_INODE) : NULL;
    const err_t err = real_path_open(fs, caller, path, flags, mode, inode, is_new);
    if (event && !err && *is_new) {
        event->inode = inode->value->id;
        return end_creation(call, event, path, err);
    }
    if (event && err)
        event_end(event, err);
    else if (event)
        event_end(event, E_EXISTS);
    if (!(flags & OPEN_UNNAMED))
        check_lookup(call, caller, path, err, inode);
    if (!err && flags & OPEN_TRUNCATE && inode->fields.header.type == FILE_REGULAR) {
        const struct observed_opener by = {.fs = fs, .file = observed_file_of(inode->value->id)};
        open->truncation = change_begin(&by, 0, UINT64_MAX, NULL, open->fence);
    }
    return err;
}

err_t probe_path_lookup(struct fs *fs, const struct caller *caller, const char *path, struct inode *inode)
{
    const struct observed_call call = call_begin(fs);
    const err_t err = real_path_lookup(fs, caller, path, inode);
    check_lookup(call, caller, path, err, inode);
    return err;
}

err_t probe_path_describe(struct fs *fs, const struct caller *caller, const char *path,
                          struct file_attributes *attributes)
{
    const struct observed_call call = call_begin(fs);
    if (borrower_looks_up(fs, caller, path, attributes)) {
        check_name(call, caller, path, attributes->inode);
        TRY(attributes->kind ? E_OK : E_NO_ENTRY);
    } else {
        const err_t err = real_path_describe(fs, caller, path, attributes);
        if (!err || err == E_NO_ENTRY)
            borrower_has_asked(fs, caller, path);
        TRY(err);
    }
    if (attributes->kind == FILE_REGULAR) {
        contents_check_size(observed_file_of(attributes->inode), call, attributes->bytes, false);
        contents_check_times(observed_file_of(attributes->inode), call, attributes);
    }
    return E_OK;
}

err_t probe_path_change(struct fs *fs, const struct caller *caller, const char *path, uint32_t which,
                        const struct file_attributes *values)
{
    contents_note_setting_of_times(which);
    return real_path_change(fs, caller, path, which, values);
}

err_t probe_path_create(struct fs *fs, const struct caller *caller, const char *path, uint32_t kind, uint32_t mode,
                        struct slice data, struct inode *inode)
{
    const struct observed_call call = call_begin(fs);
    struct name_event *event = event_begin(caller, path, ANY_INODE);
    has_aliases |= kind == FILE_SYMLINK;
    return end_creation(call, event, path, real_path_create(fs, caller, path, kind, mode, data, inode));
}

err_t probe_path_link(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    const struct observed_call call = call_begin(fs);
    struct name_event *event = event_begin(caller, to, ANY_INODE);
    has_hard_links = true;
    return end_creation(call, event, to, real_path_link(fs, caller, from, to));
}

err_t probe_path_link_inode(struct fs *fs, const struct caller *caller, uint64_t inode, uint32_t flags, const char *to)
{
    const struct observed_call call = call_begin(fs);
    struct name_event *event = event_begin(caller, to, ANY_INODE);
    has_hard_links = true;
    return end_creation(call, event, to, real_path_link_inode(fs, caller, inode, flags, to));
}

err_t probe_path_remove(struct fs *fs, const struct caller *caller, const char *path, bool directory)
{
    const struct observed_call call = call_begin(fs);
    struct name_event *event = event_begin(caller, path, 0);
    const err_t err = real_path_remove(fs, caller, path, directory);
    event_end(event, err);
    service_note_call(call, call.begun_at, err);
    return err;
}

/* A rename does nothing if both paths name one inode. */
err_t probe_path_rename(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    const struct observed_call call = call_begin(fs);
    struct name_event *gone = event_begin(caller, from, 0), *come = event_begin(caller, to, ANY_INODE);
    struct observed_name *both[] = {name_of(plain(from), strlen(plain(from)), true),
                                    name_of(plain(to), strlen(plain(to)), true)};
    gone->twin = come;
    come->twin = gone;
    gone->may_be_idle = has_hard_links || both[0] == both[1];
    both[0]->renames++;
    both[1]->renames++;
    const err_t err = real_path_rename(fs, caller, from, to);
    gone->may_be_idle |= has_hard_links;
    event_end(gone, err);
    event_end(come, err);
    for (uint32_t i = 0; i < 2 && (!err || gone->is_refused); i++) {
        both[i]->renames--;
        if (!err)
            both[i]->renamed = moment_now();
    }
    service_note_call(call, call.begun_at, err);
    return err;
}

err_t probe_import_change(struct fs *fs, enum transfer_change change, struct slice entry, uint64_t trash)
{
    struct transfer_entry head;
    if (slice_get(entry, &head, sizeof head))
        observed_file_of(head.inode)->has_unseen_changes = true;
    has_aliases = true;
    return real_import_change(fs, change, entry, trash);
}

/* ---- link counts ---- */

struct counted {
    uint64_t inode, links, names;
};

static void count_names(struct fs *fs, const char *directory, struct array *files)
{
    struct array entries = {0};
    list_names(fs, directory, &entries);
    EACH (const struct name, entry, entries) {
        char path[1024];
        struct file_attributes found;
        struct counted *known = NULL;
        snprintf(path, sizeof path, "%s/%s", directory, entry->text);
        if (path_describe(fs, path, &found) != E_OK)
            continue;
        if (found.kind == FILE_DIRECTORY)
            count_names(fs, path, files);
        if (found.kind == FILE_DIRECTORY || found.links == 1)
            continue;
        EACH (struct counted, file, *files) {
            if (file->inode == found.inode)
                known = file;
        }
        if (!known)
            known = array_add(files, SLICE_OF(((struct counted){found.inode, found.links, 0})));
        known->names++;
    }
    array_free(&entries);
}

/* A scenario calls this when it has ended, so the oracle may use the file system. */
void probe_expect_no_garbage(struct fs *fs, uint64_t kept_registers)
{
    struct array files = {0};
    if (has_hard_links && !world.may_lose_data)
        count_names(fs, "", &files);
    EACH (const struct counted, file, files) {
        if (file->links != file->names)
            violated("link and unlink are atomic across nodes", "inode %lx has %lu names and a link count of %lu",
                     file->inode, file->names, file->links);
    }
    array_free(&files);
    real_expect_no_garbage(fs, kept_registers);
}
