/* The site's mail relay, and how sending to it fares. The functions that take a struct control block.
 *
 * The settings are one value, so a password never goes to another relay than the one that it was given for. They are
 * written before MAIL_RELAY_KEY and deleted after it. Both values here are a version and then fields, each of which
 * ends with a zero byte. */
#pragma once

#include "credentials/credentials.h"

#include <control/control.h>
#include <sched/mail.h>

#define RELAY_SETTINGS_KEY ACCESS_PREFIX "mail-relay"
#define RELAY_REPORT_KEY   ACCESS_PREFIX "mail-report"
#define RELAY_TEXT_BYTES   256u /* of each field but the authorities */
#define RELAY_ERROR_BYTES  700u

struct relay {
    const char *host, *port;
    const char *security; /* "starttls", "tls" or "none" */
    const char *domain, *from;
    const char *user, *password; /* empty: no authentication */
    const char *authorities;     /* PEM */
    char *storage;               /* from relay_load() */
};

/* E_NOT_FOUND: there is none. relay_free() follows a success. */
err_t relay_load(struct control *c, struct relay *relay_out);
void relay_free(struct relay *relay);
err_t relay_store(struct control *c, const struct relay *relay);
err_t relay_remove(struct control *c);

/* "" stands for the user's own name. A name without @ gets the relay's domain. False: the result is no address. */
bool relay_address(const struct relay *relay, handle_t cluster, uint32_t user, const char *recipient,
                   char address_out[RELAY_TEXT_BYTES]);

struct relay_report {
    uint64_t sent_s, error_s; /* of the last ones; 0: there was none */
    char error[RELAY_ERROR_BYTES];
};

/* A report that cannot be read is empty. */
void relay_report_load(struct control *c, struct relay_report *report_out);
void relay_report_store(struct control *c, const struct relay_report *report);
