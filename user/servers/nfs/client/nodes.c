#include "nodes.h"

#include <base/compare.h>
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "contents.h"
#include "host.h"
#include "names.h"

#define FILE_TRUST_NS      (3 * SECOND)
#define DIRECTORY_TRUST_NS (30 * SECOND)
#define TRUST_NS_MAX       (60 * SECOND)
#define ALL_ACCESS         (ACCESS3_READ | ACCESS3_LOOKUP | ACCESS3_MODIFY | ACCESS3_EXTEND | ACCESS3_DELETE | ACCESS3_EXECUTE)

static struct hash_table nodes;

bool nodes_start(void)
{
    nodes.bucket_count = the_mount.limits.names / 2 + 1;
    nodes.buckets = calloc(nodes.bucket_count, sizeof *nodes.buckets);
    return nodes.buckets != NULL;
}

/* ---- attributes ---- */

static uint64_t ns_of(nfstime3 time)
{
    return time.seconds * SECOND + time.nseconds;
}

static bool has_state(const fattr3 *a, uint64_t size, nfstime3 modified, nfstime3 changed)
{
    return a->size == size && ns_of(a->mtime) == ns_of(modified) && ns_of(a->ctime) == ns_of(changed);
}

static bool is_same_file(const fattr3 *a, const fattr3 *b)
{
    return a->type == b->type && a->fileid == b->fileid;
}

static bool is_overtaken(const struct node *node, const fattr3 *a, uint64_t number)
{
    const uint64_t known = ns_of(node->attributes.ctime), told = ns_of(a->ctime);
    return number < node->heard_number && (told < known || (told == known && a->size <= node->attributes.size));
}

static void invalidate(struct node *node)
{
    host_withdraw(node);
    node->version++;
    reads_forget(node);
}

void node_expire(struct node *node)
{
    host_withdraw(node);
    node->is_expired = true;
}

static void mark_stale(struct node *node)
{
    node_expire(node);
    node->is_stale = true;
}

void node_distrust(struct node *node)
{
    node->is_expired = true;
    invalidate(node);
}

void node_set_bytes(struct node *node, uint64_t bytes)
{
    const bool differs = bytes != node->bytes;
    if (differs)
        host_withdraw(node);
    node->bytes = bytes;
    if (differs && node->pages)
        (void)host_pages_resize(node->pages, bytes);
}

/* Whether `stat` would show the same. */
static bool looks_same(const fattr3 *a, const fattr3 *b)
{
    return has_state(a, b->size, b->mtime, b->ctime) && ns_of(a->atime) == ns_of(b->atime) && a->mode == b->mode &&
           a->uid == b->uid && a->gid == b->gid && a->nlink == b->nlink && a->used == b->used;
}

static void store(struct node *node, const fattr3 *a)
{
    const fattr3 *old = &node->attributes;
    const uint64_t now = host_now();
    if (!node->trust_ns || !has_state(old, a->size, a->mtime, a->ctime))
        node->trust_ns = a->type == NF3DIR ? DIRECTORY_TRUST_NS : FILE_TRUST_NS;
    else if (now - node->heard_ns >= node->trust_ns)
        node->trust_ns = smaller(2 * node->trust_ns, TRUST_NS_MAX);
    if (node->references && !looks_same(old, a))
        host_withdraw(node);
    if (old->mode != a->mode || old->uid != a->uid || old->gid != a->gid)
        memset(node->permissions, 0, sizeof node->permissions);
    node->attributes = *a;
    node->attributes.size = smaller(a->size, INT64_MAX);
    node->heard_ns = now;
    node->heard_number = rpc_next_number;
    node->is_expired = node->is_stale = false;
    node_set_bytes(node, larger(node->attributes.size, writes_end(node)));
}

static void observe(struct node *node, const fattr3 *a, uint64_t number)
{
    if (!is_same_file(&node->attributes, a)) {
        mark_stale(node);
        return;
    }
    if (is_overtaken(node, a, number))
        return;
    if (!has_state(&node->attributes, a->size, a->mtime, a->ctime)) {
        invalidate(node);
        memset(node->permissions, 0, sizeof node->permissions); /* its ACL may have changed */
    }
    store(node, a);
}

