#include <os/pager.h>
#include <pager/cache_table.h>
#include <test/check.h>
#include <test/fake_kernel.h>

#define MANY (3 * SWEEP_ENTRIES_MAX)

static struct cache_table table;
static unsigned visits;

static struct cache_entry *add(uint64_t key)
{
    handle_t memory;
    struct cache_entry *e = calloc(1, sizeof *e);
    CHECK_EQUAL(os_cache_create(HANDLE_NONE, PAGE_BYTES, 0, &memory), E_OK);
    cache_table_add(&table, e, memory, key);
    return e;
}

static handle_t map(const struct cache_entry *e)
{
    handle_t copy;
    CHECK_EQUAL(os_handle_dup(e->memory, MAPPER_RIGHTS, &copy), E_OK);
    return copy;
}

static void drop_if_unused(void *record, bool is_unused)
{
    struct cache_entry *e = record;
    visits++;
    if (!is_unused)
        return;
    cache_table_remove(&table, e);
    os_handle_close(e->memory);
    free(e);
}

static size_t left_by_sweep(uint64_t now_ns, uint64_t linger_ns)
{
    visits = 0;
    cache_table_sweep(&table, now_ns, linger_ns, drop_if_unused);
    return cache_table_count(&table);
}

static void test_entries_are_found_by_serial_and_by_key(void)
{
    struct handle_info info;
    CHECK(!cache_table_find(&table, 1) && !cache_table_first(&table, 7));
    struct cache_entry *a = add(7), *other = add(7 + CACHE_BUCKETS), *b = add(7);
    CHECK_EQUAL(os_handle_info(other->memory, &info), E_OK);
    CHECK(cache_table_find(&table, info.serial) == other);
    CHECK(cache_table_first(&table, 7) == b && cache_entry_next(b) == a && !cache_entry_next(a));
    drop_if_unused(other, true);
    CHECK(!cache_table_find(&table, info.serial));
    CHECK_EQUAL(left_by_sweep(0, 0), 0);
}

static void test_mappings_and_holds_are_uses_but_the_supervisor_is_none(void)
{
    struct cache_entry *held = add(1), *kept = add(2);
    const handle_t supervisors = map(kept), programs = map(kept);
    held->holds++;
    kept->is_kept = true;
    CHECK_EQUAL(left_by_sweep(0, 0), 2);
    os_handle_close(programs);
    CHECK_EQUAL(left_by_sweep(0, 0), 1);
    held->holds--;
    CHECK_EQUAL(left_by_sweep(0, 0), 0);
    os_handle_close(supervisors);
}

static void test_an_entry_lingers(void)
{
    const handle_t mapping = map(add(1));
    CHECK_EQUAL(left_by_sweep(100, 10), 1);
    os_handle_close(mapping);
    CHECK_EQUAL(left_by_sweep(109, 10), 1);
    CHECK_EQUAL(left_by_sweep(110, 10), 0);
}

static void drop_all(void *record, bool is_unused)
{
    while (table.hand) {
        table.hand->holds = 0;
        drop_if_unused(table.hand, true);
    }
}

static void test_bounded_sweeps_reach_every_entry(void)
{
    for (unsigned i = 0; i < MANY; i++)
        add(i)->holds = i < MANY / 2;
    for (unsigned i = 0; i < MANY / SWEEP_ENTRIES_MAX; i++) {
        left_by_sweep(0, 0);
        CHECK_EQUAL(visits, SWEEP_ENTRIES_MAX);
    }
    CHECK_EQUAL(cache_table_count(&table), MANY / 2);
    cache_table_sweep(&table, 0, 0, drop_all);
    CHECK_EQUAL(memories_open(), 0);
}

int main(void)
{
    RUN(test_entries_are_found_by_serial_and_by_key);
    RUN(test_mappings_and_holds_are_uses_but_the_supervisor_is_none);
    RUN(test_an_entry_lingers);
    RUN(test_bounded_sweeps_reach_every_entry);
    return 0;
}
