/* Checks what a restore reads from /data, before anything uses it. No function here blocks. */
#pragma once

#include <abi/journal.h>
#include <stdbool.h>
#include <stddef.h>

#include "image.h"

static inline size_t record_size(size_t bytes)
{
    return sizeof(struct record) + ((bytes + 7) & ~(size_t)7);
}

/* Both return the record at *at and advance that, or NULL if the record is damaged. The bytes are aligned to 8. */
struct record *image_record_at(uint8_t *bytes, size_t count, size_t *at);
const struct journal_record *journal_record_at(const uint8_t *bytes, size_t count, size_t *at);
