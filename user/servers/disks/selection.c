#include "selection.h"

#include <base/format.h>
#include <os/service.h>
#include <os/setting.h>
#include <string.h>

#define SERIAL_PREFIX "serial:"

const char *selection_setting(void)
{
    return os_setting("disk") ? os_setting("disk") : "auto";
}

const char *selection_serial(void)
{
    if (strncmp(selection_setting(), SERIAL_PREFIX, strlen(SERIAL_PREFIX)) != 0)
        return NULL;
    const char *serial = selection_setting() + strlen(SERIAL_PREFIX);
    while (*serial == ' ' || *serial == '\t')
        serial++;
    return serial;
}

bool selection_encrypts(void)
{
    return os_setting("encrypt") && strcmp(os_setting("encrypt"), "on") == 0;
}

bool disk_is_selected(const struct disk *disk)
{
    if (!disk->present || disk->read_only || disk->first_path)
        return false;
    if (selection_serial())
        return strcmp(disk->serial, selection_serial()) == 0;
    return strcmp(selection_setting(), "auto") == 0;
}

void disk_report(enum log_severity severity, const struct disk *disk, const char *what)
{
    static char last[120];
    char text[sizeof last];
    if (disk)
        base_format(text, sizeof text, "disk%u %s", (unsigned)(disk - inventory.disks), what);
    else
        base_format(text, sizeof text, "disk = %s: %s", selection_setting(), what);
    if (strcmp(text, last) != 0)
        os_progress_at(severity, strcpy(last, text));
}
