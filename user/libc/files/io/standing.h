/* The calling thread's standing grant (REPLY_GRANT). Signals are held while it is used. */
#pragma once

#include <abi/types.h>

#define STANDING_FOR_ROOT (1ull << 63) /* with the handle of a root; see known_paths.h */

/* What the thread last got a grant for: that, an open file's serial, or 0. Only a copy shows whether it was recalled.
 */
extern __thread uint64_t libc_standing_subject;

/* E_BAD_HANDLE: the grant was recalled, which even a copy of no bytes shows. E_NOT_FOUND: a page is missing. */
err_t libc_copy_granted(uint64_t at, void *to, uint32_t count);
