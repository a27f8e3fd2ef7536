#include "model.h"

#include "../../../drivers/lib/net/tcp_frame.h"
#include "carrier.h"

#include <base/assert.h>
#include <os/setting.h>
#include <os/sync.h>
#include <os/thread.h>
#include <rte_cycles.h>

enum { STEP_US = 2000, PRIORITY = 22, RESET_AFTER_BYTES = 1 << 20, SEVERAL = 10 };
enum { CONFIG_BARS = 0x10, BAR_PREFETCHABLE = 8 };

uint8_t *model_bars[DEVICE_BARS];
uint8_t model_mac[RTE_ETHER_ADDR_LEN];

static struct os_mutex lock;
static struct os_memory bar_memory[DEVICE_BARS];
static struct chunk {
    uint8_t *at;
    uint64_t bus, bytes;
} chunks[512];
static uint32_t chunk_count, frame_bytes;
static uint64_t bytes_moved;
static uint8_t frame[NETDEV_LARGE_FRAME_MAX];

bool model_has_variant(const char *word)
{
    return os_setting("labels") && strstr(os_setting("labels"), word);
}

bool model_port_started(void)
{
    return rte_eth_devices[0].data && rte_eth_devices[0].data->dev_started;
}

bool model_reset_is_due(void)
{
    static bool is_past;
    if (is_past || bytes_moved < RESET_AFTER_BYTES)
        return false;
    is_past = true;
    return model_has_variant("reset") && strcmp(os_setting("restarts"), "0") == 0;
}

void *model_dma(uint64_t high, uint64_t low)
{
    const uint64_t bus = high << 32 | low;
    for (const struct chunk *c = chunks; c < chunks + chunk_count; c++)
        if (bus - c->bus < c->bytes)
            return c->at + (bus - c->bus);
    os_panic("model: DMA to %lx, which is not mapped", bus);
}

void model_interrupt(uint32_t vector)
{
    static uint32_t count;
    if (vector == RECEIVE_VECTOR && ++count == SEVERAL)
        os_log("model: uses receive interrupts");
    carrier_interrupt(vector);
}

void model_add_piece(const void *piece, uint32_t bytes)
{
    ASSERT(frame_bytes + bytes <= sizeof frame);
    memcpy(frame + frame_bytes, piece, bytes);
    frame_bytes += bytes;
}

/* For segmentation, the pseudo-header's sum leaves the length out. */
static void check_request(const struct model_request *request, struct netdev_tcp tcp)
{
    ASSERT(tcp.bytes == frame_bytes);
    ASSERT(!request->tcp_at || request->tcp_at == tcp.tcp_at);
    ASSERT(!request->data_at || request->data_at == tcp.data_at);
    if (request->segment_bytes)
        tcp.bytes = tcp.tcp_at;
    if (request->adds_to_pseudo_sum)
        ASSERT(*(field16 *)(frame + tcp.tcp_at + TCP_SUM) == tcp_frame_pseudo_sum(frame, &tcp));
}

static void send_segments(const struct model_request *request)
{
    static uint8_t segment[sizeof frame];
    static uint32_t counts[2];
    struct netdev_tcp tcp;
    ASSERT(tcp_frame_parse(frame, frame_bytes, frame_bytes, &tcp));
    check_request(request, tcp);
    if (counts[request->segment_bytes != 0]++ == 0)
        os_log("model: uses %s offload", request->segment_bytes ? "segmentation" : "checksum");
    const uint32_t each = request->segment_bytes ? request->segment_bytes : frame_bytes;
    for (uint32_t offset = 0; tcp.data_at + offset < tcp.bytes; offset += each) {
        memcpy(segment, frame, tcp.data_at);
        const struct netdev_tcp part = tcp_frame_cut(segment, &tcp, offset, each, offset / each);
        memcpy(segment + tcp.data_at, frame + tcp.data_at + offset, part.bytes - tcp.data_at);
        tcp_frame_finish_sum(segment, &part);
        carrier_send(segment, part.bytes);
    }
}

