/* A caller's state, its errors, and its connection to the scheduler. */
#include "private.h"

#include <control/cluster.h>
#include <os/job.h>
#include <os/log.h>
#include <shoal/cluster.h>
#include <stdarg.h>
#include <unistd.h>

#define NO_QUORUM_MS  15000u
#define BUSY_PAUSE_US 100000u

void control_open(struct control *c, handle_t cluster, uint64_t deadline)
{
    *c = (struct control){.cluster = cluster, .deadline = deadline};
}

void control_close(struct control *c)
{
    scheduler_close(c);
    free(c->members);
    c->members = NULL;
}

err_t control_fail(struct control *c, err_t err, const char *format, ...)
{
    char text[sizeof c->error]; /* an argument may be the previous error */
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    memcpy(c->error, text, strlen(text) + 1);
    return err;
}

void control_warn(struct control *c, const char *format, ...)
{
    char text[sizeof c->error];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (c->warn)
        c->warn(c->context, text);
}

const char *control_error_text(handle_t cluster, err_t err, char text[CONTROL_TEXT_BYTES])
{
    struct cluster_status status;
    char waiting[CONTROL_TEXT_BYTES];
    if (err == E_NO_RIGHT)
        return "permission denied: this needs the admin role, or a permission that `allow` does not list";
    if (err == E_TIMED_OUT)
        return "timed out";
    if ((err != E_NOT_DELIVERED && err != E_UNKNOWN) || shoal_cluster_status(cluster, DEADLINE_NEVER, &status) ||
        (status.state == CLUSTER_MEMBER && !status.waiting[0]))
        return os_error_text(err);
    snprintf(text, CONTROL_TEXT_BYTES, "%s%sthe cluster is not ready: %s (see `status`)",
             err == E_UNKNOWN ? os_error_text(err) : "", err == E_UNKNOWN ? "; " : "",
             status.waiting[0] ? control_waiting_text(&status, waiting) : "this node is alone");
    return text;
}

uint64_t deadline_in(const struct control *c, uint64_t ms)
{
    uint64_t deadline = os_deadline_ms(ms);
    return deadline < c->deadline ? deadline : c->deadline;
}

err_t scheduler_open(struct control *c, uint64_t deadline)
{
    struct cluster_status status;
    if (c->scheduler)
        return E_OK;
    if (!c->cluster)
        return E_NO_RIGHT;
    if (!shoal_cluster_status(c->cluster, DEADLINE_NEVER, &status) && !status.quorum)
        deadline = deadline_in(c, status.cluster_name[0] ? NO_QUORUM_MS : 0);
    return os_scheduler_connect(c->cluster, c->intent, deadline, &c->scheduler);
}

void scheduler_close(struct control *c)
{
    if (c->scheduler)
        os_handle_close(c->scheduler);
    c->scheduler = HANDLE_NONE;
}

bool scheduler_retries(struct control *c, err_t err, uint64_t deadline)
{
    if (c->scheduler && err == E_AGAIN) { /* it is busy with the history's files */
        usleep(BUSY_PAUSE_US);
        return os_deadline_ms(0) < deadline;
    }
    if (!c->scheduler ||
        (err != E_NOT_DELIVERED && err != E_UNKNOWN && err != E_GONE && err != E_DROPPED && err != E_TIMED_OUT))
        return false;
    scheduler_close(c);
    return os_deadline_ms(0) < deadline;
}

err_t scheduler_result(struct control *c, err_t err)
{
    char text[CONTROL_TEXT_BYTES];
    if (!err)
        return E_OK;
    if (err == E_NOT_FOUND)
        return control_fail(c, err, "the job has been removed from the history");
    if (err == E_NO_RIGHT)
        return control_fail(c, err,
                            "permission denied; only its owner or an admin can change a job, and `allow` lists this "
                            "program's permissions");
    if (err == E_BAD_SYSCALL)
        return control_fail(c, err, "the scheduler still runs an older release; finish the upgrade first");
    if (err == E_NOT_FINALIZED)
        return control_fail(c, err, "%s", os_error_text(err));
    if (err == E_FULL || err == E_NO_MEMORY)
        return control_fail(c, err, "the scheduler is out of %s",
                            err == E_FULL ? "space in the cluster's tables" : "memory");
    return control_fail(c, err, "no answer from the scheduler: %s", control_error_text(c->cluster, err, text));
}

err_t scheduler_refusal(struct control *c, const char *subject, const char *refusal)
{
    if (refusal[0])
        return control_fail(c, E_CONFLICT, "%s: %s", subject, refusal);
    return E_OK;
}
