/* TLS on a socket handle. All functions block. One thread uses a struct tls. */
#pragma once

#include <abi/types.h>
#include <stdbool.h>
#include <stddef.h>

struct tls {
    handle_t socket;
    uint64_t deadline; /* for every call below; the caller moves it */
    struct ssl_st *ssl;
    bool is_unfinished;
};

/* Call it once, before any connection. Each handshake then uses the certificate that is current. */
bool tls_configure(void);
/* Of the first certificate to expire among those that new connections get, in seconds since 1970. */
int64_t tls_expiry_s(void);
/* tls_close() must follow, also after a failure. */
bool tls_handshake(struct tls *tls);
/* Returns 0 at the end of the connection, on an error and at the deadline. */
size_t tls_read(struct tls *tls, char *to, size_t capacity);
bool tls_write(struct tls *tls, const char *from, size_t bytes);
/* While this is set, the connection ends with a reset, also if this process is killed. Unsent bytes are then lost. */
void tls_set_unfinished(struct tls *tls, bool is_unfinished);
void tls_close(struct tls *tls);
