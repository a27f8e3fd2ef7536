/* The adapter gives one of DPDK's drivers what DPDK's environment layer and PCI bus would, and serves its port as a
 * netdev.
 *
 * There are two threads, as in DPDK. The main thread probes the device and moves frames. The control thread runs the
 * driver's alarms and its handlers of interrupt 0; some drivers block the main thread until such a handler has run.
 * Only the main thread calls the netdev library. */
#pragma once

#include <driver/driver.h>

struct rte_eth_dev;
struct rte_pci_device;

enum { CONTROL_VECTOR = 0, RECEIVE_VECTOR = 1 };

#define NS_PER_US 1000ull
#define NS_PER_MS 1000000ull

extern struct driver *dpdk_driver;

/* Corrections to one driver, from its file in quirks/. All are optional. */
extern struct dpdk_quirks {
    void (*probed)(struct rte_eth_dev *device);
    bool (*was_reset)(void);       /* asked every second, in the control thread */
    bool starts_with_jumbo_frames; /* because a restart for DHCP's MTU would drop the link */
} dpdk_quirks;

/* Ends the process with a message that names the request. */
_Noreturn void dpdk_unsupported(const char *request);

/* Hands the device to the driver that lists its id. Blocks. Returns 0 or a negative errno. */
int dpdk_pci_probe(void);

/* Turns bus mastering on. Called when the driver first asks for a bus address: one that can reset its device without
 * DMA has done so by then. */
void dpdk_pci_allow_dma(void);

/* Starts the control thread and fills in the device's interrupt handle. */
err_t dpdk_control_start(struct rte_pci_device *device);

/* The path of the firmware file that the driver last looked for in vain, or NULL. */
const char *dpdk_firmware_missing(void);

/* Starts the probed port and serves it. Returns only an error. */
err_t dpdk_port_run(void);
