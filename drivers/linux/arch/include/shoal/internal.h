/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* What the files of the architecture share. */
#pragma once

#include <linux/pci.h>

#include <shoal/host.h>
#include <shoal/port.h>

#define SHOAL_PIN_IRQ (HOST_VECTORS + 1) /* Linux's number of message vector n is n + 1 */

extern struct pci_dev *shoal_function;
extern u64 shoal_timer_ns; /* when the timer interrupts next */

/* Saves the caller's stack pointer, and continues another stack, where `value` is the result or the first argument. */
void *shoal_switch(void *value, void **from, void *to);
/* A stack pointer at which shoal_switch() enters the function. */
void *shoal_new_stack(void *stack, void *function);
/* Runs a function in a worker thread, and waits for it. Whatever may reach a driver's set-up code runs there, because
 * Linux does not recognise buffers on the process's stack as unfit for DMA. */
long shoal_call(long (*function)(void *argument), void *argument);

/* Waits as host_wait() does, and takes the interrupts if they are enabled. */
void shoal_wait(u64 deadline_ns);
void shoal_reroute_messages(void);
void shoal_timer_interrupt(void);
/* The time of Linux's next timer other than its periodic tick. */
u64 shoal_next_timer_ns(void);

/* True if the process may write to a disk of this SCSI device or NVMe controller. */
bool shoal_is_in_use(const struct device *parent);

struct gendisk;
struct scsi_device;
/* Returns true if it was lost. */
bool shoal_remove_if_lost(struct scsi_device *device);
/* For a disk to which Linux gives no size: the block size that it states, or else 512. Linux does not tell a disk that
 * is not ready from one whose block size is unsupported. */
u32 shoal_ask_block_bytes(struct scsi_device *device);
/* Before a disk is offered: stops the flushes to one that is only assumed to have a cache, and refuses them. */
void shoal_settle_cache(struct scsi_device *device, struct gendisk *gendisk);
/* Returns at once. The disk is asked for its size until it has one, or is removed. */
void shoal_await_size(struct scsi_device *device, struct gendisk *gendisk);
