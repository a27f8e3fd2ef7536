/* Changes that depend on the other credentials of their owner. The functions block and need the admin role. */
#pragma once

#include "enrolment.h"

#define OWN_CREDENTIALS_MAX 32u /* an account with so many keys and tokens cannot add more */
#define LINKS_MAX           8u  /* of one name; a further dashboard link replaces the oldest */

/* Stores `record` at the cluster key `key`. */
err_t holdings_add(struct control *c, const struct identity *who, const char *key, const char *record);
/* With who->is_self_service, it finds only that account's credentials, and keeps its last way in. */
err_t holdings_revoke(struct control *c, const struct identity *who, const char *credential);
/* From now on the account changes nothing itself, until an admin gives it a credential. */
err_t holdings_freeze(struct control *c, uint32_t account);
