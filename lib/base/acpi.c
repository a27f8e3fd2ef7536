#include <base/acpi.h>
#include <base/little_endian.h>
#include <base/mem.h>

static bool sum_is_zero(const uint8_t *p, size_t length)
{
    uint8_t sum = 0;
    for (size_t i = 0; i < length; i++)
        sum = (uint8_t)(sum + p[i]);
    return sum == 0;
}

err_t acpi_rsdp_decode(const void *bytes, size_t length, struct acpi_rsdp *out)
{
    const uint8_t *p = bytes;
    *out = (struct acpi_rsdp){0};
    if (length < 20 || memcmp(p, "RSD PTR ", 8) != 0 || !sum_is_zero(p, 20))
        return E_BAD_MESSAGE;
    out->rsdt = get_le32(p + 16);
    if (p[15] < 2)
        return E_OK;
    if (length < ACPI_RSDP_BYTES || get_le32(p + 20) < ACPI_RSDP_BYTES || !sum_is_zero(p, ACPI_RSDP_BYTES))
        return E_OK; /* the extended part is damaged; the old one is right */
    out->xsdt = get_le64(p + 24);
    return E_OK;
}

uint32_t acpi_table_length(const void *bytes)
{
    uint32_t length = get_le32((const uint8_t *)bytes + 4);
    return length >= ACPI_HEADER_BYTES && length <= (16u << 20) ? length : 0;
}

err_t acpi_table_check(const void *bytes, size_t length, const char signature[4])
{
    const uint8_t *p = bytes;
    if (length < ACPI_HEADER_BYTES)
        return E_BAD_MESSAGE;
    if (memcmp(p, signature, 4) != 0)
        return E_NOT_FOUND;
    uint32_t claimed = acpi_table_length(p);
    return claimed && claimed <= length && sum_is_zero(p, claimed) ? E_OK : E_BAD_MESSAGE;
}

bool acpi_root_entry(const void *table, size_t length, uint32_t n, uint64_t *phys_out)
{
    const uint8_t *p = table;
    size_t each = p[0] == 'X' ? 8 : 4, at = ACPI_HEADER_BYTES + n * each;
    if (n > 256 || at + each > length)
        return false;
    *phys_out = each == 8 ? get_le64(p + at) : get_le32(p + at);
    return true;
}

/* The usable part of a table: what it claims, if that is whole. */
static err_t body(const void *table, size_t *length, const char signature[4], size_t least)
{
    err_t err = acpi_table_check(table, *length, signature);
    if (err)
        return err;
    *length = acpi_table_length(table);
    return *length >= least ? E_OK : E_BAD_MESSAGE;
}

static void add_cpu(struct acpi_madt *m, uint32_t id, uint32_t flags)
{
    if (!(flags & 1)) /* not enabled; "online capable" ones need hot-plug, which there is none of */
        return;
    for (uint32_t i = 0; i < m->cpu_count; i++)
        if (m->apic_ids[i] == id)
            return;
    if (m->cpu_count == ACPI_CPUS_MAX)
        m->cpus_left_out++;
    else
        m->apic_ids[m->cpu_count++] = id;
}

static void add_ioapic(struct acpi_madt *m, const uint8_t *e)
{
    if (m->ioapic_count < ACPI_IOAPICS_MAX)
        m->ioapics[m->ioapic_count++] = (struct acpi_ioapic){get_le32(e + 4), get_le32(e + 8)};
}

static void add_override(struct acpi_madt *m, const uint8_t *e)
{
    uint16_t flags = get_le16(e + 8);
    if (m->override_count < ACPI_OVERRIDES_MAX && e[2] == 0)
        m->overrides[m->override_count++] =
            (struct acpi_override){get_le32(e + 4), e[3], (flags & 3) == 3, (flags >> 2 & 3) == 3};
}

static void madt_entry(struct acpi_madt *m, const uint8_t *e)
{
    uint8_t length = e[1];
    if (e[0] == 0 && length >= 8)
        add_cpu(m, e[3], get_le32(e + 4));
    else if (e[0] == 1 && length >= 12)
        add_ioapic(m, e);
    else if (e[0] == 2 && length >= 10)
        add_override(m, e);
    else if (e[0] == 5 && length >= 12)
        m->apic_address = get_le64(e + 4);
    else if (e[0] == 9 && length >= 16)
        add_cpu(m, get_le32(e + 4), get_le32(e + 8));
    /* 4 and 10 say which local pin NMIs come on: it is set up as the usual one on every processor */
}

err_t acpi_madt_decode(const void *table, size_t length, struct acpi_madt *out)
{
    const uint8_t *p = table;
    *out = (struct acpi_madt){0};
    err_t err = body(table, &length, "APIC", 44);
    if (err)
        return err;
    out->apic_address = get_le32(p + 36);
    for (size_t at = 44; at + 2 <= length; at += p[at + 1]) {
        if (p[at + 1] < 2 || at + p[at + 1] > length)
            return E_BAD_MESSAGE;
        madt_entry(out, p + at);
    }
    return E_OK;
}

