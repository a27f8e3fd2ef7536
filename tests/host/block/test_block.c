/* The block library between clients and a disk that ends its requests in any order. This program is all there is around
 * it: the clients' calls, their lent memory, the loop of the driver and the hardware. */
#include <driver/block.h>
#include <idl/block.h>
#include <os/syscall.h>
#include <setjmp.h>
#include <test/check.h>

enum { REQUESTS = 200, NOT_YET = -1 };

static const struct block_server *handlers;
static void (*notify)(void *context, uint64_t bits);
static int answers[REQUESTS]; /* by Reply handle */
static handle_t last_reply;
static uint8_t lent[BLOCK_TRANSFER_BYTES];
static uint64_t copied_in, copied_out;

/* ---- the hardware ---- */

static struct {
    enum block_kind kind; /* 0: idle */
    uint64_t sector;
    uint32_t bytes;
    uint8_t *data;
} slots[BLOCK_SLOTS_MAX];
static uint32_t flushes, started;

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    CHECK(slot < BLOCK_SLOTS_MAX && slots[slot].kind == 0);
    slots[slot].kind = kind;
    slots[slot].sector = sector;
    slots[slot].bytes = bytes;
    slots[slot].data = (uint8_t *)data;
    flushes += kind == BLOCK_FLUSH;
    started++;
    return E_OK;
}

static uint32_t ending; /* which slot ends with the next interrupt; BLOCK_SLOTS_MAX: the device is lost */
static err_t ending_with;
enum { TRANSIENT = E_COUNT, BUSY, IN_CACHE, WITH_CACHE }; /* further values of ending_with */

static void interrupt(void *context, uint64_t bits)
{
    if (bits == DRIVER_TIMER_BIT)
        return;
    if (ending == BLOCK_SLOTS_MAX) {
        block_lost();
        return;
    }
    CHECK(slots[ending].kind != 0);
    slots[ending].kind = 0;
    if (ending_with == TRANSIENT || ending_with == BUSY)
        block_retry(ending, ending_with == BUSY ? BLOCK_BUSY : BLOCK_TRANSIENT);
    else if (ending_with == IN_CACHE)
        block_done_in_cache(ending);
    else if (ending_with == WITH_CACHE)
        block_failed_with_cache(ending);
    else
        block_done(ending, ending_with);
}

static struct block_hardware hardware = {.sectors = 1000, .submit = submit, .interrupt = interrupt};

static void end_slot(uint32_t slot, err_t err)
{
    ending = slot;
    ending_with = err;
    notify(NULL, DRIVER_IRQ_BIT(0));
}

static uint32_t under_way(enum block_kind kind)
{
    uint32_t count = 0;
    for (uint32_t n = 0; n < BLOCK_SLOTS_MAX; n++)
        count += slots[n].kind == kind;
    return count;
}

static uint32_t slot_of(enum block_kind kind, uint64_t sector)
{
    uint32_t n = 0;
    while (n < BLOCK_SLOTS_MAX && (slots[n].kind != kind || slots[n].sector != sector))
        n++;
    CHECK(n < BLOCK_SLOTS_MAX);
    return n;
}

/* ---- what the library calls ---- */

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static uint8_t memory[40u << 20];
    static uint64_t taken;
    CHECK(taken + bytes <= sizeof memory);
    *memory_out = (struct os_memory){.at = memory + taken, .bytes = bytes};
    *bus_out = (uint64_t)memory_out->at;
    taken += bytes;
    return E_OK;
}

void driver_irq_again(struct driver *driver, uint64_t bits) {}

static uint64_t caller_badge;
static bool timer_set;
static uint32_t timer_ms;
static jmp_buf restarted;

void driver_timer(struct driver *driver, uint32_t ms)
{
    timer_set = true;
    timer_ms = ms;
}

void driver_restart(const struct driver *driver, const char *reason)
{
    longjmp(restarted, 1);
}

void driver_unused(enum log_severity severity, const char *reason)
{
    abort();
}

err_t driver_mint(struct driver *driver, uint64_t badge, handle_t *handle_out)
{
    *handle_out = (handle_t)badge;
    return E_OK;
}

