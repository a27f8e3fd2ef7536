/* ACPI's watchdog action table. For each action, it lists register accesses that run in the table's order. An entry's
 * value and mask apply to the register after a shift by its bit offset. */
#include "board.h"
#include "watchdog.h"

#include <base/acpi.h>
#include <base/format.h>

enum action { FEED = 1, SET_COUNTDOWN = 6, RUN = 9, STOP = 11, SET_REBOOT = 17, GET_STATUS = 32, CLEAR_STATUS = 33 };
enum { READ_VALUE = 0, WRITE_VALUE = 2, WRITE_COUNTDOWN = 3, PRESERVE = 0x80 };
enum { ENABLED = 1, ENTRIES_MAX = 256 };

struct entry {
    uint8_t action, instruction, reserved[2];
    struct generic_address target;
    uint32_t value, mask;
};

static struct wdat {
    uint8_t header[ACPI_HEADER_BYTES], length_and_pci_address[12];
    uint32_t period_ms, count_max, count_min, flags, entry_count;
    struct entry entries[ENTRIES_MAX];
} table;
static_assert(sizeof(struct entry) == 24 && offsetof(struct wdat, entries) == 68, "the layout of WDAT");

static uint32_t countdown;
static const char *table_fault;

/* In bytes; 0 if it is not supported. */
static uint16_t width_of(const struct generic_address *a)
{
    if (a->access_size)
        return a->access_size <= 3 ? (uint16_t)(1 << (a->access_size - 1)) : 0;
    return a->bits == 8 || a->bits == 16 || a->bits == 32 ? a->bits / 8 : 0;
}

static const char *check_table(uint32_t bytes)
{
    const uint32_t required = 1 << FEED | 1 << SET_COUNTDOWN | 1 << RUN | 1 << STOP;
    uint32_t actions = 0;
    if (table.period_ms == 0 || table.entry_count > (bytes - offsetof(struct wdat, entries)) / sizeof(struct entry))
        return "the table is malformed";
    for (const struct entry *e = table.entries; e < table.entries + table.entry_count; e++) {
        if (e->target.space > REGISTER_PORT || e->target.bit_offset >= 8 * width_of(&e->target) ||
            (e->instruction & ~PRESERVE) > WRITE_COUNTDOWN)
            return "the table has an unsupported register or instruction";
        if (e->action <= STOP)
            actions |= 1u << e->action;
    }
    return (actions & required) == required ? NULL : "the table lacks an action to set, start, feed or stop the timer";
}

static bool find(void)
{
    const uint32_t bytes = board_acpi_table("WDAT", &table, sizeof table);
    if (bytes < offsetof(struct wdat, entries) || !(table.flags & ENABLED))
        return false;
    table_fault = check_table(bytes);
    return true;
}

/* For GET_STATUS, returns whether the last comparison held. */
static bool run(enum action action)
{
    bool holds = false;
    for (const struct entry *e = table.entries; e < table.entries + table.entry_count; e++) {
        if (e->action != action)
            continue;
        const struct board_register r = {e->target.space, width_of(&e->target), e->target.address};
        const uint32_t instruction = e->instruction & ~PRESERVE, shift = e->target.bit_offset;
        const uint32_t value = (instruction == WRITE_COUNTDOWN ? countdown : e->value) & e->mask;
        if (instruction >= WRITE_VALUE)
            board_change(r, e->instruction & PRESERVE ? e->mask << shift : UINT32_MAX, value << shift);
        else if (instruction == READ_VALUE && action == GET_STATUS)
            holds = (board_read(r) >> shift & e->mask) == e->value;
        else
            board_await(r, 0, 0); /* the read itself may have an effect */
    }
    return holds;
}

static const char *feed(void)
{
    run(FEED);
    return NULL;
}

static const char *start(uint32_t seconds, bool *fired_out)
{
    static char range[96];
    if (table_fault)
        return table_fault;
    const unsigned long long period_ms = table.period_ms;
    countdown = (uint32_t)((seconds * 1000ull + period_ms - 1) / period_ms);
    if (countdown < table.count_min || countdown > table.count_max) {
        base_format(range, sizeof range, "this timer needs a watchdog_s from %llu to %llu",
                    (table.count_min * period_ms + 999) / 1000, table.count_max * period_ms / 1000);
        return range;
    }
    *fired_out = run(GET_STATUS);
    run(CLEAR_STATUS);
    run(SET_COUNTDOWN);
    run(FEED);
    run(SET_REBOOT);
    run(RUN);
    return feed(); /* some timers begin to count only now */
}

static void stop(void)
{
    if (!table_fault)
        run(STOP);
}

const struct watchdog wdat_watchdog = {"wdat", "ACPI WDAT", find, start, feed, stop};
