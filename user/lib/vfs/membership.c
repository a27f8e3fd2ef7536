/* Tells a file server who is in a group, from its node's copy of the cluster's keys.
 *
 * 1. Only memberships are cached, so a new member gets in at once, and a removed one for GROUP_CACHE_MS at most.
 * 2. If the keys cannot be read, the last answer stands. Without one, the user is no member. */
#include <os/account_groups.h>
#include <os/service.h>
#include <os/startup.h>
#include <vfs/vfs.h>

#define CACHE_SLOTS 256u

struct membership {
    uint32_t user, group;
    uint64_t valid_until;
};

/* Not inlined, so that only a reading needs the stack for the list. */
__attribute__((noinline)) static void refresh(struct membership *slot, struct membership asked)
{
    struct group_list list;
    if (os_groups_of(os_startup_handle(STARTUP_CLUSTER), asked.user, &list) == E_OK)
        *slot = group_list_has(&list, asked.group) ? asked : (struct membership){0};
}

uint64_t vfs_cluster_member_until(uint32_t group, uint32_t user)
{
    static struct membership cache[CACHE_SLOTS];
    struct membership *slot = &cache[(user + group) % CACHE_SLOTS];
    if (slot->user != user || slot->group != group || os_deadline_ms(0) >= slot->valid_until)
        refresh(slot, (struct membership){user, group, os_deadline_ms(GROUP_CACHE_MS)});
    return slot->user == user && slot->group == group ? slot->valid_until : 0;
}

bool vfs_cluster_has_member(uint32_t group, uint32_t user)
{
    return vfs_cluster_member_until(group, user) != 0;
}