err_t driver_run(struct driver *driver, const struct service *service, void (*notified)(void *context, uint64_t bits),
                 void (*closed)(void *context, uint64_t badge), void *context)
{
    handlers = service->handlers;
    notify = notified;
    return E_OK;
}

err_t block_dispatch(const void *all, struct request *r)
{
    return E_BAD_SYSCALL;
}

handle_t request_keep(struct request *r)
{
    return r->reply;
}

static uint32_t kept_handles;

handle_t request_take(struct request *r, handle_t handle)
{
    kept_handles++;
    return handle;
}

err_t os_handle_close(handle_t handle)
{
    CHECK(kept_handles-- > 0);
    return E_OK;
}

err_t lent_read(handle_t reply, uint64_t offset, void *to, uint64_t bytes)
{
    memcpy(to, lent + offset, bytes);
    copied_in += bytes;
    return E_OK;
}

err_t lent_write(handle_t reply, uint64_t offset, const void *from, uint64_t bytes)
{
    memcpy(lent + offset, from, bytes);
    copied_out += bytes;
    return E_OK;
}

static err_t answered(handle_t reply, err_t err)
{
    CHECK_EQUAL(answers[reply], NOT_YET);
    answers[reply] = (int)err;
    return E_OK;
}

err_t block_read_reply(handle_t reply, err_t err, const struct block_read_out *out)
{
    return answered(reply, err);
}

err_t block_write_reply(handle_t reply, err_t err, const struct block_write_out *out)
{
    return answered(reply, err);
}

err_t block_flush_reply(handle_t reply, err_t err, const struct block_flush_out *out)
{
    return answered(reply, err);
}

err_t block_commit_reply(handle_t reply, err_t err, const struct block_commit_out *out)
{
    return answered(reply, err);
}

err_t block_transfer_reply(handle_t reply, err_t err, const struct block_transfer_out *out)
{
    return answered(reply, err);
}

err_t block_discard_reply(handle_t reply, err_t err, const struct block_discard_out *out)
{
    return answered(reply, err);
}

err_t block_health_page_reply(handle_t reply, err_t err, const struct block_health_page_out *out)
{
    return answered(reply, err);
}

/* ---- clients ---- */

enum { LARGE_READ = 1, LARGE_WRITE }; /* further values of `op` */

/* Calls the driver; the Reply's number, whose answer comes to answers[]. */
static handle_t ask(uint32_t op, uint64_t sector, uint64_t bytes)
{
    static struct request r;
    err_t err = E_BAD_SYSCALL;
    r.badge = caller_badge;
    r.reply = ++last_reply;
    CHECK(last_reply < REQUESTS);
    answers[last_reply] = NOT_YET;
    if (op == BLOCK_OP_READ)
        err = handlers->read(&r, &(struct block_read_in){.sector = sector, .data_length = bytes}, NULL);
    else if (op == BLOCK_OP_WRITE)
        err = handlers->write(&r, &(struct block_write_in){.sector = sector, .data_length = bytes}, NULL);
    else if (op == BLOCK_OP_COMMIT)
        err = handlers->commit(&r, &(struct block_commit_in){.sector = sector, .data_length = bytes}, NULL);
    else if (op == BLOCK_OP_DISCARD)
        err = handlers->discard(&r, &(struct block_discard_in){.sector = sector, .bytes = (uint32_t)bytes}, NULL);
    else if (op == BLOCK_OP_HEALTH_PAGE)
        err = handlers->health_page(&r, &(struct block_health_page_in){.page = (uint32_t)sector, .data_length = bytes},
                                    NULL);
    else if (op == BLOCK_OP_FLUSH)
        err = handlers->flush(&r, &(struct block_flush_in){0}, NULL);
    else
        err = handlers->transfer(
            &r,
            &(struct block_transfer_in){
                .sector = sector, .bytes = (uint32_t)bytes, .writes = op == LARGE_WRITE, .memory = 1},
            NULL);
    if (err != REPLY_LATER)
        answers[last_reply] = (int)err;
    return last_reply;
}

