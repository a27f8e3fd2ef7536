/* Translates between Shoal's ids and site ids, for a server that talks to the site's file servers.
 *
 * 1. An answer is at most GROUP_CACHE_MS old, so a change applies without a restart.
 * 2. If the keys cannot be read, the last answer stands. Without one the call fails: it never guesses an identity.
 * 3. A caller without a site id is SITE_NOBODY. That includes the admin role, until `access site set root` names it.
 * 4. A site id is never passed on as a Shoal id. One that nobody here has is OWNER_UNMAPPED, even if it is 0.
 *
 * The cluster handle needs the class `read` for SITE_KEYS and GROUP_KEYS. A map is for one thread at a time. */
#pragma once

#include <os/account_site.h>

#define SITE_CALLER_SLOTS 64u
#define SITE_OWNER_SLOTS  256u

struct site_caller {
    uint32_t uid, gid;
    uint32_t group_count;                    /* AUTH_SYS carries only 16 */
    uint32_t groups[ACCOUNT_GROUPS_MAX + 1]; /* supplementary site gids, without `gid`, oldest membership first */
};

/* Set `cluster` and zero the rest, which is the library's. It has about 75 KiB. */
struct site_map {
    handle_t cluster;
    struct site_cached_caller {
        uint64_t valid_until; /* 0: the slot is unused */
        uint32_t user;
        struct site_caller caller;
    } callers[SITE_CALLER_SLOTS];
    struct site_cached_owner {
        uint64_t valid_until;
        uint32_t site_id, id;
    } users[SITE_OWNER_SLOTS], groups[SITE_OWNER_SLOTS];
};

/* The credentials for a request of `user`, as badge_user() gives it. *caller_out is valid until the next call. */
err_t site_map_caller(struct site_map *map, uint32_t user, const struct site_caller **caller_out);

/* The owner and group that stat shows. After an error they are OWNER_UNMAPPED. */
uint32_t site_map_shown_user(struct site_map *map, uint32_t uid);
uint32_t site_map_shown_group(struct site_map *map, uint32_t gid);

/* For chown. E_NOT_FOUND: the Shoal id has no site id. A private group without one gives its account's primary gid. */
err_t site_map_uid(const struct site_map *map, uint32_t user, uint32_t *uid_out);
err_t site_map_gid(const struct site_map *map, uint32_t group, uint32_t *gid_out);
