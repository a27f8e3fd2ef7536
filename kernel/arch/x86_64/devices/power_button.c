/* A press has the effect of `poweroff`. More presses change nothing, since hypervisors repeat theirs. */
#include "power_button.h"

#include <kernel/console.h>
#include <kernel/debug.h>
#include <kernel/system.h>

#include "../cpu.h"
#include "../cpu/machine.h"
#include "../interrupts/ioapic.h"
#include "../time/clock.h"
#include "acpi.h"

enum { PM1_POWER_BUTTON = 1 << 8, PM1_SCI_ENABLED = 1, ENABLE_WAIT_MS = 3000, UNCLAIMED_MAX = 1000 };

static bool in_acpi_mode(void)
{
    return port_in16((uint16_t)acpi.fadt.pm1a_control) & PM1_SCI_ENABLED;
}

static bool enter_acpi_mode(void)
{
    if (in_acpi_mode() || !acpi.fadt.smi_command)
        return true;
    port_out8((uint16_t)acpi.fadt.smi_command, acpi.fadt.acpi_enable);
    for (uint32_t ms = 0; ms < ENABLE_WAIT_MS && !in_acpi_mode(); ms++)
        clock_spin_us(1000);
    return in_acpi_mode();
}

/* General-purpose events need an interpreter for ACPI's bytecode, so they stay off. */
static void enable_button_only(const struct acpi_fadt *fadt, uint32_t block)
{
    for (uint32_t at = fadt->gpe_bytes[block] / 2; fadt->gpe[block] && at < fadt->gpe_bytes[block]; at++)
        port_out8((uint16_t)(fadt->gpe[block] + at), 0);
    if (!fadt->pm1_event[block])
        return;
    port_out16((uint16_t)fadt->pm1_event[block], PM1_POWER_BUTTON); /* clears the press that turned the machine on */
    port_out16((uint16_t)(fadt->pm1_event[block] + fadt->pm1_event_bytes / 2), PM1_POWER_BUTTON);
}

void power_button_init(void)
{
    bool level;
    if (!acpi.has_fadt || !acpi.has_s5 || !acpi.fadt.fixed_power_button || !acpi.fadt.pm1a_control ||
        !ioapic_route_isa(acpi.fadt.sci_line, VECTOR_ACPI, machine_cpus[0].apic_id, &level) || !enter_acpi_mode())
        return;
    enable_button_only(&acpi.fadt, 0);
    enable_button_only(&acpi.fadt, 1);
    ioapic_mask_isa(acpi.fadt.sci_line, false);
}

void power_button_interrupt(void)
{
    static uint32_t unclaimed;
    for (uint32_t block = 0; block < 2; block++) {
        uint16_t port = (uint16_t)acpi.fadt.pm1_event[block];
        if (!port || !(port_in16(port) & PM1_POWER_BUTTON))
            continue;
        port_out16(port, PM1_POWER_BUTTON); /* a pending press would wake the machine again */
        console_serial_taken(1, false);
        klog_event(LOG_EVENT_POWER_BUTTON, LOG_SEVERITY_INFO, "power: the power button was pressed");
        system_power_off();
        return;
    }
    if (++unclaimed == UNCLAIMED_MAX) {
        ioapic_mask_isa(acpi.fadt.sci_line, true);
        klog_warning("power: too many ACPI interrupts without a cause; the power button is ignored");
    }
}
