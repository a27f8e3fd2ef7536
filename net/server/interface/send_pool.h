/* Memory for TCP's send queues that the driver reads directly: the pool of abi/netdev.h. */
#pragma once

#include <abi/netdev.h>
#include <base/ring.h>
#include <port/lwip.h>

uint32_t send_pool_wanted_bytes(void);
void send_pool_start(struct ring_end *tx, uint8_t *at, uint32_t bytes);
void send_pool_end(void); /* before it is unmapped */

/* `*buffer` points to `bytes` of unused heap memory. If the pool has a slot for them, `*buffer` points to that slot
 * instead, until send_pool_end copies the bytes to the heap memory. */
void send_pool_borrow(uint8_t **buffer, uint32_t bytes);
void send_pool_return(const uint8_t *buffer); /* whether or not it has a slot */

/* Describes the data of the record that is being written. False: the data has to be copied. */
bool send_pool_refer(const struct pbuf *data, struct netdev_pieces *pieces_out);
