/* For a file server whose manifest has the peer `process`. */
#pragma once

#include <abi/types.h>

/* Has the programs killed that rely on the flock of an open file, which `user` has opened at the server's `endpoint`.
 * It waits for that, also through a restart of the process server. Returns whether there were any. */
bool os_report_lost_flock(handle_t endpoint, uint64_t badge, uint32_t user);
