/* The block kind. */
#include "block_buffers.h"

#include <abi/hardware.h>
#include <base/compare.h>
#include <base/try.h>
#include <driver/block.h>
#include <idl/block.h>
#include <os/syscall.h>

enum { WAITING_PER_UNIT = 64, RANGES_MAX = 4 * BLOCK_HOT_PLUG_UNITS_MAX, TICK_MS = 5000 };

/* The sectors that an endpoint may reach. Its badge is the index; range 0 is all of the first disk. */
struct range {
    const struct block_hardware *unit;
    uint64_t first, sectors;
    bool is_open;
    bool is_removed;           /* its disk, or it was revoked */
    uint64_t written, flushed; /* its writes that have ended in the cache, and how many of them a flush has covered */
    bool owed_error;           /* another range's flush failed while this one had writes in the cache */
};

struct block_request {
    handle_t reply;
    handle_t memory;      /* of a transfer; the others lend theirs with the reply */
    uint32_t op;          /* BLOCK_OP_..., as the client called it */
    enum block_kind kind; /* what the hardware is to do now */
    uint64_t sector;
    uint32_t bytes, done; /* one that exceeds its buffer, or what the disk takes, is done in parts */
    const struct block_hardware *unit;
    struct range *range;
    uint64_t covers; /* of a flush: range->written when it began */
    bool is_removed; /* its disk, or it is a write of a revoked range */
};

struct disk {
    const struct block_hardware *hardware;
    struct driver *driver;
    uint32_t unit_count, slot_count;
    struct range ranges[RANGES_MAX];
    bool lost;
    uint32_t timer_ms; /* what the timer was set to; 0: it is not running */
    struct {
        struct block_buffer *buffer;
        bool busy;
        bool paused;        /* busy, but not at the hardware: it waits for another attempt */
        uint32_t waited_ms; /* since the request began; too high by up to one tick */
        uint32_t retries;
        struct block_request request;
    } slots[BLOCK_SLOTS_MAX];
    struct block_request waiting[WAITING_PER_UNIT * BLOCK_HOT_PLUG_UNITS_MAX]; /* the oldest first */
    uint32_t waiting_count;
};

static struct disk disk;

static void answer(const struct block_request *request, err_t err)
{
    if (request->op == BLOCK_OP_TRANSFER)
        os_handle_close(request->memory);
    if (request->op == BLOCK_OP_READ)
        block_read_reply(request->reply, err, NULL);
    else if (request->op == BLOCK_OP_WRITE)
        block_write_reply(request->reply, err, NULL);
    else if (request->op == BLOCK_OP_COMMIT)
        block_commit_reply(request->reply, err, NULL);
    else if (request->op == BLOCK_OP_TRANSFER)
        block_transfer_reply(request->reply, err, NULL);
    else if (request->op == BLOCK_OP_DISCARD)
        block_discard_reply(request->reply, err, NULL);
    else if (request->op == BLOCK_OP_HEALTH_PAGE)
        block_health_page_reply(request->reply, err, NULL);
    else
        block_flush_reply(request->reply, err, NULL);
}

static bool is_write(enum block_kind kind)
{
    return kind == BLOCK_WRITE || kind == BLOCK_COMMIT;
}

static bool is_read(enum block_kind kind)
{
    return kind == BLOCK_READ || kind == BLOCK_HEALTH;
}

static bool changes_sectors(enum block_kind kind)
{
    return is_write(kind) || kind == BLOCK_DISCARD;
}

/* The timer runs only while requests are in flight. */
static void set_timer(uint32_t ms)
{
    if (disk.timer_ms && disk.timer_ms <= ms)
        return;
    disk.timer_ms = ms;
    driver_timer(disk.driver, ms);
}

static void check_timeouts(uint32_t elapsed_ms)
{
    for (uint32_t n = 0; n < disk.slot_count; n++) {
        if (!disk.slots[n].busy || !disk.hardware->times_out)
            continue;
        disk.slots[n].waited_ms += elapsed_ms;
        if (disk.slots[n].waited_ms >= BLOCK_TIMEOUT_MS + TICK_MS && !disk.slots[n].paused)
            driver_restart(disk.driver, "a request timed out");
        set_timer(TICK_MS);
    }
}

static uint32_t sector_bytes_of(const struct block_hardware *unit)
{
    return unit->sector_bytes ? unit->sector_bytes : BLOCK_SECTOR_BYTES;
}

static bool is_aligned(const struct block_hardware *unit, uint64_t first, uint64_t sectors)
{
    return (first | sectors) % (sector_bytes_of(unit) / BLOCK_SECTOR_BYTES) == 0;
}

