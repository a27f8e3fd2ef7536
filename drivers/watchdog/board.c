#include "board.h"

#include <base/acpi.h>
#include <base/assert.h>
#include <base/format.h>
#include <driver/driver.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <string.h>

enum { AWAIT_MS = 5000 /* what IPMI allows a BMC */, POLL_US = 500, LIST_BYTES_MAX = 4096 };

static handle_t platform;
static uint32_t root_pointer;
static bool is_recording;
static uint32_t recorded;

void board_open(handle_t device, uint32_t acpi_root_pointer)
{
    platform = device;
    root_pointer = acpi_root_pointer;
}

static struct sys_result try_step(struct board_register r, bool writes, uint32_t mask, uint32_t value)
{
    const struct register_step step = {r.address, mask, value, (uint16_t)r.space, r.width, writes};
    return os_control(platform, OP_DEVICE_REGISTER, (uint64_t)&step, is_recording ? ++recorded : 0, 0, 0);
}

static uint32_t take_step(struct board_register r, bool writes, uint32_t mask, uint32_t value)
{
    const struct sys_result result = try_step(r, writes, mask, value);
    if (result.err != E_OK) {
        char reason[120];
        base_format(reason, sizeof reason, "cannot use the register that the firmware names at 0x%llx: %s",
                    (unsigned long long)r.address, os_error_text(result.err));
        driver_unused(LOG_SEVERITY_ERROR, reason);
    }
    return (uint32_t)result.value;
}

uint32_t board_read(struct board_register r)
{
    ASSERT(!is_recording);
    return take_step(r, false, 0, 0);
}

void board_write(struct board_register r, uint32_t value)
{
    take_step(r, true, 0, value);
}

void board_change(struct board_register r, uint32_t mask, uint32_t value)
{
    take_step(r, true, ~mask, value);
}

bool board_await(struct board_register r, uint32_t mask, uint32_t value)
{
    const uint64_t deadline = os_deadline_ms(AWAIT_MS);
    while ((take_step(r, false, mask, value) & mask) != value && !is_recording) {
        if (os_clock(CLOCK_ID_MONOTONIC_NS) > deadline)
            return false;
        driver_sleep_us(POLL_US);
    }
    return true;
}

void board_record_final_steps(void (*steps)(void))
{
    ASSERT(recorded == 0);
    is_recording = true;
    steps();
    is_recording = false;
}

static bool copy_memory(uint64_t address, uint8_t *to, uint32_t bytes)
{
    for (uint32_t at = 0; at < bytes; at++) {
        const struct sys_result byte = try_step((struct board_register){REGISTER_MEMORY, 1, address + at}, false, 0, 0);
        if (byte.err != E_OK)
            return false;
        to[at] = (uint8_t)byte.value;
    }
    return true;
}

static uint32_t copy_table(uint64_t address, const char *signature, void *to, uint32_t capacity)
{
    uint8_t header[ACPI_HEADER_BYTES];
    if (!address || !copy_memory(address, header, sizeof header) || memcmp(header, signature, 4) != 0)
        return 0;
    const uint32_t bytes = acpi_table_length(header);
    const bool is_whole = bytes <= capacity && copy_memory(address, to, bytes);
    return is_whole && acpi_table_check(to, bytes, signature) == E_OK ? bytes : 0;
}

uint32_t board_acpi_table(const char *signature, void *to, uint32_t capacity)
{
    uint8_t root[LIST_BYTES_MAX];
    struct acpi_rsdp rsdp;
    if (!root_pointer || !copy_memory(root_pointer, root, ACPI_RSDP_BYTES) ||
        acpi_rsdp_decode(root, ACPI_RSDP_BYTES, &rsdp) != E_OK)
        return 0;
    uint32_t root_bytes = copy_table(rsdp.xsdt, "XSDT", root, sizeof root), bytes = 0;
    if (!root_bytes)
        root_bytes = copy_table(rsdp.rsdt, "RSDT", root, sizeof root);
    uint64_t address;
    for (uint32_t n = 0; root_bytes && !bytes && acpi_root_entry(root, root_bytes, n, &address); n++)
        bytes = copy_table(address, signature, to, capacity);
    return bytes;
}

uint32_t board_smbios(void *to, uint32_t capacity)
{
    const struct sys_result bytes = os_control(platform, OP_DEVICE_SMBIOS, (uint64_t)to, capacity, 0, 0);
    return bytes.err == E_OK ? (uint32_t)bytes.value : 0;
}

uint64_t board_pci_bus(void)
{
    uint8_t table[LIST_BYTES_MAX];
    struct acpi_mcfg mcfg;
    const uint32_t bytes = board_acpi_table("MCFG", table, sizeof table);
    if (!bytes || acpi_mcfg_decode(table, bytes, &mcfg) != E_OK)
        return 0;
    for (uint32_t n = 0; n < mcfg.count; n++)
        if (mcfg.areas[n].segment == 0 && mcfg.areas[n].first_bus == 0)
            return mcfg.areas[n].base;
    return 0;
}
