/* What lies between a model and the node. The two sides take turns: the process calls those of function.c with a lock.
 */
#pragma once

#include <linux/types.h>

/* ---- process.c and carrier.c, for the model ---- */

void carrier_send(const void *frame, uint32_t bytes);
void carrier_interrupt(uint32_t vector);
void carrier_set_alarm(uint32_t ms);
void carrier_log(const char *text);
_Noreturn void carrier_crash(void);

/* ---- carrier.c, for process.c ---- */

struct driver;

/* The 82574 signals the Notification. */
void carrier_start(struct driver *driver, uint32_t notification, uint8_t mac_out[ETH_ALEN]);
bool carrier_has_link(void);
/* Acknowledges the interrupt, and passes each frame that has arrived to function_receive(). */
void carrier_receive(void);

/* ---- function.c, for the process ---- */

/* `words` has the model's name and its variants. */
void function_start(const char *words, bool was_restarted);
uint32_t function_read_config(uint32_t offset, uint32_t width);
void function_write_config(uint32_t offset, uint32_t width, uint32_t value);
uint32_t function_bar_bytes(uint32_t bar);
uint32_t function_read(uint32_t bar, uint32_t offset);
void function_write(uint32_t bar, uint32_t offset, uint64_t value);
void function_receive(const void *frame, uint32_t bytes);
void function_set_link(bool is_up);
void function_alarm(void);
