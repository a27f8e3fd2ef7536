#include "inodes.h"

#include <base/compare.h>
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "contents.h"
#include "host.h"
#include "names.h"

#define FILE_TRUST_NS      (3 * NS_PER_S)
#define DIRECTORY_TRUST_NS (30 * NS_PER_S)
#define TRUST_NS_MAX       (60 * NS_PER_S)
#define ALL_ACCESS (ACCESS3_READ | ACCESS3_LOOKUP | ACCESS3_MODIFY | ACCESS3_EXTEND | ACCESS3_DELETE | ACCESS3_EXECUTE)

static struct hash_table inodes;

bool inodes_start(void)
{
    inodes.bucket_count = the_mount.limits.names / 2 + 1;
    inodes.buckets = calloc(inodes.bucket_count, sizeof *inodes.buckets);
    return inodes.buckets != NULL;
}

/* ---- attributes ---- */

static uint64_t ns_of(nfstime3 time)
{
    return time.seconds * NS_PER_S + time.nseconds;
}

static bool has_state(const fattr3 *a, uint64_t size, nfstime3 modified, nfstime3 changed)
{
    return a->size == size && ns_of(a->mtime) == ns_of(modified) && ns_of(a->ctime) == ns_of(changed);
}

static bool is_same_file(const fattr3 *a, const fattr3 *b)
{
    return a->type == b->type && a->fileid == b->fileid;
}

static bool is_overtaken(const struct inode *inode, const fattr3 *a, uint64_t number)
{
    const uint64_t known = ns_of(inode->attributes.ctime), told = ns_of(a->ctime);
    return number < inode->heard_number && (told < known || (told == known && a->size <= inode->attributes.size));
}

static void invalidate(struct inode *inode)
{
    host_withdraw(inode);
    inode->version++;
    reads_forget(inode);
}

void inode_expire(struct inode *inode)
{
    host_withdraw(inode);
    inode->is_expired = true;
}

static void mark_stale(struct inode *inode)
{
    inode_expire(inode);
    inode->is_stale = true;
}

void inode_distrust(struct inode *inode)
{
    inode->is_expired = true;
    invalidate(inode);
}

void inode_set_bytes(struct inode *inode, uint64_t bytes)
{
    const bool differs = bytes != inode->bytes;
    if (differs)
        host_withdraw(inode);
    inode->bytes = bytes;
    if (differs && inode->pages)
        (void)host_pages_resize(inode->pages, bytes);
}

/* Whether `stat` would show the same. */
static bool looks_same(const fattr3 *a, const fattr3 *b)
{
    return has_state(a, b->size, b->mtime, b->ctime) && ns_of(a->atime) == ns_of(b->atime) && a->mode == b->mode &&
           a->uid == b->uid && a->gid == b->gid && a->nlink == b->nlink && a->used == b->used;
}

static void store(struct inode *inode, const fattr3 *a)
{
    const fattr3 *old = &inode->attributes;
    const uint64_t now = host_now();
    if (!inode->trust_ns || !has_state(old, a->size, a->mtime, a->ctime))
        inode->trust_ns = a->type == NF3DIR ? DIRECTORY_TRUST_NS : FILE_TRUST_NS;
    else if (now - inode->heard_ns >= inode->trust_ns)
        inode->trust_ns = smaller(2 * inode->trust_ns, TRUST_NS_MAX);
    if (inode->references && !looks_same(old, a))
        host_withdraw(inode);
    if (old->mode != a->mode || old->uid != a->uid || old->gid != a->gid)
        memset(inode->permissions, 0, sizeof inode->permissions);
    inode->attributes = *a;
    inode->attributes.size = smaller(a->size, INT64_MAX);
    inode->heard_ns = now;
    inode->heard_number = rpc_next_number;
    inode->is_expired = inode->is_stale = false;
    inode_set_bytes(inode, larger(inode->attributes.size, writes_end(inode)));
}

static void observe(struct inode *inode, const fattr3 *a, uint64_t number)
{
    if (!is_same_file(&inode->attributes, a)) {
        mark_stale(inode);
        return;
    }
    if (is_overtaken(inode, a, number))
        return;
    if (!has_state(&inode->attributes, a->size, a->mtime, a->ctime)) {
        invalidate(inode);
        memset(inode->permissions, 0, sizeof inode->permissions); /* its ACL may have changed */
    }
    store(inode, a);
}

