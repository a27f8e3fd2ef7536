#include <abi/file.h>
#include <base/assert.h>
#include <base/try.h>
#include <idl/file.h>
#include <idl/names.h>
#include <jobs/step_table.h>
#include <os/service.h>
#include <os/syscall.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SLOTS_MAX  16384u
#define GUARD_BYTE 0u
#define NO_PROCESS 1u /* as the owner of a lock */
#define RETRY_US   50000u

static_assert(offsetof(struct step_slot, record.magic) == 0, "step_table_end() clears a slot's first word");

static uint64_t deadline(const struct step_table *t)
{
    return t->timeout_ms ? os_deadline_ms(t->timeout_ms) : DEADLINE_NEVER;
}

static uint64_t offset_of(uint32_t index)
{
    return sizeof(struct step_header) + (uint64_t)index * sizeof(struct step_slot);
}

static err_t write_at(const struct step_table *t, handle_t file, uint64_t offset, const void *bytes, uint32_t count)
{
    uint32_t written;
    const err_t err = file_write(file, deadline(t), offset, bytes, count, &written);
    return err || written == count ? err : E_FULL;
}

static err_t open_file(const struct step_table *t, handle_t names, const char *path, uint32_t flags, handle_t *file_out)
{
    uint32_t kind;
    const err_t err =
        names_open(names, deadline(t), flags | OPEN_READ | OPEN_NO_WAIT, 0600, path, file_out, &kind, NULL);
    return err || kind == FILE_REGULAR ? err : E_INVALID;
}

err_t step_table_open(struct step_table *t, handle_t names, const char *scratch, uint32_t flags)
{
    char path[STORE_PATH_MAX];
    t->slots = t->log = t->more_cpus = HANDLE_NONE;
    snprintf(path, sizeof path, "%s/" STEP_LOG_NAME, scratch);
    err_t err = open_file(t, names, path, flags & OPEN_WRITE ? flags | OPEN_APPEND : flags, &t->log);
    snprintf(path, sizeof path, "%s/" STEP_TABLE_NAME, scratch);
    if (!err)
        err = open_file(t, names, path, flags, &t->slots);
    if (err)
        step_table_close(t);
    return err;
}

err_t step_table_set_nodes(struct step_table *t, handle_t names, const char *scratch, uint32_t count)
{
    char path[STORE_PATH_MAX];
    ASSERT(count && count <= CLUSTER_NODES_MAX);
    t->node_count = count;
    snprintf(path, sizeof path, "%s/" STEP_CPUS_NAME, scratch);
    if (count > NODES_MAX)
        return open_file(t, names, path, OPEN_WRITE | OPEN_CREATE, &t->more_cpus);
    return E_OK;
}

void step_table_close(struct step_table *t)
{
    os_handle_close(t->slots);
    os_handle_close(t->log);
    os_handle_close(t->more_cpus);
    t->slots = t->log = t->more_cpus = HANDLE_NONE;
}

/* ---- locks ---- */

static err_t lock(const struct step_table *t, uint64_t byte, bool waits)
{
    ASSERT(t->slots && t->owner != NO_PROCESS);
    return file_lock(t->slots, deadline(t), FILE_LOCK_EXCLUSIVE, waits, t->owner, byte, byte);
}

static void unlock(const struct step_table *t, uint64_t byte)
{
    (void)file_lock(t->slots, deadline(t), FILE_UNLOCKED, false, t->owner, byte, byte);
}

err_t step_table_guard(const struct step_table *t, bool waits)
{
    err_t err;
    for (;;) {
        err = lock(t, GUARD_BYTE, waits);
        if (err != E_INTERRUPTED && (err != E_FULL || !waits))
            break;
        usleep(RETRY_US);
    }
    return err;
}

void step_table_release(const struct step_table *t)
{
    unlock(t, GUARD_BYTE);
}

bool step_is_abandoned(const struct step_table *t, const struct step_slot *slot)
{
    const uint64_t byte = offset_of(slot->index);
    uint32_t held;
    return !file_lock_test(t->slots, deadline(t), FILE_LOCK_EXCLUSIVE, NO_PROCESS, byte, byte, &held, NULL, NULL,
                           NULL) &&
           held == FILE_UNLOCKED;
}

/* ---- reading ---- */

err_t step_table_header(const struct step_table *t, struct step_header *header)
{
    uint32_t bytes;
    *header = (struct step_header){0};
    return file_read(t->slots, deadline(t), 0, sizeof *header, header, sizeof *header, &bytes);
}

err_t step_table_each(const struct step_table *t, step_slot_visit *visit, void *context)
{
    struct step_slot slots[FILE_READ_DATA_MAX / sizeof(struct step_slot)];
    err_t err = E_OK;
    for (uint32_t index = 0, bytes = sizeof slots; !err && bytes == sizeof slots && index < SLOTS_MAX;) {
        err = file_read(t->slots, deadline(t), offset_of(index), sizeof slots, slots, sizeof slots, &bytes);
        for (struct step_slot *slot = slots; !err && slot < slots + bytes / sizeof *slot; slot++) {
            slot->index = index++;
            if (step_record_is_valid(&slot->record))
                err = visit(t, slot, context);
        }
    }
    return err;
}

err_t step_table_reread(const struct step_table *t, struct step_slot *slot)
{
    uint32_t bytes;
    const err_t err =
        file_read(t->slots, deadline(t), offset_of(slot->index), sizeof *slot, slot, sizeof *slot, &bytes);
    return err || (bytes == sizeof *slot && step_record_is_valid(&slot->record)) ? err : E_NOT_FOUND;
}

