/* A register model of the 82599 family with queue 0 only. It checks the order of initialisation and moves frames by
 * DMA; bus addresses are host pointers. It has not been compared with a real NIC. */
#pragma once

#include <driver/registers.h>

#define MODEL_MAC 0x665544332202ull

/* The NIC starts out as firmware or a killed driver leaves it: receiving, with a stale ring address. */
void model_power_on(bool msix, bool reset_hangs);
void model_set_link(bool up);
bool model_accepts_all(void);
bool model_sfp_link_on(void);

/* True once for each interrupt that reaches vector 0. */
bool model_take_interrupt(void);

/* False: there is no free descriptor. */
bool model_receive(const uint8_t *frame, uint32_t bytes, bool last_part);

/* Sends the next queued frame and returns its length, or 0. */
uint32_t model_transmit(uint8_t *frame);

/* The X553 has its EEPROM control register elsewhere. */
void model_be_x553(void);

/* The longest frame that the MAC accepts, with its CRC. */
uint32_t model_frame_limit(void);
