/* Drives QEMU's `edu` DMA engine behind an IOMMU. Run by tests/system/hardware/test_platform.py. */
#include "guest.h"

enum { EDU_ID = 0x11e8, SOURCE = 0x80 / 8, TARGET = 0x88 / 8, COUNT = 0x90 / 8, COMMAND = 0x98 / 8 };
enum { RUN = 1, TO_MEMORY = 2, EDU_BUFFER = 0x40000, UNTOUCHED = 0x5a };

static handle_t open_edu(uint32_t skip)
{
    for (uint32_t n = 0;; n++) {
        struct device_info info;
        struct sys_result r = os_control(guest.system, OP_SYSTEM_DEVICE, n, 0, 0, 0);
        OK(r.err);
        if (r.err)
            return HANDLE_NONE;
        OK(os_control((handle_t)r.value, OP_DEVICE_INFO, (uint64_t)&info, 0, 0, 0).err);
        if (info.device == EDU_ID && skip-- == 0)
            return (handle_t)r.value;
        guest_close((handle_t)r.value);
    }
}

static bool can_write(handle_t device, volatile uint32_t *page, uint64_t bus)
{
    handle_t bar = (handle_t)os_control(device, OP_DEVICE_BAR, 0, guest.budget, 0, 0).value;
    volatile uint64_t *registers = guest_map(bar, PAGE_BYTES, VM_READ | VM_WRITE);
    OK(os_control(device, OP_DEVICE_ENABLE, 1, 0, 0, 0).err);
    *page = UNTOUCHED;
    registers[SOURCE] = EDU_BUFFER;
    registers[TARGET] = bus;
    registers[COUNT] = sizeof *page;
    registers[COMMAND] = RUN | TO_MEMORY;
    while (registers[COMMAND] & RUN)
        os_yield();
    guest_unmap((void *)registers, PAGE_BYTES);
    guest_close(bar);
    return *page != UNTOUCHED;
}

static void only_its_own_memory(void)
{
    handle_t owner = open_edu(0), other = open_edu(1), memory = guest_create(OBJECT_MEMORY, PAGE_BYTES, MEMORY_DMA, 0);
    uint32_t *page = guest_map(memory, PAGE_BYTES, VM_READ | VM_WRITE);
    uint64_t bus = os_control(owner, OP_DEVICE_DMA, memory, 0, 0, 0).value;
    CHECK(can_write(owner, page, bus));
    CHECK(!can_write(other, page, bus));
    OK(os_control(owner, OP_DEVICE_ENABLE, 0, 0, 0, 0).err);
    CHECK(!can_write(owner, page, bus));
    guest_unmap(page, PAGE_BYTES);
    guest_close(memory);
    guest_close(other);
    guest_close(owner);
}

const struct guest_test guest_tests[] = {
    {"a device reaches only its own memory, until it is quieted", only_its_own_memory}};
const uint32_t guest_test_count = sizeof guest_tests / sizeof guest_tests[0];
