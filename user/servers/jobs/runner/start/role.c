/* The handles with which a job's programs start. To open them takes up to five calls, so its tasks on a node share
 * them. */
#include <abi/file.h>
#include <idl/names.h>

#include "runner/runner.h"

void role_close(struct role *role)
{
    os_handle_close(role->service);
    os_handle_close(role->names);
    os_handle_close(role->null);
    *role = (struct role){0};
}

/* /dev/null is opened in the job's role, because an open file carries the rights of its opener. */
err_t role_open(const struct local_job *job, uint64_t deadline, bool with_null, struct role *role_out)
{
    struct spawn s = {.deadline = deadline, .handles[STARTUP_CLUSTER] = job->cluster};
    err_t err = os_spawn_role(&s, !(job->spec.classes & CLUSTER_MAY_ADMIN));
    *role_out = (struct role){.service = s.service, .names = s.handles[STARTUP_NAMES]};
    if (!err && with_null)
        err = names_open(role_out->names, deadline, OPEN_READ, 0, "/dev/null", &role_out->null, NULL, NULL);
    if (err)
        role_close(role_out);
    return err;
}

/* It fails if one of the servers has ended. */
static err_t copy(const struct role *role, struct role *copy_out)
{
    *copy_out = (struct role){0};
    err_t err = os_handle_dup(role->service, RIGHTS_ALL, &copy_out->service);
    if (!err)
        err = os_handle_dup(role->names, RIGHTS_ALL, &copy_out->names);
    if (!err)
        err = os_handle_dup(role->null, RIGHTS_ALL, &copy_out->null);
    if (err)
        role_close(copy_out);
    return err;
}

/* Each caller gets copies, because a server's restart replaces the job's handles while other workers use them. */
err_t role_share(struct local_job *job, uint64_t deadline, struct role *role_out)
{
    err_t err = E_OK;
    os_mutex_lock(&job->staging);
    if (!job->role.service || copy(&job->role, role_out)) {
        role_close(&job->role);
        err = role_open(job, deadline, true, &job->role);
        if (!err)
            err = copy(&job->role, role_out);
    }
    os_mutex_unlock(&job->staging);
    return err;
}