err_t acpi_mcfg_decode(const void *table, size_t length, struct acpi_mcfg *out)
{
    const uint8_t *p = table;
    *out = (struct acpi_mcfg){0};
    err_t err = body(table, &length, "MCFG", 44);
    if (err)
        return err;
    for (size_t at = 44; at + 16 <= length && out->count < ACPI_ECAMS_MAX; at += 16) {
        struct acpi_ecam e = {get_le64(p + at), get_le16(p + at + 8), p[at + 10], p[at + 11]};
        if (e.base && e.base % (1u << 20) == 0 && e.first_bus <= e.last_bus)
            out->areas[out->count++] = e;
    }
    return E_OK;
}

static struct acpi_address address_at(const uint8_t *p)
{
    return (struct acpi_address){p[0], p[1], p[3], get_le64(p + 4)};
}

/* The X_ field replaces the 32-bit one where it names an I/O port. */
static uint32_t fadt_port(const uint8_t *p, size_t length, size_t plain, size_t extended)
{
    struct acpi_address x = length >= extended + 12 ? address_at(p + extended) : (struct acpi_address){0};
    return x.space == ACPI_IO && x.address && x.address <= UINT16_MAX ? (uint32_t)x.address : get_le32(p + plain);
}

static void fadt_events(const uint8_t *p, size_t length, struct acpi_fadt *out)
{
    enum { BUTTON_IS_A_METHOD = 1 << 4, HARDWARE_REDUCED = 1 << 20 };
    for (size_t i = 0; i < 2; i++) {
        out->pm1_event[i] = fadt_port(p, length, 56 + 4 * i, 148 + 12 * i);
        out->gpe[i] = fadt_port(p, length, 80 + 4 * i, 220 + 12 * i);
        out->gpe_bytes[i] = p[92 + i];
    }
    out->pm1_event_bytes = p[88];
    out->sci_line = get_le16(p + 46);
    out->smi_command = get_le32(p + 48);
    out->acpi_enable = p[52];
    out->fixed_power_button =
        !(get_le32(p + 112) & (BUTTON_IS_A_METHOD | HARDWARE_REDUCED)) && out->pm1_event[0] && p[88] >= 4;
}

err_t acpi_fadt_decode(const void *table, size_t length, struct acpi_fadt *out)
{
    const uint8_t *p = table;
    *out = (struct acpi_fadt){0};
    err_t err = body(table, &length, "FACP", 116);
    if (err)
        return err;
    uint32_t flags = get_le32(p + 112);
    out->dsdt = get_le32(p + 40);
    out->pm1a_control = fadt_port(p, length, 64, 172);
    out->pm1b_control = fadt_port(p, length, 68, 184);
    out->pm_timer_port = p[91] == 4 ? fadt_port(p, length, 76, 208) : 0;
    fadt_events(p, length, out);
    out->pm_timer_32bit = flags >> 8 & 1;
    if (length >= 129 && (flags >> 10 & 1)) {
        out->reset = address_at(p + 116);
        out->reset_value = p[128];
        out->has_reset = out->reset.space <= ACPI_PCI && out->reset.address != 0;
    }
    if (length >= 148 && get_le64(p + 140))
        out->dsdt = get_le64(p + 140);
    if (length >= 256 && (flags >> 20 & 1))
        out->sleep_control = address_at(p + 244);
    return E_OK;
}

err_t acpi_hpet_decode(const void *table, size_t length, uint64_t *address_out)
{
    const uint8_t *p = table;
    err_t err = body(table, &length, "HPET", 52);
    if (err)
        return err;
    *address_out = get_le64(p + 44);
    return p[40] == ACPI_MEMORY && *address_out ? E_OK : E_BAD_MESSAGE;
}

err_t acpi_spcr_decode(const void *table, size_t length, struct acpi_spcr *out)
{
    const uint8_t *p = table;
    *out = (struct acpi_spcr){0};
    err_t err = body(table, &length, "SPCR", 52);
    if (err)
        return err;
    out->uart = address_at(p + 40);
    if (!out->uart.address || out->uart.space > ACPI_IO || (p[36] > 1 && p[36] != 0x12))
        return E_NOT_SUPPORTED; /* 0 and 1: 16550 and its kin; 0x12: one with the stride in the address */
    out->stride = out->uart.space == ACPI_IO || out->uart.access <= 1 ? 1 : out->uart.access == 2 ? 2 : 4;
    static const uint32_t bauds[8] = {[3] = 9600, [4] = 19200, [6] = 57600, [7] = 115200};
    if (length > 58) {
        out->isa_line = (p[52] & 1) && p[53] < 16 ? p[53] : 0;
        out->baud = p[58] < 8 ? bauds[p[58]] : 0;
    }
    if (p[8] >= 4 && length >= 84 && get_le32(p + 80))
        out->baud = get_le32(p + 80); /* the precise rate of revision 4 */
    return E_OK;
}

