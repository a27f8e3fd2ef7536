/* hw: lists the machine's devices with their drivers. */
#include "checks.h"
#include "commands.h"

#include <abi/hardware.h>
#include <abi/process.h>
#include <abi/setup.h>
#include <cli/json.h>
#include <idl/netdev.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#define ROW_FORMAT "%-12s  %-9s  %-10s  %-*s  %s%s%s\n"

enum { CLASS_STORAGE = 1, CLASS_NETWORK = 2, ANY_SUBCLASS = -1, ANSWER_MS = 2000 };

struct row {
    struct device_info info;
    uint32_t state;
    char address[16], id[12], driver[32], detail[128];
};

static const char *type_of(const struct device_info *d)
{
    static const struct {
        int class_code, subclass;
        const char *name;
    } types[] = {{1, 0, "SCSI"},
                 {1, 1, "IDE"},
                 {1, 4, "RAID"},
                 {1, 6, "SATA"},
                 {1, 7, "SAS"},
                 {1, 8, "NVMe"},
                 {1, ANY_SUBCLASS, "storage"},
                 {2, ANY_SUBCLASS, "network"},
                 {3, ANY_SUBCLASS, "display"},
                 {4, ANY_SUBCLASS, "multimedia"},
                 {5, ANY_SUBCLASS, "memory"},
                 {7, 0, "serial"},
                 {8, ANY_SUBCLASS, "system"},
                 {12, 3, "USB"},
                 {12, 5, "SMBus"}};
    if (d->kind == DEVICE_SERIAL_PORTS)
        return "serial";
    if (d->kind == DEVICE_PS2)
        return "PS/2";
    if (d->kind == DEVICE_PLATFORM)
        return "platform";
    if (d->kind != DEVICE_PCI)
        return "screen";
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (types[i].class_code == d->class_code &&
            (types[i].subclass == ANY_SUBCLASS || types[i].subclass == d->subclass))
            return types[i].name;
    return "other";
}

static const char *state_of(const struct row *row)
{
    static const char *const states[] = {"waiting", "running", "restarting", "unused", "failed"};
    const struct device_info *d = &row->info;
    bool is_xhci = d->class_code == 12 && d->subclass == 3 && d->interface == 0x30;
    if (row->driver[0])
        return states[row->state <= SERVICE_FAILED ? row->state : SERVICE_FAILED];
    return d->kind != DEVICE_PCI || is_xhci ? "unused" : "unsupported"; /* those are for a console on the screen */
}

static void describe_nic(struct row *row, bool with_address)
{
    handle_t driver;
    uint64_t mac;
    uint32_t up;
    const uint8_t *b = (const uint8_t *)&mac;
    if (os_lookup(row->driver, os_deadline_ms(ANSWER_MS), &driver) != E_OK)
        return;
    err_t err = netdev_probe(driver, os_deadline_ms(ANSWER_MS), &mac, &up);
    if (err == E_OK && !with_address)
        snprintf(row->detail, sizeof row->detail, "%s", up ? "link up" : "no link");
    else if (err == E_OK)
        snprintf(row->detail, sizeof row->detail, "%02x:%02x:%02x:%02x:%02x:%02x, %s", b[0], b[1], b[2], b[3], b[4],
                 b[5], up ? "link up" : "no link");
    os_handle_close(driver);
}

static err_t read_row(uint32_t index, struct row *row, bool with_address)
{
    uint32_t bytes;
    err_t err = supervisor_device(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, index, &row->state, &row->info,
                                  sizeof row->info, &bytes, row->driver, row->detail);
    if (err != E_OK || row->info.kind != DEVICE_PCI)
        return err;
    unsigned at = row->info.location;
    snprintf(row->address, sizeof row->address, "%04x:%02x:%02x.%x", at >> 16, at >> 8 & 0xff, at >> 3 & 31, at & 7);
    snprintf(row->id, sizeof row->id, "%04x:%04x", row->info.vendor, row->info.device);
    if (row->info.class_code == CLASS_NETWORK && row->state == SERVICE_RUNNING)
        describe_nic(row, with_address);
    return E_OK;
}

static const char *or_else(const char *text, const char *if_empty)
{
    return text[0] ? text : if_empty;
}

static void write_json(struct json *j, const struct row *row)
{
    json_object(j, NULL);
    json_string(j, "address", or_else(row->address, NULL));
    json_string(j, "id", or_else(row->id, NULL));
    json_string(j, "type", type_of(&row->info));
    json_string(j, "driver", or_else(row->driver, NULL));
    json_string(j, "state", state_of(row));
    json_string(j, "detail", row->detail);
    json_end(j);
}

static int driver_column_width(void)
{
    size_t width = 12;
    struct row row;
    for (uint32_t index = 0, bytes;
         supervisor_device(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, index, &row.state, &row.info,
                           sizeof row.info, &bytes, row.driver, row.detail) == E_OK;
         index++)
        if (strlen(row.driver) > width)
            width = strlen(row.driver);
    return (int)width;
}

int hw_list(struct json *j, const char *key, bool with_addresses)
{
    const int width = driver_column_width();
    err_t err = E_OK;
    if (j)
        json_array(j, key);
    else
        printf(ROW_FORMAT, "ADDRESS", "PCI ID", "TYPE", width, "DRIVER", "STATE", "", "");
    for (uint32_t index = 0; err == E_OK; index++) {
        struct row row = {0};
        err = read_row(index, &row, with_addresses);
        if (err == E_OK && j)
            write_json(j, &row);
        else if (err == E_OK)
            printf(ROW_FORMAT, or_else(row.address, "-"), or_else(row.id, "-"), type_of(&row.info), width,
                   or_else(row.driver, "-"), state_of(&row), row.detail[0] ? ": " : "", row.detail);
    }
    if (j)
        json_end(j);
    return err == E_NOT_FOUND ? 0 : fail("cannot list the devices: %s", os_error_text(err));
}

/* An empty disk controller is no fault. Neither is a device without a driver, of which a server has dozens. */
static bool is_out_of_order(const struct row *row)
{
    const bool matters = row->info.class_code == CLASS_STORAGE || row->info.class_code == CLASS_NETWORK ||
                         row->info.kind == DEVICE_PLATFORM;
    if (!row->driver[0] || row->state == SERVICE_RUNNING)
        return false;
    return row->state != SERVICE_ENDED || (matters && strcmp(row->detail, DRIVER_NO_DISK) != 0);
}

void check_drivers(void)
{
    for (uint32_t index = 0;; index++) {
        struct row row = {0};
        if (read_row(index, &row, false) != E_OK)
            return;
        if (is_out_of_order(&row))
            report("drivers", FAILED, "%s: %s%s%s", row.driver, state_of(&row), row.detail[0] ? ": " : "", row.detail);
    }
}

int hw_run(bool json)
{
    struct json j = {.out = stdout};
    return hw_list(json ? &j : NULL, NULL, true);
}
