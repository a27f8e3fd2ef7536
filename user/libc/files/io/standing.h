/* The calling thread's standing grant (REPLY_GRANT) and its timed ones. Signals are held while they are used. */
#pragma once

#include <abi/types.h>

#define STANDING_FOR_ROOT (1ull << 63) /* with the handle of a root; see known_paths.h */

/* What the thread last got a grant for: that, an open file's serial, or 0. Only a copy shows whether it was recalled.
 */
extern __thread uint64_t libc_standing_subject;

/* E_BAD_HANDLE: the grant was recalled, which even a copy of no bytes shows. E_NOT_FOUND: a page is missing. */
err_t libc_copy_granted(uint64_t at, void *to, uint32_t count);
/* The same under a timed grant (abi/timed_grants.h). It also tells how many bytes precede a missing page. */
err_t libc_copy_lent(uint64_t ticket, uint64_t at, void *to, uint32_t count, uint32_t *done_out);
