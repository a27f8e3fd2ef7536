/* logstore: the kernel's log on a disk. It finds the disk, says what is on it, and works the kernel's requests. */
#include "block_disk.h"
#include "serve.h"

#include <abi/encryption.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>

#include <string.h>

enum { DISKS_MAX = 8, SHARED_BYTES = sizeof(struct log_shared) + 2 * LOG_RING_BYTES };
enum { RETRY_MS = 200 };
enum { QUIET_MS = 5000 /* after so long without work the end of the log is noted in the superblock */ };

static struct store store;
static struct serve serve;
static struct log_shared *shared;
static bool is_locked; /* a log partition is encrypted under keys that this node lacks */
static uint32_t locked_index;
static handle_t from_kernel, to_kernel; /* Notifications */

/* What was seen of a disk whose driver ended meanwhile means nothing: the supervisor starts this process anew. */
static _Noreturn void begin_again(const char *name)
{
    os_log_warning("logstore: %s ended while its disk was being probed", name);
    os_exit(1, 1);
}

/* E_IO: past the last, but some disk cannot be read. That is tried again, since its driver may just have restarted. */
static err_t open_partition(uint32_t n, handle_t *block_out, uint32_t *sector_bytes_out)
{
    enum { TRIES = 5 };
    handle_t disks;
    uint8_t key[PARTITION_KEY_BYTES];
    uint32_t never_woken = 0, key_bytes = 0;
    err_t err = os_lookup("disks", DEADLINE_NEVER, &disks);
    if (err != E_OK)
        return err;
    for (uint32_t tries = 1;;) {
        err = disks_open_log(disks, DEADLINE_NEVER, n, block_out, sector_bytes_out, key, sizeof key, &key_bytes);
        if (err != E_AGAIN && (err != E_IO || n > 0 || tries++ == TRIES))
            break;
        os_futex_wait(&never_woken, 0, os_deadline_ms(RETRY_MS));
    }
    os_handle_close(disks);
    if (err == E_OK)
        block_disk_set_key(key, key_bytes);
    if (err == E_ACCESS) {
        if (!is_locked)
            locked_index = n;
        is_locked = true;
        return E_IO;
    }
    if (err != E_OK && err != E_IO && err != E_NOT_FOUND)
        begin_again("the disks server");
    return err;
}

/* Probes the n-th log partition, which leaves in `store` what was found. E_NOT_FOUND past the last. */
static err_t probe(uint32_t n, enum log_state *state_out)
{
    struct block_disk about;
    struct disk disk;
    handle_t endpoint;
    uint32_t sector_bytes;
    err_t err = open_partition(n, &endpoint, &sector_bytes);
    *state_out = LOG_ABSENT;
    store.failed = err == E_IO;
    if (err != E_OK)
        return store.failed ? E_OK : err;
    block_disk_set_sector(sector_bytes);
    store.failed = block_disk_use(endpoint, &about, &disk) != E_OK;
    if (store.failed)
        os_handle_close(endpoint);
    else if (!about.read_only)
        *state_out = store_probe(&store, &disk);
    if (block_disk_driver_ended())
        begin_again("the driver");
    return E_OK;
}

static enum log_state find_disk(void)
{
    enum log_state state;
    uint32_t best = 0;
    int strongest = 0;
    for (uint32_t n = 0; n < DISKS_MAX && probe(n, &state) == E_OK; n++) {
        int claim = store_claim(&store, state);
        if (claim > strongest) {
            strongest = claim;
            best = n;
        }
    }
    store.failed = false;
    if (strongest == 0 || probe(best, &state) != E_OK)
        return LOG_ABSENT;
    return state;
}

static void wake_kernel(void *context)
{
    bool consumer = ring_must_wake_consumer(&serve.answers), producer = ring_must_wake_producer(&serve.requests);
    if (consumer || producer)
        os_signal(to_kernel, LOG_BIT_DATA);
}

static err_t wait_for_room(void *context)
{
    uint64_t bits;
    return os_wait(from_kernel, LOG_BIT_DATA, DEADLINE_NEVER, &bits);
}

static uint64_t new_epoch(void *context)
{
    uint64_t epoch = 0;
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)&epoch, sizeof epoch, 0, 0).err !=
        E_OK)
        epoch = os_clock(CLOCK_ID_REALTIME_NS) ^ os_clock(CLOCK_ID_MONOTONIC_NS) << 20;
    return epoch;
}

