/* Leased locks for API clients. */
#pragma once

#include "credentials/credentials.h"

#include <shoal/lock.h>

struct lease_request {
    char id[DIGEST_TEXT_BYTES], lock[SHOAL_LOCK_NAME_MAX + 1];
    uint64_t ttl_ms, wait_ms, shared;
};

/* Blocks. Starts a process that takes the lock and holds it until the lease is released or expires. */
err_t lease_acquire(const struct lease_request *request, uint64_t *fence_out);

/* Blocks. An endpoint of abi/idl/lease.msg, on whichever node holds the lease. The caller closes it. */
err_t lease_find(const char *id, uint64_t deadline, handle_t *endpoint_out);
