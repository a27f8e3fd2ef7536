/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* What Linux needs from the process around it. None of these functions calls Linux.
 *
 * Both sides compile this header and port.h, each after its own definitions of the integer types. */
#pragma once

#include <shoal/registers.h>

#define HOST_VECTORS 8u

enum host_irq_kind { HOST_IRQ_MSIX, HOST_IRQ_MSI, HOST_IRQ_PIN };

void host_log(uint32_t level, const char *line); /* `level` is one of Linux's, from LOGLEVEL_EMERG to LOGLEVEL_DEBUG */
_Noreturn void host_panic(const char *reason);

uint64_t host_now_ns(void);
uint64_t host_date_ns(void);
/* Waits for an interrupt, at most until the deadline. Returns a bit for each vector that has interrupted. Linux also
 * calls this regularly while it spins, so the process can enforce its time limits here. */
uint32_t host_wait(uint64_t deadline_ns);

/* Routes a vector anew. False: the device or the node's configuration lacks that kind. */
bool host_irq_open(uint32_t vector, enum host_irq_kind kind);
void host_irq_close(uint32_t vector);
void host_irq_acknowledge(uint32_t vector);

uint32_t host_config_read(uint32_t offset, uint32_t width);
/* A register that belongs to Shoal's kernel keeps its value. */
void host_config_write(uint32_t offset, uint32_t width, uint32_t value);
/* The size of a memory or I/O BAR; 0 if the process cannot reach it. */
uint64_t host_bar_bytes(uint32_t bar);
/* The page in which a memory BAR begins, or NULL. Only a prefetchable BAR can combine writes. */
void *host_bar_map(uint32_t bar, bool combines_writes);
/* These reach the ports of BAR 0. */
uint32_t host_port_read(uint32_t offset, uint32_t width);
void host_port_write(uint32_t offset, uint32_t width, uint32_t value);

/* Maps the page at this offset of the heap a second time. */
bool host_heap_map_page(uint64_t address, uint64_t offset);
void host_heap_unmap(uint64_t address, uint64_t bytes);

/* A file below /lib/firmware, or NULL. It stays mapped. The log names a missing file unless it is optional. */
const void *host_firmware(const char *name, bool is_optional, uint64_t *bytes_out);
/* Copies the start of the SMBIOS structure table, and returns its length. */
uint32_t host_smbios(void *to, uint32_t capacity);
