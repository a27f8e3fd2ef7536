/* Reading the firmware's ACPI tables. Pure: bytes in, checked structures out. Tables come from firmware that may be
 * buggy: every length and checksum is checked, what is malformed is refused (E_BAD_MESSAGE) or, inside a list, skipped.
 */
#pragma once

#include <abi/types.h>

#define ACPI_CPUS_MAX      256u
#define ACPI_IOAPICS_MAX   32u
#define ACPI_OVERRIDES_MAX 16u
#define ACPI_ECAMS_MAX     64u
#define ACPI_UNITS_MAX     64u
#define ACPI_HEADER_BYTES  36u
#define ACPI_RSDP_BYTES    36u

struct acpi_rsdp {
    uint64_t xsdt; /* 0: only the old table is there */
    uint64_t rsdt;
};
err_t acpi_rsdp_decode(const void *bytes, size_t length, struct acpi_rsdp *out);

/* Length that a table's header claims; 0 if it cannot be. `bytes` holds at least ACPI_HEADER_BYTES. */
uint32_t acpi_table_length(const void *bytes);
/* Signature, length and checksum of a whole table; E_NOT_FOUND: another table, E_BAD_MESSAGE: damaged. */
err_t acpi_table_check(const void *bytes, size_t length, const char signature[4]);

/* The n-th physical address in a checked XSDT (or RSDT); false past the last. */
bool acpi_root_entry(const void *table, size_t length, uint32_t n, uint64_t *phys_out);

struct acpi_madt {
    uint64_t apic_address;
    uint32_t cpu_count, cpus_left_out; /* more than ACPI_CPUS_MAX */
    uint32_t apic_ids[ACPI_CPUS_MAX];  /* enabled processors, no id twice */
    uint32_t ioapic_count;
    struct acpi_ioapic {
        uint32_t address, first_line;
    } ioapics[ACPI_IOAPICS_MAX];
    uint32_t override_count;
    struct acpi_override {
        uint32_t line;
        uint8_t isa;
        bool low_active, level;
    } overrides[ACPI_OVERRIDES_MAX];
};
err_t acpi_madt_decode(const void *table, size_t length, struct acpi_madt *out);

struct acpi_mcfg {
    uint32_t count;
    struct acpi_ecam {
        uint64_t base;
        uint16_t segment;
        uint8_t first_bus, last_bus;
    } areas[ACPI_ECAMS_MAX];
};
err_t acpi_mcfg_decode(const void *table, size_t length, struct acpi_mcfg *out);

enum acpi_space { ACPI_MEMORY = 0, ACPI_IO = 1, ACPI_PCI = 2 };

struct acpi_address {
    uint8_t space, bits, access;
    uint64_t address; /* 0: not there */
};

struct acpi_fadt {
    uint64_t dsdt;
    uint32_t pm_timer_port; /* 0: none */
    bool pm_timer_32bit;
    uint32_t pm1a_control, pm1b_control;   /* ports; 0: none */
    uint32_t pm1_event[2], gpe[2];         /* ports of status registers; the enable registers follow. 0: none */
    uint8_t pm1_event_bytes, gpe_bytes[2]; /* of both halves */
    uint32_t smi_command;                  /* port that takes acpi_enable; 0: always in ACPI mode */
    uint8_t acpi_enable;
    uint16_t sci_line;
    bool fixed_power_button;
    bool has_reset;
    struct acpi_address reset;
    uint8_t reset_value;
    struct acpi_address sleep_control; /* replaces the PM1 registers on a hardware-reduced machine */
};
err_t acpi_fadt_decode(const void *table, size_t length, struct acpi_fadt *out);

/* Physical address of the first HPET block. */
err_t acpi_hpet_decode(const void *table, size_t length, uint64_t *address_out);

struct acpi_spcr {
    struct acpi_address uart;
    uint32_t stride;  /* bytes between registers */
    uint32_t baud;    /* 0: as the firmware left it */
    uint8_t isa_line; /* 0: none is named */
};
/* E_NOT_SUPPORTED: the console is no 16550. */
err_t acpi_spcr_decode(const void *table, size_t length, struct acpi_spcr *out);

/* Values for SLP_TYP of soft-off, found in a DSDT's or SSDT's bytes without interpreting them. False: not found. */
bool acpi_s5_find(const void *table, size_t length, uint8_t *a_out, uint8_t *b_out);

/* One device scope of the DMAR table (VT-d specification, chapter 8), with the structure that it belongs to. */
struct acpi_dmar_scope {
    bool reserved_memory; /* base..last must stay reachable; otherwise `base` is a remapping unit's registers */
    bool all_others;      /* every device of the segment that no other unit names; there is no path */
    uint16_t segment;
    uint64_t base, last;
    uint8_t bus, steps;
    const uint8_t *path; /* a device and a function number per step */
};
/* Calls `visit` for each scope of PCI devices, in table order. */
err_t acpi_dmar_walk(const void *table, size_t length, void (*visit)(const struct acpi_dmar_scope *scope));

/* What interrupt remapping needs of the DMAR table. */
struct acpi_dmar_units {
    bool remaps_interrupts, avoid_x2apic;
    uint32_t ioapics; /* how many I/O APICs the units serve */
    uint32_t count;
    uint64_t bases[ACPI_UNITS_MAX];
};
err_t acpi_dmar_units(const void *table, size_t length, struct acpi_dmar_units *out);
