#include "partition.h"

#include "zeros.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <seal/primitives.h>
#include <string.h>

#define WIPE_STEP   (4 * MIB)
#define BLANK_BYTES MIB /* at the start of the contents, where both a log and a store have their superblocks */

static struct key_copies copies;

const struct disk_key *disk_keys_find(const struct disk_keys *keys, uint64_t id)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (keys->held[i].id == id)
            return &keys->held[i];
    return NULL;
}

static bool keeps_a_key(const struct disk_keys *keys)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (keys->held[i].is_kept)
            return true;
    return false;
}

/* ---- slots ---- */

static struct key_slot *find_slot(uint64_t id)
{
    for (struct key_slot *slot = copies.header.slots; slot < copies.header.slots + KEY_SLOTS_MAX; slot++)
        if (slot->id == id)
            return slot;
    return NULL;
}

static bool is_retired(uint64_t id)
{
    for (uint32_t i = 0; i < KEY_RETIRED_MAX; i++)
        if (copies.header.retired[i] == id)
            return true;
    return false;
}

static void add_slot(const struct partition *p, const struct disk_key *key)
{
    struct key_slot *free_slot = find_slot(0);
    if (find_slot(key->id) || !free_slot) /* mistyped keys have filled the slots, until rule 3 frees them */
        return;
    key_slot_seal(free_slot, key, p->key, sizeof p->key);
    copies.are_equal = false;
}

static void retire_slot(struct key_slot *slot)
{
    uint64_t *retired = copies.header.retired;
    memmove(retired + 1, retired, (KEY_RETIRED_MAX - 1) * sizeof *retired);
    retired[0] = slot->id;
    *slot = (struct key_slot){0};
    copies.are_equal = false;
}

static void fit_slots(const struct partition *p, const struct disk_keys *keys)
{
    const bool needs_boot_key = keeps_a_key(keys), is_confirmed = disk_keys_find(keys, keys->valid_id);
    for (struct key_slot *slot = copies.header.slots; slot < copies.header.slots + KEY_SLOTS_MAX; slot++) {
        const bool is_wanted = disk_keys_find(keys, slot->id) || (needs_boot_key && slot->id == keys->boot.id);
        if (is_confirmed && slot->id && !is_wanted)
            retire_slot(slot);
    }
    for (uint32_t i = 0; i < keys->count; i++)
        add_slot(p, &keys->held[i]);
    ASSERT(!is_confirmed || find_slot(keys->valid_id));
}

static bool open_with(struct partition *p, const struct disk_key *key)
{
    const struct key_slot *slot = key->id ? find_slot(key->id) : NULL;
    return slot && key_slot_open(slot, key, p->key, sizeof p->key);
}

static bool unlock(struct partition *p, const struct disk_keys *keys)
{
    bool is_open = open_with(p, &keys->boot);
    for (uint32_t i = 0; !is_open && i < keys->count; i++)
        is_open = open_with(p, &keys->held[i]);
    for (uint32_t i = 0; !is_open && i < KEY_SLOTS_MAX; i++) {
        struct disk_key earlier;
        const uint64_t id = copies.header.slots[i].id;
        is_open = id && disk_key_find_earlier(keys, id, &earlier) && open_with(p, &earlier);
        seal_wipe(&earlier, sizeof earlier);
    }
    return is_open;
}

/* ---- states ---- */

static bool is_blank(const struct medium *m, struct extent extent)
{
    const uint64_t start = extent.offset + KEY_AREA_BYTES;
    return extent.bytes >= KEY_AREA_BYTES + BLANK_BYTES && zeros_check(m, start, start + BLANK_BYTES) == E_OK;
}

static err_t store_changes(const struct medium *m, struct extent extent)
{
    if (copies.are_equal)
        return E_OK;
    return key_header_write(m, extent, &copies);
}

static err_t make_key(struct partition *p, const struct medium *m, struct extent extent, const struct disk_keys *keys)
{
    p->state = PARTITION_KEYLESS;
    if (!keys || !keys->count)
        return E_OK;
    medium_random(p->key, sizeof p->key);
    copies.header = (struct key_header){.state = KEY_HEADER_IN_USE, .sequence = copies.header.sequence};
    fit_slots(p, keys);
    TRY(key_header_write(m, extent, &copies));
    p->state = PARTITION_ENCRYPTED;
    return E_OK;
}

static err_t update_in_use(struct partition *p, const struct medium *m, struct extent extent,
                           const struct disk_keys *keys)
{
    if (p->state != PARTITION_ENCRYPTED && !(keys && unlock(p, keys))) {
        p->state = PARTITION_LOCKED;
        p->awaits_typing = keys && is_retired(keys->boot.id);
        if (keys && is_blank(m, extent))
            return make_key(p, m, extent, keys);
        return E_OK;
    }
    p->state = PARTITION_ENCRYPTED;
    if (!keys)
        return E_OK;
    fit_slots(p, keys);
    return store_changes(m, extent);
}

static err_t update(struct partition *p, const struct medium *m, struct extent extent, const struct disk_keys *keys)
{
    const err_t err = key_header_read(m, extent, &copies);
    if (p->state == PARTITION_ENCRYPTED && err != E_OK) { /* the key is still in memory */
        if (err != E_NOT_FOUND || !keys || !keys->count)
            return err;
        copies.header.state = KEY_HEADER_IN_USE;
    } else if (err == E_NOT_FOUND && is_blank(m, extent)) {
        return make_key(p, m, extent, keys);
    }
    if (copies.header.state == KEY_HEADER_IN_USE)
        return update_in_use(p, m, extent, keys);
    if (copies.header.state == KEY_HEADER_WIPING && p->wiped == extent.bytes)
        return make_key(p, m, extent, keys);
    if (copies.header.state != KEY_HEADER_WIPING && copies.header.state != KEY_HEADER_ERASED) {
        p->state = PARTITION_DAMAGED;
        return err == E_IO ? E_IO : E_OK;
    }
    p->state = copies.header.state == KEY_HEADER_WIPING ? PARTITION_WIPING : PARTITION_ERASED;
    seal_wipe(p->key, sizeof p->key);
    if (!keys)
        return E_OK;
    return store_changes(m, extent); /* the other copy may still have a key */
}

err_t partition_update(struct partition *p, const struct medium *m, struct extent extent, const struct disk_keys *keys)
{
    const err_t err = update(p, m, extent, keys);
    p->is_current = keys && err == E_OK;
    return err;
}

err_t partition_wipe_more(struct partition *p, const struct medium *m, struct extent extent)
{
    ASSERT(p->state == PARTITION_WIPING && p->wiped <= extent.bytes);
    if (p->wiped == 0) {
        for (uint64_t copy = extent.offset; copy < extent.offset + KEY_AREA_BYTES; copy += KEY_COPY_STRIDE)
            TRY(zeros_wipe(m, copy + KEY_HEADER_BYTES, copy + KEY_COPY_STRIDE));
        p->wiped = KEY_AREA_BYTES;
    }
    const uint64_t next = smaller(p->wiped + WIPE_STEP, extent.bytes);
    TRY(zeros_wipe(m, extent.offset + p->wiped, extent.offset + next));
    if (next == extent.bytes) {
        const err_t err = medium_flush(m);
        p->is_current = false;
        if (err != E_OK) {
            p->wiped = 0; /* the disk may have dropped its cache */
            return err;
        }
        p->state = PARTITION_KEYLESS;
    }
    p->wiped = next;
    return E_OK;
}