static const struct range *range_of(const struct request *r)
{
    return &disk.ranges[r->badge];
}

static uint32_t bytes_at_once(const struct block_request *request)
{
    const struct block_hardware *unit = request->unit;
    const uint64_t stated = request->kind == BLOCK_DISCARD ? unit->discard_bytes : unit->transfer_bytes;
    const uint64_t step = stated && stated < BLOCK_SLOT_BYTES ? sector_bytes_of(unit) : BLOCK_SLOT_BYTES;
    return (uint32_t)smaller(request->bytes - request->done, larger(stated / step, 1) * step);
}

static uint32_t part_bytes(uint32_t n)
{
    const uint64_t wanted = bytes_at_once(&disk.slots[n].request), room = disk.slots[n].buffer->memory.bytes;
    return (uint32_t)(wanted < room || disk.slots[n].request.kind == BLOCK_DISCARD ? wanted : room);
}

void *block_data(uint32_t n)
{
    return disk.slots[n].buffer->memory.at;
}

static err_t copy_part(uint32_t n)
{
    const struct block_request *request = &disk.slots[n].request;
    const handle_t client = request->op == BLOCK_OP_TRANSFER ? request->memory : request->reply;
    if (is_read(request->kind))
        return lent_write(client, request->done, disk.slots[n].buffer->memory.at, part_bytes(n));
    return lent_read(client, request->done, disk.slots[n].buffer->memory.at, part_bytes(n));
}

static err_t submit(uint32_t n)
{
    const struct block_request *request = &disk.slots[n].request;
    const struct block_hardware *unit = request->unit;
    if (request->is_removed)
        return E_IO;
    if (request->kind == BLOCK_DISCARD || request->kind == BLOCK_HEALTH)
        __builtin_memset(block_data(n), 0, PAGE_BYTES);
    return unit->submit(unit->context, n, request->kind, request->sector + request->done / BLOCK_SECTOR_BYTES,
                        disk.slots[n].buffer->bus, part_bytes(n));
}

static err_t start_part(uint32_t n)
{
    if (disk.lost)
        return E_IO;
    const err_t err = is_write(disk.slots[n].request.kind) ? copy_part(n) : E_OK;
    return err == E_OK ? submit(n) : err;
}

static err_t start_in_slot(uint32_t n, const struct block_request *request)
{
    disk.slots[n].request = *request;
    disk.slots[n].request.covers = request->range->written;
    disk.slots[n].waited_ms = disk.slots[n].retries = 0;
    disk.slots[n].buffer = block_buffer_take(n, request->kind == BLOCK_DISCARD ? 0 : bytes_at_once(request));
    const err_t err = start_part(n);
    disk.slots[n].busy = disk.slots[n].buffer->is_taken = err == E_OK;
    if (disk.hardware->times_out)
        set_timer(TICK_MS);
    return err;
}

/* A device flushes only what had ended before. So a flush begins when no earlier write is under way, whoever asked for
 * that: a client that came after another may be about to read what that one wrote.
 * One of several disks gets no more slots than stay free, so that a stalled one leaves some for the others. */
static bool may_start(const struct block_request *request)
{
    uint32_t own = 0, busy = 0;
    for (uint32_t n = 0; n < disk.slot_count; n++) {
        const bool is_own = disk.slots[n].busy && disk.slots[n].request.unit == request->unit;
        if (is_own && request->kind == BLOCK_FLUSH && changes_sectors(disk.slots[n].request.kind))
            return false;
        own += is_own;
        busy += disk.slots[n].busy;
    }
    return busy + (disk.unit_count > 1 ? own : 0) < disk.slot_count;
}

/* Each disk's requests begin in their order. */
static void start_waiting(void)
{
    bool must_wait[BLOCK_HOT_PLUG_UNITS_MAX] = {0};
    uint32_t kept = 0;
    for (uint32_t i = 0, n = 0; i < disk.waiting_count; i++) {
        const struct block_request *request = &disk.waiting[i];
        bool *waits = &must_wait[request->unit - disk.hardware];
        *waits = *waits || !may_start(request);
        if (*waits) {
            disk.waiting[kept++] = *request;
            continue;
        }
        while (disk.slots[n].busy)
            n++;
        const err_t err = start_in_slot(n, request);
        if (err != E_OK)
            answer(request, err);
    }
    disk.waiting_count = kept;
}

