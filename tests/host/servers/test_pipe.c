/* A pipe's ring of pages: bytes in order, never more than its size, no page kept. */
#include <names/pipes/pipe.h>
#include <test/check.h>

static struct pages pool;
static uint8_t *memory;

static void set_up(uint32_t page_count)
{
    free(memory);
    memory = aligned_alloc(PAGE_BYTES, page_count * PAGE_BYTES);
    static uint64_t taken[16];
    CHECK(POOL_STORAGE_BYTES(page_count * PAGE_BYTES) <= sizeof taken);
    pages_init(&pool, memory, page_count * PAGE_BYTES, memset(taken, 0, sizeof taken));
}

static void test_order(void)
{
    static uint8_t in[70000], out[70000];
    struct pipe p = {0};
    uint64_t state = 5, put = 0, taken = 0;
    set_up(40);
    while (taken < 5000000) {
        state = state * 6364136223846793005ull + 1442695040888963407ull;
        uint32_t want = (uint32_t)(state >> 33) % sizeof in;
        if (state >> 63) {
            for (uint32_t i = 0; i < want; i++)
                in[i] = (uint8_t)((put + i) * 31 >> 3);
            uint32_t room = pipe_room(&p), done = pipe_put(&p, &pool, in, want);
            CHECK_EQUAL(done, want < room ? want : room);
            put += done;
        } else {
            uint32_t filled = pipe_filled(&p), done = pipe_take(&p, &pool, out, want);
            CHECK_EQUAL(done, want < filled ? want : filled);
            for (uint32_t i = 0; i < done; i++)
                CHECK_EQUAL(out[i], (uint8_t)((taken + i) * 31 >> 3));
            taken += done;
        }
        CHECK(pool.used <= PIPE_PAGES + 1);
        CHECK_EQUAL(pipe_filled(&p), put - taken);
    }
    pipe_clear(&p, &pool);
    CHECK_EQUAL(pool.used, 0);
}

static void test_untake(void)
{
    static uint8_t in[2 * PIPE_BYTES], out[2 * PIPE_BYTES];
    struct pipe p = {0};
    set_up(40);
    for (uint32_t i = 0; i < sizeof in; i++)
        in[i] = (uint8_t)(i * 31 >> 3);
    CHECK_EQUAL(pipe_untake(&p, &pool, in, 1), E_RANGE);
    for (uint32_t round = 0; round < 100; round++) { /* at every place in the ring */
        CHECK_EQUAL(pipe_put(&p, &pool, in, 1237), 1237);
        CHECK_EQUAL(pipe_take(&p, &pool, out, 1237), 1237);
        CHECK_EQUAL(pipe_put(&p, &pool, in, PIPE_BYTES), PIPE_BYTES);
        CHECK_EQUAL(pipe_take(&p, &pool, out, PIPE_BYTES), PIPE_BYTES);
        CHECK_EQUAL(pipe_put(&p, &pool, in + PIPE_BYTES, PIPE_BYTES), PIPE_BYTES);
        CHECK_EQUAL(pipe_untake(&p, &pool, in, PIPE_BYTES), E_OK);
        CHECK_EQUAL(pipe_room(&p), 0);
        CHECK_EQUAL(pipe_untake(&p, &pool, in, 1), E_FULL);
        CHECK_EQUAL(pipe_take(&p, &pool, out, sizeof out), sizeof out);
        CHECK(memcmp(in, out, sizeof in) == 0);
        CHECK_EQUAL(pool.used, 0);
    }
}

static void test_pool_runs_out(void)
{
    static uint8_t data[PIPE_BYTES];
    struct pipe p = {0}, q = {0};
    set_up(4);
    CHECK_EQUAL(pipe_put(&p, &pool, data, sizeof data), 3 * PAGE_BYTES);
    CHECK_EQUAL(pipe_put(&q, &pool, data, 1), 0);
    CHECK_EQUAL(pipe_take(&p, &pool, data, sizeof data), 3 * PAGE_BYTES);
    CHECK_EQUAL(pool.used, 0);
    CHECK_EQUAL(pipe_put(&q, &pool, data, 1), 1);
}

static void test_reserved_pages_outlast_a_full_pool(void)
{
    static uint8_t data[PIPE_BYTES];
    struct pipe p = {.written = 100, .taken = 100}, other = {0};
    set_up(24);
    CHECK(pipe_reserve(&p, &pool) && !pipe_reserve(&other, &pool));
    CHECK_EQUAL(pipe_put(&p, &pool, data, sizeof data), PIPE_BYTES);
    pipe_trim(&other, &pool);
    pipe_trim(&p, &pool);
    CHECK_EQUAL(pool.used, PIPE_PAGES + 1);
    CHECK_EQUAL(pipe_take(&p, &pool, data, PIPE_BYTES - 1), PIPE_BYTES - 1);
    CHECK(pipe_reserve(&p, &pool));
    pipe_trim(&p, &pool);
    CHECK_EQUAL(pool.used, 1);
}

int main(void)
{
    RUN(test_order);
    RUN(test_untake);
    RUN(test_reserved_pages_outlast_a_full_pool);
    RUN(test_pool_runs_out);
    free(memory);
    return 0;
}