err_t step_table_read_log(const struct step_table *t, uint64_t first, size_t most, struct step_list *list)
{
    struct step_record records[FILE_READ_DATA_MAX / sizeof(struct step_record)];
    err_t err = E_OK;
    for (uint32_t bytes = sizeof records; !err && bytes == sizeof records;) {
        err = file_read(t->log, deadline(t), first * sizeof *records, sizeof records, records, sizeof records, &bytes);
        for (size_t i = 0; !err && i < bytes / sizeof *records; i++, first++) {
            if (list->count >= most || !step_record_is_valid(&records[i]))
                return E_OK;
            err = step_list_add(list, &records[i]) ? E_NO_MEMORY : E_OK;
        }
    }
    return err;
}

/* ---- held CPUs ---- */

/* Of one slot's entry in the third file. */
static uint32_t more_bytes(const struct step_table *t)
{
    return t->node_count > NODES_MAX ? (t->node_count - NODES_MAX) * (uint32_t)sizeof(uint16_t) : 0;
}

static err_t add_held(const struct step_table *t, struct step_slot *slot, void *context)
{
    uint32_t *sums = context, bytes = 0;
    uint16_t cpus[CLUSTER_NODES_MAX];
    memcpy(cpus, slot->held_cpus, sizeof slot->held_cpus);
    const uint32_t wanted = slot->holds_more ? more_bytes(t) : 0;
    const uint64_t offset = (uint64_t)slot->index * wanted;
    err_t err = E_OK;
    if (wanted)
        err = file_read(t->more_cpus, deadline(t), offset, wanted, cpus + NODES_MAX, wanted, &bytes);
    for (uint32_t i = 0; !err && i < t->node_count && i < NODES_MAX + bytes / sizeof *cpus; i++)
        sums[i] += cpus[i];
    return err;
}

err_t step_table_held(const struct step_table *t, uint32_t *cpus)
{
    return step_table_each(t, add_held, cpus);
}

static err_t hold(const struct step_table *t, struct step_slot *slot, const uint16_t *cpus)
{
    ASSERT(t->node_count);
    slot->holds_more = false;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        slot->held_cpus[i] = i < t->node_count ? cpus[i] : 0;
    for (uint32_t i = NODES_MAX; i < t->node_count; i++)
        slot->holds_more |= cpus[i] != 0;
    if (!slot->holds_more)
        return E_OK;
    return write_at(t, t->more_cpus, (uint64_t)slot->index * more_bytes(t), cpus + NODES_MAX, more_bytes(t));
}

/* ---- changing ---- */

err_t step_table_signal(const struct step_table *t, const struct step_slot *slot, uint32_t number,
                        enum step_signal_scope scope)
{
    const uint64_t offset = offset_of(slot->index) + offsetof(struct step_slot, signals) + number;
    if (!number || number >= STEP_SIGNALS)
        return E_INVALID;
    return write_at(t, t->slots, offset, &(uint8_t){scope}, 1);
}

static uint64_t unix_ms(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS) / 1000000;
}

static err_t skip_used(const struct step_table *t, struct step_slot *slot, void *context)
{
    uint32_t *index = context;
    if (slot->index == *index)
        (*index)++;
    return E_OK;
}

err_t step_table_begin(const struct step_table *t, struct step_slot *slot, const uint16_t *held_cpus)
{
    struct step_header header;
    ASSERT(slot->record.state == STEP_RUNNING);
    slot->index = 0;
    TRY(step_table_header(t, &header));
    TRY(step_table_each(t, skip_used, &slot->index));
    slot->record.magic = STEP_MAGIC;
    slot->record.started_ms = unix_ms();
    slot->record.epoch = header.epoch = header.epoch ? header.epoch : slot->record.started_ms;
    header.next_id = slot->record.id + 1;
    if (slot->index >= SLOTS_MAX)
        return E_FULL;
    TRY(lock(t, offset_of(slot->index), false));
    TRY(hold(t, slot, held_cpus));
    TRY(write_at(t, t->slots, offset_of(slot->index), slot, sizeof *slot));
    TRY(write_at(t, t->slots, 0, &header, sizeof header));
    return write_at(t, t->log, FILE_OFFSET_OWN, &slot->record, sizeof slot->record);
}

/* The slot becomes free even if the log is full, since other steps may wait for it. */
err_t step_table_end(const struct step_table *t, struct step_slot *slot)
{
    ASSERT(slot->record.magic == STEP_MAGIC && slot->record.state != STEP_RUNNING);
    slot->record.ended_ms = unix_ms();
    const err_t of_log = write_at(t, t->log, FILE_OFFSET_OWN, &slot->record, sizeof slot->record);
    unlock(t, offset_of(slot->index));
    TRY(write_at(t, t->slots, offset_of(slot->index), &(uint32_t){0}, sizeof slot->record.magic));
    return of_log;
}

static err_t reap(const struct step_table *t, struct step_slot *slot, void *context)
{
    slot->record.state = STEP_CANCELLED;
    slot->record.signal = SIGKILL;
    if (step_is_abandoned(t, slot))
        return step_table_end(t, slot);
    return E_OK;
}

err_t step_table_reap(const struct step_table *t)
{
    return step_table_each(t, reap, NULL);
}

err_t step_table_empty_log(const struct step_table *t, uint64_t count)
{
    uint64_t bytes;
    TRY(file_stat(t->log, deadline(t), NULL, NULL, &bytes, NULL, NULL));
    if (bytes != count * sizeof(struct step_record))
        return E_AGAIN;
    TRY(write_at(t, t->slots, offsetof(struct step_header, was_emptied), &(uint32_t){1}, sizeof(uint32_t)));
    return file_truncate(t->log, deadline(t), 0);
}