static void test_requests_out_of_bounds(void)
{
    CHECK_EQUAL(answers[ask(BLOCK_OP_READ, 999, 1024)], E_RANGE);
    CHECK_EQUAL(answers[ask(BLOCK_OP_READ, UINT64_MAX, 512)], E_RANGE);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 0, 511)], E_INVALID);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 0, 0)], E_INVALID);
    CHECK_EQUAL(answers[ask(BLOCK_OP_COMMIT, 0, BLOCK_SLOT_BYTES + 512)], E_INVALID);
    CHECK_EQUAL(started, 0);
}

/* The device's own flush covers only what had ended before: so it is not begun while anything earlier is written, and
 * nothing that was asked for later is begun before it. */
static void test_a_flush_waits_for_the_writes_before_it(void)
{
    handle_t first = ask(BLOCK_OP_WRITE, 10, 512), second = ask(BLOCK_OP_WRITE, 20, 512);
    handle_t read = ask(BLOCK_OP_READ, 30, 512), flush = ask(BLOCK_OP_FLUSH, 0, 0);
    handle_t later = ask(BLOCK_OP_WRITE, 40, 512);
    CHECK_EQUAL(flushes, 0);
    end_slot(slot_of(BLOCK_WRITE, 20), E_OK);
    CHECK(answers[second] == E_OK && flushes == 0 && under_way(BLOCK_WRITE) == 1);
    end_slot(slot_of(BLOCK_WRITE, 10), E_IO); /* its own client is told */
    CHECK(answers[first] == E_IO && flushes == 1 && answers[flush] == NOT_YET);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK(answers[flush] == E_OK && answers[read] == NOT_YET);
    end_slot(slot_of(BLOCK_READ, 30), E_OK);
    end_slot(slot_of(BLOCK_WRITE, 40), E_OK);
    CHECK(answers[read] == E_OK && answers[later] == E_OK);
}

/* Also for writes that had to wait for a slot themselves. */
static void test_a_flush_behind_a_long_queue(void)
{
    handle_t writes[BLOCK_SLOTS * 3];
    for (uint32_t i = 0; i < BLOCK_SLOTS * 3; i++)
        writes[i] = ask(BLOCK_OP_WRITE, i, 512);
    handle_t flush = ask(BLOCK_OP_FLUSH, 0, 0);
    flushes = 0;
    for (uint32_t i = 0; i < BLOCK_SLOTS * 3; i++) {
        CHECK_EQUAL(flushes, 0);
        end_slot(slot_of(BLOCK_WRITE, i), E_OK);
        CHECK_EQUAL(answers[writes[i]], E_OK);
    }
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[flush], E_OK);
}

static void test_a_commit_is_a_write_and_a_flush(void)
{
    handle_t commit = ask(BLOCK_OP_COMMIT, 7, 1024), failing = ask(BLOCK_OP_COMMIT, 9, 512);
    flushes = 0;
    end_slot(slot_of(BLOCK_WRITE, 7), E_OK);
    CHECK(flushes == 1 && answers[commit] == NOT_YET);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[commit], E_OK);
    end_slot(slot_of(BLOCK_WRITE, 9), E_IO);
    CHECK(answers[failing] == E_IO && flushes == 1);
}

/* Whoever asks for a flush meanwhile may have read what is being written: it waits as for any write. */
static void test_hardware_that_commits_does_it_at_once(void)
{
    hardware.commits = true;
    handle_t commit = ask(BLOCK_OP_COMMIT, 7, 1024), flush = ask(BLOCK_OP_FLUSH, 0, 0);
    flushes = 0;
    CHECK(under_way(BLOCK_COMMIT) == 1 && under_way(BLOCK_WRITE) == 0);
    end_slot(slot_of(BLOCK_COMMIT, 7), E_OK);
    CHECK(answers[commit] == E_OK && answers[flush] == NOT_YET && flushes == 1);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[flush], E_OK);
    commit = ask(BLOCK_OP_COMMIT, 8, 512);
    end_slot(slot_of(BLOCK_COMMIT, 8), E_IO);
    CHECK(answers[commit] == E_IO && flushes == 1);
    hardware.commits = false;
}

