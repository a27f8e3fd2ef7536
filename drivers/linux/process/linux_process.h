/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* The process around Linux. It has one thread, and serves one PCI function. */
#pragma once

#include <base/time_units.h>
#include <driver/power.h>

#include <shoal/host.h>
#include <shoal/layout.h>
#include <shoal/port.h>

#define MIB (1ull << 20)

extern struct driver *the_driver;

/* ---- heap.c ---- */

/* What a process tells its successors. */
struct heap_notes {
    uint64_t bytes;
    uint32_t doublings;
    bool must_double, has_served;
    bool is_low; /* it lies below 4 GiB */
};

/* Maps the heap, and boots Linux on it. `wanted_bytes` is for Linux itself, on a node with plenty of memory.
 * `address_bits` is 32 if some of the driver's devices reach only the first 4 GiB, and otherwise 64. */
err_t heap_boot_linux(uint64_t wanted_bytes, bool has_disks, uint32_t address_bits, const char *parameters);
struct heap_notes *heap_notes(void);
/* Asks for a larger heap for the next process. False: the heap was large enough, or has grown too often. */
bool heap_grow(void);
/* Returns the heap to the node when this process ends. */
void heap_abandon(void);

/* ---- device.c ---- */

/* Completes the reset that followed an earlier process, and leaves bus mastering off. */
void device_prepare(void);
/* Waits for interrupts, and returns their bits of the Notification. */
uint64_t device_wait(uint64_t deadline_ns);

/* ---- loop.c ---- */

/* From now on, Linux may keep the thread for at most this long at a time. */
void loop_set_patience(uint32_t seconds);
/* Ends the process. A new one follows if this device has ever worked, or if more memory may help. */
_Noreturn void loop_fail(const char *reason);
/* The device works. `has_news` says whether the bridge must get a turn before the process waits. */
void loop_begin(bool (*has_news)(void));
/* Each callback of the driver library calls this first, with the Notification's bits or with 0. */
void loop_enter(uint64_t bits);

/* ---- disks.c and nic.c: each returns only an error ---- */

err_t serve_disks(void);
err_t serve_nic(void);
