/* Lends free space to scratch files. A slot is an aligned run of TRANSFER_BLOCKS.
 *
 * 1. A lent slot stays free in the bitmap, and nothing on the disk records it. A reboot returns all slots.
 * 2. Each mount asks the borrower for its slots, before it allocates a block.
 * 3. The allocator never takes a lent slot. A change that would need one gets E_FULL, even if it is a repair.
 * 4. The borrower writes to a slot only while all its blocks are free, because a mount may have got no answer.
 *
 * Only the store's task calls these. */
#pragma once

#include "store/format2/bitmap.h"

#define SLOTS_PER_PAGE (BITS_PER_PAGE / TRANSFER_BLOCKS)

/* `bits` has one for each slot of that slot's page. */
static inline bool slot_bit(const uint8_t *bits, uint64_t slot)
{
    return bits[slot % SLOTS_PER_PAGE / 8] >> slot % 8 & 1;
}

static inline void slot_set_bit(uint8_t *bits, uint64_t slot, bool value)
{
    bits[slot % SLOTS_PER_PAGE / 8] ^= (uint8_t)((slot_bit(bits, slot) != value) << slot % 8);
}

static inline bool slot_is_lent(const struct format2 *v2, uint64_t slot)
{
    const uint8_t *bits = v2->lent.blocks ? v2->lent.pages[slot / SLOTS_PER_PAGE] : NULL;
    return bits && slot_bit(bits, slot);
}

void slots_open(struct format2 *v2); /* blocks */
void slots_take_back_all(struct format2 *v2);
uint32_t slot_lend(struct format2 *v2); /* blocks; 0: no slot is free */
void slot_take_back(struct format2 *v2, uint64_t slot);
bool slot_is_free(struct format2 *v2, uint64_t slot);     /* in the bitmap; blocks */
bool slot_is_writable(struct format2 *v2, uint64_t slot); /* blocks */
