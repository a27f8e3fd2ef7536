/* The kernel's sets of numbers, against a plain array. */
#include <kernel/bitset.h>
#include <test/check.h>

static uint64_t next_in(const bool *model, uint64_t count, uint64_t number)
{
    while (number < count && !model[number])
        number++;
    return number < count ? number : BITSET_NONE;
}

static void check_size(uint64_t count)
{
    struct bitset set;
    void *storage = calloc(1, bitset_bytes(count));
    bool *model = calloc(count, sizeof *model);
    uint64_t recent[8] = {0, count - 1};
    bitset_init(&set, storage, count);
    for (uint32_t round = 0; round < 300; round++) {
        uint64_t *number = &recent[round % 8]; /* so few members that most words are empty */
        bitset_put(&set, *number, model[*number] = false);
        *number = round % 5 ? (uint64_t)rand() % count : count - 1;
        bitset_put(&set, *number, model[*number] = round % 3 != 0);
        CHECK_EQUAL(bitset_has(&set, *number), model[*number]);
        CHECK_EQUAL(bitset_first(&set), next_in(model, count, 0));
        CHECK_EQUAL(bitset_next(&set, *number), next_in(model, count, *number));
        CHECK_EQUAL(bitset_next(&set, *number + 1), next_in(model, count, *number + 1));
    }
    free(storage);
    free(model);
}

static void test_sizes_around_each_level(void)
{
    static const uint64_t counts[] = {1, 63, 64, 65, 4031, 4032, 4095, 4096, 4097, 262143, 262144, 262145};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        check_size(counts[i]);
}

int main(void)
{
    RUN(test_sizes_around_each_level);
    return 0;
}
