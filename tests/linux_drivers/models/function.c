/* The PCI function that holds a model: its configuration space, its registers and its reset. */
#include "carrier.h"
#include "model.h"

#include <shoal/layout.h>

enum { COMMAND = 4, BUS_MASTER = 4, BARS = 0x10, BAR_64_BITS = 4, BAR_PREFETCHABLE = 8, BAR_DISTANCE = 1 << 27 };
enum { MSIX = 0x50, MSIX_TABLE = 0x54, EXPRESS = 0xa0, DEVICE_CONTROL = 0xa8 };
enum { REGISTER_BITS = 15, REGISTERS = 1 << REGISTER_BITS };
enum { RESET_AFTER_BYTES = 1 << 20, CRASH_AFTER_BYTES = 8 << 20 };

uint8_t model_mac[ETH_ALEN];
bool model_has_link;

/* It has power management, MSI-X, eight lanes of PCI Express 3 and a serial number. */
static uint32_t config[1024] = {[COMMAND / 4] = 0x00100000, [0x08 / 4] = 0x02000002, [0x34 / 4] = 0x40,
                                [0x40 / 4] = 0x00035001,    [MSIX / 4] = 0x0000a011, [EXPRESS / 4] = 0x00020010,
                                [0xac / 4] = 0x83,          [0xb0 / 4] = 0x00830000, [0xcc / 4] = 0xe,
                                [0x100 / 4] = 0x00010003,   [0x104 / 4] = 0xff000001};
static struct {
    uint32_t key, value;
} registers[REGISTERS];
static uint32_t register_count;
static const struct model *model;
static struct model_function function;
static const char *variants;
static uint64_t bytes_moved;
static bool is_successor, was_reset, is_dead;

/* ---- for the model ---- */

bool model_has_variant(const char *word)
{
    const size_t length = strlen(word);
    for (const char *at = variants; *at; at++)
        if ((at == variants || at[-1] == ',') && strncmp(at, word, length) == 0 && (!at[length] || at[length] == ','))
            return true;
    return false;
}

bool model_was_restarted(void)
{
    return is_successor;
}

/* A hash table, since a BAR may be larger than the driver's heap. */
uint32_t *model_register(uint32_t offset)
{
    const uint32_t key = offset + 1;
    uint32_t slot = key * 2654435761u >> (32 - REGISTER_BITS);
    while (registers[slot].key && registers[slot].key != key)
        slot = (slot + 1) % REGISTERS;
    if (!registers[slot].key)
        register_count++;
    ASSERT(register_count < REGISTERS);
    registers[slot].key = key;
    return &registers[slot].value;
}

void model_clear_registers(void)
{
    memset(registers, 0, sizeof registers);
    register_count = 0;
}

/* The process has no other memory near the heap, so a wild address ends in a fault. */
void *model_dma(uint64_t high, uint64_t low)
{
    ASSERT(config[COMMAND / 4] & BUS_MASTER);
    return (void *)(LINUX_HEAP_OFFSET + (high << 32 | low));
}

void model_interrupt(uint32_t vector)
{
    ASSERT(vector < function.vectors);
    carrier_interrupt(vector);
}

void model_set_alarm(uint32_t ms)
{
    carrier_set_alarm(ms);
}

void model_note(const char *text)
{
    static const char *told[16];
    uint32_t i = 0;
    while (told[i] && told[i] != text)
        ASSERT(++i < MODEL_COUNT(told));
    if (!told[i])
        carrier_log(text);
    told[i] = text;
}

void model_count_traffic(uint32_t bytes)
{
    bytes_moved += bytes;
}

/* ---- for the process ---- */

static void describe_bars(void)
{
    for (uint32_t bar = 0; bar < DEVICE_BARS; bar++) {
        if (!function.bar_bytes[bar])
            continue;
        uint32_t *value = &config[BARS / 4 + bar];
        *value = 0xc0000000 + bar * BAR_DISTANCE;
        if (function.prefetchable_bars & BIT(bar))
            *value |= BAR_PREFETCHABLE;
        if (!(function.narrow_bars & BIT(bar)))
            *value |= BAR_64_BITS;
    }
}

void function_start(const char *words, bool was_restarted)
{
    static const struct model *const models[] = {&bnxt_model, &ena_model, &i40e_model, &ice_model};
    variants = words;
    is_successor = was_restarted;
    for (uint32_t i = 0; i < MODEL_COUNT(models); i++)
        if (model_has_variant(models[i]->name))
            model = models[i];
    ASSERT(model);
    model->start(&function);
    config[0] = (uint32_t)function.device << 16 | function.vendor;
    config[MSIX / 4] |= (function.vectors - 1u) << 16;
    config[MSIX_TABLE / 4] = function.table_offset | function.table_bar;
    describe_bars();
}

uint32_t function_read_config(uint32_t offset, uint32_t width)
{
    uint32_t value = 0;
    ASSERT(offset + width <= sizeof config);
    memcpy(&value, (uint8_t *)config + offset, width);
    return value;
}

void function_write_config(uint32_t offset, uint32_t width, uint32_t value)
{
    if (offset == COMMAND || offset == DEVICE_CONTROL)
        memcpy((uint8_t *)config + offset, &value, sizeof(uint16_t));
}

uint32_t function_bar_bytes(uint32_t bar)
{
    return function.bar_bytes[bar];
}

static void cause_faults(void)
{
    if (is_successor)
        return;
    if (bytes_moved >= CRASH_AFTER_BYTES && model_has_variant("crash"))
        carrier_crash();
    if (bytes_moved < RESET_AFTER_BYTES || was_reset)
        return;
    was_reset = true;
    is_dead = model_has_variant("fatal");
    if (is_dead || model_has_variant("reset")) {
        model_note("the firmware resets the NIC");
        model->begin_reset();
    }
}

/* Shoal's kernel leaves the MSI-X table out of a BAR's mapping. */
static void check_access(uint32_t bar, uint32_t offset)
{
    ASSERT(offset < function.bar_bytes[bar] && offset % 4 == 0);
    ASSERT(bar != function.table_bar || offset - function.table_offset >= function.vectors * 16u);
}

uint32_t function_read(uint32_t bar, uint32_t offset)
{
    check_access(bar, offset);
    ASSERT(bar == 0);
    return model->read ? model->read(offset) : REG(offset);
}

void function_write(uint32_t bar, uint32_t offset, uint64_t value)
{
    check_access(bar, offset);
    if (is_dead)
        return;
    if (bar == 0)
        REG(offset) = (uint32_t)value;
    model->write(bar, offset, value);
    cause_faults();
}

void function_receive(const void *frame, uint32_t bytes)
{
    if (!is_dead && model_has_link)
        model->receive(frame, bytes);
    cause_faults();
}

void function_set_link(bool is_up)
{
    const bool has_changed = is_up != model_has_link;
    model_has_link = is_up;
    if (has_changed && !is_dead)
        model->link_changed();
}

void function_alarm(void)
{
    if (!is_dead)
        model->alarm();
}
