/* Files through iPXE's download protocol. iPXE resolves a relative URL against the loader's own, whatever its scheme.
 */
#include "loader.h"

#define STALL_LIMIT_MS 60000

static EFI_GUID download_guid = {0x3eaeaebd, 0xdecf, 0x493b, {0x9b, 0xd1, 0xcd, 0xb2, 0xde, 0xca, 0xe7, 0x19}};

struct download {
    struct blob *blob;
    UINT64 capacity;
    UINT64 refused_bytes; /* the size of an allocation that has failed */
    EFI_STATUS status;
    bool done, progressed;
};

typedef EFI_STATUS(EFIAPI *data_callback)(struct download *, void *, UINTN, UINTN);
typedef void(EFIAPI *finish_callback)(struct download *, EFI_STATUS);

struct ipxe {
    EFI_STATUS(EFIAPI *start)(struct ipxe *, const char *, data_callback, finish_callback, struct download *, void **);
    EFI_STATUS(EFIAPI *abort)(struct ipxe *, void *, EFI_STATUS);
    EFI_STATUS(EFIAPI *poll)(struct ipxe *);
};

bool ipxe_find(struct source *source)
{
    if (EFI_ERROR(BS->HandleProtocol(source->device, &download_guid, (void **)&source->ipxe)))
        source->ipxe = NULL;
    return source->ipxe != NULL;
}

/* An empty piece announces the file's size in its offset. */
static EFI_STATUS EFIAPI take_data(struct download *d, void *data, UINTN bytes, UINTN offset)
{
    if (offset > FILE_BYTES_MAX || bytes > FILE_BYTES_MAX - offset)
        return EFI_BAD_BUFFER_SIZE;
    UINT64 end = offset + bytes;
    if (end >= d->capacity) {
        UINT64 capacity = end < 2 * d->capacity ? 2 * d->capacity : end + 1;
        UINT8 *larger = try_pages_below_4g(capacity, EfiLoaderData);
        if (!larger) {
            d->refused_bytes = capacity;
            return EFI_OUT_OF_RESOURCES;
        }
        CopyMem(larger, d->blob->base, d->blob->bytes);
        pages_free(d->blob->base, d->capacity);
        d->blob->base = larger;
        d->capacity = capacity;
    }
    BS->CopyMem(d->blob->base + offset, data, bytes);
    if (bytes && end > d->blob->bytes)
        d->blob->bytes = end;
    d->progressed = true;
    return EFI_SUCCESS;
}

static void EFIAPI finish(struct download *d, EFI_STATUS status)
{
    d->status = status;
    d->done = true;
}

static void await(struct ipxe *ipxe, void *file, struct download *d)
{
    do {
        EFI_EVENT timer = timer_start(STALL_LIMIT_MS);
        d->progressed = false;
        while (!d->done && !timer_expired(timer))
            ipxe->poll(ipxe);
        BS->CloseEvent(timer);
    } while (!d->done && d->progressed);
    if (!d->done)
        ipxe->abort(ipxe, file, EFI_TIMEOUT);
}

EFI_STATUS ipxe_get(struct source *source, const char *url, struct blob *blob_out)
{
    struct download d = {.blob = blob_out, .capacity = PAGE, .status = EFI_TIMEOUT};
    void *file;
    *blob_out = (struct blob){pages_below_4g(d.capacity, EfiLoaderData), 0};
    EFI_STATUS status = source->ipxe->start(source->ipxe, url, take_data, finish, &d, &file);
    if (!EFI_ERROR(status)) {
        await(source->ipxe, file, &d);
        status = d.status;
    }
    if (d.refused_bytes)
        stop_without_memory(d.refused_bytes);
    if (EFI_ERROR(status))
        pages_free(blob_out->base, d.capacity);
    else
        blob_shrink(blob_out, d.capacity, blob_out->bytes);
    return status;
}
