/* ACPI tables as firmware writes them, and as it should not. */
#include <base/acpi.h>
#include <base/numa.h>
#include <test/check.h>
#include <test/random.h>

static uint8_t table[8192];
static size_t used;

static void put(uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        table[used++] = (uint8_t)(value >> (8 * i));
}

static void begin(const char *signature)
{
    memset(table, 0, sizeof table);
    memcpy(table, signature, 4);
    used = 36;
}

static void finish(void)
{
    uint8_t sum = 0;
    table[9] = 0;
    for (int i = 0; i < 4; i++)
        table[4 + i] = (uint8_t)(used >> (8 * i));
    for (size_t i = 0; i < used; i++)
        sum = (uint8_t)(sum + table[i]);
    table[9] = (uint8_t)-sum;
}

static void begin_madt(void)
{
    begin("APIC");
    put(0xfee00000, 4);
    put(1, 4);
}

static void put_cpu(uint32_t id, uint32_t flags)
{
    put(0, 1), put(8, 1), put(0, 1), put(id, 1), put(flags, 4);
}

static void put_x2_cpu(uint32_t id, uint32_t flags)
{
    put(9, 1), put(16, 1), put(0, 2), put(id, 4), put(flags, 4), put(0, 4);
}

static void test_madt(void)
{
    struct acpi_madt m;
    begin_madt();
    put_cpu(0, 1);
    put_cpu(4, 1);
    put_cpu(6, 0);    /* not there */
    put_cpu(8, 2);    /* could be plugged in */
    put_x2_cpu(4, 1); /* the same again */
    put_x2_cpu(300, 1);
    put(1, 1), put(12, 1), put(2, 1), put(0, 1), put(0xfec00000, 4), put(24, 4);
    put(2, 1), put(10, 1), put(0, 1), put(4, 1), put(20, 4), put(0xf, 2);
    put(4, 1), put(6, 1), put(0xff, 1), put(0, 2), put(1, 1);
    put(5, 1), put(12, 1), put(0, 2), put(0x1fee00000, 8);
    put(77, 1), put(4, 1), put(0, 2); /* of a later standard */
    finish();
    CHECK_EQUAL(acpi_madt_decode(table, used, &m), E_OK);
    CHECK_EQUAL(m.cpu_count, 3);
    CHECK_EQUAL(m.apic_ids[2], 300);
    CHECK_EQUAL(m.ioapic_count, 1);
    CHECK_EQUAL(m.ioapics[0].first_line, 24);
    CHECK_EQUAL(m.override_count, 1);
    CHECK(m.overrides[0].low_active && m.overrides[0].level && m.overrides[0].line == 20 && m.overrides[0].isa == 4);
    CHECK_EQUAL(m.apic_address, 0x1fee00000);
}

static void test_madt_damaged(void)
{
    struct acpi_madt m;
    begin_madt();
    put(0, 1), put(0, 1); /* would never end */
    finish();
    CHECK_EQUAL(acpi_madt_decode(table, used, &m), E_BAD_MESSAGE);
    begin_madt();
    put(0, 1), put(200, 1); /* longer than the table */
    finish();
    CHECK_EQUAL(acpi_madt_decode(table, used, &m), E_BAD_MESSAGE);
    begin_madt();
    put_cpu(0, 1);
    finish();
    table[50] ^= 1;
    CHECK_EQUAL(acpi_madt_decode(table, used, &m), E_BAD_MESSAGE);
    table[50] ^= 1;
    CHECK_EQUAL(acpi_madt_decode(table, used - 1, &m), E_BAD_MESSAGE);
    CHECK_EQUAL(acpi_mcfg_decode(table, used, &(struct acpi_mcfg){0}), E_NOT_FOUND);
}

static void test_many_cpus(void)
{
    static uint8_t big[8192];
    struct acpi_madt m;
    begin_madt();
    for (uint32_t i = 0; i < 300; i++)
        put_x2_cpu(i, 1);
    finish();
    memcpy(big, table, used);
    CHECK_EQUAL(acpi_madt_decode(big, used, &m), E_OK);
    CHECK_EQUAL(m.cpu_count, ACPI_CPUS_MAX);
    CHECK_EQUAL(m.cpus_left_out, 300 - ACPI_CPUS_MAX);
}

static void test_mcfg(void)
{
    struct acpi_mcfg m;
    begin("MCFG");
    put(0, 8);
    put(0xb0000000, 8), put(0, 2), put(0, 1), put(255, 1), put(0, 4);
    put(0xb0000001, 8), put(0, 2), put(0, 1), put(255, 1), put(0, 4); /* cannot be */
    finish();
    CHECK_EQUAL(acpi_mcfg_decode(table, used, &m), E_OK);
    CHECK_EQUAL(m.count, 1);
    CHECK_EQUAL(m.areas[0].base, 0xb0000000);
    CHECK_EQUAL(m.areas[0].last_bus, 255);
}

