/* Converts between lwIP's packets and the records of the driver's rings. */
#pragma once

#include <base/ring.h>
#include <port/lwip.h>

void frames_start(void); /* a driver was attached */
err_t frame_put(struct ring_end *tx, const struct pbuf *p);
/* Removes the next record, which has `bytes`, and passes it to lwIP. False: it was lost. */
bool frame_take(struct ring_end *rx, uint32_t bytes);
bool frame_is_tcp(const uint8_t *frame, uint32_t bytes);
bool frame_is_vital(const uint8_t *frame, uint32_t bytes);
