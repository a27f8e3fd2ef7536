/* An SMTP client (RFC 5321) for one relay, with STARTTLS (RFC 3207) and AUTH PLAIN or LOGIN (RFC 4954).
 *
 *   - It never falls back to a connection without TLS, and sends a password only over TLS.
 *   - A mail has one recipient. What goes wrong from RCPT on delays only that recipient, so that a mail which breaks
 *     the connection blocks no other. What goes wrong earlier concerns the relay.
 *   - failure.h decides which refusals are final. */
#pragma once

#include "failure.h"
#include "stream.h"

struct smtp {
    const struct relay *relay;
    struct stream stream;
    char reply[RELAY_TEXT_BYTES]; /* the first line of the last one, or what happened instead */
    bool offers_starttls, offers_plain, offers_login;
};

void smtp_init(struct smtp *s, const struct relay *relay);
/* Blocks. Connects if there is no connection. `message` is lines that end with CRLF. */
enum smtp_result smtp_send(struct smtp *s, const char *to, const char *message, size_t bytes);
/* Blocks. */
void smtp_quit(struct smtp *s);
