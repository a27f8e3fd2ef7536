/* How a server applies the rule of <base/shares.h>. */
#pragma once

#include <base/shares.h>

/* Has the node record an event that names the account. `resource` is a constant text, such as "file locks". Any thread
 * may call it for every refusal: it waits for no other server, and repeats are dropped. */
void os_share_refused(uint32_t user, const char *resource);

/* share_grants(), which also reports a refusal. */
bool os_share_grants(uint32_t user, struct share_use use, uint64_t wanted, const char *resource);
