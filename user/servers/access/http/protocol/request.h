/* One connection: request.c reads its HTTP/1.1 requests, and response.c sends the responses. All functions
 * block, for as long as the deadlines that they set in `tls`. */
#pragma once

#include "headers.h"
#include "tls.h"

#include <llhttp.h>

#define TRANSFER_LIMIT_MS 30000u /* for a handshake, a request, or a part of an upload or a response */

struct connection {
    struct tls tls;
    llhttp_t parser;
    struct exchange *exchange;
    char input[4096];
    size_t input_at, input_end;

    struct incoming {
        char header[32], value[HEADER_VALUE_BYTES]; /* of the header that is being read */
        struct message_headers headers;
        size_t framing_bytes; /* of the head, or since the last byte of the body */
        size_t cookie_bytes;  /* among those */
        bool follows_cr, is_value_cut, has_head, complete;
        char *part; /* where the body's next bytes go */
        size_t part_bytes;
    } request;

    struct outgoing {
        char *held;
        size_t held_bytes;
        uint64_t sent_bytes;
        bool has_head, chunked, keep, broken;
    } response;
};

/* Reads the next request up to its body. Returns false if the connection ended first. An invalid request sets an error
 * response in `x`. */
bool request_read_head(struct connection *c, struct exchange *x);

/* The functions of struct transport. x->context is the connection. */
ssize_t request_read_body(struct exchange *x, char part[PART_BYTES]);
bool response_write(struct exchange *x, const char *bytes, size_t count);

/* Sends what is left of the response. Returns whether the connection stays open. */
bool response_finish(struct exchange *x);