static err_t enqueue(struct request *r, struct block_request request)
{
    request.range = &disk.ranges[r->badge];
    request.unit = request.range->unit;
    if (disk.lost || request.range->is_removed)
        return E_IO;
    if (disk.waiting_count >= WAITING_PER_UNIT * disk.unit_count)
        return E_FULL;
    request.reply = request_keep(r);
    if (request.memory)
        request_take(r, request.memory);
    disk.waiting[disk.waiting_count++] = request;
    start_waiting();
    return REPLY_LATER;
}

static uint64_t bytes_max(uint32_t op)
{
    if (op == BLOCK_OP_DISCARD)
        return DISK_DISCARD_BYTES;
    return op == BLOCK_OP_TRANSFER ? BLOCK_TRANSFER_BYTES : BLOCK_SLOT_BYTES;
}

static err_t enter(struct request *r, uint32_t op, enum block_kind kind, uint64_t sector, uint64_t bytes,
                   handle_t memory)
{
    const struct range *range = range_of(r);
    uint64_t sectors = bytes / BLOCK_SECTOR_BYTES;
    if (bytes % BLOCK_SECTOR_BYTES != 0 || bytes > bytes_max(op) || (kind != BLOCK_FLUSH && bytes == 0))
        return E_INVALID;
    if (sector > range->sectors || sectors > range->sectors - sector)
        return E_RANGE;
    if (!is_aligned(range->unit, sector, sectors))
        return E_INVALID;
    if (changes_sectors(kind) && range->unit->read_only)
        return E_READ_ONLY;
    return enqueue(r, (struct block_request){.memory = memory,
                                             .op = op,
                                             .kind = kind,
                                             .sector = bytes ? range->first + sector : 0,
                                             .bytes = (uint32_t)bytes});
}

static err_t handle_info(struct request *r, const struct block_info_in *in, struct block_info_out *out)
{
    const struct range *range = range_of(r);
    if (range->is_removed)
        return E_IO;
    out->sectors = range->sectors;
    out->read_only = range->unit->read_only;
    out->identity = range->unit->identity;
    out->identity_length = (uint32_t)__builtin_strlen(out->identity);
    return E_OK;
}

static err_t check_unit(const struct request *r, uint32_t unit)
{
    if (r->badge != 0)
        return E_ACCESS;
    if (unit >= disk.unit_count)
        return E_NOT_FOUND;
    return disk.hardware[unit].is_absent ? E_NO_ENTRY : E_OK;
}

static err_t handle_recovery(struct request *r, const struct block_recovery_in *in, struct block_recovery_out *out)
{
    out->extra_ms = disk.hardware->recovery_ms;
    return E_OK;
}

static err_t handle_describe(struct request *r, const struct block_describe_in *in, struct block_describe_out *out)
{
    err_t err = check_unit(r, in->unit);
    if (err != E_OK)
        return err;
    const struct block_hardware *unit = &disk.hardware[in->unit];
    out->sectors = unit->sectors;
    out->sector_bytes = sector_bytes_of(unit);
    out->read_only = unit->read_only;
    out->serial = unit->serial;
    out->serial_length = (uint32_t)__builtin_strlen(out->serial);
    out->model = unit->identity;
    out->model_length = (uint32_t)__builtin_strlen(out->model);
    return E_OK;
}

static err_t handle_open(struct request *r, const struct block_open_in *in, struct block_open_out *out)
{
    err_t err = check_unit(r, in->unit);
    if (err != E_OK)
        return err;
    const struct block_hardware *unit = &disk.hardware[in->unit];
    if (in->first > unit->sectors || in->sectors > unit->sectors - in->first ||
        !is_aligned(unit, in->first, in->sectors))
        return E_RANGE;
    uint32_t badge = 1;
    while (badge < RANGES_MAX && disk.ranges[badge].is_open)
        badge++;
    if (badge == RANGES_MAX)
        return E_FULL;
    err = driver_mint(disk.driver, badge, &out->range);
    out->range_give = err == E_OK;
    if (err == E_OK)
        disk.ranges[badge] = (struct range){.unit = unit, .first = in->first, .sectors = in->sectors, .is_open = true};
    return err;
}

static void revoke_write(struct block_request *request, const struct block_hardware *unit)
{
    request->is_removed |= request->unit == unit && request->range != disk.ranges && changes_sectors(request->kind);
}

