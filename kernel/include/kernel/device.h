/* What arch and irq/ offer to the Device and IRQ object types. Kernel lock held for all of these. */
#pragma once

#include <abi/info.h>
#include <abi/setup.h>

#define PCI_DEVICES_MAX 1024u
#define DEVICES_MAX     (PCI_DEVICES_MAX + 8u) /* the consoles always fit */
#define IRQ_LINES_MAX   192u

enum reset_phase { RESET_NONE, RESET_BUS_DUE, RESET_BUS_HELD, RESET_TRAINING, RESET_SETTLING };

/* A machine device found at boot. Lives for ever. */
struct device {
    struct device_info info;
    uint64_t bar_phys[DEVICE_BARS];
    uint64_t msix_table_phys;  /* the MSI-X table; its pages are hidden from DEVICE_BAR */
    uint64_t msix_table_bytes; /* 0: none */
    uint32_t msix_capability;  /* offset in configuration space; 0: none */
    uint32_t pci_address;      /* for arch's configuration accessors */
    uint16_t port_base;
    uint32_t legacy_line; /* ISA interrupt, e.g. 4 for COM1; 0: none */
    bool in_use;          /* a Device handle was opened and is alive */
    uint32_t epoch;       /* counts device_object_quiet(): what it was told before holds no more */

    /* The rest belongs to arch. */
    volatile struct msix_entry *msix_table; /* mapped at first use */
    uint32_t msi_capability;
    bool is_console_uart; /* its registers may be memory-mapped */
    struct pci_saved {
        enum reset_phase phase;
        uint64_t ready_ns; /* the earliest end of the phase */
        uint32_t port;     /* the bridge that may reset its bus; 0: none */
        bool port_reports_link;
        bool used; /* enabled since power-on or its last reset */
        uint32_t header[16];
        uint16_t express[3];
    } reset;
    struct {
        uint32_t bars[DEVICE_BARS], payload_size;
    } assigned;            /* by the firmware */
    uint32_t alias_bridge; /* the topmost conventional PCI bridge above it, which hides its requester id; 0: none */
    struct iommu_domain *domain; /* NULL: its DMA is not translated */
    struct dma_range *dma_ranges;
};

uint32_t device_count(void);
struct device *device_get(uint32_t n);
uint32_t device_config_read(const struct device *d, uint32_t offset, uint32_t width);
/* E_ACCESS: the register belongs to the kernel. */
err_t device_config_write(struct device *d, uint32_t offset, uint32_t width, uint32_t value);
const void *device_smbios(uint64_t *bytes_out);
void device_enable(struct device *d, bool on);
/* Its registers answer from now on, but it cannot do DMA before device_enable(). */
void device_decode_memory(struct device *d);
/* Bus mastering off, MSI-X masked, a reset begun where it has one: before its pages are given back. */
void device_quiet(struct device *d);
/* Takes the next step of a reset, and never waits. E_AGAIN: call it again later. E_TIMED_OUT: the device has not come
 * back. Only after E_OK may the device be enabled, decoded, configured or given an interrupt. */
err_t device_reset_advance(struct device *d);
void device_object_quiet(struct device *d); /* in object/: device_quiet, and its DMA Memory is forgotten */
/* Lets the device reach these pages, at their physical addresses, until it is next quieted. */
err_t device_dma_allow(struct device *d, uint64_t phys, uint64_t pages);
/* True if an IOMMU confines every device. */
bool device_dma_protected(void);
/* A free interrupt line routed to vector n of the device; masked. E_FULL when none. */
err_t device_irq_route(struct device *d, uint32_t n, enum irq_kind kind, uint32_t *line_out);
void irq_line_open(uint32_t line); /* it may interrupt: for the first time, or again after it was served */
void irq_line_release(uint32_t line);
uint32_t device_port_read(const struct device *d, uint32_t offset, uint32_t width);
void device_port_write(const struct device *d, uint32_t offset, uint32_t width, uint32_t value);
