/* User and group ids. A process starts with those of its account, or as root. It can change them by Linux's rules, and
 * they then own the files that it creates. They are nominal: what a process may do is decided by its role. */
#define _GNU_SOURCE
#include <abi/roles.h>
#include <fcntl.h>
#include <grp.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/runtime.h>
#include <string.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

#define UNCHANGED  UINT32_MAX
#define GROUPS_MAX (sizeof own.groups / sizeof *own.groups)

static struct inherited_user own;
static uint32_t account, role; /* the role's user id is also its group id */

static struct inherited_user *user(void)
{
    static bool known;
    if (__atomic_load_n(&known, __ATOMIC_ACQUIRE))
        return &own;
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
    __atomic_store_n(&known, true, __ATOMIC_RELEASE);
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

/* ---- files ---- */

bool ids_are_changed(void)
{
    return user()->user.effective != account || own.group.effective != account;
}

uint32_t ids_shown(uint32_t stored, uint32_t effective)
{
    return ids_are_changed() && role != OWNER_ADMIN && stored == role ? effective : stored;
}

uint32_t ids_stored(uint32_t shown, uint32_t effective)
{
    return ids_are_changed() && role != OWNER_ADMIN && shown == effective ? role : shown;
}

int ids_give_file(int directory, const char *path, int outcome)
{
    if (outcome >= 0 && ids_are_changed())
        (void)fchownat(directory, path, own.user.effective, own.group.effective, AT_SYMLINK_NOFOLLOW);
    return outcome;
}

bool ids_deny(uid_t owner, mode_t mode, int wanted)
{
    return user()->user.effective && owner == own.user.effective && ((mode_t)wanted << 6 & ~mode);
}

bool ids_may_give(uid_t owner, gid_t group)
{
    bool is_member = group == UNCHANGED || group == user()->group.effective;
    for (uint32_t i = 0; i < own.group_count; i++)
        is_member |= own.groups[i] == group;
    return !ids_are_changed() || !geteuid() || (is_member && (owner == UNCHANGED || owner == geteuid()));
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

int getgroups(int capacity, gid_t groups[])
{
    const uint32_t count = user()->group_count;
    if (capacity < 0 || (capacity && (uint32_t)capacity < count))
        return libc_fail(EINVAL);
    for (uint32_t i = 0; capacity && i < count; i++)
        groups[i] = own.groups[i];
    return (int)count;
}

/* No program runs with another user's id. */
int issetugid(void)
{
    return 0;
}

/* ---- changing ---- */

static bool keeps_group_rights;

void shoal_keep_group_rights(bool on)
{
    keeps_group_rights = on && (keeps_group_rights || geteuid() == 0);
}

static bool may_take_any(const struct inherited_ids *ids)
{
    return geteuid() == 0 || (keeps_group_rights && ids == &own.group);
}

bool shoal_may_set_groups(void)
{
    return may_take_any(&own.group);
}

static bool may_take(const struct inherited_ids *ids, uint32_t id)
{
    return id == UNCHANGED || may_take_any(ids) || id == ids->real || id == ids->effective || id == ids->saved;
}

/* The C library of a Linux program repeats each change on all of its threads, which here share one set of ids. A
 * repetition changes nothing and is allowed. */
static int set_all(struct inherited_ids *ids, uint32_t real, uint32_t effective, uint32_t saved)
{
    if (!may_take(ids, real) || !may_take(ids, effective) || !may_take(ids, saved))
        return libc_fail(EPERM);
    *ids = (struct inherited_ids){real == UNCHANGED ? ids->real : real,
                                  effective == UNCHANGED ? ids->effective : effective,
                                  saved == UNCHANGED ? ids->saved : saved};
    return 0;
}

static int set_one(struct inherited_ids *ids, uint32_t id, bool all)
{
    if (id == UNCHANGED)
        return libc_fail(EINVAL);
    return set_all(ids, all ? id : UNCHANGED, id, all ? id : UNCHANGED);
}

static int set_two(struct inherited_ids *ids, uint32_t real, uint32_t effective)
{
    const bool saves = real != UNCHANGED || (effective != UNCHANGED && effective != ids->real);
    const uint32_t new_effective = effective == UNCHANGED ? ids->effective : effective;
    return set_all(ids, real, effective, saves ? new_effective : UNCHANGED);
}

int setuid(uid_t id)
{
    return set_one(&user()->user, id, geteuid() == 0);
}

int setgid(gid_t id)
{
    return set_one(&user()->group, id, geteuid() == 0);
}

int seteuid(uid_t id)
{
    return set_one(&user()->user, id, false);
}

int setegid(gid_t id)
{
    return set_one(&user()->group, id, false);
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

/* A process that is not root can keep no groups, or its own. */
int setgroups(int count, const gid_t *groups)
{
    if (!may_take_any(&own.group) &&
        (count > 1 || (count == 1 ? groups[0] != getgid() : own.group_count || ids_are_changed())))
        return libc_fail(EPERM);
    if (count < 0 || (size_t)count > GROUPS_MAX)
        return libc_fail(EINVAL);
    for (own.group_count = 0; own.group_count < (uint32_t)count; own.group_count++)
        own.groups[own.group_count] = groups[own.group_count];
    return 0;
}

int initgroups(const char *name, gid_t group)
{
    return setgroups(1, &group);
}
