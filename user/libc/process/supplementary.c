/* Supplementary groups. Those of an account are not stored in the process: like the servers, it looks them up. */
#include <grp.h>
#include <os/account_groups.h>
#include <os/startup.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

/* Under libc_lock. */
static const gid_t *groups;
static uint32_t group_count;
static gid_t *allocated;

void groups_start(const gid_t *inherited, uint32_t count)
{
    groups = inherited;
    group_count = count;
}

bool ids_may_be_member(gid_t group)
{
    struct group_list list;
    return id_is_group(group) &&
           (os_groups_of(os_startup_handle(STARTUP_CLUSTER), ids_owner(), &list) || group_list_has(&list, group));
}

bool ids_in_group(gid_t group)
{
    bool is_member = group == ids_file_group();
    libc_lock();
    for (uint32_t i = 0; !is_member && i < group_count; i++)
        is_member = groups[i] == group;
    libc_unlock();
    return is_member || ids_may_be_member(group);
}

uint32_t groups_abridged(uint32_t capacity, gid_t to[], bool *is_cut_out)
{
    libc_lock();
    const uint32_t count = MIN(group_count, capacity);
    *is_cut_out = count < group_count;
    if (count) {
        memcpy(to, groups, count * sizeof *to);
        to[count - 1] = groups[group_count - 1];
    }
    libc_unlock();
    return count;
}

int groups_chosen(int capacity, gid_t to[])
{
    if (!shoal_inherited_user()->group_count)
        return capacity < 0 ? libc_fail(EINVAL) : 0;
    libc_lock();
    const int count = (int)group_count;
    if (capacity >= count)
        memcpy(to, groups, group_count * sizeof *to);
    libc_unlock();
    return capacity && capacity < count ? libc_fail(EINVAL) : count;
}

int getgroups(int capacity, gid_t to[])
{
    struct group_list list;
    if (shoal_inherited_user()->group_count || !user_is_account(ids_owner()) || ids_file_user() != ids_owner())
        return groups_chosen(capacity, to);
    (void)os_groups_of(os_startup_handle(STARTUP_CLUSTER), ids_owner(), &list);
    if (capacity && capacity < (int)list.count)
        return libc_fail(EINVAL);
    if (capacity)
        memcpy(to, list.ids, list.count * sizeof *to);
    return (int)list.count;
}

static int compare(const void *a, const void *b)
{
    return (*(const gid_t *)a > *(const gid_t *)b) - (*(const gid_t *)a < *(const gid_t *)b);
}

/* An account can keep no groups, or its own. */
static bool may_set(int count, const gid_t *wanted)
{
    if (shoal_capable(CAP_SETGID))
        return true;
    return !ids_are_changed() && (count == 1 ? wanted[0] == getgid() : !count && !group_count);
}

int groups_replace(int count, const gid_t *wanted)
{
    struct inherited_user *own = shoal_inherited_user();
    if (count < 0 || count > SHOAL_GROUPS_MAX)
        return libc_fail(EINVAL);
    for (int i = 0; i < count; i++)
        if (wanted[i] == (gid_t)-1)
            return libc_fail(EINVAL);
    const size_t bytes = (size_t)count * sizeof *wanted;
    gid_t *sorted = libc_malloc(bytes + sizeof *wanted);
    if (!sorted)
        return libc_fail(ENOMEM);
    if (count)
        qsort(memcpy(sorted, wanted, bytes), (size_t)count, sizeof *sorted, compare);
    libc_lock();
    gid_t *before = allocated;
    groups = allocated = sorted;
    group_count = (uint32_t)count;
    own->group_count = MIN(group_count, sizeof own->groups / sizeof *own->groups);
    memcpy(own->groups, sorted, own->group_count * sizeof *sorted);
    libc_unlock();
    libc_free(before);
    return 0;
}

int setgroups(int count, const gid_t *wanted)
{
    if (may_set(count, wanted))
        return groups_replace(count, wanted);
    return libc_fail(EPERM);
}

int initgroups(const char *name, gid_t group)
{
    return setgroups(1, &group);
}
