/* User and group ids. A process starts with those of its account, or as root. It can change them by Linux's rules, and
 * they then own the files that it creates. They are nominal: what a process may do is decided by its role. */
#define _GNU_SOURCE
#include <abi/paging.h>
#include <abi/roles.h>
#include <fcntl.h>
#include <os/account_groups.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/runtime.h>
#include <string.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

#define UNCHANGED UINT32_MAX

bool ids_are_dropped;
static struct inherited_user own;
static uint32_t account, role; /* the role's user id is also its group id */
static uint32_t file_user, file_group;
static struct chosen_ids *published;

static const struct inherited_rights *rights_after(const struct inherited *from)
{
    static const struct inherited_rights usual;
    if (!from)
        return &usual;
    const char *at = (const char *)&from->descriptors[from->descriptor_count] + sizeof(struct inherited_more);
    return at + sizeof usual <= (const char *)os_startup() + os_startup()->bytes ? (const void *)at : &usual;
}

static __attribute__((noinline)) void load(void)
{
    const struct inherited *from = os_inherited();
    struct handle_info control = {0};
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &control);
    role = badge_user(control.badge);
    account = user_is_account(role) ? role : 0;
    const struct inherited_ids given = {account, account, account};
    if (from && from->user.user.real != UNCHANGED)
        own = from->user;
    else
        own = (struct inherited_user){given, given, .trace_fd = from ? from->user.trace_fd : -1};
    file_user = own.user.effective;
    file_group = own.group.effective;
    const struct inherited_rights *rights = rights_after(from);
    capabilities_start(rights, &own.user);
    if (rights->group_count)
        groups_start((const gid_t *)(rights + 1), rights->group_count);
    else
        groups_start(own.groups, own.group_count);
}

static struct inherited_user *user(void)
{
    static bool known;
    if (!__atomic_load_n(&known, __ATOMIC_ACQUIRE)) {
        load();
        __atomic_store_n(&known, true, __ATOMIC_RELEASE);
    }
    return &own;
}

struct inherited_user *shoal_inherited_user(void)
{
    return user();
}

uint32_t ids_owner(void)
{
    (void)user();
    return role;
}

static bool are_given(const struct inherited_ids *ids)
{
    return ids->real == account && ids->effective == account && ids->saved == account;
}

/* Unchanged ids are not passed on, because the new program may run for another account. */
void ids_save(struct inherited_user *to)
{
    *to = *user();
    to->user.saved = to->user.effective;
    to->group.saved = to->group.effective;
    if (are_given(&to->user) && are_given(&to->group) && !to->group_count)
        to->user.real = UNCHANGED;
}

void *ids_save_rights(struct inherited_rights *to, int group_capacity)
{
    gid_t *groups = (gid_t *)(to + 1);
    const int count = group_capacity ? groups_chosen(group_capacity, groups) : 0;
    capabilities_save(to);
    to->group_count = count < 0 ? 0 : (uint32_t)count;
    return groups + to->group_count;
}

/* ---- other processes ---- */

/* An account keeps its power over its processes, whatever ids they have in their images. */
static bool is_restricted(void)
{
    return !shoal_capable(CAP_KILL) && !(account && are_given(&own.user));
}

static void publish(void)
{
    uint64_t at;
    if (!published && !os_vm_map(os_process(), HANDLE_NONE, 0, PAGE_BYTES, CHOSEN_IDS_VA,
                                 VM_READ | VM_WRITE | VM_PRIVATE | VM_FIXED, &at))
        published = (struct chosen_ids *)at;
    if (!published)
        return;
    published->user = (struct shown_ids){own.user.real, own.user.effective, own.user.saved};
    published->group = (struct shown_ids){own.group.real, own.group.effective, own.group.saved};
    published->is_restricted = is_restricted();
}

void ids_publish(void)
{
    if (!published && !is_restricted())
        return;
    libc_lock();
    publish();
    libc_unlock();
}

void ids_exempt(bool begins)
{
    ids_publish();
    libc_lock();
    if (published && (begins || published->exemptions))
        published->exemptions += begins ? 1 : -1u;
    libc_unlock();
}

/* ---- files ---- */

uid_t ids_file_user(void)
{
    (void)user();
    return file_user;
}

gid_t ids_file_group(void)
{
    (void)user();
    return file_group;
}

bool ids_are_changed(void)
{
    return ids_file_user() != account || file_group != account;
}

uint32_t ids_shown(uint32_t stored, uint32_t effective)
{
    return ids_are_changed() && role != OWNER_ADMIN && stored == role ? effective : stored;
}

uint32_t ids_stored(uint32_t shown, uint32_t effective)
{
    return ids_are_changed() && role != OWNER_ADMIN && shown == effective && !id_is_group(shown) ? role : shown;
}

/* ---- reading ---- */

uid_t getuid(void)
{
    return user()->user.real;
}

uid_t geteuid(void)
{
    return user()->user.effective;
}

gid_t getgid(void)
{
    return user()->group.real;
}

gid_t getegid(void)
{
    return user()->group.effective;
}

