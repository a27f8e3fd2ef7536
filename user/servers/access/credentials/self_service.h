/* How an account manages its own credentials, which its programs can neither read nor write.
 *
 * The program sends a request and its cluster handle to the listener (broker.c). The kernel tells the listener whose
 * handle that is. The listener passes the request and that user id to `access --self-service`, a process with the admin
 * role, which checks everything in the request (self_service.c). A node serves one request at a time. */
#pragma once

#include "enrolment.h"

#define SELF_ARGUMENT_BYTES 3600u
#define SELF_PAGE           32u

enum self_action { SELF_LIST, SELF_ADD_KEY, SELF_ADD_TOKEN, SELF_ADD_LINK, SELF_REVOKE, SELF_ACTIONS };

struct self_request {
    uint32_t action;
    uint32_t skipped; /* the credentials that earlier pages have listed */
    uint32_t role;    /* with `name`: whom the caller asks for. Anybody but itself is refused */
    char name[ACCOUNT_NAME_MAX + 1];
    char argument[SELF_ARGUMENT_BYTES]; /* a public key, or a credential as it is listed */
};

struct self_answer {
    err_t err;
    uint32_t count; /* of a list's page */
    char texts[SELF_PAGE][DIGEST_TEXT_BYTES];
    char error[CONTROL_TEXT_BYTES];
};

/* self_service.c. Blocks. `cluster` has the admin role. */
void self_service_answer(handle_t cluster, uint32_t account, const struct self_request *request,
                         struct self_answer *answer_out);

/* broker.c. Blocks. An error means that no answer came. */
err_t broker_call(handle_t authority, const struct self_request *request, struct self_answer *answer_out);
void *broker_serve(void *unused); /* a thread of the listener */
