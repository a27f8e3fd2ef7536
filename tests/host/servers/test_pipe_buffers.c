/* The shares of the memory that pipes may fill. */
#include <names/pipes/buffers.h>
#include <test/check.h>

#define ANN        OWNER_ACCOUNT_FIRST
#define BOB        OWNER_ACCOUNT_LAST
#define POOL_PAGES 96000u

static struct pipe_buffers buffers;

static uint32_t grow_all(uint32_t user, uint32_t old_pages, uint32_t pages, uint32_t most)
{
    uint32_t count = 0;
    for (; count < most && buffers_grant(&buffers, user, old_pages, pages); count++)
        buffers_charge(&buffers, user, old_pages, pages);
    return count;
}

static void test_an_account_leaves_usual_buffers_to_others(void)
{
    CHECK_EQUAL(grow_all(OWNER_ADMIN, 1, PIPE_PAGES, 9000), 9000);
    CHECK_EQUAL(grow_all(ANN, 1, PIPE_PAGES, UINT32_MAX), 1312);
    CHECK_EQUAL(grow_all(BOB, 1, PIPE_PAGES, UINT32_MAX), 164);
    CHECK(buffers_grant(&buffers, OWNER_ADMIN, 1, PIPE_PAGES) && buffers_grant(&buffers, ANN, PIPE_PAGES, 2));
    buffers_charge(&buffers, BOB, PIPE_PAGES, 1);
    CHECK_EQUAL(grow_all(BOB, 1, PIPE_PAGES, UINT32_MAX), 1);
}

static void test_an_account_leaves_extra_pages_to_others(void)
{
    CHECK(grow_all(ANN, PIPE_PAGES, PIPE_PAGES_MAX, UINT32_MAX) >= POOL_PAGES / 16 / (PIPE_PAGES_MAX - PIPE_PAGES));
    CHECK_EQUAL(grow_all(BOB, PIPE_PAGES, PIPE_PAGES_MAX, UINT32_MAX), 3);
    CHECK_EQUAL(grow_all(OWNER_ADMIN, PIPE_PAGES, PIPE_PAGES_MAX, UINT32_MAX), 3);
}

int main(void)
{
    buffers_init(&buffers, POOL_PAGES);
    RUN(test_an_account_leaves_usual_buffers_to_others);
    RUN(test_an_account_leaves_extra_pages_to_others);
    return 0;
}
