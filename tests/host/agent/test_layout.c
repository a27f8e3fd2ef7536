/* Which ranks run where, and the keys that they exchange. */
#include <agent/keys.h>
#include <agent/layout.h>
#include <test/check.h>
#include <test/random.h>

static const char *mapping_of(struct agent_layout *layout)
{
    static char text[1024];
    const bool fits = agent_layout_describe(layout, text, sizeof text);
    agent_layout_free(layout);
    return fits ? text : "too long";
}

static void test_every_rank_is_where_it_was_put(void)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct random r = {seed};
        struct agent_layout layout = {0};
        uint32_t positions[60], found = 0;
        for (uint32_t rank = 0; rank < 60; rank++) {
            positions[rank] = random_below(&r, layout.positions < 4 ? layout.positions + 1 : 4);
            agent_layout_add(&layout, positions[rank], 1);
        }
        for (uint32_t position = 0; position < layout.positions; position++) {
            agent_ranks ranks = {0};
            agent_layout_ranks_on(&layout, position, &ranks);
            for (size_t i = 0; i < ranks.count; i++, found++)
                CHECK(positions[ranks.at[i]] == position && (!i || ranks.at[i] > ranks.at[i - 1]));
            free(ranks.at);
        }
        CHECK_EQUAL(found, 60);
        agent_layout_free(&layout);
    }
}

static void test_the_mapping_of_a_full_cluster_fits_one_value(void)
{
    struct agent_layout layout = {0};
    for (uint32_t rank = 0; rank < 128000 - 1; rank++)
        agent_layout_add(&layout, rank / 128, 1);
    CHECK_STRING(mapping_of(&layout), "(vector,(0,999,128),(999,1,127))");
    for (uint32_t rank = 0; rank < 128000 - 1; rank++)
        agent_layout_add(&layout, rank % 1000, 1);
    CHECK_STRING(mapping_of(&layout), "(vector,(0,1000,1))");
    for (uint32_t rank = 0; rank < 128000; rank++)
        agent_layout_add(&layout, rank == 127000 ? 5 : rank % 1000, 1);
    CHECK_STRING(mapping_of(&layout), "too long");
}

static void test_keys_arrive_in_pieces_and_the_later_one_counts(void)
{
    static const char text[] = "a\0one\0empty\0\0a\0two";
    struct agent_keys keys = {0};
    char key[16];
    for (size_t i = 0; i < sizeof text; i++) {
        const char *value = agent_keys_get(&keys, "a");
        CHECK(i < 6 ? !value : strcmp(value, "one") == 0);
        agent_keys_append(&keys, text + i, 1);
    }
    for (uint32_t i = 0; i < 5000; i++) {
        snprintf(key, sizeof key, "%u", i);
        agent_keys_put(&keys, key, key + 1);
    }
    CHECK_STRING(agent_keys_get(&keys, "a"), "two");
    CHECK_STRING(agent_keys_get(&keys, "empty"), "");
    CHECK_STRING(agent_keys_get(&keys, "4321"), "321");
    CHECK(!agent_keys_get(&keys, "one") && !agent_keys_get(&keys, "5000"));
    agent_keys_clear(&keys);
}

int main(void)
{
    RUN(test_every_rank_is_where_it_was_put);
    RUN(test_the_mapping_of_a_full_cluster_fits_one_value);
    RUN(test_keys_arrive_in_pieces_and_the_later_one_counts);
    return 0;
}
