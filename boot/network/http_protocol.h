/* The parts of EFI_HTTP_PROTOCOL (UEFI specification, "EFI HTTP Protocols") that the loader uses. GNU-EFI lacks them.
 */
#pragma once

#include <efi.h>

enum { HTTP_VERSION_1_1 = 1, HTTP_GET = 0, HTTP_STATUS_200 = 3, HTTP_STATUS_404 = 21 };

struct http_access_point {
    BOOLEAN use_default_address;
    UINT8 address[4], mask[4];
    UINT16 port;
};

struct http_config {
    UINT32 version, timeout_ms;
    BOOLEAN ipv6;
    struct http_access_point *access_point;
};

struct http_request {
    UINT32 method;
    CHAR16 *url;
};

struct http_header {
    char *name, *value;
};

struct http_message {
    void *head; /* struct http_request, the UINT32 status of a response, or NULL for more of the body */
    UINTN header_count;
    struct http_header *headers;
    UINTN body_bytes;
    void *body;
};

struct http_token {
    EFI_EVENT event;
    EFI_STATUS status;
    struct http_message *message;
};

struct http;
typedef EFI_STATUS(EFIAPI *http_operation)(struct http *, struct http_token *);

struct http {
    void *get_mode_data;
    EFI_STATUS(EFIAPI *configure)(struct http *, struct http_config *);
    http_operation request, cancel, response;
    EFI_STATUS(EFIAPI *poll)(struct http *);
};

struct http_service {
    EFI_STATUS(EFIAPI *create_child)(struct http_service *, EFI_HANDLE *);
    EFI_STATUS(EFIAPI *destroy_child)(struct http_service *, EFI_HANDLE);
};
