/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* What Linux offers to the process around it.
 *
 * After linux_boot(), the process's only thread is also a thread of Linux. Linux's other threads and its interrupt
 * handlers run only inside the functions below. They never call the driver library: they leave *news*, such as a
 * completed request or a received frame, which the process fetches.
 *
 * Each time the process wakes, it calls linux_enter() before the others, and linux_leave() before it waits again. */
#pragma once

#define LINUX_SLOTS      64u
#define LINUX_TEXT_BYTES 41u

/* The heap is mapped as layout.h says. */
void linux_boot(uint64_t heap_bus, uint64_t heap_bytes, const char *parameters);

enum linux_probe { LINUX_BOUND, LINUX_UNKNOWN_DEVICE, LINUX_PROBE_FAILED };

/* Lets Linux find the PCI function at that bus, device and function number, and waits for its driver. */
enum linux_probe linux_probe(uint16_t location);
/* True if the heap has ever been nearly exhausted. */
bool linux_was_short_of_memory(void);
/* Returns the bus address of contiguous pages that are never freed, or 0. */
uint64_t linux_allocate(uint64_t bytes);
void linux_shut_down(bool restarts);

/* Handles the interrupts of these vectors. `check_time` brings Linux's time up to date. That is needed when the time
 * from linux_leave() has come, and after leaving with `was_idle`. */
void linux_enter(uint32_t vectors, bool check_time);
/* Runs Linux's other threads. Returns the time by which the process must enter again. */
uint64_t linux_leave(bool was_idle);

/* ---- disks ---- */

struct linux_disk;

struct linux_disk_info {
    uint64_t blocks; /* 0: the disk is not ready, and its requests fail */
    uint64_t block_bytes, transfer_bytes;
    bool read_only;
    char model[LINUX_TEXT_BYTES], serial[LINUX_TEXT_BYTES];
};

enum linux_request { LINUX_READ, LINUX_WRITE, LINUX_FLUSH };

/* Waits for the first scan. False: the driver has registered no controller. */
bool linux_disks_start(void);
bool linux_disks_have_news(void);
/* The next disk that has come or gone, or NULL. One that has gone has no info, and takes no further request. */
struct linux_disk *linux_disks_next_change(const struct linux_disk_info **info_out);
/* True if Linux's error recovery has given up on every disk, or if all disks went and none has come back. */
bool linux_disks_are_offline(void);
/* Never waits for the disk. The data lies in memory from linux_allocate(). */
void linux_disk_submit(struct linux_disk *disk, uint32_t slot, enum linux_request request, uint64_t sector,
                       uint64_t bus, uint32_t bytes);
/* Takes the set of slots whose requests have ended. */
uint64_t linux_disks_take_ended(uint64_t *failed_out);

/* ---- the NIC ---- */

struct linux_nic_info {
    uint64_t mac;
    uint32_t mtu_max;
    bool checksums[2]; /* for IPv4 and IPv6 */
    uint32_t tso_bytes[2];
};

#define LINUX_FRAME_PARTS 20u

struct linux_frame {
    uint32_t count;
    bool is_verified; /* the NIC has checked a received frame's TCP or UDP checksum */
    struct {
        void *at;
        uint32_t bytes;
    } parts[LINUX_FRAME_PARTS];
};

struct linux_tcp {
    uint32_t ip_at, tcp_at, data_at, segment_bytes;
};

/* False: no interface has appeared, or it cannot be opened. */
bool linux_nic_start(uint32_t queued_bytes_max);
/* The offloads may change with the MTU. */
void linux_nic_describe(struct linux_nic_info *info_out);
bool linux_nic_configure(uint32_t mtu, uint32_t vlan);
bool linux_nic_accept_all(void);
uint32_t linux_nic_speed_mbps(void); /* 0: unknown */
bool linux_nic_has_news(void);
/* Returns whether there is a link. The caller then receives frames, and sends those that had to wait. */
bool linux_nic_take_news(void);
/* The next received frame, or NULL. It is valid until the next call. */
const struct linux_frame *linux_nic_receive(void);
/* Space for a frame, with `head_bytes` in its first part. NULL: the queue is full, and news follow when it is not. */
const struct linux_frame *linux_nic_prepare(uint32_t head_bytes, uint32_t bytes);
/* Sends the first `bytes` of the prepared frame. With `tcp`, the NIC completes its checksum or segments it. */
void linux_nic_send(uint32_t bytes, const struct linux_tcp *tcp);