static void test_data_goes_both_ways(void)
{
    copied_in = copied_out = 0;
    ask(BLOCK_OP_WRITE, 0, 2048);
    end_slot(slot_of(BLOCK_WRITE, 0), E_OK);
    CHECK(copied_in == 2048 && copied_out == 0);
    ask(BLOCK_OP_READ, 0, 1024);
    CHECK_EQUAL(copied_out, 0);
    end_slot(slot_of(BLOCK_READ, 0), E_OK);
    CHECK_EQUAL(copied_out, 1024);
}

static void test_a_range_confines_its_client(void)
{
    static struct request r;
    struct block_open_out out;
    hardware.sector_bytes = 4096;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 992, .sectors = 16}, &out), E_RANGE);
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 81, .sectors = 16}, &out), E_RANGE);
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.unit = 1}, &out), E_NOT_FOUND);
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 80, .sectors = 16}, &out), E_OK);
    r.badge = caller_badge = out.range;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.sectors = 8}, &out), E_ACCESS);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 16, 4096)], E_RANGE);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 0, 512)], E_INVALID);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 1, 4096)], E_INVALID);
    ask(BLOCK_OP_WRITE, 8, 4096);
    end_slot(slot_of(BLOCK_WRITE, 88), E_OK);
    caller_badge = hardware.sector_bytes = 0;
}

static void test_a_discard_is_confined_and_cut_and_holds_back_a_flush(void)
{
    static struct request r;
    struct block_open_out out;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 80, .sectors = 400}, &out), E_OK);
    caller_badge = out.range;
    CHECK_EQUAL(answers[ask(BLOCK_OP_DISCARD, 0, 512)], E_NOT_SUPPORTED);
    hardware.discard_bytes = 128 << 10;
    CHECK_EQUAL(answers[ask(BLOCK_OP_DISCARD, 1, 200 << 10)], E_RANGE);
    hardware.read_only = true;
    CHECK_EQUAL(answers[ask(BLOCK_OP_DISCARD, 0, 512)], E_READ_ONLY);
    hardware.read_only = false;
    const handle_t discard = ask(BLOCK_OP_DISCARD, 0, 200 << 10);
    caller_badge = 0;
    ask(BLOCK_OP_FLUSH, 0, 0);
    end_slot(slot_of(BLOCK_DISCARD, 80), E_OK);
    CHECK(slots[slot_of(BLOCK_DISCARD, 336)].bytes == 72 << 10 && !under_way(BLOCK_FLUSH));
    end_slot(slot_of(BLOCK_DISCARD, 336), E_OK);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[discard], E_OK);
}

static void test_a_short_health_page_shows_no_earlier_data(void)
{
    memset(block_data(0), 7, DISK_PAGE_BYTES);
    const handle_t health = ask(BLOCK_OP_HEALTH_PAGE, DISK_PAGE_NVME, DISK_PAGE_BYTES);
    slots[0].data[0] = 9;
    end_slot(slot_of(BLOCK_HEALTH, DISK_PAGE_NVME), E_OK);
    CHECK(answers[health] == E_OK && lent[0] == 9 && lent[DISK_PAGE_BYTES - 1] == 0);
}

static void tick(void)
{
    CHECK(timer_set);
    timer_set = false;
    notify(NULL, DRIVER_TIMER_BIT);
}

static void test_a_stuck_request_restarts_the_driver(void)
{
    static volatile uint32_t ticks;
    hardware.times_out = true;
    ask(BLOCK_OP_READ, 1, 512);
    end_slot(slot_of(BLOCK_READ, 1), E_OK);
    tick();
    CHECK(!timer_set); /* an idle driver sleeps */
    ask(BLOCK_OP_READ, 2, 512);
    if (!setjmp(restarted))
        for (; ticks < 100; ticks++)
            tick();
    CHECK_EQUAL(ticks * timer_ms, 60000);
    end_slot(slot_of(BLOCK_READ, 2), E_OK);
}

static void test_a_commit_that_met_a_cache_is_flushed(void)
{
    hardware.commits = true;
    handle_t commit = ask(BLOCK_OP_COMMIT, 7, 512);
    end_slot(slot_of(BLOCK_COMMIT, 7), IN_CACHE);
    CHECK_EQUAL(answers[commit], NOT_YET);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[commit], E_OK);
    hardware.commits = false;
}

