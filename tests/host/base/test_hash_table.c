/* The hash table against an array of flags, with many equal hashes. */
#include <base/hash_table.h>
#include <stdbool.h>
#include <test/check.h>
#include <test/random.h>

enum { ITEMS = 200, HASHES = 70 };

static struct item {
    bool is_in;
    struct hash_link link;
} items[ITEMS];
static struct hash_table table;

static void check_item(uint32_t i)
{
    uint32_t found = 0, visited = 0, all = 0;
    for (struct hash_link *at = hash_find(&table, i % HASHES); at; at = hash_find_next(at)) {
        CHECK_EQUAL((HASH_ITEM(at, struct item, link) - items) % HASHES, i % HASHES);
        if (at == &items[i].link)
            found++;
    }
    for (struct hash_link *at = NULL;; all++) {
        at = hash_after(&table, at);
        if (!at)
            break;
        if (at == &items[i].link)
            visited++;
    }
    CHECK(found == items[i].is_in && visited == found && all == table.count);
}

static void test_a_table_without_buckets_is_empty(void)
{
    check_item(0);
    CHECK(!HASH_ITEM(hash_find(&table, 0), struct item, link));
}

static void test_random_changes(void)
{
    struct random random = {1};
    for (uint32_t step = 0; step < 3000; step++) {
        const uint32_t i = random_below(&random, ITEMS);
        if (step % 100 == 0)
            free(hash_resize(&table, calloc(i + 1, sizeof(struct hash_link *)), i + 1));
        check_item(i);
        if (items[i].is_in)
            hash_remove(&table, &items[i].link);
        else
            hash_insert(&table, &items[i].link, i % HASHES);
        items[i].is_in = !items[i].is_in;
    }
}

int main(void)
{
    RUN(test_a_table_without_buckets_is_empty);
    RUN(test_random_changes);
    return 0;
}
