#include "acls.h"

#include <os/account_site.h>
#include <string.h>

#include "host.h"

#define TRUST_NS      (100 * NS_PER_MS) /* as for names */
#define XATTR_VERSION 2u
#define NO_ID         UINT32_MAX
#define MASK_TAG      NFSACL_TYPE_CLASS_OBJ
#define OTHER_TAG     NFSACL_TYPE_CLASS /* libnfs misnames it */
#define ENTRIES_MAX   160u              /* of both lists, since a call has CALL_BYTES_MAX */
#define MODE_ENTRIES  3u                /* the owner, the group and the others */
#define BOTH_LISTS                                                                                                     \
    (NFSACL_MASK_ACL_ENTRY | NFSACL_MASK_ACL_COUNT | NFSACL_MASK_ACL_DEFAULT_ENTRY | NFSACL_MASK_ACL_DEFAULT_COUNT)

enum list_kind { ACCESS_LIST, DEFAULT_LIST, LIST_KINDS };

static const char *const xattr_names[LIST_KINDS] = {XATTR_ACCESS_ACL, XATTR_DEFAULT_ACL};

/* As the protocol has it: a list that is not empty has a mask. */
struct acl {
    nfsacl_ace *entries;
    uint32_t count;
};

/* The tags are those of the protocol. */
struct xattr_entry {
    uint16_t tag, permissions;
    uint32_t id;
};

static uint32_t tag_of(const nfsacl_ace *entry)
{
    return entry->type & ~(uint32_t)NFSACL_TYPE_DEFAULT;
}

static uint32_t permissions_of(struct acl acl, uint32_t tag)
{
    for (uint32_t i = 0; i < acl.count; i++)
        if (tag_of(&acl.entries[i]) == tag)
            return acl.entries[i].perm & 7;
    return 0;
}

/* Whether it says no more than a mode does. Its mask is then only the protocol's. */
static bool is_plain(struct acl acl)
{
    return acl.count <= MODE_ENTRIES || (acl.count == MODE_ENTRIES + 1 &&
                                         permissions_of(acl, MASK_TAG) == permissions_of(acl, NFSACL_TYPE_GROUP_OBJ));
}

static bool exists(const struct acl lists[LIST_KINDS], enum list_kind kind)
{
    return kind == ACCESS_LIST ? !is_plain(lists[kind]) : lists[kind].count != 0;
}

/* ---- calls ---- */

/* A server without the program is asked again on the next connection, since it may have been starting. */
static err_t call_server(struct inode *inode, const struct identity *who, const struct procedure *procedure,
                         void *arguments, struct call **call, void *result)
{
    static uint64_t lacking_connection = UINT64_MAX;
    if (lacking_connection == the_mount.link.connections || inode->attributes.type == NF3LNK)
        return E_NOT_SUPPORTED;
    const err_t err = inode_call(inode, who, procedure, arguments, call, result);
    if (err != E_AGAIN)
        return err;
    lacking_connection = the_mount.link.connections;
    return E_NOT_SUPPORTED;
}

/* The lists last as long as the call. */
static err_t fetch(struct inode *inode, const struct identity *who, struct call **call, struct acl lists[LIST_KINDS])
{
    GETACL3res result;
    const GETACL3resok *ok = &result.GETACL3res_u.resok;
    const uint32_t wanted = inode_is_directory(inode) ? BOTH_LISTS : NFSACL_MASK_ACL_ENTRY | NFSACL_MASK_ACL_COUNT;
    TRY(call_server(inode, who, &acl_GET, &(GETACL3args){handle_of(inode), wanted}, call, &result));
    inode_observe(inode, &ok->attr, *call);
    lists[ACCESS_LIST] = (struct acl){ok->ace.ace_val, ok->ace.ace_len};
    lists[DEFAULT_LIST] = (struct acl){ok->default_ace.default_ace_val, ok->default_ace.default_ace_len};
    return E_OK;
}

/* The server replaces both lists. */
static err_t store(struct inode *inode, const struct identity *who, const struct acl lists[LIST_KINDS])
{
    SCOPED_CALL call = NULL;
    SETACL3res result;
    const struct acl own = lists[ACCESS_LIST], inherited = lists[DEFAULT_LIST];
    if (own.count + inherited.count > ENTRIES_MAX)
        return E_FULL;
    SETACL3args arguments = {.dir = handle_of(inode),
                             .mask = NFSACL_MASK_ACL_ENTRY,
                             .ace_count = own.count,
                             .ace = {own.count, own.entries},
                             .default_ace_count = inherited.count,
                             .default_ace = {inherited.count, inherited.entries}};
    if (inode_is_directory(inode))
        arguments.mask |= NFSACL_MASK_ACL_DEFAULT_ENTRY;
    const err_t err = call_server(inode, who, &acl_SET, &arguments, &call, &result);
    if (call)
        inode_changed(inode, &(wcc_data){0}, call);
    memset(inode->permissions, 0, sizeof inode->permissions);
    return err;
}

