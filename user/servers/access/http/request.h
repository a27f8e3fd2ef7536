/* Reads the HTTP/1.1 requests of one connection. */
#pragma once

#include "http.h"
#include "tls.h"

#include <http_parser.h>

#define TRANSFER_LIMIT_MS 30000u /* for a handshake, a request or a response */

struct reader {
    struct tls tls;
    http_parser parser;
    struct exchange *exchange;
    char input[2048], header[32];
    size_t input_at, input_end;
    bool in_header_value, complete;
};

/* Reads the next request into `x`. Returns false if the connection ended first. An invalid request sets an error
 * response in `x` and leaves reader->complete false. */
bool request_read(struct reader *reader, struct exchange *x);
