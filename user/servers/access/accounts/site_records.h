/* Giving site ids to users and groups, and listing them. The functions block, and report errors as the control library
 * does. Changes need the admin role, and the caller has called enrolment_require_finalized(). */
#pragma once

#include <control/control.h>
#include <os/account_site.h>
#include <shoal/txn.h>

/* A NULL record takes the id away. E_CONFLICT: another user or group has it. */
err_t site_user_store(struct control *c, uint32_t user, const struct site_user *record);
err_t site_group_store(struct control *c, uint32_t group, const struct site_group *record);

/* For deleting a group and its site id in one transaction. The first adds its comparison, and the second its changes.
 */
struct site_change {
    char key[SITE_KEY_BYTES], old_holder_key[SITE_KEY_BYTES]; /* the latter is empty if there is no record */
};
err_t site_group_prepare_removal(struct control *c, uint32_t group, struct shoal_txn *txn, struct site_change *change);
void site_change_remove(const struct site_change *change, struct shoal_txn *txn);

/* site_listing.c. Both need a quorum. */
err_t site_ids_print(struct control *c, FILE *out);
err_t site_ids_write(struct control *c, struct json *j);
