/* The enhanced status codes are those of RFC 3463. Not all relays send one, and some use one code for both the sender
 * and the recipient, so the text counts too. */
#include "failure.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define TEXT_BYTES 512u /* the longest line of a reply in RFC 5321 */

/* Each list ends with NULL. A status is a subject and a detail, or a subject with a dot for all of its details. */
static const char *const bad_address_statuses[] = {"1.1", "1.2", "1.3", "1.6", "1.10", "2.1", NULL};
static const char *const bad_address_phrases[] = {
    "no such user",      "no such recipient",   "no such mailbox",     "no mailbox",        "unknown user",
    "unknown recipient", "user unknown",        "recipient unknown",   "user not found",    "does not exist",
    "invalid recipient", "unrouteable address", "mailbox unavailable", "mailbox not found", NULL};
static const char *const vague_statuses[] = {"", "0.0", "1.0", NULL};
static const char *const full_mailbox_statuses[] = {"2.2", NULL};
/* These concern the sender, its quota, this host or the relay itself. */
static const char *const relay_statuses[] = {"1.7", "1.8", "3.", "4.5", "5.", NULL};
static const char *const relay_phrases[] = {"sender",   "mail from", "authenticat", "client host", "helo", "quota",
                                            "too many", "limit",     "exceeded",    "throttl",     NULL};

/* Sets "1.1" for "550 5.1.1 ...", and "" if the reply has no enhanced status code. */
static void read_status(const char *reply, char status_out[static 8])
{
    status_out[0] = 0;
    if (strlen(reply) < strlen("550 5.1.1") || !strchr("45", reply[4]) || reply[5] != '.')
        return;
    const char *status = reply + strlen("550 5.");
    const size_t length = strspn(status, "0123456789.");
    if (length < 8) {
        memcpy(status_out, status, length);
        status_out[length] = 0;
    }
}

static bool is_among(const char *status, const char *const *list)
{
    for (; *list; list++) {
        const size_t length = strlen(*list);
        const bool is_subject = length && (*list)[length - 1] == '.';
        if (strcmp(status, *list) == 0 || (is_subject && strncmp(status, *list, length) == 0))
            return true;
    }
    return false;
}

static bool has_phrase(const char *text, const char *const *list)
{
    for (; *list; list++)
        if (strcasestr(text, *list))
            return true;
    return false;
}

/* Overwrites an address wherever it is not the end of a longer one. Returns whether the text had it. */
static bool erase_address(char *text, const char *address)
{
    bool is_found = false;
    for (char *at = strcasestr(text, address); at && *at; at = strcasestr(at + 1, address)) {
        if (at != text && !strchr(" <(\"':", at[-1]))
            continue;
        memset(at, ' ', strlen(address));
        is_found = true;
    }
    return is_found;
}

enum smtp_result failure_judge(const struct smtp_failure *failure)
{
    char status[8], text[TEXT_BYTES] = "";
    read_status(failure->reply, status);
    strncat(text, failure->reply, sizeof text - 1);
    (void)erase_address(text, failure->to); /* the words in an address mean nothing */
    if (is_among(status, full_mailbox_statuses) && failure->stage == SMTP_AT_RECIPIENT)
        return SMTP_DEFERRED;
    if (erase_address(text, failure->from) || is_among(status, relay_statuses) || has_phrase(text, relay_phrases))
        return SMTP_HELD;
    const bool is_permanent = text[0] == '5';
    if (is_permanent && is_among(status, bad_address_statuses))
        return SMTP_REFUSED;
    if (failure->stage != SMTP_AT_RECIPIENT)
        return SMTP_HELD;
    if (is_permanent && is_among(status, vague_statuses) && has_phrase(text, bad_address_phrases))
        return SMTP_REFUSED;
    return SMTP_DEFERRED;
}
