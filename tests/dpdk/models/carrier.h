/* The 82574 beneath a model. */
#pragma once

#include <driver/driver.h>

void carrier_start(uint8_t *mac_out);
void carrier_interrupt(uint32_t vector);
void carrier_send(const void *frame, uint32_t bytes);
void carrier_receive(void (*take)(const void *frame, uint32_t bytes));

typeof(driver_bar) real_bar __asm__("__real_driver_bar");
typeof(driver_dma) real_dma __asm__("__real_driver_dma");