/* One element of the package: ZeroOp, OneOp, or BytePrefix and a byte. */
static bool small_number(const uint8_t *p, size_t *at, size_t length, uint8_t *out)
{
    if (*at >= length)
        return false;
    uint8_t op = p[(*at)++];
    if (op == 0x00 || op == 0x01) {
        *out = op;
        return true;
    }
    if (op != 0x0a || *at >= length)
        return false;
    *out = p[(*at)++];
    return true;
}

static bool s5_at(const uint8_t *p, size_t at, size_t length, uint8_t *a_out, uint8_t *b_out)
{
    if (at + 3 > length || p[at] != 0x12) /* PackageOp */
        return false;
    at += 1 + 1 + (p[at + 1] >> 6) + 1; /* the op, the length with its further bytes, the count of elements */
    return small_number(p, &at, length, a_out) && small_number(p, &at, length, b_out) && *a_out < 8 && *b_out < 8;
}

bool acpi_s5_find(const void *table, size_t length, uint8_t *a_out, uint8_t *b_out)
{
    const uint8_t *p = table;
    for (size_t at = ACPI_HEADER_BYTES + 1; at + 4 <= length; at++) {
        bool named =
            memcmp(p + at, "_S5_", 4) == 0 &&
            (p[at - 1] == 0x08 || (p[at - 1] == '\\' && p[at - 2] == 0x08)); /* NameOp, maybe with a root prefix */
        if (named && s5_at(p, at + 4, length, a_out, b_out))
            return true;
    }
    return false;
}

static err_t dmar_structure(const uint8_t *e, size_t length, void (*visit)(const struct acpi_dmar_scope *scope))
{
    enum { UNIT = 0, RESERVED_MEMORY = 1, SCOPE_ENDPOINT = 1, SCOPE_BRIDGE = 2 };
    uint16_t type = get_le16(e);
    size_t at = type == UNIT ? 16 : 24;
    if (type > RESERVED_MEMORY)
        return E_OK;
    if (length < at)
        return E_BAD_MESSAGE;
    struct acpi_dmar_scope scope = {.reserved_memory = type == RESERVED_MEMORY,
                                    .all_others = type == UNIT && (e[4] & 1),
                                    .segment = get_le16(e + 6),
                                    .base = get_le64(e + 8),
                                    .last = type == UNIT ? 0 : get_le64(e + 16)};
    if (scope.all_others)
        visit(&scope);
    for (; at < length && !scope.all_others; at += e[at + 1]) {
        if (at + 8 > length || e[at + 1] < 8 || at + e[at + 1] > length)
            return E_BAD_MESSAGE;
        scope.bus = e[at + 5];
        scope.steps = (uint8_t)((e[at + 1] - 6) / 2);
        scope.path = e + at + 6;
        if (e[at] == SCOPE_ENDPOINT || e[at] == SCOPE_BRIDGE)
            visit(&scope);
    }
    return E_OK;
}

err_t acpi_dmar_walk(const void *table, size_t length, void (*visit)(const struct acpi_dmar_scope *scope))
{
    const uint8_t *p = table;
    err_t err = body(table, &length, "DMAR", 48);
    for (size_t at = 48, bytes; err == E_OK && at + 4 <= length; at += bytes) {
        bytes = get_le16(p + at + 2);
        err = bytes < 4 || at + bytes > length ? E_BAD_MESSAGE : dmar_structure(p + at, bytes, visit);
    }
    return err;
}

static err_t dmar_unit(const uint8_t *e, size_t length, struct acpi_dmar_units *out)
{
    enum { SCOPES_AT = 16, SCOPE_IOAPIC = 3 };
    if (length < SCOPES_AT || get_le64(e + 8) == 0 || out->count == ACPI_UNITS_MAX)
        return E_BAD_MESSAGE;
    out->bases[out->count++] = get_le64(e + 8);
    for (size_t at = SCOPES_AT; at < length; at += e[at + 1]) {
        if (at + 2 > length || e[at + 1] < 2)
            return E_BAD_MESSAGE;
        out->ioapics += e[at] == SCOPE_IOAPIC;
    }
    return E_OK;
}

err_t acpi_dmar_units(const void *table, size_t length, struct acpi_dmar_units *out)
{
    enum { FLAGS_AT = 37, INTERRUPT_REMAPPING = 1, X2APIC_OPT_OUT = 2, UNIT = 0 };
    const uint8_t *p = table;
    *out = (struct acpi_dmar_units){0};
    err_t err = body(table, &length, "DMAR", 48);
    if (err)
        return err;
    out->remaps_interrupts = p[FLAGS_AT] & INTERRUPT_REMAPPING;
    out->avoid_x2apic = p[FLAGS_AT] & X2APIC_OPT_OUT;
    for (size_t at = 48, bytes; err == E_OK && at + 4 <= length; at += bytes) {
        bytes = get_le16(p + at + 2);
        if (bytes < 4 || at + bytes > length)
            return E_BAD_MESSAGE;
        if (get_le16(p + at) == UNIT)
            err = dmar_unit(p + at, bytes, out);
    }
    return err;
}
