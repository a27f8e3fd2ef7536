/* TCP data that stays in the receive ring until a program reads it. */
#pragma once

#include <base/ring.h>
#include <port/lwip.h>

/* That many bytes of the new ring are for residents: more than the longest record. No other ring is open. */
void residents_start(struct ring_end *rx, uint32_t bytes);
void residents_end(void); /* before the ring is unmapped */

/* A pbuf for these bytes of the next record. NULL: they have to be copied. */
struct pbuf *resident_take(uint32_t offset, uint16_t bytes);
/* Replaces ring_drop for every record. It may move the payload of earlier residents. */
void residents_pass(struct ring_end *rx, uint32_t record_bytes);
/* `*copy` equals the pbuf's payload pointer. If the pbuf is a resident, it keeps them equal until it is freed. */
void resident_follow(struct pbuf *p, uint8_t **copy);
