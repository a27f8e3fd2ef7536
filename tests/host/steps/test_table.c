/* The table of a job's running steps, on files in memory. */
#include <abi/file.h>
#include <idl/file.h>
#include <idl/names.h>
#include <jobs/step_table.h>
#include <os/service.h>
#include <os/syscall.h>
#include <test/check.h>

enum { LOG = 1, SLOTS, MORE_CPUS };

static struct {
    uint8_t bytes[1 << 16];
    uint64_t size;
} files[MORE_CPUS + 1];

err_t names_open(handle_t names, uint64_t deadline, uint32_t flags, uint32_t mode, const char *path, handle_t *file_out,
                 uint32_t *kind_out, uint64_t *bytes_out)
{
    *kind_out = FILE_REGULAR;
    *file_out = strstr(path, STEP_LOG_NAME) ? LOG : SLOTS;
    if (strstr(path, STEP_CPUS_NAME))
        *file_out = MORE_CPUS;
    return E_OK;
}

err_t file_read(handle_t file, uint64_t deadline, uint64_t offset, uint32_t count, void *data_out, uint32_t capacity,
                uint32_t *bytes_out)
{
    CHECK(file && count <= capacity && count <= FILE_READ_DATA_MAX);
    const uint64_t left = offset < files[file].size ? files[file].size - offset : 0;
    *bytes_out = left < count ? (uint32_t)left : count;
    memcpy(data_out, files[file].bytes + offset, *bytes_out);
    return E_OK;
}

err_t file_write(handle_t file, uint64_t deadline, uint64_t offset, const void *data, uint32_t bytes,
                 uint32_t *written_out)
{
    if (offset == FILE_OFFSET_OWN)
        offset = files[file].size;
    CHECK(file && bytes <= FILE_WRITE_DATA_MAX && offset + bytes <= sizeof files[file].bytes);
    memcpy(files[file].bytes + offset, data, *written_out = bytes);
    if (offset + bytes > files[file].size)
        files[file].size = offset + bytes;
    return E_OK;
}

err_t file_lock(handle_t file, uint64_t deadline, uint32_t type, bool waits, uint64_t owner, uint64_t first,
                uint64_t last)
{
    return E_OK;
}

err_t os_handle_close(handle_t handle)
{
    return E_OK;
}

uint64_t os_clock(enum clock_id clock)
{
    return 1000000000;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return DEADLINE_NEVER;
}

static struct step_table table;

static void begin_job(uint32_t nodes)
{
    memset(files, 0, sizeof files);
    table = (struct step_table){.owner = 7};
    CHECK(!step_table_open(&table, 1, "/scratch", OPEN_WRITE) && !step_table_set_nodes(&table, 1, "/scratch", nodes));
}

/* It holds `cpus` on the positions from `first` to before `end`. */
static struct step_slot begin_step(uint32_t first, uint32_t end, uint16_t cpus)
{
    uint16_t held[CLUSTER_NODES_MAX] = {0};
    struct step_slot slot = {0};
    for (uint32_t i = first; i < end; i++)
        held[i] = cpus;
    CHECK_EQUAL(step_table_begin(&table, &slot, held), E_OK);
    return slot;
}

static uint32_t held_at(uint32_t position)
{
    uint32_t held[CLUSTER_NODES_MAX] = {0};
    CHECK_EQUAL(step_table_held(&table, held), E_OK);
    return held[position];
}

static void test_steps_hold_cpus_on_every_node_of_a_large_job(void)
{
    static const uint32_t sizes[] = {66, CLUSTER_NODES_MAX};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        const uint32_t last = sizes[i] - 1;
        begin_job(sizes[i]);
        struct step_slot all = begin_step(0, last + 1, 1);
        (void)begin_step(63, 65, 10);
        (void)begin_step(last, last + 1, 100);
        CHECK(held_at(0) == 1 && held_at(63) == 11 && held_at(64) == 11 && held_at(last) == 101);
        all.record.state = STEP_COMPLETED;
        CHECK_EQUAL(step_table_end(&table, &all), E_OK);
        CHECK_EQUAL(begin_step(0, 1, 5).index, all.index); /* it must not inherit the entry in the third file */
        CHECK(held_at(0) == 5 && held_at(64) == 10 && held_at(last) == 100);
    }
}

static void test_a_job_of_64_nodes_has_the_released_slots(void)
{
    begin_job(NODES_MAX);
    (void)begin_step(63, 64, 3);
    CHECK(!table.more_cpus && held_at(63) == 3 && files[SLOTS].size == 16 + 424);
    CHECK_EQUAL(files[SLOTS].bytes[16 + 256 + 2 * 63], 3);
}

static void test_a_record_names_any_nodes(void)
{
    struct step_record record = {.magic = STEP_MAGIC};
    struct node_set nodes = {0};
    memset(record.name, 'a', sizeof record.name - 1);
    memcpy(record.name + 50, "\xc3\xa9", 2);
    node_set_add(&nodes, NODES_MAX);
    step_record_set_nodes(&record, &nodes);
    CHECK(record.nodes == 1ull << 63 && strlen(record.name) == sizeof record.name - 1);
    CHECK(step_record_nodes(&record).words[1] == 0);
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node += 3)
        node_set_add(&nodes, node);
    step_record_set_nodes(&record, &nodes);
    const struct node_set stored = step_record_nodes(&record);
    CHECK(step_record_is_valid(&record) && memcmp(&stored, &nodes, sizeof nodes) == 0 && strlen(record.name) == 50);
}

int main(void)
{
    RUN(test_steps_hold_cpus_on_every_node_of_a_large_job);
    RUN(test_a_job_of_64_nodes_has_the_released_slots);
    RUN(test_a_record_names_any_nodes);
    return 0;
}
