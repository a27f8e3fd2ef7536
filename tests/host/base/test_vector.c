/* The growing array, with an allocator that counts its calls and can fail. */
#include <base/vector.h>
#include <test/check.h>

struct pair {
    uint64_t key, value;
};

typedef VECTOR(struct pair) pair_list;

static size_t allocations;
static bool is_exhausted;

static void *counted_realloc(void *block, size_t bytes)
{
    CHECK(bytes > 0);
    allocations++;
    return is_exhausted ? NULL : realloc(block, bytes);
}

static void add_pairs(pair_list *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct pair *pair = VECTOR_ADD(pairs, counted_realloc);
        CHECK(pair && pair == &pairs->at[pairs->count - 1]);
        CHECK(pair->key == 0 && pair->value == 0);
        *pair = (struct pair){pairs->count, ~pairs->count};
    }
}

static void check_pairs(const pair_list *pairs, size_t count)
{
    CHECK_EQUAL(pairs->count, count);
    for (size_t i = 0; i < count; i++)
        CHECK(pairs->at[i].key == i + 1 && pairs->at[i].value == ~(i + 1));
}

static void test_growth_keeps_the_items_and_doubles(void)
{
    pair_list pairs = {0};
    allocations = 0;
    add_pairs(&pairs, 1024);
    check_pairs(&pairs, 1024);
    CHECK_EQUAL(allocations, 11);
    free(pairs.at);
}

static void test_reserved_and_dropped_items_need_no_allocation(void)
{
    pair_list pairs = {0};
    allocations = 0;
    CHECK(VECTOR_RESERVE(&pairs, 0, counted_realloc) && !pairs.at);
    CHECK(VECTOR_RESERVE(&pairs, 100, counted_realloc));
    add_pairs(&pairs, 100);
    pairs.count = 40;
    add_pairs(&pairs, 60);
    check_pairs(&pairs, 100);
    CHECK_EQUAL(allocations, 1);
    free(pairs.at);
}

static void test_a_failed_allocation_changes_nothing(void)
{
    pair_list pairs = {0};
    for (size_t count = 0; count <= 8; count += 4) {
        const pair_list before = pairs;
        is_exhausted = true;
        CHECK(!VECTOR_ADD(&pairs, counted_realloc));
        CHECK(!VECTOR_RESERVE(&pairs, 5, counted_realloc));
        is_exhausted = false;
        CHECK(pairs.at == before.at && pairs.capacity == before.capacity);
        check_pairs(&pairs, count);
        add_pairs(&pairs, 4);
    }
    free(pairs.at);
}

static void test_a_size_that_overflows_is_rejected(void)
{
    pair_list pairs = {0};
    add_pairs(&pairs, 3);
    allocations = 0;
    CHECK(!VECTOR_RESERVE(&pairs, SIZE_MAX, counted_realloc));
    CHECK(!VECTOR_RESERVE(&pairs, SIZE_MAX / sizeof(struct pair), counted_realloc));
    CHECK_EQUAL(allocations, 0);
    check_pairs(&pairs, 3);
    free(pairs.at);
}

static void test_the_vector_is_evaluated_once(void)
{
    VECTOR(char) texts[2] = {0};
    size_t next = 0;
    CHECK(VECTOR_ADD(&texts[next++], realloc));
    CHECK(next == 1 && texts[0].count == 1 && texts[1].count == 0);
    free(texts[0].at);
}

/* The sanitizer finds a write beyond the block. */
static void test_a_pointer_and_a_count_grow_by_any_step(void)
{
    for (size_t step = 0; step <= 9; step++) {
        struct pair *pairs = NULL;
        size_t count = 0;
        allocations = 0;
        for (int round = 0; round < 100; round++) {
            CHECK(GROW_ARRAY(&pairs, count, step, counted_realloc) && pairs);
            for (size_t i = 0; i < step; i++, count++)
                pairs[count] = (struct pair){count, step};
        }
        CHECK(step == 0 || allocations <= 8);
        const struct pair *before = pairs;
        is_exhausted = true;
        CHECK(!GROW_ARRAY(&pairs, count, 2 * count + 2, counted_realloc) && pairs == before);
        is_exhausted = false;
        CHECK(!GROW_ARRAY(&pairs, count, SIZE_MAX - count, counted_realloc) && pairs == before);
        for (size_t i = 0; i < count; i++)
            CHECK(pairs[i].key == i && pairs[i].value == step);
        free(pairs);
    }
}

int main(void)
{
    RUN(test_growth_keeps_the_items_and_doubles);
    RUN(test_reserved_and_dropped_items_need_no_allocation);
    RUN(test_a_failed_allocation_changes_nothing);
    RUN(test_a_size_that_overflows_is_rejected);
    RUN(test_the_vector_is_evaluated_once);
    RUN(test_a_pointer_and_a_count_grow_by_any_step);
    return 0;
}