void inode_observe(struct inode *inode, const post_op_attr *attributes, const struct call *call)
{
    if (attributes->attributes_follow == TRUE)
        observe(inode, &attributes->post_op_attr_u.attributes, call->number);
}

void inode_changed(struct inode *inode, const wcc_data *change, const struct call *call)
{
    const wcc_attr *before = &change->before.pre_op_attr_u.attributes;
    const fattr3 *after = &change->after.post_op_attr_u.attributes;
    host_withdraw(inode);
    inode->changes++;
    if (change->after.attributes_follow != TRUE || !is_same_file(&inode->attributes, after) ||
        is_overtaken(inode, after, call->number)) {
        inode->heard_number = rpc_next_number;
        inode_distrust(inode);
        return;
    }
    if (change->before.attributes_follow != TRUE ||
        !has_state(&inode->attributes, before->size, before->mtime, before->ctime))
        invalidate(inode);
    store(inode, after);
}

void inode_written(struct inode *inode, const wcc_data *change, const struct call *call)
{
    const fattr3 *after = &change->after.post_op_attr_u.attributes;
    the_mount.omits_attributes |= change->before.attributes_follow != TRUE;
    if (change->before.attributes_follow == TRUE || change->after.attributes_follow != TRUE ||
        !is_same_file(&inode->attributes, after) || after->size > inode->bytes) {
        inode_changed(inode, change, call);
        return;
    }
    inode->changes++;
    if (!is_overtaken(inode, after, call->number))
        store(inode, after);
    else
        inode->heard_number = rpc_next_number;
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
uint64_t inode_number_of(uint64_t fsid, uint64_t fileid)
{
    return fileid ^ (fsid ^ the_mount.root->attributes.fsid) * 0x9e3779b97f4a7c15ull;
}

struct file_attributes inode_describe(const struct inode *inode)
{
    const fattr3 *a = &inode->attributes;
    return (struct file_attributes){.kind = kind_of_type(a->type),
                                    .mode = a->mode & 07777,
                                    .links = inode->is_removed || inode->orphan ? 0 : a->nlink,
                                    .user = host_shown_user(a->uid),
                                    .group = host_shown_group(a->gid),
                                    .device = the_mount.device,
                                    .inode = inode_number_of(a->fsid, a->fileid),
                                    .bytes = inode->bytes,
                                    .allocated_bytes = a->used,
                                    .accessed_ns = ns_of(a->atime),
                                    .modified_ns = ns_of(a->mtime),
                                    .changed_ns = ns_of(a->ctime)};
}

/* ---- the table ---- */

struct inode *inode_find(const nfs_fh3 *handle, const fattr3 *attributes, uint64_t number)
{
    const uint32_t bytes = handle->data.data_len;
    ASSERT(bytes <= NFS3_FHSIZE);
    const uint64_t hash = crc32c(0, handle->data.data_val, bytes);
    for (struct hash_link *link = hash_find(&inodes, hash); link; link = hash_find_next(link)) {
        struct inode *inode = container_of(link, struct inode, by_handle);
        if (inode->handle_bytes == bytes && !memcmp(inode->handle, handle->data.data_val, bytes) &&
            !inode->is_removed && is_same_file(&inode->attributes, attributes)) {
            observe(inode, attributes, number);
            return inode_hold(inode);
        }
    }
    struct inode *inode = calloc(1, sizeof *inode);
    if (!inode)
        return NULL;
    inode->handle_bytes = bytes;
    memcpy(inode->handle, handle->data.data_val, bytes);
    mutex_init(&inode->mutex);
    pthread_cond_init(&inode->progress, NULL);
    list_init(&inode->in_cached);
    list_init(&inode->fetches);
    store(inode, attributes);
    hash_insert(&inodes, &inode->by_handle, hash);
    return inode_hold(inode);
}

struct inode *inode_hold(struct inode *inode)
{
    inode->references++;
    return inode;
}

void inode_release(struct inode *inode)
{
    while (inode && !--inode->references) {
        struct inode *parent = inode->parent;
        ASSERT(!inode->uses && !inode->writes && !inode->orphan && !inode->locks && list_empty(&inode->fetches));
        ASSERT(inode->placed_bytes == inode->appended_bytes);
        host_withdraw(inode);
        hash_remove(&inodes, &inode->by_handle);
        reads_drop_pages(inode);
        pthread_cond_destroy(&inode->progress);
        pthread_cond_destroy(&inode->mutex.unlocked);
        free(inode->name);
        free(inode->target);
        free(inode);
        inode = parent;
    }
}

void inode_use(struct inode *inode)
{
    inode_hold(inode)->uses++;
}

void inode_end_use(struct inode *inode)
{
    ASSERT(inode->uses);
    if (!--inode->uses && inode->orphan)
        orphans_wake();
    inode_release(inode);
}

void inode_mark_removed(struct inode *directory)
{
    directory->is_removed = true;
    invalidate(directory);
}

/* ---- calls ---- */

static err_t take_status(struct inode *inode, const struct procedure *procedure, err_t err, void *result)
{
    if (err) {
        memset(result, 0, procedure->result_bytes);
        return err;
    }
    err = error_of_status(*(const nfsstat3 *)result);
    if (err == E_STALE && procedure != &nfs_RENAME && procedure != &nfs_LINK) /* those two name a second inode */
        mark_stale(inode);
    return err;
}

err_t inode_result(struct inode *inode, struct call *call, void *result_out)
{
    return take_status(inode, call->procedure, rpc_result(call, result_out), result_out);
}

err_t inode_call(struct inode *inode, const struct identity *who, const struct procedure *procedure, void *arguments,
                 struct call **call_out, void *result_out)
{
    const struct call_text text = inode_call_text(inode, who, procedure, arguments);
    return take_status(inode, procedure, rpc_call(&the_mount.link, &text, call_out, result_out), result_out);
}

uint64_t inode_fresh_until(const struct inode *inode)
{
    return inode->is_expired || inode->heard_ns < the_mount.expired_ns ? 0 : inode->heard_ns + inode->trust_ns;
}

bool inode_is_fresh(const struct inode *inode)
{
    return host_now() < inode_fresh_until(inode);
}

err_t inode_fetch_attributes(struct inode *inode, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    if (inode->is_removed)
        return E_OK;
    TRY(inode_call(inode, who, &nfs_GETATTR, &(GETATTR3args){handle_of(inode)}, &call, &result));
    const fattr3 *a = &result.GETATTR3res_u.resok.obj_attributes;
    observe(inode, a, call->number);
    return is_same_file(&inode->attributes, a) ? E_OK : E_STALE;
}

err_t inode_refresh(struct inode *inode, const struct identity *who)
{
    if (inode_is_fresh(inode))
        return E_OK;
    return inode_fetch_attributes(inode, who);
}

/* The user's slot, or else the one that ends first. */
static struct permission *slot_for(struct inode *inode, const struct identity *who)
{
    struct permission *oldest = inode->permissions;
    for (struct permission *p = inode->permissions; p < inode->permissions + PERMISSION_SLOTS; p++) {
        if (p->who == who)
            return p;
        if (p->until_ns < oldest->until_ns)
            oldest = p;
    }
    return oldest;
}

/* A refusal is not taken from the cache, so that a granted permission applies at once. */
err_t inode_permits(struct inode *inode, const struct identity *who, uint32_t wanted)
{
    const struct permission *known = slot_for(inode, who);
    if (inode->is_removed ||
        (known->who == who && inode_is_fresh(inode) && host_now() < known->until_ns && !(wanted & ~known->granted)))
        return E_OK;
    SCOPED_CALL call = NULL;
    ACCESS3res result;
    const uint64_t changes = inode->changes;
    TRY(inode_call(inode, who, &nfs_ACCESS, &(ACCESS3args){handle_of(inode), ALL_ACCESS}, &call, &result));
    const ACCESS3resok *ok = &result.ACCESS3res_u.resok;
    inode_observe(inode, &ok->obj_attributes, call);
    if (changes == inode->changes)
        *slot_for(inode, who) = (struct permission){who, ok->access, host_now() + TRUST_NS_MAX};
    return wanted & ~ok->access ? E_ACCESS : E_OK;
}