static err_t make_rings(enum log_state state)
{
    struct os_memory memory;
    err_t err = os_memory_create(SHARED_BYTES, MEMORY_DMA, &memory);
    if (err != E_OK)
        return err;
    shared = memory.at;
    uint8_t *bytes = (uint8_t *)(shared + 1);
    shared->version = 1;
    shared->state = state;
    shared->disk_bytes = store.disk.bytes;
    ring_create(&shared->requests, LOG_RING_BYTES);
    ring_create(&shared->answers, LOG_RING_BYTES);
    ring_attach(&serve.requests, &shared->requests, bytes, LOG_RING_BYTES, true);
    ring_attach(&serve.answers, &shared->answers, bytes + LOG_RING_BYTES, LOG_RING_BYTES, false);
    err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &from_kernel);
    if (err == E_OK)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &to_kernel);
    if (err == E_OK)
        err = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_ATTACH_LOG, memory.handle, from_kernel, to_kernel,
                         state)
                  .err;
    return err;
}

static const char *describe(enum log_state state)
{
    static const char *const words[] = {"",
                                        "the log is valid",
                                        "the log disk is blank",
                                        "the log disk is damaged",
                                        "there is no log disk",
                                        "disk = none: the log is in memory only"};
    if (state == LOG_DAMAGED && store.other_version)
        return "the log disk was made by another version of Shoal";
    if (state == LOG_ABSENT && is_locked)
        return "the log disk is encrypted under another key";
    if (state == LOG_ABSENT && store.failed)
        return "a disk that may be the log's cannot be read";
    return words[state];
}

static void report_state(enum log_state state)
{
    const bool failed = state == LOG_DAMAGED || (state == LOG_ABSENT && store.failed);
    os_progress_at(failed ? LOG_SEVERITY_ERROR : LOG_SEVERITY_INFO, describe(state));
}

/* The kernel reports a log that is known to be damaged. */
static void report_cut_tail(void)
{
    if (store.tail_cut && !store.damaged)
        os_log_warning("logstore: the last write to the Raft log was interrupted or damaged, and was discarded");
    store.tail_cut = false;
}

/* The kernel goes without a log meanwhile, and asks nothing. It takes the log from the next incarnation, unless the
 * node has joined a cluster by then. */
static _Noreturn void await_unlocking(void)
{
    uint32_t never_woken = 0, sector_bytes;
    for (handle_t block; open_partition(locked_index, &block, &sector_bytes) != E_OK;)
        os_futex_wait(&never_woken, 0, os_deadline_ms(RETRY_MS));
    os_log("logstore: the log disk has been unlocked");
    os_exit(1, 1);
}

static void work_for_ever(void)
{
    bool quiet = true; /* nothing was done since the end of the log was noted */
    uint64_t bits;
    while (!serve.stopped) {
        enum log_state before = serve.state;
        serve_work(&serve);
        report_cut_tail();
        if (serve.state != before)
            report_state(serve.state);
        if (serve.stopped || !ring_consumer_may_sleep(&serve.requests))
            continue;
        err_t err = os_wait(from_kernel, LOG_BIT_DATA, quiet ? DEADLINE_NEVER : os_deadline_ms(QUIET_MS), &bits);
        if (err == E_TIMED_OUT && store.open && store_note(&store) != E_OK)
            serve.stopped = true;
        quiet = err == E_TIMED_OUT;
    }
}

/* This kernel has no cluster service; nobody will ask anything. */
static _Noreturn void wait_for_ever(void)
{
    uint64_t bits;
    for (;;)
        os_wait(from_kernel, LOG_BIT_DATA, DEADLINE_NEVER, &bits);
}

_Noreturn void os_main(const struct startup *startup)
{
    const char *disk = os_setting("disk");
    enum log_state state = disk && strcmp(disk, "none") == 0 ? LOG_NONE : find_disk();
    serve.store = &store;
    serve.state = state;
    serve.wake_kernel = wake_kernel;
    serve.wait_for_room = wait_for_room;
    serve.new_epoch = new_epoch;
    err_t err = make_rings(state);
    report_state(state);
    if (err == E_NOT_SUPPORTED)
        wait_for_ever();
    if (err == E_OK && state == LOG_ABSENT && is_locked)
        await_unlocking();
    if (err == E_OK)
        work_for_ever();
    os_log_error("logstore: %s",
                 err != E_OK ? os_error_text(err) : "the disk failed, or the kernel's rings are broken");
    os_exit(1, 1);
}
