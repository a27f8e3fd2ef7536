/* The UEFI loader's own parts. Boot services are up while any of this runs, but for what handover.c says.
 * Everything that cannot go on calls stop(), which does not return. */
#pragma once

#include <efi.h>
#include <efilib.h>

#include <abi/boot_info.h>

#define LOW_4G (1ull << 32)
#define PAGE   4096ull

#define FILE_BYTES_MAX (1ull << 30)
#define URL_MAX        1280

struct blob {
    uint8_t *base; /* pages below 4 GiB, of type EfiLoaderData */
    UINT64 bytes;
};

/* Where the loader itself came from; the other files lie beside it. */
struct source {
    UINT32 door; /* as in boot_info */
    EFI_HANDLE device;
    EFI_PXE_BASE_CODE *pxe; /* PXE door */
    EFI_IP_ADDRESS server;
    CHAR8 folder[128];         /* PXE door: with its trailing slash */
    EFI_FILE_HANDLE root;      /* disk door */
    struct ipxe *ipxe;         /* started by iPXE */
    struct http_service *http; /* UEFI HTTP boot; `folder` is then a URL */
    const UINT8 *mac;          /* of the NIC that booted, or NULL */
};

/* ---- executable.c ---- */

/* A read-only, executable copy below 4 GiB. */
void *executable_copy(const void *code, UINT64 bytes);

/* ---- stop.c ---- */

/* Says on every console what is wrong, where, and what to do; waits for a key, then restarts the machine. */
__attribute__((noreturn)) void stop(const char *what, const char *where, const char *remedy);
__attribute__((noreturn)) void stop_status(const char *what, const char *where, EFI_STATUS status, const char *remedy);
__attribute__((noreturn)) void stop_without_memory(UINT64 bytes);
void say(const char *text);
/* Whether a stop also restarts the machine after a while. A network fault may pass with nobody at the console. */
void stop_restarts_unattended(bool restarts);

/* ---- memory.c ---- */

/* Pages below 4 GiB, zeroed. Stops the boot when there are none. */
void *pages_below_4g(UINT64 bytes, EFI_MEMORY_TYPE type);
/* The same, but for NULL instead of a stop. */
void *try_pages_below_4g(UINT64 bytes, EFI_MEMORY_TYPE type);
void pages_free(void *base, UINT64 bytes);
void *kernel_block(UINT64 bytes); /* aligned to 2 MiB, executable */
/* Gives back the whole pages that a blob does not need. */
void blob_shrink(struct blob *blob, UINT64 room, UINT64 bytes);

/* ---- files.c, pxe.c ---- */

void source_find(struct source *source, EFI_HANDLE image);
/* False: there is no such file. Any other failure stops the boot. Blobs are followed by at least one zero byte. */
bool source_load(struct source *source, const char *name, struct blob *blob_out);
const char *source_text(const struct source *source);
bool pxe_find(struct source *source);
bool pxe_load(struct source *source, const char *name, struct blob *blob_out);
void pxe_shut_down(struct source *source);
/* Sends a UDP datagram to "ADDRESS:PORT". Returns the length of the answer, or 0. */
UINTN pxe_exchange(struct source *source, const char *server, const void *request, UINTN bytes, void *reply,
                   UINTN capacity);

/* ---- ipxe.c, http.c ---- */

bool ipxe_find(struct source *source);
EFI_STATUS ipxe_get(struct source *source, const char *url, struct blob *blob_out);
bool http_find(struct source *source);
EFI_STATUS http_get(struct source *source, const char *url, struct blob *blob_out);

/* ---- device_path.c ---- */

enum path_node { PATH_MAC = 11, PATH_IPV4 = 12, PATH_URI = 24 };
EFI_DEVICE_PATH *device_path_of(EFI_HANDLE device);
/* The data of the first such node with at least `least_bytes` of it, or NULL. */
const UINT8 *device_path_find(EFI_HANDLE device, enum path_node kind, UINTN least_bytes, UINTN *bytes_out);

/* ---- timer.c ---- */

/* The caller closes the event. */
EFI_EVENT timer_start(UINT64 ms);
bool timer_expired(EFI_EVENT timer);

/* ---- settings.c ---- */

/* Reads shoal.conf as UTF-8. */
void settings_load(struct source *source, struct blob *config);
/* Returns space for more lines, which override earlier ones. */
void *settings_extend(struct blob *config, UINT64 bytes);
/* Valid until the next call. */
const struct config *settings_parse(const struct blob *config);
void settings_prefer_boot_nic(const struct source *source, struct blob *config);

/* ---- pins.c ---- */

/* Stops the boot if the loader was signed with other files. */
void pins_verify(const struct blob *bundle, const struct blob *config);
bool pins_are_set(void);

/* ---- enrol.c ---- */

/* Does nothing unless the machine booted from the network and the configuration names a server. */
void enrol(struct source *source, struct blob *config, struct boot_info *info);

/* ---- inventory.c ---- */

struct enrol_inventory;
/* Adds the devices to an empty inventory. False: the list is incomplete. */
bool inventory_take(const struct source *source, struct enrol_inventory *inventory);

/* ---- key.c ---- */

/* The key on the disk that the loader came from, if there is one. */
void load_key_file(struct source *source, struct boot_info *info);
/* After all other sources: keeps the key in the firmware, has it forgotten, or takes the one that is kept there. */
void settle_key(const struct source *source, const struct blob *config, struct boot_info *info);
/* Uses the key for this boot, and stores it in the firmware for later ones. */
void keep_enrolled_key(UINT8 *key, struct boot_info *info);

/* ---- machine.c ---- */

void take_firmware(struct boot_info *info);                    /* ACPI, SMBIOS, UUID, framebuffer, entropy */
void take_fw_cfg(struct boot_info *info, struct blob *config); /* what an emulator's runner says */

/* ---- console.c ---- */

/* As `console_port` of boot_info. */
UINT16 console_find_port(void);

/* ---- handover.c ---- */

/* Leaves the boot services and enters the kernel. */
__attribute__((noreturn)) void handover(EFI_HANDLE image, struct boot_info *info, UINT64 entry);
