/* A TCP connection to the relay, which can change to TLS. All functions block, at most until `deadline`. One that
 * returns false has set `error`. */
#pragma once

#include "relay.h"

struct stream {
    int fd; /* -1: closed */
    uint64_t deadline;
    struct ssl_st *ssl;
    char error[RELAY_TEXT_BYTES];
    char own_address[16];
    size_t at, used; /* of `input` */
    char input[1024];
};

bool stream_connect(struct stream *s, const struct relay *relay);
/* The certificate must be for the relay's host, and come from one of its authorities. Unread input is an error, since
 * it was not protected. */
bool stream_start_tls(struct stream *s, const struct relay *relay);
bool stream_write(struct stream *s, const char *from, size_t bytes);
/* Without its end. It cuts a long line, and replaces what is not printable ASCII. */
bool stream_read_line(struct stream *s, char *line, size_t capacity);
void stream_close(struct stream *s);

/* The certificates in a text, as PEM. The caller frees it. NULL: there is none. */
char *stream_extract_certificates(const char *text);
