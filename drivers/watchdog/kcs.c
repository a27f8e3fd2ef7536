/* The rules of KCS (IPMI 2.0, chapter 9):
 *
 * - The host writes a register only while INPUT_FULL is clear. Reading the data register clears OUTPUT_FULL.
 * - A request is WRITE_START, its bytes but the last, WRITE_END and the last byte. It begins in the idle state.
 * - The host acknowledges each byte of the response with READ_NEXT. The BMC then becomes idle, and sends a dummy byte.
 * - ABORT and a zero byte are valid in any state. Their response is one status byte. */
#include "kcs.h"
#include "board.h"

#include <base/acpi.h>
#include <base/smbios_entry.h>
#include <base/smbios_table.h>

enum { OUTPUT_FULL = 1, INPUT_FULL = 2, STATE = 0xc0, IDLE = 0, READING = 0x40, WRITING = 0x80 };
enum { ABORT = 0x60, WRITE_START = 0x61, WRITE_END = 0x62, READ_NEXT = 0x68 };
enum { INTERFACE_KCS = 1 };

static struct board_register data, control; /* reading `control` gives the status */

static bool place_registers(enum register_space space, uint64_t address, uint32_t spacing)
{
    data = (struct board_register){space, 1, address};
    control = (struct board_register){space, 1, address + spacing};
    return address && spacing;
}

static bool find_in_smbios(void)
{
    enum { TYPE_IPMI = 38, INTERFACE = 4, ADDRESS = 8, MODIFIER = 16 };
    static const uint8_t spacings[] = {1, 4, 16, 0};
    static uint8_t table[65536];
    const uint32_t bytes = board_smbios(table, sizeof table);
    for (uint32_t n = 0;; n++) {
        const uint8_t *s = smbios_find(table, bytes, TYPE_IPMI, n);
        if (s == NULL)
            break;
        if (s[SMBIOS_LENGTH] < MODIFIER || s[INTERFACE] != INTERFACE_KCS)
            continue;
        /* Bit 0 of the address marks a port, and its real value is in the modifier. Early tables name only ports. */
        const uint64_t address = smbios_number(s + ADDRESS, 8);
        const bool is_early = s[SMBIOS_LENGTH] == MODIFIER;
        const uint8_t modifier = is_early ? 0 : s[MODIFIER];
        if (place_registers(is_early || (address & 1) ? REGISTER_PORT : REGISTER_MEMORY,
                            (address & ~1ull) | (modifier >> 4 & 1), spacings[modifier >> 6]))
            return true;
    }
    return false;
}

static bool find_in_acpi(void)
{
    struct spmi {
        uint8_t header[ACPI_HEADER_BYTES], interface, revision_and_interrupts[11];
        struct generic_address base;
        uint8_t rest[68];
    } table;
    return board_acpi_table("SPMI", &table, sizeof table) >= offsetof(struct spmi, rest) &&
           table.interface == INTERFACE_KCS && table.base.space <= REGISTER_PORT &&
           place_registers(table.base.space, table.base.address, table.base.bits ? table.base.bits / 8 : 1);
}

bool kcs_find(void)
{
    return find_in_smbios() || find_in_acpi();
}

/* Waits for the BMC to take the last write and show that state. */
static bool await_and_drop_output(uint32_t mask, uint32_t state)
{
    return board_await(control, mask | INPUT_FULL, state) && board_await(data, 0, 0);
}

static bool put(struct board_register r, uint8_t value)
{
    board_write(r, value);
    return await_and_drop_output(STATE, WRITING);
}

bool kcs_send(const uint8_t *request, uint32_t bytes)
{
    if (!await_and_drop_output(0, 0) || !put(control, WRITE_START))
        return false;
    for (uint32_t at = 0; at + 1 < bytes; at++)
        if (!put(data, request[at]))
            return false;
    if (!put(control, WRITE_END))
        return false;
    board_write(data, request[bytes - 1]);
    return true;
}

uint32_t kcs_receive(uint8_t *response, uint32_t capacity)
{
    for (uint32_t bytes = 0; board_await(control, INPUT_FULL, 0); bytes++) {
        /* Some BMCs send no dummy byte, and others become idle only when they send it. */
        if ((board_read(control) & STATE) != IDLE && !board_await(control, OUTPUT_FULL, OUTPUT_FULL))
            return 0;
        const uint32_t state = board_read(control) & STATE, byte = board_read(data);
        if (state != READING || bytes == capacity)
            return state == IDLE ? bytes : 0;
        response[bytes] = (uint8_t)byte;
        board_write(data, READ_NEXT);
    }
    return 0;
}

void kcs_skip(uint32_t bytes)
{
    for (; bytes > 0 && await_and_drop_output(STATE | OUTPUT_FULL, READING | OUTPUT_FULL); bytes--)
        board_write(data, READ_NEXT);
    await_and_drop_output(STATE, IDLE);
}

void kcs_abort(void)
{
    if (!await_and_drop_output(0, 0))
        return;
    board_write(control, ABORT);
    if (!await_and_drop_output(0, 0))
        return;
    board_write(data, 0);
    kcs_skip(1);
}
