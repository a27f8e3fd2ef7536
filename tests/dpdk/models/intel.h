/* What the models of i40e and ice share. A ring's address comes from DPDK, because queue contexts are not modelled. */
#pragma once

#include "model.h"

enum { RX_DONE_AND_LAST = 3 };
enum { CAP_FUNCTIONS = 5, CAP_VMDQ = 0x14, CAP_VSI = 0x17, CAP_DCB = 0x18, CAP_RSS = 0x40, CAP_RX_QUEUES = 0x41 };
enum { CAP_TX_QUEUES = 0x42, CAP_MSIX = 0x43, CAP_FLOW_DIRECTOR = 0x45 };

struct capability {
    uint16_t id, revision;
    uint32_t number, logical, physical;
    uint8_t rest[16];
};

#define CAPABILITY(id, number, logical, physical)                                                                      \
    {                                                                                                                  \
        id, 1, number, logical, physical,                                                                              \
        {                                                                                                              \
            0                                                                                                          \
        }                                                                                                              \
    }

/* Makes a queue's status bit follow its request bit, and returns it. */
bool intel_queue_runs(uint32_t control_register);

void intel_transmit(uint32_t *head, uint32_t tail);

/* Returns the descriptor to complete, or NULL if the ring is full. */
volatile uint64_t *intel_receive(uint32_t *head, uint32_t tail, const void *frame, uint32_t bytes);
