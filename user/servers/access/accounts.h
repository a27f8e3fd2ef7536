/* Creating accounts. */
#pragma once

#include <control/control.h>

/* The user id of an account, which is created with its home if it does not exist. Blocks. */
err_t account_obtain(struct control *c, const char *name, uint32_t *id_out);
