/* Chooses the ids of a request, and attaches them; see request_ids.h. */
#include "request_ids.h"

#include <abi/mounts.h>
#include <abi/roles.h>
#include <base/compare.h>
#include <shoal/mounts.h>
#include <string.h>
#include <unistd.h>

#include "volumes.h"

#define WANTS      (FILE_IDS_WANT_MODE | FILE_IDS_WANT_OWNERSHIP)
#define CALL_FLAGS (FILE_IDS_CHOSEN - 1u)

static_assert(R_OK == FILE_IDS_WANT_READ && W_OK == FILE_IDS_WANT_WRITE && X_OK == FILE_IDS_WANT_EXECUTE, "access");

/* ---- choosing ---- */

static bool is_shoals(const char *path)
{
    static const char system_v[] = MOUNT_SHARED_MEMORY "/.sysv-";
    if (IS_UNDER(path, MOUNT_SHARED_MEMORY))
        return strncmp(path, system_v, sizeof system_v - 1) == 0;
    return IS_UNDER(path, MOUNT_DEVICES) || IS_UNDER(path, MOUNT_SERVICES) || IS_UNDER(path, MOUNT_JOBS) ||
           IS_UNDER(path, MOUNT_DATA "/.jobs") || IS_UNDER(path, MOUNT_DATA "/.images") || mount_is_proc(path);
}

bool request_ids_exempt(const char *absolute)
{
    char name[PATH_MAX_BYTES];
    return is_shoals(absolute ? absolute : cwd_last_name(name));
}

static uint32_t capability_flags(uint32_t user, uint32_t needs)
{
    static const struct {
        unsigned capability;
        uint32_t flag;
    } known[] = {{CAP_CHOWN, FILE_IDS_CAP_CHOWN},
                 {CAP_DAC_OVERRIDE, FILE_IDS_CAP_DAC_OVERRIDE},
                 {CAP_DAC_READ_SEARCH, FILE_IDS_CAP_DAC_READ_SEARCH},
                 {CAP_FOWNER, FILE_IDS_CAP_FOWNER},
                 {CAP_FSETID, FILE_IDS_CAP_FSETID}};
    const bool has_own = ids_are_dropped && !(needs & NEEDS_REAL_IDS);
    uint32_t flags = 0;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (!user || (has_own && shoal_capable(known[i].capability)))
            flags |= known[i].flag;
    return flags;
}

/* Returns whether the ids make a difference. An NFS server may refuse root too, and has its own clock for a touch. */
static bool choose(uint32_t needs, bool is_exempt, struct request_ids *ids)
{
    const bool is_real = needs & NEEDS_REAL_IDS, are_chosen = ids_are_changed();
    *ids = (struct request_ids){.flags = (needs & CALL_FLAGS) | (are_chosen ? FILE_IDS_CHOSEN : 0),
                                .user = is_real ? getuid() : ids_file_user(),
                                .group = is_real ? getgid() : ids_file_group()};
    if ((!ids->user && !(needs & NEEDS_ACCESS)) || is_exempt ||
        (!ids_are_dropped && !(needs & (NEEDS_OPEN | NEEDS_ACCESS))))
        ids->flags &= ~(uint32_t)WANTS;
    else if (ids_are_dropped && ids->user)
        ids->flags |= FILE_IDS_RESTRICTED | FILE_IDS_SEARCH;
    ids->flags |= capability_flags(ids->user, needs);
    return ids->flags & (WANTS | FILE_IDS_RESTRICTED | FILE_IDS_TOUCH) || (are_chosen && needs & NEEDS_OWNER) ||
           (are_chosen && ids->user && needs & NEEDS_CHANGE);
}

/* Only the admin role's ids meet the modes of other users' folders. */
static bool minds_volumes(const struct request_ids *ids)
{
    return ids->flags & FILE_IDS_RESTRICTED && ids_owner() == OWNER_ADMIN && shoal_root();
}

const struct request_ids *request_ids_for_paths(uint32_t needs, bool is_exempt, const struct start *starts,
                                                uint32_t count, struct request_ids *storage)
{
    if (!choose(needs, is_exempt, storage))
        return NULL;
    for (uint32_t i = 0; i < count; i++) {
        if (starts[i].is_bound)
            storage->flags &= ~(uint32_t)FILE_IDS_SEARCH;
        if (starts[i].mount == DATA && minds_volumes(storage))
            storage->volumes[i] = volumes_top_inode(starts[i].directory);
    }
    return storage;
}

const struct request_ids *request_ids_for_file(uint32_t needs, handle_t file, struct request_ids *storage)
{
    if (!request_ids_may_apply(needs) || !choose(needs, false, storage))
        return NULL;
    if (minds_volumes(storage) && mount_of(file) == DATA)
        storage->volumes[0] = volumes_top_inode(file);
    return storage;
}

/* ---- sending ---- */

static err_t attach(const struct request_ids *ids, struct msg *m)
{
    const uint64_t offset = TAG_BYTES(m->tag), least = offset + sizeof(struct file_ids) + sizeof offset;
    if (least + 2 * sizeof(gid_t) > IPC_BYTES_MAX)
        return E_TOO_LONG;
    const uint32_t fitting = (uint32_t)(IPC_BYTES_MAX - least) / sizeof(gid_t);
    struct file_ids *sent = (void *)(m->bytes + offset);
    bool is_cut;
    *sent = (struct file_ids){{ids->volumes[0], ids->volumes[1]}, ids->flags, ids_owner(), ids->user, ids->group, 0};
    sent->group_count = groups_abridged((uint32_t)smaller(fitting, FILE_IDS_GROUPS_MAX), sent->groups, &is_cut);
    sent->flags |= is_cut ? FILE_IDS_MORE_GROUPS : 0;
    const uint64_t end = (offset + offsetof(struct file_ids, groups) + sent->group_count * sizeof(gid_t) + 7) & ~7ull;
    memcpy(m->bytes + end, &offset, sizeof offset);
    m->tag += TAG(FILE_IDS_OP, 0, 0, end + sizeof offset - offset);
    return E_OK;
}

/* An error has no bytes and no handles, so it leaves the request's in the buffer. */
err_t request_ids_call(handle_t server, const struct request_ids *ids, struct msg *m)
{
    const struct msg plain = *m;
    err_t err = attach(ids, m);
    if (!err)
        err = stub_call(server, m, DEADLINE_NEVER);
    if (err != E_BAD_SYSCALL)
        return err;
    *m = plain;
    return stub_call(server, m, DEADLINE_NEVER);
}
