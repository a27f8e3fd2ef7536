#include "disk_watch.h"

#include "smart.h"

#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <string.h>

enum { PAUSE_MS = 60000, DOUBLINGS_MAX = 10, REPEAT_MS = 24 * 3600 * 1000 };

static struct watch {
    char serial[sizeof inventory.disks->serial];
    uint32_t warnings, logged; /* enum disk_warning */
    uint32_t late_answers;     /* in a row */
    uint64_t ask_after, repeat_after;
} watches[DISKS_MAX];

static void ask(struct watch *watch, const struct volume *v, struct disk_health *health)
{
    if (smart_read(&v->medium, health)) {
        watch->late_answers = 0;
        return;
    }
    if (watch->late_answers < DOUBLINGS_MAX)
        watch->late_answers++;
    watch->ask_after = os_deadline_ms((uint64_t)PAUSE_MS << watch->late_answers);
}

static void log_warnings(struct watch *watch, const struct disk_health *health)
{
    if (os_clock(CLOCK_ID_MONOTONIC_NS) >= watch->repeat_after)
        watch->logged = 0;
    if (!(health->warnings & ~watch->logged))
        return;
    watch->logged |= health->warnings;
    watch->repeat_after = os_deadline_ms(REPEAT_MS);
    os_log_event(LOG_EVENT_DISK_HEALTH, LOG_SEVERITY_WARNING, "disks: warning: disk%u (%s) reports: %s",
                 (unsigned)(watch - watches), health->serial[0] ? health->serial : health->model, health->warning_text);
}

void watch_read(const struct disk *disk, struct disk_health *health_out)
{
    struct watch *watch = &watches[disk - inventory.disks];
    if (!disk->present || strcmp(watch->serial, disk->serial) != 0)
        *watch = (struct watch){0};
    *health_out = (struct disk_health){0};
    strcpy(watch->serial, disk->serial);
    strcpy(health_out->serial, disk->serial);
    strcpy(health_out->model, disk->model);
    if (disk->present && !disk->stalls && os_clock(CLOCK_ID_MONOTONIC_NS) >= watch->ask_after)
        ask(watch, &disk->volume, health_out);
    if (!health_out->has_verdict)
        health_out->warnings |= watch->warnings;
    watch->warnings = health_out->warnings;
    smart_explain(health_out);
    log_warnings(watch, health_out);
}
