/* A DPDK driver for QEMU's "edu" device. It asks of the adapter what only the drivers without an emulator ask. */
#include <base/assert.h>
#include <bus_pci_driver.h>
#include <eal_firmware.h>
#include <rte_alarm.h>
#include <rte_bus.h>
#include <rte_cycles.h>
#include <rte_errno.h>
#include <rte_hash.h>
#include <rte_io.h>
#include <rte_malloc.h>
#include <rte_memzone.h>
#include <rte_timer.h>
#include <stdlib.h>

enum { IRQ_STATUS = 0x24, IRQ_ACK = 0x64, DMA_FROM = 0x80, DMA_TO = 0x88, DMA_BYTES = 0x90, DMA_COMMAND = 0x98 };
enum { DMA_START = 1, DMA_TO_MEMORY = 2, DMA_INTERRUPT = 4, DEVICE_BUFFER = 0x40000, HANG_S = 300 };

static uint8_t *registers;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static char events[8];

static void note(void *event)
{
    pthread_mutex_lock(&lock);
    strlcat(events, event, sizeof events);
    pthread_cond_signal(&changed);
    pthread_mutex_unlock(&lock);
}

/* Blocks, as ena does for its admin queue. */
static void expect(const char *wanted)
{
    struct timespec end = {.tv_sec = time(NULL) + HANG_S};
    pthread_mutex_lock(&lock);
    while (strlen(events) < strlen(wanted))
        ASSERT(pthread_cond_timedwait(&changed, &lock, &end) == 0);
    ASSERT(strcmp(events, wanted) == 0);
    events[0] = 0;
    pthread_mutex_unlock(&lock);
}

/* In the control thread, so that none of these runs before all are set. */
static void set_alarms(void *unused)
{
    static char cancelled[] = "x";
    ASSERT(rte_eal_alarm_set(1, note, "a") == 0);
    ASSERT(rte_eal_alarm_set(1, note, cancelled) == 0 && rte_eal_alarm_set(2, note, cancelled) == 0);
    ASSERT(rte_eal_alarm_set(20000, note, "b") == 0);
    ASSERT(rte_eal_alarm_cancel(note, cancelled) == 2);
    ASSERT(rte_eal_alarm_cancel(set_alarms, NULL) == 0);
}

static void on_timer(struct rte_timer *timer, void *count)
{
    ++*(int *)count;
}

static void check_time(void)
{
    ASSERT(rte_eal_alarm_set(1, set_alarms, NULL) == 0);
    expect("ab");
    struct rte_timer timer;
    int count = 0;
    rte_timer_init(&timer);
    ASSERT(rte_timer_reset(&timer, rte_get_timer_hz() / 100, PERIODICAL, rte_lcore_id(), on_timer, &count) == 0);
    while (count < 2) {
        rte_delay_ms(1);
        rte_timer_manage();
    }
    rte_timer_stop_sync(&timer);
}

static void check_memory(void)
{
    const struct rte_memzone *zone = rte_memzone_reserve_aligned("aligned", 100, SOCKET_ID_ANY, 0, RTE_PGSIZE_2M);
    ASSERT(zone && zone->iova % RTE_PGSIZE_2M == 0 && rte_memzone_lookup("aligned") == zone);
    ASSERT(!rte_memzone_reserve("aligned", 100, SOCKET_ID_ANY, 0) && rte_errno == EEXIST);
    ASSERT(rte_memzone_free(zone) == 0 && !rte_memzone_lookup("aligned"));
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) {
        zone = rte_memzone_reserve_bounded(name, 40000, SOCKET_ID_ANY, 0, 4096, 65536);
        ASSERT(zone && zone->iova / 65536 == (zone->iova + 39999) / 65536 && (uintptr_t)zone->addr % 4096 == 0);
    }
    ASSERT(!rte_malloc(NULL, 1ull << 30, 0) && rte_errno == ENOMEM);
    for (size_t bytes = 1 << 20; bytes > 0; bytes -= 4096) { /* in sum more than the machine has */
        uint8_t *block = rte_zmalloc(NULL, bytes, 0);
        ASSERT(block && block[0] == 0 && block[bytes - 1] == 0);
        memset(block, 1, bytes);
        rte_free(block);
    }
}

/* i40e and ice create such tables when they probe. */
static void check_hash_table(void)
{
    struct rte_hash *table = rte_hash_create(&(struct rte_hash_parameters){
        .name = "table", .entries = 16384, .key_len = 4, .extra_flag = RTE_HASH_EXTRA_FLAGS_EXT_TABLE});
    ASSERT(table && rte_hash_add_key(table, "key") == rte_hash_lookup(table, "key"));
    ASSERT(rte_hash_lookup(table, "not") == -ENOENT);
    rte_hash_free(table);
}

static void on_interrupt(void *handle)
{
    uint32_t causes = rte_read32(registers + IRQ_STATUS);
    rte_write32(causes, registers + IRQ_ACK);
    rte_intr_ack(handle);
    if (causes)
        note("i");
}

static void device_copy(uint64_t from, uint64_t to, size_t bytes, uint32_t direction)
{
    rte_write64(from, registers + DMA_FROM);
    rte_write64(to, registers + DMA_TO);
    rte_write64(bytes, registers + DMA_BYTES);
    rte_write64(DMA_START | DMA_INTERRUPT | direction, registers + DMA_COMMAND);
    expect("i");
}

/* The firmware's text goes from the heap through the device into a zone, and from there into the log. */
static void check_dma(struct rte_pci_device *device, const void *text, size_t bytes)
{
    char *source = rte_malloc(NULL, bytes + 3, 0);
    const struct rte_memzone *target = rte_memzone_reserve("target", bytes + 1, 0, RTE_MEMZONE_IOVA_CONTIG);
    memcpy(source + 3, text, bytes);
    ASSERT(rte_intr_callback_register(device->intr_handle, on_interrupt, device->intr_handle) == 0);
    ASSERT(rte_intr_enable(device->intr_handle) == 0);
    device_copy(rte_malloc_virt2iova(source + 3), DEVICE_BUFFER, bytes, 0);
    device_copy(DEVICE_BUFFER, target->iova, bytes, DMA_TO_MEMORY);
    ASSERT(rte_intr_callback_unregister(device->intr_handle, on_interrupt, device->intr_handle) == 1);
    RTE_LOG(ERR, PMD, "the device returned '%s'\n", (char *)target->addr);
}

static int probe(struct rte_pci_driver *driver, struct rte_pci_device *device)
{
    void *firmware;
    size_t bytes;
    uint16_t id;
    if (rte_firmware_read("/lib/firmware/edu.bin", &firmware, &bytes) != 0)
        return -ENOENT;
    registers = device->mem_resource[0].addr;
    ASSERT(rte_pci_read_config(device, &id, sizeof id, 2) == sizeof id && id == device->id.device_id);
    ASSERT(rte_pci_write_config(device, &id, sizeof id, 0xa8) < 0);
    check_time();
    check_memory();
    check_hash_table();
    check_dma(device, firmware, bytes);
    free(firmware);
    return rte_bus_find_by_name("pci") ? 0 : -ENODEV;
}

static const struct rte_pci_id ids[] = {{RTE_PCI_DEVICE(0x1234, 0x11e8)}, {0}};
static struct rte_pci_driver edu = {.id_table = ids, .probe = probe};
RTE_PMD_REGISTER_PCI(edu, edu);