static err_t handle_revoke(struct request *r, const struct block_revoke_in *in, struct block_revoke_out *out)
{
    TRY(check_unit(r, in->unit));
    const struct block_hardware *unit = &disk.hardware[in->unit];
    for (struct range *range = disk.ranges + 1; range < disk.ranges + RANGES_MAX; range++)
        range->is_removed |= range->is_open && range->unit == unit;
    for (uint32_t n = 0; n < disk.slot_count; n++)
        revoke_write(&disk.slots[n].request, unit);
    for (uint32_t i = 0; i < disk.waiting_count; i++)
        revoke_write(&disk.waiting[i], unit);
    return E_OK;
}

static err_t handle_settled(struct request *r, const struct block_settled_in *in, struct block_settled_out *out)
{
    if (r->badge != 0)
        return E_ACCESS;
    for (uint32_t n = 0; n < disk.slot_count; n++)
        if (disk.slots[n].busy && disk.slots[n].request.is_removed && changes_sectors(disk.slots[n].request.kind))
            return E_BUSY;
    return E_OK;
}

static void range_closed(void *context, uint64_t badge)
{
    disk.ranges[badge].is_open = false;
}

static err_t handle_read(struct request *r, const struct block_read_in *in, struct block_read_out *out)
{
    return enter(r, BLOCK_OP_READ, BLOCK_READ, in->sector, in->data_length, HANDLE_NONE);
}

static err_t handle_write(struct request *r, const struct block_write_in *in, struct block_write_out *out)
{
    return enter(r, BLOCK_OP_WRITE, BLOCK_WRITE, in->sector, in->data_length, HANDLE_NONE);
}

static err_t handle_flush(struct request *r, const struct block_flush_in *in, struct block_flush_out *out)
{
    return enter(r, BLOCK_OP_FLUSH, BLOCK_FLUSH, 0, 0, HANDLE_NONE);
}

static err_t handle_commit(struct request *r, const struct block_commit_in *in, struct block_commit_out *out)
{
    return enter(r, BLOCK_OP_COMMIT, range_of(r)->unit->commits ? BLOCK_COMMIT : BLOCK_WRITE, in->sector,
                 in->data_length, HANDLE_NONE);
}

static err_t handle_transfer(struct request *r, const struct block_transfer_in *in, struct block_transfer_out *out)
{
    return enter(r, BLOCK_OP_TRANSFER, in->writes ? BLOCK_WRITE : BLOCK_READ, in->sector, in->bytes, in->memory);
}

static err_t handle_discard(struct request *r, const struct block_discard_in *in, struct block_discard_out *out)
{
    if (!range_of(r)->unit->discard_bytes)
        return E_NOT_SUPPORTED;
    return enter(r, BLOCK_OP_DISCARD, BLOCK_DISCARD, in->sector, in->bytes, HANDLE_NONE);
}

static err_t handle_health_page(struct request *r, const struct block_health_page_in *in,
                                struct block_health_page_out *out)
{
    if (in->data_length != DISK_PAGE_BYTES)
        return E_INVALID;
    return enqueue(r,
                   (struct block_request){
                       .op = BLOCK_OP_HEALTH_PAGE, .kind = BLOCK_HEALTH, .sector = in->page, .bytes = DISK_PAGE_BYTES});
}

/* The second half of a commit that the hardware has no request for, in the slot of the first: a flush promises only
 * what had ended before it began. */
static err_t flush_written(uint32_t n)
{
    struct block_request *request = &disk.slots[n].request;
    request->kind = BLOCK_FLUSH;
    request->sector = request->bytes = request->done = 0;
    request->covers = request->range->written;
    return disk.lost ? E_IO : submit(n);
}

static struct block_request *request_in_flight(uint32_t n)
{
    if (n >= disk.slot_count || !disk.slots[n].busy || disk.slots[n].paused)
        driver_restart(disk.driver, "the device completed a request that was not in flight");
    return &disk.slots[n].request;
}

/* A disk has one cache, and reports lost data to one request only. Every range with writes in the cache must hear. */
static void note_lost_cache(const struct block_hardware *unit)
{
    for (struct range *range = disk.ranges; range < disk.ranges + RANGES_MAX; range++)
        range->owed_error |= range->unit == unit && range->flushed < range->written;
}

static err_t share_flush_error(const struct block_request *flush, err_t err)
{
    struct range *own = flush->range;
    const bool owed = own->owed_error;
    if (own->flushed < flush->covers)
        own->flushed = flush->covers;
    own->owed_error = false;
    if (err != E_OK)
        note_lost_cache(own->unit);
    return owed ? E_IO : err;
}

