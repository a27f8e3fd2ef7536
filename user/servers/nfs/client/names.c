/* The cache of names.
 *
 * 1. An entry is valid while its directory has the version that it had then.
 * 2. The directory's attributes must be under 0.1 s old. Otherwise a job could write into a directory that another node
 *    has just moved away, or miss a file that was just made.
 * 3. An entry also ends by its own age, since a change may leave a directory's times as they were.
 * 4. Entries hold their inodes, so the least recently used ones limit the number of inodes too. */
#include "names.h"

#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"

#define MISSING_AGE_NS (30 * NS_PER_S)
#define PRESENT_AGE_NS (300 * NS_PER_S)

struct entry {
    struct hash_link by_name;
    struct list by_use;
    struct inode *directory, *inode; /* a missing name has no inode */
    uint64_t version, noted_ns;
    char name[];
};

static struct hash_table entries;
static struct list by_use = LIST_INIT(by_use);

bool names_start(void)
{
    entries.bucket_count = the_mount.limits.names / 2 + 1;
    entries.buckets = calloc(entries.bucket_count, sizeof *entries.buckets);
    return entries.buckets != NULL;
}

static uint64_t hash_of(const struct inode *directory, const char *name)
{
    return crc32c(crc32c(0, &directory, sizeof directory), name, strlen(name));
}

static struct entry *find(const struct inode *directory, const char *name)
{
    for (struct hash_link *link = hash_find(&entries, hash_of(directory, name)); link; link = hash_find_next(link)) {
        struct entry *e = container_of(link, struct entry, by_name);
        if (e->directory == directory && !strcmp(e->name, name))
            return e;
    }
    return NULL;
}

static struct entry *find_valid(const struct inode *directory, const char *name)
{
    struct entry *e = find(directory, name);
    if (!e || e->version != directory->version || (e->inode && (e->inode->is_stale || e->inode->is_removed)))
        return NULL;
    const uint64_t most_ns = e->inode ? PRESENT_AGE_NS : MISSING_AGE_NS;
    return host_now() - e->noted_ns < most_ns ? e : NULL;
}

static void drop(struct entry *e)
{
    hash_remove(&entries, &e->by_name);
    list_remove(&e->by_use);
    inode_release(e->inode);
    inode_release(e->directory);
    free(e);
}

void names_forget(struct inode *directory, const char *name)
{
    struct entry *e = find(directory, name);
    if (!e)
        return;
    host_withdraw(directory);
    drop(e);
}

enum known_name names_peek(const struct inode *directory, const char *name)
{
    const struct entry *e = find_valid(directory, name);
    if (!e)
        return NAME_UNKNOWN;
    return e->inode ? NAME_PRESENT : NAME_MISSING;
}

/* ---- where an inode is ---- */

bool names_is_below(const struct inode *inner, const struct inode *outer)
{
    while (inner && inner != outer)
        inner = inner->parent;
    return inner != NULL;
}

/* Renames by other clients can make a directory seem to lie below itself. Its old place then stays. */
void names_place(struct inode *inode, struct inode *directory, const char *name)
{
    if ((inode->parent == directory && !strcmp(inode->name, name)) || names_is_below(directory, inode) ||
        inode == the_mount.root)
        return;
    char *copy = strdup(name);
    if (!copy)
        return;
    struct inode *old_parent = inode->parent;
    if (old_parent) /* the new one may have a watch */
        host_withdraw(inode);
    free(inode->name);
    inode->name = copy;
    inode->parent = inode_hold(directory);
    inode_release(old_parent);
}

err_t names_append_path(const struct inode *inode, char *path, size_t capacity)
{
    size_t end = strlen(path);
    if (inode->is_removed || inode->orphan)
        return E_NO_ENTRY;
    for (const struct inode *n = inode; n->parent; n = n->parent)
        end += 1 + strlen(n->name);
    if (end >= capacity)
        return E_TOO_LONG;
    path[end] = 0;
    for (const struct inode *n = inode; n->parent; n = n->parent) {
        const size_t bytes = strlen(n->name);
        end -= bytes;
        memcpy(path + end, n->name, bytes);
        path[--end] = '/';
    }
    return E_OK;
}

void names_note(struct inode *directory, const char *name, struct inode *inode, uint64_t changes)
{
    const size_t bytes = strlen(name) + 1;
    struct entry *old = find(directory, name);
    if (old && old->inode != inode)
        host_withdraw(directory);
    if (old)
        drop(old);
    if (inode && (directory->changes == changes || !inode->parent))
        names_place(inode, directory, name);
    struct entry *e = directory->changes == changes ? malloc(sizeof *e + bytes) : NULL;
    if (!e)
        return;
    *e = (struct entry){.directory = inode_hold(directory),
                        .inode = inode ? inode_hold(inode) : NULL,
                        .version = directory->version,
                        .noted_ns = host_now()};
    memcpy(e->name, name, bytes);
    ASSERT(!find(directory, name));
    hash_insert(&entries, &e->by_name, hash_of(directory, name));
    list_append(&by_use, &e->by_use);
    if (entries.count > the_mount.limits.names)
        drop(container_of(by_use.next, struct entry, by_use));
}

/* ---- looking up ---- */

err_t names_ask_server(struct inode *directory, const char *name, const struct identity *who, struct inode **inode_out)
{
    SCOPED_CALL call = NULL;
    SCOPED_CALL second = NULL;
    LOOKUP3res result;
    GETATTR3res described;
    const uint64_t changes = directory->changes;
    const err_t err =
        inode_call(directory, who, &nfs_LOOKUP, &(LOOKUP3args){{handle_of(directory), (char *)name}}, &call, &result);
    if (err == E_NO_ENTRY) {
        inode_observe(directory, &result.LOOKUP3res_u.resfail.dir_attributes, call);
        names_note(directory, name, NULL, changes);
    }
    TRY(err);
    const LOOKUP3resok *ok = &result.LOOKUP3res_u.resok;
    const fattr3 *attributes = &ok->obj_attributes.post_op_attr_u.attributes;
    inode_observe(directory, &ok->dir_attributes, call);
    const uint64_t version = directory->version;
    if (ok->obj_attributes.attributes_follow != TRUE) {
        const struct call_text text = inode_call_text(directory, who, &nfs_GETATTR, &(GETATTR3args){ok->object});
        TRY(rpc_call(&the_mount.link, &text, &second, &described));
        TRY(error_of_status(described.status));
        attributes = &described.GETATTR3res_u.resok.obj_attributes;
    }
    *inode_out = inode_find(&ok->object, attributes, call->number);
    if (!*inode_out)
        return E_NO_MEMORY;
    names_note(directory, name, *inode_out, version == directory->version ? changes : UINT64_MAX);
    return E_OK;
}

err_t names_look_up(struct inode *directory, const char *name, const struct identity *who, struct inode **inode_out)
{
    if (find_valid(directory, name) && host_now() - directory->heard_ns >= NAMES_TRUST_NS)
        TRY(inode_fetch_attributes(directory, who));
    struct entry *e = find_valid(directory, name);
    if (e) {
        TRY(inode_permits(directory, who, ACCESS3_LOOKUP));
        TRY(inode_refresh(directory, who));
        e = find_valid(directory, name);
    }
    if (!e)
        return names_ask_server(directory, name, who, inode_out);
    list_remove(&e->by_use);
    list_append(&by_use, &e->by_use);
    if (!e->inode)
        return E_NO_ENTRY;
    *inode_out = inode_hold(e->inode);
    return E_OK;
}
