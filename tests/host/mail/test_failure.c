/* Which of a relay's replies delete a mail. */
#include "mail/failure.h"

#include <stdio.h>
#include <test/check.h>

#define FROM "shoal@site.test"
#define TO   "ann@site.test"

static void check_replies(enum smtp_stage stage, const char *to, enum smtp_result expected, const char *const *replies)
{
    for (; *replies; replies++) {
        const enum smtp_result result = failure_judge(&(struct smtp_failure){stage, *replies, FROM, to});
        if (result != expected)
            fprintf(stderr, "%s: %d\n", *replies, result);
        CHECK(result == expected);
    }
}

#define CHECK_REPLIES(stage, to, expected, ...) check_replies(stage, to, expected, (const char *[]){__VA_ARGS__, NULL})

static void test_a_wrong_address_is_final(void)
{
    CHECK_REPLIES(SMTP_AT_RECIPIENT, TO, SMTP_REFUSED,
                  "550 5.1.1 <ann@site.test>: Recipient address rejected: User unknown in local recipient table",
                  "550-5.1.1 The email account that you tried to reach does not exist. Please try",
                  "550 5.1.10 RESOLVER.ADR.RecipientNotFound", "501 5.1.3 Bad recipient address syntax",
                  "550 5.2.1 Mailbox disabled", "550 Unrouteable address", "550 No such user here", "550 5.1.1");
    CHECK_REPLIES(SMTP_AT_DATA, TO, SMTP_REFUSED, "550 5.1.1 User unknown");
}

static void test_the_words_of_an_address_mean_nothing(void)
{
    CHECK_REPLIES(SMTP_AT_RECIPIENT, "sender@quota.test", SMTP_REFUSED, "550 5.1.1 <Sender@quota.test>: User unknown");
    CHECK_REPLIES(SMTP_AT_RECIPIENT, FROM, SMTP_REFUSED, "550 5.1.1 <shoal@site.test>: User unknown");
    CHECK_REPLIES(SMTP_AT_RECIPIENT, "al@site.test", SMTP_HELD, "550 5.1.1 <shoal@site.test>: User unknown");
}

static void test_a_recipient_that_may_be_accepted_later_is_put_off(void)
{
    CHECK_REPLIES(SMTP_AT_RECIPIENT, TO, SMTP_DEFERRED, "452 4.2.2 Mailbox full", "552 5.2.2 Mailbox over quota",
                  "450 4.1.1 User unknown", "554 5.7.1 Relay access denied", "550 relay not permitted",
                  "550 5.7.1 Mailbox unavailable", "550", "550 5.", "550 5.1.11 Other", "550 5.1.1111111111111111");
}

static void test_a_rejected_sender_and_a_quota_hold_the_mail(void)
{
    for (enum smtp_stage stage = SMTP_AT_RECIPIENT; stage <= SMTP_AT_DATA; stage++)
        CHECK_REPLIES(stage, TO, SMTP_HELD,
                      "550 5.1.0 <shoal@site.test>: Sender address rejected: User unknown in virtual mailbox table",
                      "553 5.7.1 <shoal@site.test>: Sender address rejected: not owned by user cluster",
                      "504 5.5.2 <node1>: Helo command rejected: need fully-qualified hostname",
                      "554 5.7.1 <unknown[10.0.0.1]>: Client host rejected: Access denied",
                      "550-Verification failed for <shoal@site.test>", "550 Sender verify failed",
                      "553 5.1.8 Domain does not exist", "550 5.4.5 Daily user sending quota exceeded.", "550 5.4.5",
                      "554 5.7.1 <ann@site.test>: Recipient address rejected: Rate limit reached",
                      "452 4.3.1 Insufficient system storage", "550 Too many messages today");
}

static void test_a_failure_after_the_recipient_was_accepted_holds_the_mail(void)
{
    CHECK_REPLIES(SMTP_AT_DATA, TO, SMTP_HELD, "554 5.2.0 STOREDRV.Submission.Exception:SendAsDeniedException",
                  "554 5.2.2 mailbox full; STOREDRV.Submission.Exception", "554 Transaction failed",
                  "550 5.7.1 Rejected as spam", "451 4.3.0 Try again");
}

int main(void)
{
    RUN(test_a_wrong_address_is_final);
    RUN(test_the_words_of_an_address_mean_nothing);
    RUN(test_a_recipient_that_may_be_accepted_later_is_put_off);
    RUN(test_a_rejected_sender_and_a_quota_hold_the_mail);
    RUN(test_a_failure_after_the_recipient_was_accepted_holds_the_mail);
    return 0;
}
