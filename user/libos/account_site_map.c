/* Translates between Shoal's ids and site ids, with a direct-mapped cache for each direction. */
#include <base/assert.h>
#include <os/account_site_map.h>
#include <os/service.h>

static err_t add_group(handle_t cluster, uint32_t group, struct site_caller *caller)
{
    struct site_group site;
    const err_t err = os_site_group(cluster, group, &site);
    ASSERT(caller->group_count <= ACCOUNT_GROUPS_MAX);
    if (!err && site.gid != caller->gid)
        caller->groups[caller->group_count++] = site.gid;
    return err == E_NOT_FOUND ? E_OK : err;
}

static err_t read_caller(handle_t cluster, uint32_t user, struct site_caller *caller_out)
{
    struct site_user site;
    struct group_list list;
    *caller_out = (struct site_caller){.uid = SITE_NOBODY, .gid = SITE_NOBODY};
    err_t err = os_site_user(cluster, user, &site);
    if (err)
        return err == E_NOT_FOUND ? E_OK : err;
    caller_out->uid = site.uid;
    caller_out->gid = site.gid;
    err = add_group(cluster, user, caller_out);
    if (!err)
        err = os_groups_of(cluster, user, &list);
    if (err)
        return err;
    for (uint32_t i = 0; !err && i < list.count; i++)
        err = add_group(cluster, list.ids[i], caller_out);
    return err;
}

err_t site_map_caller(struct site_map *map, uint32_t user, const struct site_caller **caller_out)
{
    struct site_cached_caller *slot = &map->callers[user % SITE_CALLER_SLOTS];
    const bool is_known = slot->valid_until && slot->user == user;
    if (!is_known || os_deadline_ms(0) >= slot->valid_until) {
        struct site_cached_caller fresh = {.valid_until = os_deadline_ms(GROUP_CACHE_MS), .user = user};
        const err_t err = read_caller(map->cluster, user, &fresh.caller);
        if (err && !is_known)
            return err;
        if (!err)
            *slot = fresh;
    }
    *caller_out = &slot->caller;
    return E_OK;
}

static uint32_t shown(handle_t cluster, const char *keys, struct site_cached_owner *cache, uint32_t site_id)
{
    struct site_cached_owner *slot = &cache[site_id % SITE_OWNER_SLOTS];
    const bool is_known = slot->valid_until && slot->site_id == site_id;
    if (is_known && os_deadline_ms(0) < slot->valid_until)
        return slot->id;
    struct site_cached_owner fresh = {os_deadline_ms(GROUP_CACHE_MS), site_id, OWNER_UNMAPPED};
    const err_t err = os_site_holder(cluster, keys, site_id, &fresh.id);
    if (err && err != E_NOT_FOUND)
        return is_known ? slot->id : OWNER_UNMAPPED;
    *slot = fresh;
    return slot->id;
}

uint32_t site_map_shown_user(struct site_map *map, uint32_t uid)
{
    return shown(map->cluster, SITE_UID_KEYS, map->users, uid);
}

uint32_t site_map_shown_group(struct site_map *map, uint32_t gid)
{
    return shown(map->cluster, SITE_GID_KEYS, map->groups, gid);
}

err_t site_map_uid(const struct site_map *map, uint32_t user, uint32_t *uid_out)
{
    struct site_user site;
    const err_t err = os_site_user(map->cluster, user, &site);
    *uid_out = err ? SITE_NOBODY : site.uid;
    return err;
}

err_t site_map_gid(const struct site_map *map, uint32_t group, uint32_t *gid_out)
{
    struct site_group site;
    struct site_user owner;
    err_t err = os_site_group(map->cluster, group, &site);
    *gid_out = err ? SITE_NOBODY : site.gid;
    if (err == E_NOT_FOUND) {
        err = os_site_user(map->cluster, group, &owner);
        if (!err)
            *gid_out = owner.gid;
    }
    return err;
}
