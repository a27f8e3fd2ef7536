/* The shares of the table of locks outside /data. */
#include <abi/roles.h>
#include <names/files/ranges.h>
#include <test/check.h>

#define CAPACITY 128u

static struct range_lock held[CAPACITY];
static struct ranges table = {.capacity = CAPACITY, .held = held};

static err_t set(uint32_t user, uint64_t inode, uint32_t type)
{
    return ranges_set(&table, (struct range_lock){inode, {.owner = user + 1, .last = 9, .type = type}, user});
}

static uint32_t lock_all(uint32_t user)
{
    const uint32_t before = table.count;
    while (set(user, table.count, FILE_LOCK_EXCLUSIVE) == E_OK)
        continue;
    return table.count - before;
}

static void test_an_account_leaves_locks_to_others(void)
{
    CHECK_EQUAL(lock_all(OWNER_ACCOUNT_FIRST), 105);
    CHECK_EQUAL(lock_all(OWNER_ACCOUNT_LAST), 13);
    CHECK_EQUAL(lock_all(OWNER_ADMIN), 10);
    CHECK_EQUAL(set(OWNER_ACCOUNT_FIRST, 0, FILE_LOCK_SHARED), E_OK);
    CHECK(set(OWNER_ACCOUNT_FIRST, 0, FILE_UNLOCKED) == E_OK && table.count == CAPACITY - 1);
}

int main(void)
{
    RUN(test_an_account_leaves_locks_to_others);
    return 0;
}
