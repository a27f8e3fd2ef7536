/* Adding, listing and revoking credentials, for the `access` command and the API. The functions block, and report
 * errors as the control library does. With an account's handle they ask a server (self_service.h). */
#pragma once

#include "credentials.h"

#include <control/control.h>

#define LINK_HOURS   12u
#define KEY_IS_TAKEN "this key belongs to somebody else; make a new one with `ssh-keygen`"

/* E_NO_RIGHT unless the handle may manage credentials. Call it first. */
err_t enrolment_begin(struct control *c);
/* The same, but it also admits an account, and then sets *caller to it. */
err_t enrolment_begin_as(struct control *c, struct identity *caller);
/* E_CONFLICT while the cluster has the disks of a release before the previous one, and waits for `upgrade finalize`. */
err_t enrolment_require_finalized(struct control *c);
err_t enrolment_set_name(struct control *c, const char *name, struct identity *who);
/* `line` is in the format of authorized_keys, without options. */
err_t enrolment_parse_key(struct control *c, const char *line, char digest_out[DIGEST_TEXT_BYTES]);
err_t enrolment_add_key(struct control *c, const struct identity *who, const char *line,
                        char fingerprint_out[DIGEST_TEXT_BYTES]);
err_t enrolment_add_token(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES]);
/* A token for the dashboard, which expires after LINK_HOURS. */
err_t enrolment_add_link(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES]);
/* Revokes one credential, given as it is listed. An admin revokes it for everybody who has it. */
err_t enrolment_revoke(struct control *c, const struct identity *caller, const char *credential);
/* Revokes all keys and tokens of a name. With `stops`, an account's jobs and programs end too. */
err_t enrolment_remove(struct control *c, const char *name, bool stops);

typedef void enrolment_visit(const struct identity *who, const char *credential, void *context);
err_t enrolment_each(struct control *c, const struct identity *caller, enrolment_visit *visit, void *context);
err_t enrolment_write(struct control *c, const struct identity *caller, struct json *j);

/* For holdings.c. The first gives an error of the cluster its text, and the last writes a credential as it is listed.
 */
err_t enrolment_result(struct control *c, err_t err);
err_t enrolment_next(struct control *c, struct shoal_keys *keys, struct shoal_key *key, struct identity *who_out);
const char *enrolment_show(const char *cluster_key, char shown[DIGEST_TEXT_BYTES]);
