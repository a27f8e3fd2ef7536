/* Finding the cluster's scheduler, and the nodes on which a job runs. */
#pragma once

#include <abi/job.h>

/* A connection for the operations of abi/idl/scheduler.msg, with the permissions of `cluster`. Waits for an election.
 * E_NOT_FOUND: the intent is JOB_INTENT_QUERY and the cluster has never had a job. */
err_t os_scheduler_connect(handle_t cluster, enum job_intent intent, uint64_t deadline, handle_t *scheduler_out);

/* IPv4 addresses, in network order, of the nodes that run a healthy task of the newest job with this name. Each call
 * starts with another one. E_NOT_FOUND: none, or it is the name of a node. */
err_t os_job_addresses(const char *name, uint64_t deadline, uint32_t *ipv4_out, uint32_t capacity, uint32_t *count_out);
