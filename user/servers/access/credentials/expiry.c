/* The events themselves say what has been reported. So a new leader repeats nothing, and a warning returns once its
 * event has left the list. */
#include "expiry.h"
#include "installed.h"

#include <base/time_units.h>
#include <control/events.h>
#include <os/log.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define KIND       "certificate"
#define EVENT_DAYS 14u /* as the alert has. ACME clients renew earlier */

struct search {
    const char *text;
    bool is_found;
};

bool expiry_describe(const struct certificate *certificate, bool of_issuers, unsigned days,
                     char text[EXPIRY_TEXT_BYTES])
{
    const time_t end = of_issuers ? certificate_issuers_expiry_s(certificate) : certificate_expiry_s(certificate);
    const time_t now = time(NULL);
    char date[32];
    struct tm parts;
    if (end > now + days * (long long)S_PER_DAY)
        return false;
    strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", gmtime_r(&end, &parts));
    snprintf(text, EXPIRY_TEXT_BYTES, "%s %s on %s",
             of_issuers ? "an issuer's certificate in the chain" : "the certificate",
             end <= now ? "expired" : "expires", date);
    return true;
}

static void compare(const struct control_event *event, void *context)
{
    struct search *search = context;
    if (strcmp(event->kind, KIND) == 0 && strcmp(event->text, search->text) == 0)
        search->is_found = true;
}

/* The node server takes events of other kinds than `admin` only from the class `serve`, which sessions must not get. */
static err_t report(const char *sentence)
{
    char text[EXPIRY_TEXT_BYTES + 64], line[CONTROL_EVENT_BYTES];
    struct search search = {.text = text};
    struct control control;
    snprintf(text, sizeof text, "HTTPS: %s; renew it with `access set-certificate`", sentence);
    control_open(&control, shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS));
    err_t err = control_events_each(&control, &(struct control_event_cursor){0}, compare, &search);
    control_close(&control);
    if (err || search.is_found)
        return err;
    const uint64_t now_ms = os_clock(CLOCK_ID_REALTIME_NS) / 1000000;
    control_event_encode(&(struct control_event){.time_ms = now_ms, .kind = KIND, .actor = "", .text = text}, line);
    err = control_event_append(shoal_cluster(), line);
    if (!err)
        os_log_warning("access: %s", text);
    return err;
}

err_t expiry_review(void)
{
    char *pem, sentence[EXPIRY_TEXT_BYTES];
    struct certificate certificate;
    err_t err = installed_read(&pem);
    if (err)
        return err == E_NOT_FOUND || err == E_CONFLICT ? E_OK : err; /* the HTTPS server logs a damaged one */
    const bool is_parsed = certificate_parse(pem, &certificate);
    if (is_parsed && expiry_describe(&certificate, false, EVENT_DAYS, sentence))
        err = report(sentence);
    if (is_parsed && !err && expiry_describe(&certificate, true, EVENT_DAYS, sentence))
        err = report(sentence);
    certificate_free(&certificate);
    free(pem);
    return err;
}