void node_observe(struct node *node, const post_op_attr *attributes, const struct call *call)
{
    if (attributes->attributes_follow == TRUE)
        observe(node, &attributes->post_op_attr_u.attributes, call->number);
}

void node_changed(struct node *node, const wcc_data *change, const struct call *call)
{
    const wcc_attr *before = &change->before.pre_op_attr_u.attributes;
    const fattr3 *after = &change->after.post_op_attr_u.attributes;
    host_withdraw(node);
    node->changes++;
    if (change->after.attributes_follow != TRUE || !is_same_file(&node->attributes, after) ||
        is_overtaken(node, after, call->number)) {
        node->heard_number = rpc_next_number;
        node_distrust(node);
        return;
    }
    if (change->before.attributes_follow != TRUE ||
        !has_state(&node->attributes, before->size, before->mtime, before->ctime))
        invalidate(node);
    store(node, after);
}

void node_written(struct node *node, const wcc_data *change, const struct call *call)
{
    const fattr3 *after = &change->after.post_op_attr_u.attributes;
    the_mount.omits_attributes |= change->before.attributes_follow != TRUE;
    if (change->before.attributes_follow == TRUE || change->after.attributes_follow != TRUE ||
        !is_same_file(&node->attributes, after) || after->size > node->bytes) {
        node_changed(node, change, call);
        return;
    }
    node->changes++;
    if (!is_overtaken(node, after, call->number))
        store(node, after);
    else
        node->heard_number = rpc_next_number;
}

uint32_t kind_of_type(ftype3 type)
{
    switch (type) {
    case NF3REG:
        return FILE_REGULAR;
    case NF3DIR:
        return FILE_DIRECTORY;
    case NF3LNK:
        return FILE_SYMLINK;
    case NF3SOCK:
        return FILE_SOCKET;
    case NF3FIFO:
        return FILE_PIPE;
    default:
        return FILE_ENDPOINT;
    }
}

/* An export can span file systems, each of which numbers its own files. */
uint64_t inode_of(uint64_t fsid, uint64_t fileid)
{
    return fileid ^ (fsid ^ the_mount.root->attributes.fsid) * 0x9e3779b97f4a7c15ull;
}

struct file_attributes node_describe(const struct node *node)
{
    const fattr3 *a = &node->attributes;
    return (struct file_attributes){.kind = kind_of_type(a->type),
                                    .mode = a->mode & 07777,
                                    .links = node->is_removed || node->orphan ? 0 : a->nlink,
                                    .user = host_shown_user(a->uid),
                                    .group = host_shown_group(a->gid),
                                    .device = the_mount.device,
                                    .inode = inode_of(a->fsid, a->fileid),
                                    .bytes = node->bytes,
                                    .allocated_bytes = a->used,
                                    .accessed_ns = ns_of(a->atime),
                                    .modified_ns = ns_of(a->mtime),
                                    .changed_ns = ns_of(a->ctime)};
}

/* ---- the table ---- */

struct node *node_find(const nfs_fh3 *handle, const fattr3 *attributes, uint64_t number)
{
    const uint32_t bytes = handle->data.data_len;
    ASSERT(bytes <= NFS3_FHSIZE);
    const uint64_t hash = crc32c(0, handle->data.data_val, bytes);
    for (struct hash_link *link = hash_find(&nodes, hash); link; link = hash_find_next(link)) {
        struct node *node = container_of(link, struct node, by_handle);
        if (node->handle_bytes == bytes && !memcmp(node->handle, handle->data.data_val, bytes) && !node->is_removed &&
            is_same_file(&node->attributes, attributes)) {
            observe(node, attributes, number);
            return node_hold(node);
        }
    }
    struct node *node = calloc(1, sizeof *node);
    if (!node)
        return NULL;
    node->handle_bytes = bytes;
    memcpy(node->handle, handle->data.data_val, bytes);
    gate_init(&node->gate);
    pthread_cond_init(&node->progress, NULL);
    list_init(&node->in_cached);
    list_init(&node->fetches);
    store(node, attributes);
    hash_insert(&nodes, &node->by_handle, hash);
    return node_hold(node);
}

