/* The order and the rate in which the sender tries its mail. */
#include "mail/outbox.h"

#include <abi/roles.h>
#include <test/check.h>

enum { ANN = OWNER_ACCOUNT_FIRST, BOB };

static struct outbox outbox;
static uint64_t now_ms, serial;

static void begin(void)
{
    outbox_clear(&outbox);
    outbox_prune(&outbox, UINT64_MAX);
    CHECK(!outbox.owners);
    now_ms = 1; /* a node that has just booted */
}

static void add(uint32_t user, const char *recipient, uint32_t count)
{
    uint8_t value[MAIL_NOTICE_BYTES];
    char key[SCHED_KEY_MAX];
    while (count--) {
        const struct mail_notice notice = {.type = MAIL_END, .job = ++serial, .recipient = recipient, .name = "x"};
        snprintf(key, sizeof key, MAIL_QUEUE_PREFIX "%012" PRIx64 ".%05x", serial, user);
        CHECK_EQUAL(outbox_add(&outbox, key, value, sched_notice_encode(&notice, value)), E_OK);
    }
}

/* `count` 0: none is due. */
static struct outbox_mail next(void)
{
    struct outbox_mail mail = {0};
    CHECK((outbox_next(&outbox, now_ms, &mail) <= now_ms) == (mail.count != 0));
    return mail;
}

static void test_malformed_records(void)
{
    uint8_t value[MAIL_NOTICE_BYTES];
    const uint32_t bytes = sched_notice_encode(&(struct mail_notice){.recipient = "a", .name = "b"}, value);
    CHECK_EQUAL(outbox_add(&outbox, MAIL_QUEUE_PREFIX "x", value, bytes), E_CORRUPT);
    for (uint32_t cut = 0; cut < bytes; cut++)
        CHECK_EQUAL(outbox_add(&outbox, MAIL_QUEUE_PREFIX "000000000001.00000", value, cut), E_CORRUPT);
}

static void test_owners_take_turns(void)
{
    begin();
    add(ANN, "", 50);
    add(BOB, "", 2);
    for (uint32_t i = 0; i < 4; i++) {
        const struct outbox_mail mail = next();
        CHECK(mail.route->owner->user == (i % 2 ? BOB : ANN) && mail.count == 1);
        CHECK_EQUAL(mail.route->first->notice.job, (i % 2 ? 51 : 1) + i / 2);
        outbox_settle(&outbox, mail, now_ms);
    }
}

static void test_a_flood_becomes_digests_and_delays_no_colleague(void)
{
    uint32_t mails = 0, notices = 0;
    begin();
    for (uint32_t second = 0; notices < 100000; second++, now_ms += 1000) {
        add(ANN, "", second < 2000 ? 50 : 0);
        add(BOB, "", second % 60 == 0);
        for (struct outbox_mail mail = next(); mail.count; mail = next()) {
            const bool is_anns = mail.route->owner->user == ANN;
            CHECK(is_anns || (mail.count == 1 && second % 60 == 0));
            if (is_anns)
                mails++;
            notices += is_anns ? mail.count : 0;
            outbox_settle(&outbox, mail, now_ms);
        }
        outbox_prune(&outbox, now_ms);
        CHECK(outbox.count < 1680); /* her share of the queue */
    }
    CHECK(notices == 100000 && mails <= OUTBOX_BURST + now_ms / OUTBOX_INTERVAL_MS);
}

static void test_many_addresses_do_not_raise_the_rate(void)
{
    uint32_t mails = 0;
    begin();
    for (char address[16]; snprintf(address, sizeof address, "a%u", outbox.count), outbox.count < 300;)
        add(ANN, address, 1);
    for (struct outbox_mail mail = next(); mail.count; mail = next()) {
        CHECK(outbox_defer(&outbox, mail, now_ms));
        mails++;
    }
    CHECK_EQUAL(mails, OUTBOX_BURST);
    CHECK_EQUAL(outbox_next(&outbox, now_ms, &(struct outbox_mail){0}), now_ms + OUTBOX_INTERVAL_MS);
    now_ms += OUTBOX_INTERVAL_MS;
    CHECK_STRING(next().route->recipient, "a100");
}

static void test_an_address_that_is_put_off_waits_alone(void)
{
    uint32_t tries = 1;
    begin();
    add(ANN, "full", 2);
    add(ANN, "other", 1);
    CHECK(outbox_defer(&outbox, next(), now_ms));
    CHECK_STRING(next().route->recipient, "other");
    outbox_settle(&outbox, next(), now_ms);
    outbox_clear(&outbox); /* reading the queue again keeps the delay */
    add(ANN, "full", 2);
    outbox_prune(&outbox, now_ms);
    CHECK(!next().count);
    do {
        now_ms = outbox_next(&outbox, now_ms, &(struct outbox_mail){0});
        tries++;
    } while (outbox_defer(&outbox, next(), now_ms));
    CHECK(now_ms > OUTBOX_PATIENCE_MS && tries < 5 * 24 + 12);
    outbox_settle(&outbox, next(), now_ms);
    CHECK(outbox_defer(&outbox, next(), now_ms) && !next().count);
    outbox_retry_now(&outbox);
    CHECK(next().count);
}

static void test_a_held_mail_is_never_given_up(void)
{
    begin();
    add(ANN, "held", 1);
    while (now_ms < 2 * OUTBOX_PATIENCE_MS) {
        outbox_hold(&outbox, next(), now_ms);
        CHECK(!next().count);
        now_ms = outbox_next(&outbox, now_ms, &(struct outbox_mail){0});
    }
    CHECK(next().count == 1 && outbox_defer(&outbox, next(), now_ms));
}

int main(void)
{
    RUN(test_malformed_records);
    RUN(test_owners_take_turns);
    RUN(test_a_flood_becomes_digests_and_delays_no_colleague);
    RUN(test_many_addresses_do_not_raise_the_rate);
    RUN(test_an_address_that_is_put_off_waits_alone);
    RUN(test_a_held_mail_is_never_given_up);
    begin();
    return 0;
}
