/* The mainboard's registers and the firmware's tables. tests/host/watchdog replaces them by models. */
#pragma once

#include <abi/setup.h>

struct board_register {
    enum register_space space;
    uint16_t width;
    uint64_t address;
};

void board_open(handle_t device, uint32_t acpi_root_pointer);

/* A register that the kernel refuses ends the driver. */
uint32_t board_read(struct board_register r);
void board_write(struct board_register r, uint32_t value);
/* Replaces the bits in `mask`. */
void board_change(struct board_register r, uint32_t mask, uint32_t value);
/* Reads until the bits in `mask` equal `value`. False after a time-out. */
bool board_await(struct board_register r, uint32_t mask, uint32_t value);

/* Calls `steps`, and gives its accesses to the kernel as final steps instead of performing them. */
void board_record_final_steps(void (*steps)(void));

/* Both copy a table and return its length, or 0 if it is missing or damaged. */
uint32_t board_acpi_table(const char *signature, void *to, uint32_t capacity);
uint32_t board_smbios(void *to, uint32_t capacity);

/* The address of the configuration space of PCI bus 0, or 0. */
uint64_t board_pci_bus(void);

/* ACPI's generic address structure. */
struct generic_address {
    uint8_t space, bits, bit_offset, access_size;
    uint64_t address;
} __attribute__((packed));
