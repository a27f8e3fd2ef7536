/* What a relay's negative reply means for a mail. No I/O.
 *
 * A relay can reject the sender, or report a quota, in reply to any command. Postfix and Exim do so at RCPT, and
 * Office 365 after the data. So a reply is final only if it says that the recipient's address is wrong. */
#pragma once

enum smtp_result {
    SMTP_SENT,
    SMTP_REFUSED,     /* the recipient is refused permanently */
    SMTP_DEFERRED,    /* the recipient is refused, but that may change */
    SMTP_HELD,        /* this mail has failed, and its recipient is not the cause */
    SMTP_UNAVAILABLE, /* the relay takes no mail at all */
};

enum smtp_stage { SMTP_AT_RECIPIENT, SMTP_AT_DATA };

struct smtp_failure {
    enum smtp_stage stage;
    const char *reply; /* the first line, which begins with its code */
    const char *from, *to;
};

/* Returns SMTP_REFUSED, SMTP_DEFERRED or SMTP_HELD. */
enum smtp_result failure_judge(const struct smtp_failure *failure);
