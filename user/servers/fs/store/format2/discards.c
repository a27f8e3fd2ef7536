#include "store/format2/discards.h"
#include "store/drives.h"
#include "store/format2/slots.h"

#include <abi/hardware.h>

#define BATCH_SLOTS 16u /* the fewest that are worth a batch, or a checkpoint */
#define BATCH_DELAY (10 * NS_PER_S)
#define STEP_TIME   (10 * NS_PER_MS) /* after which no further discard begins before a rest */
#define REST_FACTOR 3u
#define NOTES_SHARE 32u /* of the drive's memory; further notes are dropped */
#define NOTES_BYTES (SLOTS_PER_PAGE / 8)

static_assert(BITS_PER_PAGE <= DISK_DISCARD_BYTES / BLOCK_BYTES, "one discard can cover a page of the bitmap");

static bool is_wanted(const struct format2 *v2)
{
    return !v2->store->in_memory && !v2->discards.is_unsupported;
}

static void note_slot(struct format2 *v2, uint64_t slot)
{
    struct discards *d = &v2->discards;
    if (!d->pages)
        d->pages = allocate(v2->bitmap->page_count * sizeof *d->pages);
    uint8_t **bits = &d->pages[slot / SLOTS_PER_PAGE];
    if (!*bits) {
        if (d->page_count * NOTES_BYTES > drive_memory_bytes(v2->store->drive) / NOTES_SHARE)
            return;
        *bits = allocate(NOTES_BYTES);
        d->page_count++;
    }
    if (!slot_bit(*bits, slot))
        d->noted++;
    slot_set_bit(*bits, slot, true);
}

void discards_note(struct format2 *v2, struct run run)
{
    const uint64_t end = smaller(run.first + run.count, v2->blocks - v2->blocks % TRANSFER_BLOCKS);
    for (uint64_t slot = run.first / TRANSFER_BLOCKS; is_wanted(v2) && slot * TRANSFER_BLOCKS < end; slot++)
        note_slot(v2, slot);
}

void discards_note_all(struct format2 *v2)
{
    if (!v2->lent.is_incomplete)
        v2->discards.pages_to_note = v2->bitmap->page_count;
}

void discards_forget(struct format2 *v2)
{
    for (uint64_t page = 0; v2->discards.pages && page < v2->bitmap->page_count; page++)
        release(v2->discards.pages[page]);
    release(v2->discards.pages);
    v2->discards = (struct discards){0};
}

/* Takes the slot's note. */
static bool take_slot(struct format2 *v2, uint64_t slot)
{
    uint8_t *bits = v2->discards.pages[slot / SLOTS_PER_PAGE];
    if (!slot_bit(bits, slot))
        return false;
    slot_set_bit(bits, slot, false);
    v2->discards.noted--;
    return !slot_is_lent(v2, slot) && slot_is_free(v2, slot);
}

/* The next run to discard in the cursor's page; it may be empty. */
static struct run take_run(struct format2 *v2)
{
    static const uint8_t no_notes[NOTES_BYTES];
    struct discards *d = &v2->discards;
    const uint64_t page = d->cursor / SLOTS_PER_PAGE, end = (page + 1) * SLOTS_PER_PAGE;
    uint64_t count = 0;
    for (; d->cursor < end; d->cursor++) {
        if (take_slot(v2, d->cursor))
            count++;
        else if (count)
            break;
    }
    if (memcmp(d->pages[page], no_notes, sizeof no_notes) == 0) {
        release(d->pages[page]);
        d->pages[page] = NULL;
        d->page_count--;
    }
    return (struct run){(d->cursor - count) * TRANSFER_BLOCKS, count * TRANSFER_BLOCKS};
}

/* Moves the cursor to a page with notes. False: the batch is done. */
static bool find_notes(struct format2 *v2)
{
    struct discards *d = &v2->discards;
    for (uint64_t page = d->cursor / SLOTS_PER_PAGE; (d->noted || d->pages_to_note) && page < v2->bitmap->page_count;
         page++) {
        d->cursor = larger(d->cursor, page * SLOTS_PER_PAGE);
        if (page + d->pages_to_note == v2->bitmap->page_count) {
            discards_note(v2, (struct run){page * BITS_PER_PAGE, BITS_PER_PAGE});
            d->pages_to_note--;
        }
        if (d->noted && d->pages[page])
            return true;
    }
    return false;
}

static void discard_some(struct store *s)
{
    struct discards *d = &s->v2->discards;
    if (!d->cursor && s->v2->released_blocks >= (uint64_t)BATCH_SLOTS * TRANSFER_BLOCKS)
        checkpoint(s); /* an idle store would take none */
    for (const uint64_t began = host_now(); !s->failed && find_notes(s->v2);) {
        const struct run run = take_run(s->v2);
        err_t err = E_OK;
        if (run.count)
            err = medium_discard(s, run.first, run.count);
        if (err) {
            discards_forget(s->v2);
            d->is_unsupported = err == E_NOT_SUPPORTED;
        } else if (host_now() >= began + STEP_TIME) {
            d->due_at = host_now() + REST_FACTOR * (host_now() - began);
            return;
        }
    }
    d->cursor = d->due_at = 0;
}

uint64_t discards_due_at(const struct store *s)
{
    return s->v2 && s->v2->discards.due_at ? s->v2->discards.due_at : DEADLINE_NEVER;
}

void discards_serve(struct store *s)
{
    if (!s->v2 || s->failed)
        return;
    struct discards *d = &s->v2->discards;
    if (d->due_at && host_now() >= d->due_at)
        discard_some(s);
    const uint64_t waiting = larger(d->noted, s->v2->released_blocks / TRANSFER_BLOCKS);
    if (!d->due_at && is_wanted(s->v2) && (waiting >= BATCH_SLOTS || d->pages_to_note))
        d->due_at = host_now() + BATCH_DELAY;
}
