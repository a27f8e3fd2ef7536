/* Files through the firmware's HTTP client, after a UEFI HTTP boot over IPv4. */
#include "loader.h"

#include "http_protocol.h"

#define TIMEOUT_MS 30000
/* In the data of an IPv4 device path node. */
#define IPV4_NODE_MASK  19
#define IPV4_NODE_BYTES 23

static EFI_GUID service_guid = {0xbdc8e6af, 0xd9bc, 0x4379, {0xa7, 0x2a, 0xe0, 0xc4, 0xe7, 0x5d, 0xae, 0x1c}};
static EFI_GUID http_guid = {0x7a59b29b, 0x910b, 0x4171, {0x82, 0x42, 0xa8, 0x5a, 0x0d, 0xf2, 0x5b, 0x5b}};

bool http_find(struct source *source)
{
    UINTN length;
    EFI_HANDLE nic;
    EFI_DEVICE_PATH *path = device_path_of(source->device);
    const UINT8 *url = device_path_find(source->device, PATH_URI, 1, &length);
    if (!url || EFI_ERROR(BS->LocateDevicePath(&service_guid, &path, &nic)) ||
        EFI_ERROR(BS->HandleProtocol(nic, &service_guid, (void **)&source->http)))
        return false;
    while (length > 0 && url[length - 1] != '/')
        length--;
    if (length >= sizeof source->folder)
        stop("the boot URL is too long", "the DHCP boot file", "use a folder URL of at most 127 characters");
    CopyMem(source->folder, (void *)url, length);
    return true;
}

static EFI_STATUS complete(struct http *http, http_operation operation, struct http_message *message)
{
    struct http_token token = {.status = EFI_NOT_READY, .message = message};
    EFI_STATUS status = BS->CreateEvent(0, 0, NULL, NULL, &token.event);
    if (EFI_ERROR(status))
        return status;
    EFI_EVENT timer = timer_start(TIMEOUT_MS);
    status = operation(http, &token);
    while (!EFI_ERROR(status) && BS->CheckEvent(token.event) != EFI_SUCCESS) {
        http->poll(http);
        if (timer_expired(timer)) {
            http->cancel(http, &token);
            status = EFI_TIMEOUT;
        }
    }
    BS->CloseEvent(timer);
    BS->CloseEvent(token.event);
    return EFI_ERROR(status) ? status : token.status;
}

static EFI_STATUS configure(const struct source *source, struct http *http)
{
    UINTN bytes;
    struct http_access_point point = {0};
    struct http_config config = {HTTP_VERSION_1_1, TIMEOUT_MS, FALSE, &point};
    const UINT8 *ipv4 = device_path_find(source->device, PATH_IPV4, IPV4_NODE_BYTES, &bytes);
    if (!ipv4)
        stop("HTTP boot works over IPv4 only", "the boot device", "select HTTP boot over IPv4 in the firmware");
    CopyMem(point.address, (void *)ipv4, sizeof point.address);
    CopyMem(point.mask, (void *)(ipv4 + IPV4_NODE_MASK), sizeof point.mask);
    return http->configure(http, &config);
}

static EFI_STATUS send_request(struct http *http, const char *url)
{
    CHAR16 wide[URL_MAX] = {0};
    char host[URL_MAX] = {0};
    for (UINTN i = 0, slashes = 0, used = 0; url[i] && i < URL_MAX - 1; i++) {
        wide[i] = (UINT8)url[i];
        if (url[i] == '/')
            slashes++;
        else if (slashes == 2)
            host[used++] = url[i];
    }
    struct http_request request = {HTTP_GET, wide};
    struct http_header header = {"Host", host};
    return complete(http, http->request,
                    &(struct http_message){.head = &request, .header_count = 1, .headers = &header});
}

/* Frees the headers. More than FILE_BYTES_MAX: the response gives no usable length. */
static UINT64 take_content_length(struct http_message *message)
{
    static const char wanted[] = "content-length";
    UINT64 length = FILE_BYTES_MAX + 1;
    for (UINTN h = 0; h < message->header_count; h++) {
        struct http_header *header = &message->headers[h];
        UINTN same = 0;
        while (wanted[same] && (header->name[same] | 0x20) == wanted[same])
            same++;
        if (!wanted[same] && !header->name[same]) {
            length = 0;
            for (const char *c = header->value; *c >= '0' && *c <= '9' && length <= FILE_BYTES_MAX; c++)
                length = length * 10 + (UINT64)(*c - '0');
        }
        BS->FreePool(header->name);
        BS->FreePool(header->value);
    }
    BS->FreePool(message->headers);
    return length;
}

static EFI_STATUS receive_response(struct http *http, struct blob *blob)
{
    UINT32 code = 0;
    struct http_message head = {.head = &code};
    EFI_STATUS status = complete(http, http->response, &head);
    if (code == HTTP_STATUS_404)
        return EFI_NOT_FOUND;
    if (EFI_ERROR(status))
        return status;
    blob->bytes = take_content_length(&head);
    if (code != HTTP_STATUS_200 || blob->bytes > FILE_BYTES_MAX)
        return EFI_PROTOCOL_ERROR;
    blob->base = pages_below_4g(blob->bytes + 1, EfiLoaderData);
    for (UINT64 done = 0; done < blob->bytes && !EFI_ERROR(status);) {
        struct http_message piece = {.body_bytes = blob->bytes - done, .body = blob->base + done};
        status = complete(http, http->response, &piece);
        done += piece.body_bytes;
    }
    if (EFI_ERROR(status))
        pages_free(blob->base, blob->bytes + 1);
    return status;
}

EFI_STATUS http_get(struct source *source, const char *url, struct blob *blob_out)
{
    EFI_HANDLE child = NULL;
    struct http *http;
    EFI_STATUS status = source->http->create_child(source->http, &child);
    if (EFI_ERROR(status))
        return status;
    status = BS->HandleProtocol(child, &http_guid, (void **)&http);
    if (!EFI_ERROR(status))
        status = configure(source, http);
    if (!EFI_ERROR(status))
        status = send_request(http, url);
    if (!EFI_ERROR(status))
        status = receive_response(http, blob_out);
    source->http->destroy_child(source->http, child);
    return status;
}
