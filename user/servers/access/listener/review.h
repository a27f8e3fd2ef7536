/* Has the installed certificate reviewed (credentials/expiry.h), although nobody connects. */
#pragma once

#include <stdint.h>

#define REVIEW_OPTION "--review-certificate" /* follows --listen in the worker's arguments */

/* A thread of the listener. */
void *review_schedule(void *unused);
/* That of a key. 0: this node does not lead, or there is no such key. It asks no other node. */
uint64_t revision_if_leading(const char *key);
