/* The paths of another process. As for a container on Linux, /proc shows them as that process sees them, and they lead
 * to its files below /proc/PID/root. A process has other paths than the caller if it has another layer, or the name
 * space of another node. */
#include <abi/mounts.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <string.h>
#include <unistd.h>

#include "proc.h"

static struct handle_info info_of(handle_t handle)
{
    struct handle_info info = {0};
    (void)os_handle_info(handle, &info);
    return info;
}

static bool has_local_names(void)
{
    return !info_of(os_startup_handle(STARTUP_NAMES)).remote;
}

err_t proc_view_open(pid_t pid, struct proc_view *view_out)
{
    handle_t its = HANDLE_NONE;
    bool is_local = has_local_names();
    *view_out = (struct proc_view){pid, .is_own = true, .is_local = is_local};
    if (pid == getpid())
        return E_OK;
    err_t err = process_directory(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, STARTUP_ROOT, &its);
    if (err)
        return proc_error(err);
    (void)process_name_space(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, &is_local);
    const struct handle_info root = info_of(its), own = info_of(shoal_root());
    const bool is_own = root.serial == own.serial && root.badge == own.badge && is_local == has_local_names();
    if (!is_own && its)
        err = shoal_root_visit(its, &view_out->root);
    os_handle_close(its);
    if (!err) {
        view_out->is_own = is_own;
        view_out->is_local = is_local;
    }
    return err;
}

void proc_view_close(struct proc_view *view)
{
    os_handle_close(view->root);
    view->root = HANDLE_NONE;
}

/* Another node's name space is within reach only if the caller has it too. Nothing tells which node's a process has, so
 * one that is not local counts as the caller's. */
err_t proc_view_open_top(const struct proc_view *view, handle_t *directory_out)
{
    if (view->root || view->is_local)
        return shoal_open_top(view->root, directory_out);
    if (has_local_names())
        return E_ACCESS;
    return shoal_open_top(os_startup_handle(STARTUP_NAMES), directory_out);
}

err_t proc_view_reach(const struct proc_view *view, char path[PATH_BYTES])
{
    char whole[PATH_BYTES];
    if (view->is_own)
        return E_OK;
    if ((size_t)snprintf(whole, sizeof whole, "/proc/%d/root%s", view->pid, path) >= sizeof whole)
        return E_TOO_LONG;
    strcpy(path, whole);
    return E_OK;
}

void proc_view_reach_input(const struct proc_view *view, char path[PATH_BYTES])
{
    if (view->is_local && !has_local_names() && strncmp(path, MOUNT_JOBS "/", sizeof MOUNT_JOBS) == 0)
        (void)proc_view_reach(view, path);
}
