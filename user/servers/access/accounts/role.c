/* Maps roles to capability handles. The kernel enforces the difference; the servers do not filter commands. */
#include "role.h"

#include <base/assert.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <shoal/fd.h>
#include <string.h>
#include <unistd.h>

#define SPAWN_LIMIT_MS 30000u

static const char *const names[] = {"none", "user", "admin", "account"};

const char *role_name(enum role role)
{
    return names[role];
}

enum role role_parse(const char *name)
{
    enum role role = ROLE_ACCOUNT;
    while (role != ROLE_NONE && strcmp(name, names[role]) != 0)
        role--;
    return role;
}

err_t role_open(struct identity *who)
{
    ASSERT(who->role != ROLE_NONE && (who->role == ROLE_ACCOUNT) == user_is_account(who->account));
    if (who->role == ROLE_ACCOUNT)
        return shoal_cluster_narrow(shoal_cluster(), DEADLINE_NEVER, USER_CLASSES | who->account << ACCOUNT_SHIFT, "",
                                    &who->cluster);
    who->cluster = os_startup_handle(who->role == ROLE_ADMIN ? STARTUP_CLUSTER : STARTUP_USER_CLUSTER);
    return E_OK;
}

void role_close(struct identity *who)
{
    if (who->role == ROLE_ACCOUNT && who->cluster)
        os_handle_close(who->cluster);
    who->cluster = HANDLE_NONE;
}

static void replace_handle(enum startup_handle slot, handle_t handle)
{
    os_handle_close(os_startup_handle(slot));
    os_startup_set(slot, handle);
}

err_t role_become(const struct identity *who)
{
    struct spawn as_user = {.deadline = os_deadline_ms(SPAWN_LIMIT_MS), .handles[STARTUP_CLUSTER] = who->cluster};
    handle_t cluster = HANDLE_NONE; /* the C library resolves the names of nodes and services with it */
    err_t err = os_spawn_role(&as_user, true);
    if (!err && who->cluster)
        err = os_handle_dup(who->cluster, RIGHTS_ALL, &cluster);
    if (err)
        return err;
    replace_handle(STARTUP_CONTROL, as_user.service);
    replace_handle(STARTUP_NAMES, as_user.handles[STARTUP_NAMES]);
    replace_handle(STARTUP_SUPERVISOR, HANDLE_NONE);
    replace_handle(STARTUP_CLUSTER, cluster);
    if (who->role == ROLE_ACCOUNT)
        replace_handle(STARTUP_USER_CLUSTER, HANDLE_NONE);
    shoal_mounts_forget();
    return E_OK;
}

err_t role_spawn(const struct identity *who, struct spawn *spawn, struct spawned *spawned_out)
{
    enum role role = who->role;
    const bool has_admin_handle = who->cluster && who->cluster == os_startup_handle(STARTUP_CLUSTER);
    ASSERT(role != ROLE_NONE && (role == ROLE_ADMIN || !has_admin_handle));
    uint32_t rights = RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO | (role == ROLE_ADMIN ? RIGHT_LOG | RIGHT_POWER : 0);
    if (!spawn->path)
        spawn->path = spawn->arguments[0];
    if (!spawn->environment)
        spawn->environment = environ;
    if (!spawn->directory)
        spawn->directory = ROLES_HOME;
    spawn->deadline = os_deadline_ms(SPAWN_LIMIT_MS);
    spawn->handles[STARTUP_CLUSTER] = who->cluster;
    spawn->no_cluster = !who->cluster; /* or the child would inherit the admin's handle */
    if (role == ROLE_ADMIN)
        spawn->handles[STARTUP_SUPERVISOR] = os_startup_handle(STARTUP_SUPERVISOR);
    err_t err = os_handle_dup(os_startup_handle(STARTUP_SYSTEM), rights, &spawn->handles[STARTUP_SYSTEM]);
    if (!err)
        err = os_spawn_role(spawn, role != ROLE_ADMIN);
    if (!err)
        err = os_spawn(spawn, spawned_out);
    os_handle_close(spawn->service);
    os_handle_close(spawn->handles[STARTUP_NAMES]);
    os_handle_close(spawn->handles[STARTUP_SYSTEM]);
    return err;
}

err_t role_spawn_admin(struct spawn *spawn, struct spawned *spawned_out)
{
    return role_spawn(&(struct identity){.role = ROLE_ADMIN, .cluster = shoal_cluster()}, spawn, spawned_out);
}
