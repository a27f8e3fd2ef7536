/* Maps roles to capability handles. The kernel enforces the difference; the servers do not filter commands. */
#include "role.h"

#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <string.h>
#include <unistd.h>

#define SPAWN_LIMIT_MS 30000u

const char *role_name(enum role role)
{
    return role == ROLE_ADMIN ? "admin" : role == ROLE_USER ? "user" : "none";
}

enum role role_parse(const char *name)
{
    return strcmp(name, "admin") == 0 ? ROLE_ADMIN : strcmp(name, "user") == 0 ? ROLE_USER : ROLE_NONE;
}

handle_t role_cluster(enum role role)
{
    OS_ASSERT(role != ROLE_NONE);
    return os_startup_handle(role == ROLE_ADMIN ? STARTUP_CLUSTER : STARTUP_USER_CLUSTER);
}

static void replace_handle(enum startup_handle slot, handle_t handle)
{
    os_handle_close(os_startup_handle(slot));
    os_startup_set(slot, handle);
}

err_t role_become_user(void)
{
    struct spawn as_user = {.deadline = os_deadline_ms(SPAWN_LIMIT_MS)};
    err_t err = os_spawn_role(&as_user, true);
    if (err)
        return err;
    replace_handle(STARTUP_CONTROL, as_user.service);
    replace_handle(STARTUP_NAMES, as_user.handles[STARTUP_NAMES]);
    replace_handle(STARTUP_SUPERVISOR, HANDLE_NONE);
    replace_handle(STARTUP_CLUSTER, HANDLE_NONE);
    shoal_mounts_forget();
    return E_OK;
}

err_t role_spawn(enum role role, struct spawn *spawn, struct spawned *spawned_out)
{
    uint32_t rights = RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO | (role == ROLE_ADMIN ? RIGHT_LOG | RIGHT_POWER : 0);
    spawn->path = spawn->path ? spawn->path : spawn->arguments[0];
    spawn->environment = environ;
    spawn->directory = "/tmp";
    spawn->deadline = os_deadline_ms(SPAWN_LIMIT_MS);
    spawn->handles[STARTUP_CLUSTER] = role_cluster(role);
    spawn->no_cluster = !role_cluster(role); /* or the child would inherit the admin's handle */
    if (role == ROLE_ADMIN)
        spawn->handles[STARTUP_SUPERVISOR] = os_startup_handle(STARTUP_SUPERVISOR);
    err_t err = os_handle_dup(os_startup_handle(STARTUP_SYSTEM), rights, &spawn->handles[STARTUP_SYSTEM]);
    if (!err)
        err = os_spawn_role(spawn, role == ROLE_USER);
    if (!err)
        err = os_spawn(spawn, spawned_out);
    os_handle_close(spawn->service);
    os_handle_close(spawn->handles[STARTUP_NAMES]);
    os_handle_close(spawn->handles[STARTUP_SYSTEM]);
    return err;
}
