/* Roles and accounts, and starting a program with the capability handles of one. */
#pragma once

#include <abi/roles.h>
#include <os/spawn.h>

enum role { ROLE_NONE, ROLE_USER, ROLE_ADMIN, ROLE_ACCOUNT };

struct identity {
    enum role role;   /* ROLE_NONE: unknown */
    uint32_t account; /* the user id, with ROLE_ACCOUNT */
    char name[ACCOUNT_NAME_MAX + 1];
    handle_t cluster;     /* from role_open() until role_close() */
    err_t read_error;     /* with ROLE_NONE: the credential may exist */
    bool is_self_service; /* the account itself adds, or has added, the credential */
    uint64_t expires_s;   /* Unix time, of a dashboard link; else 0 */
};

/* The listener passes the user role's cluster handle to the servers in this startup slot. A narrowed handle ends with
 * the process that made it, and a user's background programs can outlive their connection. */
#define STARTUP_USER_CLUSTER (STARTUP_EXTRA + 1)
#define USER_CLASSES                                                                                                   \
    (CLUSTER_MAY_STATUS | CLUSTER_MAY_READ | CLUSTER_MAY_WRITE | CLUSTER_MAY_LOCKS | CLUSTER_MAY_NAMES |               \
     CLUSTER_MAY_SESSIONS | CLUSTER_MAY_NODES | CLUSTER_MAY_JOBS)

static inline uint32_t role_user(const struct identity *who)
{
    if (who->role == ROLE_ACCOUNT)
        return who->account;
    return who->role == ROLE_ADMIN ? OWNER_ADMIN : OWNER_USER_ROLE;
}

const char *role_name(enum role role);
enum role role_parse(const char *name);

/* Blocks. Sets who->cluster. The process must have the admin role. */
err_t role_open(struct identity *who);
void role_close(struct identity *who);

/* Blocks. Gives up this process's own admin handles, so that it opens files and terminals with the rights of `who`. */
err_t role_become(const struct identity *who);

/* Blocks. Adds the handles of `who` to `spawn` and starts it on this node. spawn->arguments[0] is the default path. */
err_t role_spawn(const struct identity *who, struct spawn *spawn, struct spawned *spawned_out);
/* The same with this process's admin role. */
err_t role_spawn_admin(struct spawn *spawn, struct spawned *spawned_out);