int getresuid(uid_t *real, uid_t *effective, uid_t *saved)
{
    *real = getuid();
    *effective = geteuid();
    *saved = own.user.saved;
    return 0;
}

int getresgid(gid_t *real, gid_t *effective, gid_t *saved)
{
    *real = getgid();
    *effective = getegid();
    *saved = own.group.saved;
    return 0;
}

/* No program runs with another user's id. */
int issetugid(void)
{
    return 0;
}

/* ---- changing ---- */

static bool is_among(uint32_t id, const struct inherited_ids *ids)
{
    return id == UNCHANGED || id == ids->real || id == ids->effective || id == ids->saved;
}

static bool may_take_any(const struct inherited_ids *ids)
{
    return shoal_capable(ids == &own.user ? CAP_SETUID : CAP_SETGID);
}

/* Ends a change that began with libc_lock. `is_usual`: the call's own rule allows it without a capability.
 *
 * The C library of a Linux program repeats each change on all of its threads, which here share one set of ids. A
 * repetition changes nothing and is allowed. */
static int finish_change(struct inherited_ids *ids, struct inherited_ids to, bool is_usual)
{
    const bool allowed = may_take_any(ids) ||
                         (is_usual && is_among(to.real, ids) && is_among(to.effective, ids) && is_among(to.saved, ids));
    const struct inherited_ids from = *ids;
    if (allowed) {
        *ids = (struct inherited_ids){to.real == UNCHANGED ? from.real : to.real,
                                      to.effective == UNCHANGED ? from.effective : to.effective,
                                      to.saved == UNCHANGED ? from.saved : to.saved};
        *(ids == &own.user ? &file_user : &file_group) = ids->effective;
    }
    if (memcmp(&from, ids, sizeof from) != 0) {
        if (ids == &own.user)
            capabilities_follow_user(&from, ids);
        publish();
    }
    libc_unlock();
    return allowed ? 0 : libc_fail(EPERM);
}

static int set_all(struct inherited_ids *ids, uint32_t real, uint32_t effective, uint32_t saved)
{
    libc_lock();
    return finish_change(ids, (struct inherited_ids){real, effective, saved}, true);
}

static int set_one(struct inherited_ids *ids, uint32_t id)
{
    if (id == UNCHANGED)
        return libc_fail(EINVAL);
    libc_lock();
    const uint32_t others = may_take_any(ids) ? id : UNCHANGED;
    return finish_change(ids, (struct inherited_ids){others, id, others}, id == ids->real || id == ids->saved);
}

static int set_two(struct inherited_ids *ids, uint32_t real, uint32_t effective)
{
    libc_lock();
    const bool saves = real != UNCHANGED || (effective != UNCHANGED && effective != ids->real);
    const uint32_t new_effective = effective == UNCHANGED ? ids->effective : effective;
    return finish_change(ids, (struct inherited_ids){real, effective, saves ? new_effective : UNCHANGED},
                         real == UNCHANGED || real == ids->real || real == ids->effective);
}

int setuid(uid_t id)
{
    return set_one(&user()->user, id);
}

int setgid(gid_t id)
{
    return set_one(&user()->group, id);
}

int seteuid(uid_t id)
{
    if (id == UNCHANGED)
        return libc_fail(EINVAL);
    return set_all(&user()->user, UNCHANGED, id, UNCHANGED);
}

int setegid(gid_t id)
{
    if (id == UNCHANGED)
        return libc_fail(EINVAL);
    return set_all(&user()->group, UNCHANGED, id, UNCHANGED);
}

int setreuid(uid_t real, uid_t effective)
{
    return set_two(&user()->user, real, effective);
}

int setregid(gid_t real, gid_t effective)
{
    return set_two(&user()->group, real, effective);
}

int setresuid(uid_t real, uid_t effective, uid_t saved)
{
    return set_all(&user()->user, real, effective, saved);
}

int setresgid(gid_t real, gid_t effective, gid_t saved)
{
    return set_all(&user()->group, real, effective, saved);
}

int shoal_assume_ids(uid_t user_id, gid_t group_id, int group_count, const gid_t *groups)
{
    if (groups_replace(group_count, groups))
        return -1;
    libc_lock();
    own.user = (struct inherited_ids){user_id, user_id, user_id};
    own.group = (struct inherited_ids){group_id, group_id, group_id};
    file_user = user_id;
    file_group = group_id;
    capabilities_start(shoal_inherited_rights(), &own.user);
    publish();
    libc_unlock();
    return 0;
}

static int set_file_id(const struct inherited_ids *ids, uint32_t *place, uint32_t id)
{
    libc_lock();
    const uint32_t before = *place;
    if (id != UNCHANGED && (is_among(id, ids) || may_take_any(ids)))
        *place = id;
    if (place == &file_user)
        capabilities_follow_file_user(before, file_user);
    libc_unlock();
    return (int)before;
}

int setfsuid(uid_t id)
{
    return set_file_id(&user()->user, &file_user, id);
}

int setfsgid(gid_t id)
{
    return set_file_id(&user()->group, &file_group, id);
}