/* Fails each attempt of a write in that way. Returns the number of attempts. */
static uint32_t attempts_until_error(err_t failure)
{
    handle_t write = ask(BLOCK_OP_WRITE, 3, 512);
    for (uint32_t attempts = 1;; attempts++) {
        end_slot(slot_of(BLOCK_WRITE, 3), failure);
        CHECK_EQUAL(under_way(BLOCK_WRITE), 0); /* not before a pause */
        if (answers[write] == E_IO)
            return attempts;
        CHECK_EQUAL(timer_ms, BLOCK_PAUSE_MS);
        tick();
    }
}

static void test_retries_are_bounded(void)
{
    CHECK_EQUAL(attempts_until_error(TRANSIENT), 6);
    CHECK_EQUAL(attempts_until_error(BUSY), 601);
}

static void test_a_flush_waits_for_a_retried_write(void)
{
    handle_t write = ask(BLOCK_OP_WRITE, 3, 512), flush = ask(BLOCK_OP_FLUSH, 0, 0);
    end_slot(slot_of(BLOCK_WRITE, 3), TRANSIENT);
    tick();
    CHECK_EQUAL(under_way(BLOCK_FLUSH), 0);
    end_slot(slot_of(BLOCK_WRITE, 3), E_OK);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK(answers[write] == E_OK && answers[flush] == E_OK);
}

static int flush_as(uint64_t badge, err_t result)
{
    caller_badge = badge;
    handle_t flush = ask(BLOCK_OP_FLUSH, 0, 0);
    caller_badge = 0;
    end_slot(slot_of(BLOCK_FLUSH, 0), result);
    return answers[flush];
}

static void test_a_failed_flush_reaches_each_partition_with_cached_writes(void)
{
    static struct request r;
    struct block_open_out log, data;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 8, .sectors = 16}, &log), E_OK);
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 24, .sectors = 16}, &data), E_OK);
    CHECK_EQUAL(flush_as(data.range, E_IO), E_IO);
    CHECK_EQUAL(flush_as(log.range, E_OK), E_OK);
    const uint64_t others[] = {data.range, 0}; /* 0 is the whole disk */
    for (size_t i = 0; i < 2; i++) {
        caller_badge = log.range;
        ask(BLOCK_OP_WRITE, 0, 512);
        end_slot(slot_of(BLOCK_WRITE, 8), E_OK);
        CHECK_EQUAL(flush_as(others[i], E_IO), E_IO);
        CHECK_EQUAL(flush_as(others[i], E_OK), E_OK);
        CHECK_EQUAL(flush_as(log.range, E_OK), E_IO);
        CHECK_EQUAL(flush_as(log.range, E_OK), E_OK);
    }
}

static void test_a_write_that_lost_the_cache_fails_the_flushes_of_others(void)
{
    static struct request r;
    struct block_open_out data;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.first = 24, .sectors = 16}, &data), E_OK);
    const err_t endings[] = {E_IO, WITH_CACHE};
    for (size_t i = 0; i < 2; i++) {
        caller_badge = data.range;
        ask(BLOCK_OP_WRITE, 0, 512);
        end_slot(slot_of(BLOCK_WRITE, 24), E_OK);
        caller_badge = 0;
        handle_t failing = ask(BLOCK_OP_WRITE, 1, 512);
        end_slot(slot_of(BLOCK_WRITE, 1), endings[i]);
        CHECK_EQUAL(answers[failing], E_IO);
        CHECK_EQUAL(flush_as(data.range, E_OK), endings[i] == WITH_CACHE ? E_IO : E_OK);
    }
}

static void test_each_disk_of_a_controller_has_a_deep_queue(void)
{
    static struct driver driver;
    static struct block_hardware units[4];
    static struct request r;
    for (uint32_t unit = 0; unit < 4; unit++)
        units[unit] = hardware;
    units[0].slots = 1000;
    last_reply = 0;
    CHECK_EQUAL(block_run_units(&driver, units, 4), E_OK);
    for (uint32_t unit = 0; unit < 3; unit++) {
        struct block_open_out opened;
        CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.unit = unit, .sectors = 1000}, &opened), E_OK);
        caller_badge = opened.range;
        for (uint32_t i = 0; i < BLOCK_SLOTS; i++)
            ask(BLOCK_OP_READ, 0, 512);
    }
    caller_badge = 0;
    CHECK_EQUAL(under_way(BLOCK_READ), 3 * BLOCK_SLOTS);
    while (under_way(BLOCK_READ))
        end_slot(slot_of(BLOCK_READ, 0), E_OK);
}

