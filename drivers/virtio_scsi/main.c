/* Virtio SCSI (virtio 1.2, section 5.6). */
#include <driver/scsi.h>
#include <driver/virtio.h>
#include <string.h>

enum { CONTROL = 0, EVENTS = 1, REQUESTS = 2, QUEUE_ENTRIES = 256, CONFIG_MAX_TARGET = 30, FLAT_ADDRESS = 0x40 };
enum { REQUEST_PIECES = 3, CONFIG_MAX_SECTORS = 8 };
enum { RESPONSE_OK = 0, RESPONSE_RESET = 4, RESPONSE_BUSY = 5, RESPONSE_PENDING = 0xff };

struct address {
    uint8_t one, target, lun_high, lun_low, zero[4];
};

struct scsi_request {
    struct address address;
    uint64_t tag;
    uint8_t attribute, priority, reference, cdb[32];
} __attribute__((packed));

struct scsi_response {
    uint32_t sense_bytes, residual;
    uint16_t qualifier;
    uint8_t status, response, sense[SCSI_SENSE_BYTES];
};

static struct dma {
    struct scsi_request requests[BLOCK_SLOTS_MAX];
    struct scsi_response responses[BLOCK_SLOTS_MAX];
} *dma;
static uint64_t dma_bus;

static struct virtio virtio;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static err_t send(uint32_t slot, const struct scsi_command *c)
{
    const struct virtqueue_piece request = {BUS(requests[slot]), sizeof(struct scsi_request), false};
    const struct virtqueue_piece response = {BUS(responses[slot]), sizeof(struct scsi_response), true};
    const struct virtqueue_piece data = {c->data, c->bytes, c->reads};
    const bool writes = c->bytes > 0 && !c->reads;
    const struct virtqueue_piece pieces[] = {request, writes ? data : response, writes ? response : data};
    dma->requests[slot] =
        (struct scsi_request){.address = {1, c->target, FLAT_ADDRESS | c->lun[0], c->lun[1], {0}}, .tag = slot};
    memcpy(dma->requests[slot].cdb, c->cdb, SCSI_CDB_BYTES);
    dma->responses[slot] = (struct scsi_response){.response = RESPONSE_PENDING};
    err_t err = virtqueue_add(&virtio.queues[REQUESTS], pieces, c->bytes > 0 ? 3 : 2, &dma->responses[slot]);
    virtio_notify(&virtio, REQUESTS);
    return err == E_OK ? E_OK : E_IO;
}

static enum scsi_delivery delivery_of(uint8_t response)
{
    switch (response) {
    case RESPONSE_OK:
        return SCSI_DELIVERED;
    case RESPONSE_RESET:
        return SCSI_WAS_RESET;
    case RESPONSE_BUSY:
        return SCSI_ADAPTER_BUSY;
    default:
        return SCSI_UNDELIVERED;
    }
}

static void collect(void)
{
    void *cookie;
    uint32_t length;
    err_t err;
    for (;;) {
        err = virtqueue_take(&virtio.queues[REQUESTS], &cookie, &length);
        if (err != E_OK)
            break;
        const struct scsi_response *r = cookie;
        const struct scsi_result result = {delivery_of(r->response), r->response, r->status, r->residual != 0,
                                           r->sense};
        scsi_done((uint32_t)(r - dma->responses), &result);
    }
    if (err == E_BAD_MESSAGE)
        driver_restart(virtio.driver, "the device corrupted its queue");
}

const char driver_name[] = "virtio_scsi";

err_t driver_main(struct driver *driver)
{
    static struct scsi_adapter adapter = {.send = send, .collect = collect};
    struct os_memory memory;
    uint16_t max_target;
    uint32_t max_sectors;
    err_t err = driver_dma(driver, sizeof *dma, &memory, &dma_bus);
    if (err == E_OK)
        err = virtio_open(&virtio, driver, 0, 0);
    for (uint32_t queue = CONTROL; queue <= REQUESTS && err == E_OK; queue++)
        err = virtio_queue(&virtio, queue, QUEUE_ENTRIES, queue == REQUESTS ? 0 : VIRTIO_NO_VECTOR);
    if (err == E_OK)
        err = virtio_start(&virtio);
    if (err != E_OK)
        return err;
    dma = memory.at;
    virtio_config(&virtio, CONFIG_MAX_TARGET, &max_target, sizeof max_target);
    virtio_config(&virtio, CONFIG_MAX_SECTORS, &max_sectors, sizeof max_sectors);
    adapter.transfer_bytes = (uint64_t)max_sectors * BLOCK_SECTOR_BYTES;
    adapter.targets = max_target + 1u;
    adapter.slots = virtio.queues[REQUESTS].free_count / REQUEST_PIECES;
    if (!adapter.slots)
        return E_NOT_SUPPORTED;
    return scsi_run(driver, &adapter);
}