struct node *node_hold(struct node *node)
{
    node->references++;
    return node;
}

void node_release(struct node *node)
{
    while (node && !--node->references) {
        struct node *parent = node->parent;
        ASSERT(!node->uses && !node->writes && !node->orphan && !node->locks && list_empty(&node->fetches));
        ASSERT(node->placed_bytes == node->appended_bytes);
        host_withdraw(node);
        hash_remove(&nodes, &node->by_handle);
        reads_drop_pages(node);
        pthread_cond_destroy(&node->progress);
        pthread_cond_destroy(&node->gate.opened);
        free(node->name);
        free(node->target);
        free(node);
        node = parent;
    }
}

void node_use(struct node *node)
{
    node_hold(node)->uses++;
}

void node_end_use(struct node *node)
{
    ASSERT(node->uses);
    if (!--node->uses && node->orphan)
        orphans_wake();
    node_release(node);
}

void node_mark_removed(struct node *directory)
{
    directory->is_removed = true;
    invalidate(directory);
}

/* ---- calls ---- */

static err_t take_status(struct node *node, const struct procedure *procedure, err_t err, void *result)
{
    if (err) {
        memset(result, 0, procedure->result_bytes);
        return err;
    }
    err = error_of_status(*(const nfsstat3 *)result);
    if (err == E_STALE && procedure != &nfs_RENAME && procedure != &nfs_LINK) /* those two name a second node */
        mark_stale(node);
    return err;
}

err_t node_result(struct node *node, struct call *call, void *result_out)
{
    return take_status(node, call->procedure, rpc_result(call, result_out), result_out);
}

err_t node_call(struct node *node, const struct identity *who, const struct procedure *procedure, void *arguments,
                struct call **call_out, void *result_out)
{
    const struct call_text text = node_call_text(node, who, procedure, arguments);
    return take_status(node, procedure, rpc_call(&the_mount.link, &text, call_out, result_out), result_out);
}

uint64_t node_fresh_until(const struct node *node)
{
    return node->is_expired || node->heard_ns < the_mount.expired_ns ? 0 : node->heard_ns + node->trust_ns;
}

bool node_is_fresh(const struct node *node)
{
    return host_now() < node_fresh_until(node);
}

err_t node_fetch_attributes(struct node *node, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    if (node->is_removed)
        return E_OK;
    TRY(node_call(node, who, &nfs_GETATTR, &(GETATTR3args){handle_of(node)}, &call, &result));
    const fattr3 *a = &result.GETATTR3res_u.resok.obj_attributes;
    observe(node, a, call->number);
    return is_same_file(&node->attributes, a) ? E_OK : E_STALE;
}

err_t node_refresh(struct node *node, const struct identity *who)
{
    if (node_is_fresh(node))
        return E_OK;
    return node_fetch_attributes(node, who);
}

/* The user's slot, or else the one that ends first. */
static struct permission *slot_for(struct node *node, const struct identity *who)
{
    struct permission *oldest = node->permissions;
    for (struct permission *p = node->permissions; p < node->permissions + PERMISSION_SLOTS; p++) {
        if (p->who == who)
            return p;
        if (p->until_ns < oldest->until_ns)
            oldest = p;
    }
    return oldest;
}

/* A refusal is not taken from the cache, so that a granted permission applies at once. */
err_t node_permits(struct node *node, const struct identity *who, uint32_t wanted)
{
    const struct permission *known = slot_for(node, who);
    if (node->is_removed ||
        (known->who == who && node_is_fresh(node) && host_now() < known->until_ns && !(wanted & ~known->granted)))
        return E_OK;
    SCOPED_CALL call = NULL;
    ACCESS3res result;
    const uint64_t changes = node->changes;
    TRY(node_call(node, who, &nfs_ACCESS, &(ACCESS3args){handle_of(node), ALL_ACCESS}, &call, &result));
    const ACCESS3resok *ok = &result.ACCESS3res_u.resok;
    node_observe(node, &ok->obj_attributes, call);
    if (changes == node->changes)
        *slot_for(node, who) = (struct permission){who, ok->access, host_now() + TRUST_NS_MAX};
    return wanted & ~ok->access ? E_ACCESS : E_OK;
}
