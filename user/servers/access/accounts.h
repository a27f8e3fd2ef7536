/* Creating and removing accounts. */
#pragma once

#include <control/control.h>

/* The user id of an account, which is created with its home if it does not exist. Blocks. */
err_t account_obtain(struct control *c, const char *name, uint32_t *id_out);
/* *id_out is 0 if the name has no account. Blocks. */
err_t account_find(struct control *c, const char *name, uint32_t *id_out);

/* removal.c. Both block. The account gets no new jobs until it has a credential again. */
err_t account_close(struct control *c, const char *name, uint32_t id);
/* The same, and it stops the account's jobs and kills its programs, with a warning for each. *found_out: it had some.
 */
err_t account_end_work(struct control *c, const char *name, uint32_t id, bool *found_out);