static void start_large_disk(uint64_t memory_limit, uint64_t transfer_bytes)
{
    static struct driver driver;
    static struct block_hardware unit;
    driver.memory_limit = memory_limit;
    unit = hardware;
    unit.sectors = 1 << 20;
    unit.slots = 1000;
    unit.transfer_bytes = transfer_bytes;
    last_reply = 0;
    CHECK_EQUAL(block_run(&driver, &unit), E_OK);
}

/* Ends the parts of one transfer from sector 0 on. Returns their number. */
static uint32_t run_parts(enum block_kind kind, uint8_t *medium)
{
    uint32_t parts = 0;
    for (uint64_t at = 0; under_way(kind); parts++) {
        const uint32_t n = slot_of(kind, at / 512);
        CHECK_EQUAL(under_way(BLOCK_FLUSH), 0);
        if (kind == BLOCK_WRITE)
            memcpy(medium + at, slots[n].data, slots[n].bytes);
        else
            memcpy(slots[n].data, medium + at, slots[n].bytes);
        at += slots[n].bytes;
        end_slot(n, E_OK);
    }
    return parts;
}

static void test_a_transfer_is_cut_to_the_buffer_and_the_disk(void)
{
    static const struct {
        uint64_t memory_limit, transfer_bytes, parts;
    } cases[] = {{32 << 20, UINT64_MAX, 1},
                 {32 << 20, 300000, 4},
                 {32 << 20, 0, 16},
                 {8 << 20, UINT64_MAX, 16},
                 {8 << 20, 4100, 256}};
    static uint8_t medium[BLOCK_TRANSFER_BYTES - 512];
    for (uint32_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        start_large_disk(cases[i].memory_limit, cases[i].transfer_bytes);
        for (uint32_t at = 0; at < sizeof lent; at++)
            lent[at] = (uint8_t)(at % 251 + i);
        const handle_t write = ask(LARGE_WRITE, 0, sizeof medium), flush = ask(BLOCK_OP_FLUSH, 0, 0);
        CHECK_EQUAL(run_parts(BLOCK_WRITE, medium), cases[i].parts);
        end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
        CHECK(answers[write] == E_OK && answers[flush] == E_OK && memcmp(lent, medium, sizeof medium) == 0);
        memset(lent, 0, sizeof lent);
        const handle_t read = ask(LARGE_READ, 0, sizeof medium);
        CHECK_EQUAL(run_parts(BLOCK_READ, medium), cases[i].parts);
        CHECK(answers[read] == E_OK && memcmp(lent, medium, sizeof medium) == 0 && lent[sizeof medium] == 0);
    }
    CHECK_EQUAL(answers[ask(LARGE_READ, 0, BLOCK_TRANSFER_BYTES + 512)], E_INVALID);
    CHECK_EQUAL(answers[ask(LARGE_WRITE, (1 << 20) - 1, 1024)], E_RANGE);
    CHECK_EQUAL(kept_handles, 0);
}

static void test_a_transfer_does_not_wait_for_a_large_buffer(void)
{
    start_large_disk(32 << 20, UINT64_MAX);
    ask(LARGE_READ, 5000, BLOCK_TRANSFER_BYTES);
    const handle_t second = ask(LARGE_WRITE, 0, BLOCK_TRANSFER_BYTES);
    end_slot(slot_of(BLOCK_WRITE, 0), E_OK);
    end_slot(slot_of(BLOCK_WRITE, 128), TRANSIENT);
    notify(NULL, DRIVER_TIMER_BIT);
    end_slot(slot_of(BLOCK_WRITE, 128), E_IO);
    CHECK(answers[second] == E_IO && under_way(BLOCK_WRITE) == 0);
    end_slot(slot_of(BLOCK_READ, 5000), E_OK);
    CHECK_EQUAL(kept_handles, 0);
}

