/* Conditional requests and ranges (RFC 9110, sections 13 and 14). Nothing here blocks.
 *
 * A handler describes what its URL names as a struct version, and calls conditions_hold before it acts. A handler that
 * changes the resource must also make sure that the version is still the same at the moment of the change. The router
 * refuses a condition for any other route that changes something. */
#pragma once

#include <abi/types.h>

#define ETAG_BYTES      72
#define ETAG_LIST_BYTES 512
#define HTTP_DATE_BYTES 40

struct exchange;

/* The request's headers as they were sent. Each is empty if it is absent. */
struct conditions {
    char if_match[ETAG_LIST_BYTES], if_none_match[ETAG_LIST_BYTES];
    char if_modified_since[2 * HTTP_DATE_BYTES], if_unmodified_since[2 * HTTP_DATE_BYTES];
    char if_range[2 * ETAG_BYTES], range[64];
};

struct version {
    bool exists, has_date;
    int64_t modified_s;
    char tag[ETAG_BYTES]; /* a strong entity tag without its quotes; empty if the resource has none */
};

struct range {
    uint64_t first, count, total;
};

/* Whether the request has a condition that applies to a change. */
bool conditions_guard_change(const struct exchange *x);
/* Returns false after it has set the status 304 or an error response. */
bool conditions_hold(struct exchange *x, const struct version *version);
/* Chooses the part of `total` bytes to send. For less than all, it sets the status 206 and x->range. Returns false
 * after it has set an error response. */
bool range_choose(struct exchange *x, const struct version *version, uint64_t total, struct range *range_out);
/* Returns false for a time that the format cannot express. */
bool http_date(int64_t seconds, char text_out[HTTP_DATE_BYTES]);
