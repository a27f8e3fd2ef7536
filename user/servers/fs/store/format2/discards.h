/* Tells the disk which slots (slots.h) have become free, so that an SSD can erase them and a thin disk shrinks.
 *
 * 1. A slot is noted when one of its blocks is freed, or when a scratch file returns it. A note is only a hint, and a
 *    mount begins without any. A scrub therefore notes every slot, unless the store does not know which are lent.
 * 2. Only the store's task discards, between its other work. Every checkpoint is then durable, so no superblock and no
 *    log needs a block that is free in the bitmap.
 * 3. A slot is discarded only if it is wholly free and not lent at that moment. The task waits for the disk, so nothing
 *    reuses the slot meanwhile. After a time-out or a restart, the mount's first flush waits for the discard.
 * 4. A batch begins some seconds after enough was freed, and takes at most a quarter of the task's time. */
#pragma once

#include "store/format2/format2.h"

void discards_note(struct format2 *v2, struct run run);
void discards_note_all(struct format2 *v2);
void discards_forget(struct format2 *v2);
uint64_t discards_due_at(const struct store *s);
void discards_serve(struct store *s); /* blocks; after each iteration of the store's task */