static void test_the_queue_grows_with_memory(void)
{
    start_large_disk(50ull << 30, UINT64_MAX);
    for (uint32_t i = 0; i < 40; i++)
        ask(BLOCK_OP_READ, 0, 512);
    CHECK_EQUAL(under_way(BLOCK_READ), 32);
    while (under_way(BLOCK_READ))
        end_slot(slot_of(BLOCK_READ, 0), E_OK);
}

static void test_a_stalled_disk_does_not_hold_up_another(void)
{
    static struct driver driver;
    static struct block_hardware units[2];
    static struct request r;
    struct block_open_out second;
    units[0] = units[1] = hardware;
    last_reply = 0;
    CHECK_EQUAL(block_run_units(&driver, units, 2), E_OK);
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.unit = 1, .sectors = 1000}, &second), E_OK);
    for (uint64_t sector = 0; sector < BLOCK_SLOTS; sector++)
        ask(BLOCK_OP_WRITE, sector, 512);
    const handle_t stalled = ask(BLOCK_OP_FLUSH, 0, 0);
    caller_badge = second.range;
    const handle_t write = ask(BLOCK_OP_WRITE, 500, 512), flush = ask(BLOCK_OP_FLUSH, 0, 0);
    caller_badge = 0;
    CHECK_EQUAL(under_way(BLOCK_FLUSH), 0);
    end_slot(slot_of(BLOCK_WRITE, 500), E_OK);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK(answers[write] == E_OK && answers[flush] == E_OK && answers[stalled] == NOT_YET);
    for (uint64_t sector = 0; sector < BLOCK_SLOTS; sector++)
        end_slot(slot_of(BLOCK_WRITE, sector), E_OK);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[stalled], E_OK);
}

static void test_nothing_meant_for_a_removed_disk_reaches_its_replacement(void)
{
    static struct driver driver;
    static struct block_hardware units[2];
    static struct request r;
    const struct block_open_in second = {.unit = 1, .sectors = 1000};
    struct block_open_out opened;
    hardware.commits = false;
    units[0] = units[1] = hardware;
    units[0].hot_plug = true;
    last_reply = 0;
    CHECK_EQUAL(block_run_units(&driver, units, 0), E_OK);
    CHECK_EQUAL(handlers->open(&r, &second, &opened), E_NOT_FOUND);
    block_units_changed(2);
    CHECK_EQUAL(handlers->open(&r, &second, &opened), E_OK);
    caller_badge = opened.range;
    const handle_t commit = ask(BLOCK_OP_COMMIT, 5, 512), flush = ask(BLOCK_OP_FLUSH, 0, 0);
    const handle_t waiting = ask(BLOCK_OP_WRITE, 6, 512);
    units[1].is_absent = true;
    block_units_changed(2);
    CHECK_EQUAL(handlers->open(&r, &second, &opened), E_NO_ENTRY);
    units[1].is_absent = false;
    block_units_changed(2);
    started = 0;
    end_slot(slot_of(BLOCK_WRITE, 5), E_OK);
    CHECK(answers[commit] == E_IO && answers[flush] == E_IO && answers[waiting] == E_IO);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 7, 512)], E_IO);
    CHECK_EQUAL(started, 0);
    CHECK_EQUAL(handlers->open(&r, &second, &opened), E_OK);
    caller_badge = opened.range;
    const handle_t write = ask(BLOCK_OP_WRITE, 8, 512);
    end_slot(slot_of(BLOCK_WRITE, 8), E_OK);
    CHECK_EQUAL(answers[write], E_OK);
    caller_badge = 0;
}

/* The last test: nothing comes after that. */
static void test_a_revoked_range_writes_nothing_after_a_later_flush(void)
{
    static struct request r;
    const struct block_open_in whole = {.unit = 1, .sectors = 1000};
    struct block_open_out old, new;
    CHECK_EQUAL(handlers->open(&r, &whole, &old), E_OK);
    caller_badge = old.range;
    (void)ask(BLOCK_OP_WRITE, 5, 512);
    CHECK_EQUAL(handlers->revoke(&(struct request){.badge = old.range}, &(struct block_revoke_in){1}, NULL), E_ACCESS);
    CHECK_EQUAL(handlers->revoke(&r, &(struct block_revoke_in){1}, NULL), E_OK);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 6, 512)], E_IO);
    CHECK_EQUAL(handlers->open(&r, &whole, &new), E_OK);
    caller_badge = new.range;
    const handle_t flush = ask(BLOCK_OP_FLUSH, 0, 0);
    CHECK_EQUAL(under_way(BLOCK_FLUSH), 0);
    end_slot(slot_of(BLOCK_WRITE, 5), E_OK);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    CHECK_EQUAL(answers[flush], E_OK);
    caller_badge = 0;
}