static void test_soft_off(void)
{
    static const uint8_t qemu[] = {0x08, 0x5f, 0x53, 0x35, 0x5f, 0x12, 0x06, 0x04, 0x00, 0x00, 0x00, 0x00};
    static const uint8_t bytes[] = {0x08, '\\', 0x5f, 0x53, 0x35, 0x5f, 0x12, 0x0a,
                                    0x04, 0x0a, 0x07, 0x0a, 0x05, 0x00, 0x00};
    static const uint8_t other[] = {0x10, 0x5f, 0x53, 0x35, 0x5f, 0x12, 0x06, 0x04, 0x00, 0x00, 0x00, 0x00};
    uint8_t a, b;
    memcpy(table + 100, qemu, sizeof qemu);
    CHECK(acpi_s5_find(table, sizeof table, &a, &b) && a == 0 && b == 0);
    CHECK(!acpi_s5_find(table, 106, &a, &b));
    memset(table, 0, sizeof table);
    memcpy(table + 60, bytes, sizeof bytes);
    CHECK(acpi_s5_find(table, sizeof table, &a, &b) && a == 7 && b == 5);
    memset(table, 0, sizeof table);
    memcpy(table + 60, other, sizeof other);
    CHECK(!acpi_s5_find(table, sizeof table, &a, &b));
}

static void test_rsdp(void)
{
    struct acpi_rsdp r;
    uint8_t p[36] = "RSD PTR ";
    p[16] = 0x34;
    uint8_t sum = 0;
    for (int i = 0; i < 20; i++)
        sum = (uint8_t)(sum + p[i]);
    p[8] = (uint8_t)-sum;
    CHECK_EQUAL(acpi_rsdp_decode(p, 36, &r), E_OK);
    CHECK_EQUAL(r.rsdt, 0x34);
    CHECK_EQUAL(r.xsdt, 0);
    p[9] ^= 1;
    CHECK_EQUAL(acpi_rsdp_decode(p, 36, &r), E_BAD_MESSAGE);
    CHECK_EQUAL(acpi_rsdp_decode(p, 19, &r), E_BAD_MESSAGE);
}

static void test_extended_fadt_fields(void)
{
    struct acpi_fadt f;
    begin("FACP");
    table[88] = table[91] = 4;
    used = 64, put(0x404, 4), put(0x504, 4);
    used = 148, put(ACPI_IO, 4), put(0x1800, 8);
    used = 172, put(ACPI_IO, 4), put(0x1804, 8);
    used = 208, put(ACPI_IO, 4), put(0x1808, 8);
    finish();
    CHECK_EQUAL(acpi_fadt_decode(table, used, &f), E_OK);
    CHECK(f.pm1a_control == 0x1804 && f.pm1b_control == 0x504 && f.pm_timer_port == 0x1808);
    CHECK(f.pm1_event[0] == 0x1800 && f.fixed_power_button);
}

static struct acpi_dmar_scope scopes[4];
static uint32_t scope_count;

static void note_scope(const struct acpi_dmar_scope *scope)
{
    scopes[scope_count++ % 4] = *scope;
}

static void test_dmar(void)
{
    begin("DMAR");
    used = 48;
    put(0, 2), put(26, 2), put(0, 2), put(1, 2), put(0xfed90000, 8); /* a unit on segment 1 */
    put(1, 1), put(10, 1), put(0, 3), put(0x80, 1), put(0x0102, 2), put(0, 2);
    put(0, 2), put(16, 2), put(1, 2), put(0, 2), put(0xfed91000, 8);  /* the catch-all unit */
    put(1, 2), put(32, 2), put(0, 4), put(0x7000, 8), put(0x8fff, 8); /* reserved memory */
    put(1, 1), put(8, 1), put(0, 4), put(0x14, 2);
    finish();
    CHECK_EQUAL(acpi_dmar_walk(table, used, note_scope), E_OK);
    struct acpi_dmar_units units;
    CHECK_EQUAL(acpi_dmar_units(table, used, &units), E_OK);
    CHECK_EQUAL(units.bases[0], scopes[0].base);
    CHECK(!units.remaps_interrupts);
    CHECK_EQUAL(scope_count, 3);
    CHECK(scopes[0].segment == 1 && scopes[0].bus == 0x80 && scopes[0].steps == 2 && scopes[0].path[0] == 2);
    CHECK(scopes[1].all_others && scopes[1].base == 0xfed91000);
    CHECK(scopes[2].reserved_memory && scopes[2].last == 0x8fff && scopes[2].path[0] == 0x14);
    table[used - 7] = 10; /* the last scope reaches past its structure */
    finish();
    CHECK_EQUAL(acpi_dmar_walk(table, used, note_scope), E_BAD_MESSAGE);
}

