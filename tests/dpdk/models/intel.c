#include "intel.h"

#include <base/assert.h>
#include <rte_ethdev.h>
#include <rte_memzone.h>

enum { TX_ENTRIES = 256, QUEUE_REQUESTED = 1, QUEUE_RUNS = 4 };
enum {
    TYPE_MASK = 0xf,
    TYPE_CONTEXT = 1,
    TYPE_DONE = 0xf,
    TX_LAST = 0x10,
    TX_REPORT = 0x20,
    L4_TCP = 1,
    IPV4_WITHOUT_SUM = 2
};

static uint32_t bits(uint64_t word, uint32_t first, uint32_t count)
{
    return (uint32_t)(word >> first) & ((1u << count) - 1);
}

bool intel_queue_runs(uint32_t control_register)
{
    volatile uint32_t *control = &REG(control_register);
    if (*control & QUEUE_REQUESTED)
        return __atomic_or_fetch(control, QUEUE_RUNS, __ATOMIC_RELAXED);
    __atomic_and_fetch(control, ~(uint32_t)QUEUE_RUNS, __ATOMIC_RELAXED);
    return false;
}

static void send_frame(uint64_t command, uint32_t segment_bytes)
{
    const uint32_t ip_type = bits(command, 9, 2), l4_type = bits(command, 12, 2);
    const uint32_t mac_bytes = 2 * bits(command, 16, 7), ip_bytes = 4 * bits(command, 23, 7);
    const uint32_t tcp_bytes = 4 * bits(command, 30, 4);
    ASSERT(!segment_bytes || ip_type != IPV4_WITHOUT_SUM);
    model_send(&(struct model_request){.checksum = l4_type == L4_TCP,
                                       .adds_to_pseudo_sum = true,
                                       .segment_bytes = segment_bytes,
                                       .tcp_at = mac_bytes + ip_bytes,
                                       .data_at = segment_bytes ? mac_bytes + ip_bytes + tcp_bytes : 0});
}

void intel_transmit(uint32_t *head, uint32_t tail)
{
    for (uint32_t segment_bytes = 0; *head != tail; *head = (*head + 1) % TX_ENTRIES) {
        volatile uint64_t(*ring)[2] = rte_memzone_lookup("eth_p0_q0_tx_ring")->addr;
        const uint64_t address = ring[*head][0], command = ring[*head][1];
        if ((command & TYPE_MASK) == TYPE_CONTEXT) {
            segment_bytes = bits(command, 50, 14);
            continue;
        }
        model_add_piece(model_dma(0, address), bits(command, 34, 14));
        if (command & TX_LAST) {
            send_frame(command, segment_bytes);
            segment_bytes = 0;
        }
        if (command & TX_REPORT)
            ring[*head][1] = TYPE_DONE;
    }
}

volatile uint64_t *intel_receive(uint32_t *head, uint32_t tail, const void *frame, uint32_t bytes)
{
    struct rte_eth_rxq_info queue;
    if (*head == tail || rte_eth_rx_queue_info_get(0, 0, &queue) != 0)
        return NULL;
    volatile uint64_t(*ring)[4] = rte_memzone_lookup("eth_p0_q0_rx_ring")->addr;
    volatile uint64_t *descriptor = ring[*head];
    memcpy(model_dma(0, descriptor[0]), frame, bytes);
    *head = (*head + 1) % queue.nb_desc;
    return descriptor;
}