static void test_a_revoked_write_is_settled_only_at_its_end(void)
{
    static struct request r;
    struct block_open_out old;
    CHECK_EQUAL(handlers->open(&r, &(struct block_open_in){.unit = 1, .sectors = 1000}, &old), E_OK);
    caller_badge = old.range;
    const handle_t in_flight = ask(BLOCK_OP_WRITE, 5, 512);
    (void)ask(BLOCK_OP_FLUSH, 0, 0);
    const handle_t waiting = ask(BLOCK_OP_WRITE, 6, 512);
    CHECK_EQUAL(handlers->settled(&r, NULL, NULL), E_OK);
    CHECK_EQUAL(handlers->revoke(&r, &(struct block_revoke_in){1}, NULL), E_OK);
    CHECK_EQUAL(handlers->settled(&r, NULL, NULL), E_BUSY);
    end_slot(slot_of(BLOCK_WRITE, 5), E_OK);
    CHECK_EQUAL(handlers->settled(&r, NULL, NULL), E_OK);
    CHECK(under_way(BLOCK_WRITE) == 0 && answers[in_flight] == E_IO && answers[waiting] == E_IO);
    end_slot(slot_of(BLOCK_FLUSH, 0), E_OK);
    caller_badge = 0;
}

static void test_a_lost_device_fails_everything(void)
{
    handle_t write = ask(BLOCK_OP_WRITE, 1, 512), flush = ask(BLOCK_OP_FLUSH, 0, 0), read = ask(BLOCK_OP_READ, 2, 512);
    end_slot(BLOCK_SLOTS_MAX, E_OK);
    CHECK(answers[write] == E_IO && answers[flush] == E_IO && answers[read] == E_IO);
    CHECK_EQUAL(answers[ask(BLOCK_OP_WRITE, 1, 512)], E_IO);
}

int main(void)
{
    static struct driver driver;
    CHECK_EQUAL(block_run(&driver, &hardware), E_OK);
    RUN(test_requests_out_of_bounds);
    RUN(test_a_flush_waits_for_the_writes_before_it);
    RUN(test_a_flush_behind_a_long_queue);
    RUN(test_a_commit_is_a_write_and_a_flush);
    RUN(test_hardware_that_commits_does_it_at_once);
    RUN(test_data_goes_both_ways);
    RUN(test_a_range_confines_its_client);
    RUN(test_a_discard_is_confined_and_cut_and_holds_back_a_flush);
    RUN(test_a_short_health_page_shows_no_earlier_data);
    RUN(test_a_stuck_request_restarts_the_driver);
    RUN(test_a_commit_that_met_a_cache_is_flushed);
    RUN(test_retries_are_bounded);
    RUN(test_a_flush_waits_for_a_retried_write);
    RUN(test_a_failed_flush_reaches_each_partition_with_cached_writes);
    RUN(test_a_write_that_lost_the_cache_fails_the_flushes_of_others);
    RUN(test_each_disk_of_a_controller_has_a_deep_queue);
    RUN(test_a_transfer_is_cut_to_the_buffer_and_the_disk);
    RUN(test_a_transfer_does_not_wait_for_a_large_buffer);
    RUN(test_the_queue_grows_with_memory);
    RUN(test_a_stalled_disk_does_not_hold_up_another);
    RUN(test_nothing_meant_for_a_removed_disk_reaches_its_replacement);
    RUN(test_a_revoked_range_writes_nothing_after_a_later_flush);
    RUN(test_a_revoked_write_is_settled_only_at_its_end);
    RUN(test_a_lost_device_fails_everything);
    return 0;
}
