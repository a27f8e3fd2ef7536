/* The file servers renew their keys by volume, and still understand release 0.5. */
#include "../../../user/servers/fs/server/network/record_keys.h"

#include <string.h>
#include <test/check.h>

enum { TEXT_BYTES = 1000 };

static const uint8_t secret[SEAL_KEY_BYTES] = {1, 2, 3};
static uint8_t text[TEXT_BYTES + SEAL_TAG_BYTES];
static struct record_keys sender, receiver;

static void start(bool may_renew)
{
    sender = (struct record_keys){.may_renew = may_renew};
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
    start(true);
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
    start(true);
    CHECK(!record_open(&receiver, seal() | LAST_UNDER_KEY, text));
}

static void test_a_released_peer_keeps_its_key_until_it_is_worn_out(void)
{
    start(false);
    sender.bytes = WORN_OUT_BYTES - 3ull * TEXT_BYTES;
    for (uint64_t counter = 0; counter < 3; counter++) {
        CHECK(!record_keys_are_worn_out(&sender));
        const uint32_t word = seal();
        CHECK(word == TEXT_BYTES && seal_decrypt(secret, counter, &word, sizeof word, text, TEXT_BYTES));
    }
    CHECK(record_keys_are_worn_out(&sender));
}

int main(void)
{
    RUN(test_both_ends_renew_their_keys);
    RUN(test_the_mark_cannot_be_forged);
    RUN(test_a_released_peer_keeps_its_key_until_it_is_worn_out);
    return 0;
}
