/* Adding, listing and revoking credentials, for the `access` command and the API. The functions block, need a process
 * with the admin role, and report errors as the control library does. */
#pragma once

#include "credentials.h"

#include <control/control.h>

/* E_NO_RIGHT unless the handle may manage credentials. Call it first. */
err_t enrolment_begin(struct control *c);
err_t enrolment_set_name(struct control *c, const char *name, struct identity *who);
/* `line` is in the format of authorized_keys. */
err_t enrolment_add_key(struct control *c, const struct identity *who, const char *line,
                        char fingerprint_out[DIGEST_TEXT_BYTES]);
err_t enrolment_add_token(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES]);
/* Revokes all keys and tokens of a name. With `stops`, an account's jobs and programs end too. */
err_t enrolment_remove(struct control *c, const char *name, bool stops);

typedef void enrolment_visit(const struct identity *who, const char *credential, void *context);
err_t enrolment_each(struct control *c, enrolment_visit *visit, void *context);
err_t enrolment_write(struct control *c, struct json *j);
