/* The headers of a request.
 *
 * A header that changes what a request means is either honoured or refused. One that only states a preference or
 * describes the client is ignored, and so are trailers. A header that is sent several times is one list. */
#pragma once

#include "http/http.h"

#define HEADER_VALUE_BYTES ETAG_LIST_BYTES

/* Those that no handler sees. Each is empty if it is absent. */
struct message_headers {
    char expect[32], transfer_encoding[32], content_encoding[32], content_range[80], method_override[16];
    char upload_offset[24], forwarded_for[HEADER_VALUE_BYTES];
};

/* Keeps the header if it matters. `value` has no blanks around it, and `is_cut` says that it was longer. Like the next
 * function, it may set an error response. */
void header_take(struct exchange *x, struct message_headers *headers, const char *name, const char *value, bool is_cut);
/* Refuses a request that the server cannot carry out as it was meant. */
void headers_check(struct exchange *x, const struct message_headers *headers, const char *method);
