/* How the root and the agents of `run --job --mpi` reach the job's nodes. The rules are in job_link.h. */
#include "job_link.h"
#include "steps.h"

#include <base/try.h>
#include <idl/jobs.h>
#include <os/account.h>

#define CALL_MS 60000u

uint64_t job_number_in(const char *variable)
{
    return getenv(variable) ? strtoull(getenv(variable), NULL, 10) : 0;
}

static err_t ask_job_server(uint32_t node, handle_t *service_out)
{
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    handle_t server;
    TRY(cluster_jobs_server(control()->cluster, deadline, node, &server));
    const err_t err = jobs_processes(server, deadline, job_number_in("SHOAL_JOB"), control()->cluster, service_out);
    os_handle_close(server);
    return err;
}

err_t job_node_processes(uint32_t node, handle_t *service_out)
{
    const err_t err = node_processes(node, service_out);
    if (err != E_NO_RIGHT)
        return err;
    TRY(ask_job_server(node, service_out));
    return os_login(control()->cluster, os_deadline_ms(CALL_MS), service_out);
}

/* Release 0.8 lacks the message, and starts the ranks of a job without a secret in another way. */
void job_require_agent_on(const struct task_row *task)
{
    handle_t service = HANDLE_NONE;
    if (getenv("SHOAL_MPI_SECRET"))
        return;
    const err_t err = ask_job_server(task->node, &service);
    os_handle_close(service);
    if (err != E_BAD_SYSCALL)
        return;
    fail("rank %u is on node %u, which runs release 0.8 and gives this job no agent; submit the job again after the "
         "upgrade, or with the permission `nodes`",
         task->rank, task->node);
    exit(STATUS_NO_NODE);
}