void block_done(uint32_t n, err_t err)
{
    struct block_request *request = request_in_flight(n);
    if (request->is_removed)
        err = E_IO;
    if (err == E_OK && is_read(request->kind))
        err = copy_part(n);
    request->range->written += err == E_OK && request->kind == BLOCK_WRITE;
    request->done += part_bytes(n);
    if (err == E_OK && request->done < request->bytes) {
        err = start_part(n);
        if (err == E_OK)
            return;
    }
    if (err == E_OK && request->op == BLOCK_OP_COMMIT && request->kind == BLOCK_WRITE) {
        err = flush_written(n);
        if (err == E_OK)
            return;
    }
    if (request->kind == BLOCK_FLUSH)
        err = share_flush_error(request, err);
    disk.slots[n].busy = disk.slots[n].buffer->is_taken = false;
    answer(request, err);
}

void block_done_in_cache(uint32_t n)
{
    request_in_flight(n)->kind = BLOCK_WRITE;
    block_done(n, E_OK);
}

void block_failed_with_cache(uint32_t n)
{
    note_lost_cache(request_in_flight(n)->unit);
    block_done(n, E_IO);
}

void block_retry(uint32_t n, enum block_failure failure)
{
    request_in_flight(n);
    disk.slots[n].retries += failure == BLOCK_TRANSIENT;
    if (disk.slots[n].retries > BLOCK_RETRIES || disk.slots[n].waited_ms >= BLOCK_TIMEOUT_MS) {
        block_done(n, E_IO);
        return;
    }
    disk.slots[n].paused = true;
    set_timer(BLOCK_PAUSE_MS);
}

void block_lost(void)
{
    disk.lost = true;
    for (uint32_t n = 0; n < disk.slot_count; n++) {
        disk.slots[n].paused = false;
        if (disk.slots[n].busy)
            block_done(n, E_IO);
    }
    start_waiting();
}

void block_units_changed(uint32_t count)
{
    disk.unit_count = count;
    for (struct range *range = disk.ranges; range < disk.ranges + RANGES_MAX; range++)
        range->is_removed |= range->is_open && range->unit->is_absent;
    for (uint32_t n = 0; n < disk.slot_count; n++)
        disk.slots[n].request.is_removed |= disk.slots[n].busy && disk.slots[n].request.unit->is_absent;
    for (uint32_t i = 0; i < disk.waiting_count; i++)
        disk.waiting[i].is_removed |= disk.waiting[i].unit->is_absent;
}

static void resume_paused(void)
{
    for (uint32_t n = 0; n < disk.slot_count; n++) {
        if (!disk.slots[n].paused)
            continue;
        disk.slots[n].paused = false;
        if (submit(n) != E_OK)
            block_done(n, E_IO);
    }
}

static void notified(void *context, uint64_t bits)
{
    driver_irq_again(disk.driver, bits);
    const uint32_t elapsed_ms = bits & DRIVER_TIMER_BIT ? disk.timer_ms : 0;
    if (elapsed_ms) {
        disk.timer_ms = 0;
        resume_paused(); /* first, so that a request that fails below has a whole pause */
    }
    disk.hardware->interrupt(disk.hardware->context, bits);
    if (elapsed_ms)
        check_timeouts(elapsed_ms);
    start_waiting();
}

err_t block_run(struct driver *driver, const struct block_hardware *hardware)
{
    return block_run_units(driver, hardware, 1);
}

err_t block_run_units(struct driver *driver, const struct block_hardware *units, uint32_t count)
{
    static const struct block_server handlers = {.info = handle_info,
                                                 .read = handle_read,
                                                 .write = handle_write,
                                                 .flush = handle_flush,
                                                 .commit = handle_commit,
                                                 .describe = handle_describe,
                                                 .open = handle_open,
                                                 .revoke = handle_revoke,
                                                 .settled = handle_settled,
                                                 .transfer = handle_transfer,
                                                 .recovery = handle_recovery,
                                                 .discard = handle_discard,
                                                 .health_page = handle_health_page};
    static const struct service service = BLOCK_SERVED_BY(&handlers);
    if (count == 0 && !units->hot_plug)
        driver_unused(LOG_SEVERITY_INFO, DRIVER_NO_DISK);
    disk.driver = driver;
    disk.hardware = units;
    disk.unit_count = count;
    disk.slot_count = units->slots ? units->slots : BLOCK_SLOTS;
    disk.ranges[0] = (struct range){.unit = units, .sectors = units->sectors, .is_open = true};
    const err_t err = block_buffers_make(driver, count + units->hot_plug, &disk.slot_count);
    return err == E_OK ? driver_run(driver, &service, notified, range_closed, NULL) : err;
}