/* ---- new files ---- */

static err_t learn_default(struct inode *directory, const struct identity *who, struct default_acl *known)
{
    SCOPED_CALL call = NULL;
    struct acl lists[LIST_KINDS] = {0};
    const uint64_t version = directory->version;
    const err_t err = fetch(directory, who, &call, lists);
    if (err && err != E_NOT_SUPPORTED)
        return err;
    const struct acl acl = lists[DEFAULT_LIST];
    const uint32_t group = acl.count > MODE_ENTRIES ? MASK_TAG : NFSACL_TYPE_GROUP_OBJ;
    *known = (struct default_acl){.version = version,
                                  .mode = permissions_of(acl, NFSACL_TYPE_USER_OBJ) << 6 |
                                          permissions_of(acl, group) << 3 | permissions_of(acl, OTHER_TAG),
                                  .is_known = true,
                                  .exists = acl.count != 0};
    return E_OK;
}

/* The server would limit the mode too, but an exclusive creation sets it in a second call. */
err_t acls_apply_default(struct inode *directory, const struct identity *who, uint32_t masked, uint32_t *mode)
{
    struct default_acl *known = &directory->default_acl;
    if (!known->is_known || known->version != directory->version || host_now() - directory->heard_ns >= TRUST_NS)
        TRY(learn_default(directory, who, known));
    if (known->exists)
        *mode = (*mode | masked) & (~0777u | known->mode);
    return E_OK;
}

void acls_inherit(struct inode *directory, const struct inode *parent)
{
    directory->default_acl = parent->default_acl;
    directory->default_acl.is_known &= parent->default_acl.version == parent->version;
    directory->default_acl.version = directory->version;
}

/* ---- ids ---- */

static uint32_t shown_id(const nfsacl_ace *entry)
{
    if (tag_of(entry) != NFSACL_TYPE_USER && tag_of(entry) != NFSACL_TYPE_GROUP)
        return NO_ID;
    const uint32_t id = tag_of(entry) == NFSACL_TYPE_USER ? host_shown_user(entry->id) : host_shown_group(entry->id);
    if (id == OWNER_UNMAPPED && entry->id < NO_ID - ACL_UNMAPPED_BASE)
        return ACL_UNMAPPED_BASE + entry->id;
    return id;
}

/* A private group without a site id must not stand for its account's primary group, which has other members. */
static bool find_site_id(const struct inode *inode, struct xattr_entry entry, uint32_t *id_out)
{
    *id_out = 0;
    switch (entry.tag) {
    case NFSACL_TYPE_USER_OBJ:
    case NFSACL_TYPE_GROUP_OBJ:
        *id_out = entry.tag == NFSACL_TYPE_USER_OBJ ? inode->attributes.uid : inode->attributes.gid;
        return true;
    case NFSACL_TYPE_USER:
    case NFSACL_TYPE_GROUP:
        if (entry.id >= ACL_UNMAPPED_BASE) {
            *id_out = entry.id - ACL_UNMAPPED_BASE;
            return entry.id != NO_ID;
        }
        if (entry.tag == NFSACL_TYPE_USER)
            return host_site_user(entry.id, id_out);
        return host_site_group(entry.id, id_out) && host_shown_group(*id_out) == entry.id;
    default:
        return entry.tag == MASK_TAG || entry.tag == OTHER_TAG;
    }
}

/* ---- extended attributes ---- */

static err_t put(struct vfs_xattr_call *call, const void *from, uint32_t bytes)
{
    if (bytes > XATTR_SET_MAX - call->result_bytes)
        return E_TOO_BIG;
    memcpy(call->result + call->result_bytes, from, bytes);
    call->result_bytes += bytes;
    return E_OK;
}

static err_t list_names(struct inode *inode, const struct identity *who, struct vfs_xattr_call *call)
{
    SCOPED_CALL fetched = NULL;
    struct acl lists[LIST_KINDS];
    const err_t err = fetch(inode, who, &fetched, lists);
    if (err)
        return err == E_NOT_SUPPORTED ? E_OK : err;
    for (enum list_kind kind = 0; kind < LIST_KINDS; kind++)
        if (exists(lists, kind))
            TRY(put(call, xattr_names[kind], (uint32_t)strlen(xattr_names[kind]) + 1));
    return E_OK;
}

static err_t encode(struct acl acl, struct vfs_xattr_call *call)
{
    TRY(put(call, &(uint32_t){XATTR_VERSION}, sizeof(uint32_t)));
    for (uint32_t tag = NFSACL_TYPE_USER_OBJ; tag <= OTHER_TAG; tag *= 2) {
        if (tag == MASK_TAG && is_plain(acl))
            continue;
        for (const nfsacl_ace *e = acl.entries; e < acl.entries + acl.count; e++)
            if (tag_of(e) == tag)
                TRY(put(call, &(struct xattr_entry){(uint16_t)tag, e->perm & 7, shown_id(e)},
                        sizeof(struct xattr_entry)));
    }
    return E_OK;
}

