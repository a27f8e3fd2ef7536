/* A sparse disk in memory that can lose power at any sector. */
#pragma once

#include "volume.h"

#include <test/check.h>

extern uint8_t *image;
extern struct volume v;
extern uint32_t sector_bytes;
extern uint64_t sectors_written, power_fails_at;
extern bool garbles;                /* the sector at which the power fails */
extern struct disk_key earlier_key; /* what the tables have */

enum disk_content probe(void);
void new_disk(uint64_t bytes);