/* Sealed noise: checksums are right, contents are not. Reading outside of the table stops the sanitizer. */
static void test_noise(void)
{
    static const char *const names[] = {"APIC", "FACP", "MCFG", "HPET", "SPCR", "DMAR"};
    struct random r = {7};
    for (int round = 0; round < 20000; round++) {
        begin(names[round % 6]);
        for (size_t n = random_below(&r, 300); n > 0; n--)
            put(random_below(&r, 4) ? random_below(&r, 20) : random_below(&r, 256), 1);
        finish();
        uint8_t *exact = malloc(used);
        memcpy(exact, table, used);
        uint64_t address;
        uint8_t a, b;
        acpi_madt_decode(exact, used, &(struct acpi_madt){0});
        acpi_fadt_decode(exact, used, &(struct acpi_fadt){0});
        acpi_mcfg_decode(exact, used, &(struct acpi_mcfg){0});
        acpi_hpet_decode(exact, used, &address);
        acpi_spcr_decode(exact, used, &(struct acpi_spcr){0});
        acpi_s5_find(exact, used, &a, &b);
        acpi_dmar_walk(exact, used, note_scope);
        acpi_dmar_units(exact, used, &(struct acpi_dmar_units){0});
        free(exact);
    }
}

static void begin_srat(void)
{
    begin("SRAT");
    table[8] = 3;
    used = 48;
}

static void put_x2apic_domain(uint32_t id, uint32_t domain, uint32_t flags)
{
    put(2 | 24 << 8, 4);
    put(domain, 4);
    put(id, 4);
    put(flags, 4);
    put(0, 8);
}

static void put_memory_domain(uint64_t gib, uint32_t domain)
{
    put(1 | 40 << 8, 2);
    put(domain, 6);
    put(gib << 30, 8);
    put(1 << 30, 8);
    put(1ull << 32, 8);
    put(0, 8);
}

static void test_numa(void)
{
    struct topology t = {.cpus = 2, .apic_ids = {0, 300}};
    struct numa_ranges ranges;
    uint8_t slit[48];
    begin("SLIT");
    put(2, 8);
    put(10 | 21 << 8 | 32 << 16 | 10 << 24, 4);
    finish();
    memcpy(slit, table, sizeof slit);
    begin_srat();
    put_memory_domain(8, 700);
    put_memory_domain(4, 0);
    put_memory_domain(0, 1);
    put_x2apic_domain(0, 1, 1);
    put_x2apic_domain(0, 9, 0);
    put_x2apic_domain(300, 0, 1);
    finish();
    CHECK(numa_decode(table, slit, &t, &ranges) && t.numa_nodes == 3 && ranges.count == 3);
    CHECK(t.numa_node_of[0] == 0 && t.numa_node_of[1] == 1);
    for (uint64_t i = 0; i < 3; i++)
        CHECK(ranges.at[i].base == i << 32 && ranges.at[i].node == i);
    CHECK(t.distances[0][1] == 32 && t.distances[1][0] == 21 && t.distances[2][2] == 10 && t.distances[0][2] == 20);
    used--;
    finish();
    CHECK(!numa_decode(table, slit, &t, &ranges) && t.numa_nodes == 1 && t.numa_node_of[1] == 0);
    CHECK(numa_decode(NULL, NULL, &t, &ranges) && t.numa_nodes == 1 && ranges.count == 1);
}

static void test_numa_beyond_limits(void)
{
    for (uint32_t domains = NUMA_NODES_MAX; domains <= NUMA_NODES_MAX + 1; domains++) {
        for (uint32_t count = NUMA_RANGES_MAX; count <= NUMA_RANGES_MAX + 1; count++) {
            const bool fits = domains == NUMA_NODES_MAX && count == NUMA_RANGES_MAX;
            struct topology t = {0};
            struct numa_ranges ranges;
            begin_srat();
            for (uint32_t i = 0; i < count; i++)
                put_memory_domain(i, i % domains);
            finish();
            CHECK(numa_decode(table, NULL, &t, &ranges) == fits && t.numa_nodes == (fits ? domains : 1));
        }
    }
}

int main(void)
{
    RUN(test_madt);
    RUN(test_madt_damaged);
    RUN(test_many_cpus);
    RUN(test_mcfg);
    RUN(test_soft_off);
    RUN(test_rsdp);
    RUN(test_extended_fadt_fields);
    RUN(test_dmar);
    RUN(test_numa);
    RUN(test_numa_beyond_limits);
    RUN(test_noise);
    return 0;
}
