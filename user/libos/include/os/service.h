/* Services of this node, by name, through the supervisor; for servers and drivers, which have STARTUP_SUPERVISOR. */
#pragma once

#include <abi/log_severity.h>
#include <abi/types.h>

/* Offers `endpoint` under the name of this process's manifest. The supervisor gets its own, call-only handle. */
err_t os_publish(const char *name, handle_t endpoint);
/* Lets the supervisor hand out the endpoint with the badges of the user role and of accounts (abi/roles.h). */
err_t os_publish_for_users(const char *name, handle_t endpoint);
/* The endpoint of a service for a user id, at once. E_ACCESS: the manifest does not name that version as a peer. */
err_t os_find_for(const char *name, uint32_t user, handle_t *endpoint_out);

/* Waits until it is there. The handle is the caller's. */
err_t os_lookup(const char *name, uint64_t deadline, handle_t *endpoint_out);

/* One line of progress for people, shown at boot and by `status`. */
void os_progress(const char *text);

/* As os_progress, whose line in the log is informational, but with a severity. */
void os_progress_at(enum log_severity severity, const char *text);

/* Now, plus. Saturates. */
uint64_t os_deadline_ms(uint64_t ms);
