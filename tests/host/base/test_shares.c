/* The rule for what accounts share. */
#include <abi/roles.h>
#include <base/shares.h>
#include <test/check.h>

enum { ALICE = OWNER_ACCOUNT_FIRST, BOB, CAROL };

/* Takes one unit at a time until it is refused. */
static uint64_t exhaust(uint32_t user, uint64_t capacity, uint64_t *used)
{
    uint64_t held = 0;
    const uint64_t at_once = share_left(user, (struct share_use){capacity, *used, 0});
    while (share_grants(user, (struct share_use){capacity, *used + held, held}, 1))
        held++;
    CHECK_EQUAL(held, at_once);
    *used += held;
    return held;
}

static void test_each_account_leaves_a_part_to_the_next(void)
{
    uint64_t used = 0;
    CHECK_EQUAL(exhaust(ALICE, 16000, &used), 13125);
    CHECK_EQUAL(exhaust(OWNER_USER_ROLE, 16000, &used), 1640);
    CHECK_EQUAL(exhaust(BOB, 16000, &used), 205);
    CHECK_EQUAL(exhaust(OWNER_ADMIN, 16000, &used), 1030);
}

static void test_any_number_of_accounts_leaves_the_reserve(void)
{
    for (uint64_t capacity = 0; capacity < 300; capacity++) {
        uint64_t used = 0;
        for (uint32_t user = ALICE; user < ALICE + 50; user++)
            exhaust(user, capacity, &used);
        CHECK(16 * exhaust(OWNER_ADMIN, capacity, &used) >= capacity);
    }
}

static void test_a_resource_that_has_shrunk_grants_nothing(void)
{
    CHECK_EQUAL(share_left(ALICE, (struct share_use){100, 150, 0}), 0);
    CHECK_EQUAL(share_left(OWNER_ADMIN, (struct share_use){100, 150, 0}), 0);
    CHECK(share_grants(ALICE, (struct share_use){100, 150, 150}, 0));
}

static void test_a_refusal_is_reported_once_in_a_while(void)
{
    struct share_reports reports = {0};
    CHECK(share_report_is_due(&reports, ALICE, "locks", 0));
    CHECK(!share_report_is_due(&reports, ALICE, "locks", SHARE_REPEAT_NS - 1));
    CHECK(share_report_is_due(&reports, ALICE, "keys", 1) && share_report_is_due(&reports, BOB, "locks", 1));
    CHECK(share_report_is_due(&reports, ALICE, "locks", SHARE_REPEAT_NS));
}

static void test_many_accounts_cause_few_reports(void)
{
    struct share_reports reports = {0};
    uint32_t count = 0;
    for (uint32_t user = CAROL; user < CAROL + 100; user++)
        if (share_report_is_due(&reports, user, "locks", user))
            count++;
    CHECK_EQUAL(count, SHARE_REPORTS);
}

int main(void)
{
    RUN(test_each_account_leaves_a_part_to_the_next);
    RUN(test_any_number_of_accounts_leaves_the_reserve);
    RUN(test_a_resource_that_has_shrunk_grants_nothing);
    RUN(test_a_refusal_is_reported_once_in_a_while);
    RUN(test_many_accounts_cause_few_reports);
    return 0;
}
