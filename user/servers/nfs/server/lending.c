/* Lets programs look up paths and read open files without a message, through timed grants (abi/lookups.h).
 *
 * 1. A grant or an entry ends when this client would ask the NFS server again. For a path that is the case after 0.1 s.
 * 2. The client withdraws an inode before it changes what it knows about it (host_withdraw). A walk during which any
 * inode was withdrawn gives no entry.
 * 3. A file is not lent while this node may write to it or locks it. */
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>
#include <vfs/lookups.h>

#include "server.h"

#define MEMORY_SHARE 8u /* of the node's, by which the tables are sized */
#define WALK_MAX     64u

static struct lookups lookups;
static uint64_t withdrawals;

static void *resize(void *block, size_t bytes)
{
    if (bytes)
        return realloc(block, bytes);
    free(block);
    return NULL;
}

void lending_start(void)
{
    lookups = (struct lookups){.resize = resize, .memory_bytes = node_memory_bytes / MEMORY_SHARE};
    lookups_start(&lookups);
}

void host_withdraw(struct inode *inode)
{
    withdrawals++;
    if (inode) {
        lookups_withdraw(&lookups, id_of_inode(inode));
        pages_recall(inode->pages);
    } else {
        lookups_withdraw_all(&lookups);
        pages_recall_all();
    }
}

static bool is_in_use(const struct inode *inode)
{
    return inode->writers || inode->writes || inode->placed_bytes != inode->appended_bytes || inode->storer ||
           inode->locks;
}

/* ---- paths ---- */

static uint64_t valid_until(const struct inode *inode, bool is_found)
{
    if (is_in_use(inode))
        return 0;
    if (is_found)
        return inode_fresh_until(inode);
    return smaller(inode_fresh_until(inode), inode->heard_ns + NAMES_TRUST_NS);
}

/* The walk holds every inode that it has met, and the one that it has found comes last. */
static void publish(const struct walk *w, const char *path, const struct file_attributes *attributes)
{
    struct lookup_condition conditions[WALK_MAX];
    struct lookup_entry entry = {strlen(path), host_now() + NAMES_TRUST_NS, .found.attributes = *attributes};
    if (!w->held_count || w->held_count > WALK_MAX)
        return;
    for (uint32_t i = 0; i < w->held_count; i++) {
        conditions[i] = (struct lookup_condition){.source = id_of_inode(w->held[i])};
        entry.until_ns = smaller(entry.until_ns, valid_until(w->held[i], attributes->kind && i + 1 == w->held_count));
    }
    memcpy(entry.path, path, entry.path_bytes);
    if (host_now() < entry.until_ns)
        lookups_add(&lookups, w->client.user, &entry, conditions, w->held_count);
}

static err_t on_look_up(struct request *r, const struct lookups_look_up_in *in, struct lookups_look_up_out *out)
{
    const struct walk *w = &worker_of(r)->walk;
    struct file_attributes *attributes = (void *)worker_of(r)->scratch;
    struct names_attributes_out found;
    const uint64_t withdrawals_before = withdrawals;
    const err_t err = vfs_names_attributes(r, &(struct names_attributes_in){.path = in->path}, &found);
    if (err && err != E_NO_ENTRY)
        return err;
    if (err)
        *attributes = (struct file_attributes){0};
    *out = (struct lookups_look_up_out){.attributes = attributes, .attributes_length = sizeof *attributes};
    if (r->remote)
        return E_OK;
    if (lookups_wants(&lookups, w->client.user, in->path, in->path_length) && withdrawals == withdrawals_before)
        publish(w, in->path, attributes);
    if (in->has_grant)
        return E_OK;
    out->ticket =
        lookups_lend(&lookups, w->client.user, r->reply, (struct grant_deadline){DEADLINE_NEVER, 0}, &out->buckets);
    out->now_ns = host_now();
    return E_OK;
}

/* ---- open files ---- */

/* Returns the ticket, or 0. The attributes are then in the scratch memory. A read under a grant gives no event. */
static uint64_t lend(const struct request *r, const struct opened *o)
{
    struct inode *inode = o->inode;
    if (r->remote || (o->flags & (OPEN_READ | OPEN_WRITE | OPEN_DIRECT)) != OPEN_READ ||
        inode->attributes.type != NF3REG || is_in_use(inode) || events_are_wanted(inode) || !inode_is_fresh(inode) ||
        !reads_pages(inode))
        return 0;
    *(struct file_attributes *)worker_of(r)->scratch = opened_describe(o);
    return pages_lend(inode->pages, r->reply, inode_fresh_until(inode));
}

static err_t on_open(struct request *r, const struct lookups_open_in *in, struct lookups_open_out *out)
{
    const struct directory_open_at_in request = {
        .flags = OPEN_READ, .follow = in->follow, .path = in->path, .directory = in->directory};
    struct directory_open_at_out opened = {0};
    TRY(directory_handlers.open_at(r, &request, &opened));
    *out = (struct lookups_open_out){.file = opened.file,
                                     .file_give = opened.file_give,
                                     .kind = opened.kind,
                                     .bytes = opened.bytes,
                                     .attributes = worker_of(r)->scratch};
    if (opened.kind == FILE_REGULAR)
        out->ticket = lend(r, worker_of(r)->file);
    out->attributes_length = out->ticket ? sizeof(struct file_attributes) : 0;
    return E_OK;
}

err_t serve_lend(struct request *r, const struct direct_read_lend_in *in, struct direct_read_lend_out *out)
{
    const struct opened *o = worker_of(r)->file;
    if (is_in_use(o->inode))
        return E_NOT_SUPPORTED;
    TRY(inode_refresh(o->inode, o->who));
    *out =
        (struct direct_read_lend_out){lend(r, o), o->position, worker_of(r)->scratch, sizeof(struct file_attributes)};
    return out->ticket ? E_OK : E_NOT_SUPPORTED;
}

const struct lookups_server lookups_handlers = {.look_up = on_look_up, .open = on_open};