void model_send(const struct model_request *request)
{
    if (request->checksum)
        send_segments(request);
    else
        carrier_send(frame, frame_bytes);
    bytes_moved += frame_bytes;
    frame_bytes = 0;
}

static void receive(const void *data, uint32_t bytes)
{
    if (!model_port_started() || bytes > NETDEV_FRAME_BYTES(rte_eth_devices[0].data->mtu))
        return;
    bytes_moved += bytes;
    model.receive(data, bytes);
}

static void step(bool receives)
{
    os_mutex_lock(&lock);
    model.step();
    if (receives)
        carrier_receive(receive);
    os_mutex_unlock(&lock);
}

static void delay(unsigned us)
{
    step(false);
    rte_delay_us_block(us);
}

static void model_thread(void *unused)
{
    for (;;) {
        step(true);
        driver_sleep_us(STEP_US);
    }
}

/* ---- what the adapter calls ---- */

typeof(driver_bar) map_bar __asm__("__wrap_driver_bar"), map_combining __asm__("__wrap_driver_bar_combining");
typeof(driver_dma) allocate_dma __asm__("__wrap_driver_dma");
typeof(driver_config) read_config __asm__("__wrap_driver_config"), real_config __asm__("__real_driver_config");
typeof(dpdk_pci_probe) probe __asm__("__wrap_dpdk_pci_probe"), real_probe __asm__("__real_dpdk_pci_probe");
typeof(rte_eth_dev_stop) stop_port __asm__("__wrap_rte_eth_dev_stop"), real_stop __asm__("__real_rte_eth_dev_stop");
typeof(rte_eth_dev_rx_intr_enable) arm __asm__("__wrap_rte_eth_dev_rx_intr_enable"), real_arm
    __asm__("__real_rte_eth_dev_rx_intr_enable");

err_t map_bar(struct driver *driver, uint32_t bar, struct os_memory *memory_out)
{
    *memory_out = bar_memory[bar];
    return E_OK;
}

err_t map_combining(struct driver *driver, uint32_t bar, struct os_memory *memory_out)
{
    os_log("model: BAR %u combines writes", bar);
    return map_bar(driver, bar, memory_out);
}

err_t allocate_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    ASSERT(real_dma(driver, bytes, memory_out, bus_out) == E_OK && chunk_count < RTE_DIM(chunks));
    os_mutex_lock(&lock);
    chunks[chunk_count++] = (struct chunk){memory_out->at, *bus_out, memory_out->bytes};
    os_mutex_unlock(&lock);
    return E_OK;
}

uint32_t read_config(const struct driver *driver, uint32_t offset, uint32_t width)
{
    const uint32_t bar = (offset - CONFIG_BARS) / 4;
    return bar < DEVICE_BARS ? (model.prefetchable_bars >> bar & 1) * BAR_PREFETCHABLE
                             : real_config(driver, offset, width);
}

int stop_port(uint16_t port)
{
    os_log("model: the port was stopped");
    return real_stop(port);
}

/* The model sees this write to a doorbell before the next one replaces it. */
int arm(uint16_t port, uint16_t queue)
{
    const int result = real_arm(port, queue);
    step(false);
    return result;
}

int probe(void)
{
    struct device_info *info = &dpdk_driver->info;
    struct os_thread *thread;
    carrier_start(model_mac);
    memset(info->bar_bytes, 0, sizeof info->bar_bytes);
    model.describe(info);
    for (uint32_t bar = 0; bar < DEVICE_BARS; bar++) {
        ASSERT(!info->bar_bytes[bar] || os_memory_create(info->bar_bytes[bar], 0, &bar_memory[bar]) == E_OK);
        model_bars[bar] = bar_memory[bar].at;
    }
    rte_delay_us = delay;
    step(false);
    ASSERT(os_thread_create(model_thread, NULL, 0, PRIORITY, &thread) == E_OK);
    const int result = real_probe();
    if (result == 0 && model.probed)
        model.probed(&rte_eth_devices[0]);
    return result;
}
