/* Listings come from the server each time. Their attributes and handles fill the caches, which saves `ls -l` its calls.
 */
#include <base/vector.h>
#include <stdlib.h>
#include <string.h>
#include <vfs/vfs.h>

#include "names.h"

static bool lacks_plus;

void listing_clear(struct listing *l)
{
    while (l->count)
        free(l->entries[--l->count].name);
    free(l->entries);
    l->entries = NULL;
    l->start = l->end = 0;
    l->is_last = false;
}

static bool is_listed(const char *name)
{
    return name[0] && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !strchr(name, '/') &&
           strlen(name) <= VFS_NAME_MAX;
}

static err_t add(struct listing *l, struct inode *directory, const entryplus3 *e, uint64_t number, uint64_t changes)
{
    const fattr3 *a =
        e->name_attributes.attributes_follow == TRUE ? &e->name_attributes.post_op_attr_u.attributes : NULL;
    if (!GROW_ARRAY(&l->entries, l->count, 1, realloc))
        return E_NO_MEMORY;
    char *name = strdup(e->name);
    if (!name)
        return E_NO_MEMORY;
    l->entries[l->count++] =
        (struct listed){.cookie = e->cookie,
                        .inode = inode_number_of(a ? a->fsid : directory->attributes.fsid, e->fileid),
                        .kind = a ? kind_of_type(a->type) : 0,
                        .name = name};
    struct inode *inode =
        a && e->name_handle.handle_follows == TRUE ? inode_find(&e->name_handle.post_op_fh3_u.handle, a, number) : NULL;
    if (inode)
        names_note(directory, name, inode, changes);
    inode_release(inode);
    return E_OK;
}

static err_t ask(struct listing *l, struct inode *directory, const struct identity *who, uint64_t position,
                 struct call **call, struct listing_head *head)
{
    const uint32_t bytes = the_mount.listing_bytes;
    READDIRPLUS3args plus = {handle_of(directory), position, {0}, bytes, bytes};
    READDIR3args plain = {handle_of(directory), position, {0}, bytes};
    if (position) {
        memcpy(plus.cookieverf, l->verifier, sizeof l->verifier);
        memcpy(plain.cookieverf, l->verifier, sizeof l->verifier);
    }
    err_t err = E_NOT_SUPPORTED;
    if (!lacks_plus)
        err = inode_call(directory, who, &nfs_READDIRPLUS, &plus, call, head);
    if (err != E_NOT_SUPPORTED)
        return err;
    lacks_plus = true;
    return inode_call(directory, who, &nfs_READDIR, &plain, call, head);
}

static err_t fetch(struct listing *l, struct inode *directory, const struct identity *who, uint64_t position)
{
    SCOPED_CALL call = NULL;
    struct listing_head head;
    const uint64_t changes = directory->changes;
    listing_clear(l);
    err_t err = ask(l, directory, who, position, &call, &head);
    if (err && head.status == NFS3ERR_BAD_COOKIE) { /* the directory has changed; zeros ask for no such check */
        memset(l->verifier, 0, sizeof l->verifier);
        err = ask(l, directory, who, position, &call, &head);
    }
    TRY(err);
    inode_observe(directory, &head.directory, call);
    memcpy(l->verifier, head.verifier, sizeof l->verifier);
    l->start = l->end = position;
    for (entryplus3 e;;) {
        if (!message_next_entry(&call->zdr, call->procedure == &nfs_READDIRPLUS, &e, &l->is_last))
            return E_IO;
        if (!e.name)
            return l->is_last || l->end != position ? E_OK : E_IO;
        if (!e.cookie || e.cookie == position) /* the listing would never end */
            return E_IO;
        l->end = e.cookie;
        if (is_listed(e.name))
            TRY(add(l, directory, &e, call->number, changes));
    }
}

/* The number of the batch's entries before the position, or more than all if the batch does not have it. */
static uint32_t index_of(const struct listing *l, uint64_t position)
{
    if (!position)
        return UINT32_MAX;
    if (position == l->start)
        return 0;
    for (uint32_t i = 0; i < l->count; i++)
        if (l->entries[i].cookie == position)
            return i + 1;
    return UINT32_MAX;
}

err_t listing_read(struct listing *l, struct inode *directory, const struct identity *who, uint64_t position,
                   const struct listed **entries_out, uint32_t *count_out)
{
    *count_out = 0;
    if (directory->is_removed)
        return E_OK;
    if (!position)
        TRY(orphans_remove_unused(directory));
    uint32_t index = index_of(l, position);
    while (index > l->count || (index == l->count && !l->is_last)) {
        const err_t err = fetch(l, directory, who, index > l->count ? position : l->end);
        if (err) {
            listing_clear(l);
            return err;
        }
        index = 0;
    }
    ASSERT(index < l->count || (index == l->count && l->is_last));
    *count_out = l->count - index;
    *entries_out = *count_out ? l->entries + index : NULL;
    return E_OK;
}
