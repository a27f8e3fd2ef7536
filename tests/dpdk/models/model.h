/* A model of a NIC and its firmware, written from the driver's headers and linked into that driver with --wrap.
 *
 * The driver sees memory in place of its BARs, which the model looks at every 2 ms and whenever the driver waits.
 * QEMU's 82574 carries the frames and raises real MSI-X interrupts. A model panics if the driver breaks a rule. */
#pragma once

#include "../../../drivers/dpdk/adapter.h"

#include <ethdev_driver.h>
#include <os/log.h>
#include <os/service.h>

/* Each NIC defines this. */
extern const struct model {
    void (*describe)(struct device_info *info);
    void (*step)(void);
    void (*receive)(const void *frame, uint32_t bytes);
    void (*probed)(struct rte_eth_dev *device); /* optional */
    uint32_t prefetchable_bars;                 /* a bit for each */
} model;

extern uint8_t *model_bars[DEVICE_BARS];
extern uint8_t model_mac[RTE_ETHER_ADDR_LEN];

#define REG(offset) (*(volatile uint32_t *)(model_bars[0] + (size_t)(offset)))

/* Variants are chosen with `labels = WORD=1` in shoal.conf. */
bool model_has_variant(const char *word);
bool model_port_started(void);

/* True once, with the variant `reset`, when the first driver has moved a MiB. */
bool model_reset_is_due(void);

void *model_dma(uint64_t high, uint64_t low);
void model_interrupt(uint32_t vector);

/* What the descriptors ask for. The model checks those offsets that are not 0. */
struct model_request {
    bool checksum, adds_to_pseudo_sum;
    uint32_t segment_bytes, tcp_at, data_at;
};

void model_add_piece(const void *piece, uint32_t bytes);
void model_send(const struct model_request *request);