/* `acl` is empty, and has space for ENTRIES_MAX. `flag` is added to each tag. */
static err_t take_entries(const struct inode *inode, const char *from, uint32_t count, uint32_t flag, struct acl *acl)
{
    const uint32_t needed = NFSACL_TYPE_USER_OBJ | NFSACL_TYPE_GROUP_OBJ | OTHER_TAG;
    uint32_t seen = 0;
    if (count > ENTRIES_MAX)
        return E_FULL;
    for (struct xattr_entry e; acl->count < count; from += sizeof e) {
        uint32_t id;
        memcpy(&e, from, sizeof e);
        const bool may_repeat = e.tag == NFSACL_TYPE_USER || e.tag == NFSACL_TYPE_GROUP;
        if (e.permissions > 7 || !find_site_id(inode, e, &id) || seen >= (may_repeat ? 2u * e.tag : e.tag))
            return E_INVALID;
        seen |= e.tag;
        acl->entries[acl->count++] = (nfsacl_ace){e.tag | flag, id, e.permissions};
    }
    if (count && seen == needed) {
        const uint32_t group = permissions_of(*acl, NFSACL_TYPE_GROUP_OBJ);
        acl->entries[acl->count++] = (nfsacl_ace){MASK_TAG | flag, 0, group};
        return E_OK;
    }
    return !count || ((seen & needed) == needed && seen & MASK_TAG) ? E_OK : E_INVALID;
}

static err_t decode(const struct inode *inode, enum list_kind kind, const char *value, uint32_t bytes, struct acl *acl)
{
    uint32_t version;
    if (!bytes)
        return E_OK;
    if (bytes < sizeof version || (bytes - sizeof version) % sizeof(struct xattr_entry))
        return E_INVALID;
    memcpy(&version, value, sizeof version);
    if (version != XATTR_VERSION)
        return E_NOT_SUPPORTED;
    return take_entries(inode, value + sizeof version, (bytes - sizeof version) / sizeof(struct xattr_entry),
                        kind == DEFAULT_LIST ? NFSACL_TYPE_DEFAULT : 0, acl);
}

/* An empty value removes the list. */
static err_t replace(struct inode *inode, const struct identity *who, enum list_kind kind, const char *value,
                     uint32_t bytes)
{
    SCOPED_CALL fetched = NULL;
    nfsacl_ace entries[ENTRIES_MAX];
    struct acl lists[LIST_KINDS], given = {entries, 0};
    TRY(fetch(inode, who, &fetched, lists));
    TRY(decode(inode, kind, value, bytes, &given));
    if (kind == DEFAULT_LIST && !inode_is_directory(inode))
        return given.count ? E_ACCESS : E_OK;
    lists[kind] = given;
    TRY(writes_flush(inode)); /* the new ACL may forbid them */
    TRY(store(inode, who, lists));
    events_of_use(inode, IN_ATTRIB);
    return E_OK;
}

static err_t get(struct inode *inode, const struct identity *who, enum list_kind kind, struct vfs_xattr_call *call)
{
    SCOPED_CALL fetched = NULL;
    struct acl lists[LIST_KINDS];
    TRY(fetch(inode, who, &fetched, lists));
    if (!exists(lists, kind))
        return E_NOT_FOUND;
    return encode(lists[kind], call);
}

/* Linux checks the file first, and only then finds that NFS has no attributes of users. */
static err_t refuse_other(struct inode *inode, const struct identity *who, bool changes)
{
    if (inode->attributes.type != NF3REG && !inode_is_directory(inode))
        return changes ? E_NOT_PERMITTED : E_NOT_FOUND;
    TRY(inode_permits(inode, who, changes ? ACCESS3_MODIFY : ACCESS3_READ));
    return E_NOT_SUPPORTED;
}

err_t acls_xattr(struct inode *inode, const struct identity *who, struct vfs_xattr_call *call)
{
    call->result_bytes = 0;
    if (call->action == XATTR_ACTION_LIST)
        return list_names(inode, who, call);
    if (call->action == XATTR_ACTION_SAVE || call->action < XATTR_ACTION_GET || call->action > XATTR_ACTION_REMOVE)
        return E_NOT_SUPPORTED;
    for (enum list_kind kind = 0; kind < LIST_KINDS; kind++) {
        const uint32_t name_bytes = (uint32_t)strlen(xattr_names[kind]) + 1;
        if (call->argument_bytes < name_bytes || memcmp(call->argument, xattr_names[kind], name_bytes) != 0)
            continue;
        if (call->action == XATTR_ACTION_GET)
            return get(inode, who, kind, call);
        const uint32_t value_bytes = call->action == XATTR_ACTION_REMOVE ? 0 : call->argument_bytes - name_bytes;
        return replace(inode, who, kind, (const char *)call->argument + name_bytes, value_bytes);
    }
    return refuse_other(inode, who, vfs_xattr_changes(call->action));
}
