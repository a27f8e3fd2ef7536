#include "paths.h"

#include "inventory.h"

#include <os/log.h>
#include <string.h>

static bool is_shoals(const struct disk *disk)
{
    return disk->present && (disk->volume.content == DISK_PARTITIONED || disk->volume.content == DISK_CHECKING);
}

static bool may_lead(const struct disk *first, const struct disk *other)
{
    return first != other && is_shoals(first) && !first->read_only && !first->first_path && first->serial[0] &&
           strcmp(first->serial, other->serial) == 0;
}

/* Another path may have changed the disk since this one read it. */
static bool may_be_outdated(const struct disk *disk)
{
    EACH_DISK (d)
        if (may_lead(d, disk) && !is_shoals(disk))
            return true;
    return disk->first_path != NULL;
}

static void note_guid(struct disk *disk)
{
    if (is_shoals(disk))
        memcpy(disk->guid, disk->volume.gpt.guid, GUID_BYTES);
    else if (disk->present && disk->volume.content != DISK_UNREADABLE)
        memset(disk->guid, 0, GUID_BYTES);
}

static bool is_same_disk(const struct disk *a, const struct disk *b)
{
    static const uint8_t none[GUID_BYTES];
    return a != b && a->serial[0] && strcmp(a->serial, b->serial) == 0 && !memcmp(a->guid, b->guid, GUID_BYTES) &&
           memcmp(a->guid, none, GUID_BYTES) != 0;
}

static void find_first_path(struct disk *disk)
{
    struct disk *first = NULL;
    EACH_DISK (d)
        if (!first && may_lead(d, disk) && is_same_disk(d, disk))
            first = d;
    if (first && first != disk->first_path)
        os_log("disks: disk%u is another path to disk%u", (unsigned)(disk - inventory.disks),
               (unsigned)(first - inventory.disks));
    disk->first_path = first;
}

/* Rule 4. */
static void begin_leading(struct disk *disk)
{
    bool has_others = false;
    EACH_DISK (d) {
        if (!is_same_disk(d, disk))
            continue;
        has_others = true;
        d->leads = false;
        if (inventory_fence(d) != E_OK) {
            os_log("disks: disk%u waits until the writes through disk%u have ended", (unsigned)(disk - inventory.disks),
                   (unsigned)(d - inventory.disks));
            disk->volume = (struct volume){.medium = disk->volume.medium, .content = DISK_UNREADABLE};
            return;
        }
    }
    if (has_others)
        inventory_probe(disk);
    disk->leads = true;
}

void paths_update(void)
{
    EACH_DISK (d)
        note_guid(d);
    EACH_DISK (d) {
        if (!d->present || !may_be_outdated(d))
            continue;
        inventory_probe(d);
        note_guid(d);
        find_first_path(d);
    }
    for (uint32_t i = inventory.count; i-- > 0;) /* of new paths, the lowest stays the first */
        if (!inventory.disks[i].first_path)
            find_first_path(&inventory.disks[i]);
    EACH_DISK (d) {
        if (d->first_path)
            d->leads = false;
        else if (!d->leads && d->present && !d->read_only && d->volume.content != DISK_UNREADABLE)
            begin_leading(d);
    }
}
