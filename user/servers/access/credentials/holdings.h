/* Changes that depend on the other credentials of their owner. The functions block and need the admin role. */
#pragma once

#include "enrolment.h"

#define OWN_CREDENTIALS_MAX 32u /* an account with so many keys and tokens cannot add more */
#define LINKS_MAX           8u  /* of one name; a further dashboard link replaces the oldest */
#define DAILY_EVENTS_MAX    16u /* of one account, so that it cannot push out the cluster's other events */

/* Stores `record` at the cluster key `key`. */
err_t holdings_add(struct control *c, const struct identity *who, const char *key, const char *record);
/* For self-service. It keeps the account's last way in. E_NOT_FOUND, without a text: the account does not have it. */
err_t holdings_revoke(struct control *c, const struct identity *who, const char *credential);
/* From now on the account changes nothing itself, until an admin gives it a credential. */
err_t holdings_freeze(struct control *c, uint32_t account);
