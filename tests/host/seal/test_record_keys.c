/* The file servers renew their keys by volume. */
#include "../../../user/servers/fs/server/network/record_keys.h"

#include <string.h>
#include <test/check.h>

enum { TEXT_BYTES = 1000 };

static const uint8_t secret[SEAL_KEY_BYTES] = {1, 2, 3};
static uint8_t text[TEXT_BYTES + SEAL_TAG_BYTES];
static struct record_keys sender, receiver;

static void start(void)
{
    sender = (struct record_keys){0};
    record_keys_start(&sender, secret, SEAL_CHACHA);
    receiver = sender;
}

static uint32_t seal(void)
{
    memset(text, 'x', TEXT_BYTES);
    return record_seal(&sender, TEXT_BYTES, text);
}

static void test_both_ends_renew_their_keys(void)
{
    start();
    for (int renewal = 0; renewal < 3; renewal++) {
        const struct seal_key old = sender.keys[SEAL_CHACHA];
        sender.bytes = RENEWAL_BYTES - 2ull * TEXT_BYTES;
        for (int record = 0; record < 4; record++) {
            const uint32_t word = seal();
            CHECK_EQUAL(word, record == 2 ? TEXT_BYTES | LAST_UNDER_KEY : TEXT_BYTES);
            CHECK(record_open(&receiver, word, text) && text[TEXT_BYTES - 1] == 'x');
        }
        CHECK(memcmp(old.secret, receiver.keys[SEAL_CHACHA].secret, sizeof old.secret) != 0);
    }
}

static void test_the_mark_cannot_be_forged(void)
{
    start();
    CHECK(!record_open(&receiver, seal() | LAST_UNDER_KEY, text));
}

int main(void)
{
    RUN(test_both_ends_renew_their_keys);
    RUN(test_the_mark_cannot_be_forged);
    return 0;
}
