#include "../private.h"

#include <base/try.h>
#include <control/encryption.h>
#include <control/node.h>

enum { ANSWER_MS = 2000 };

err_t control_encryption_read(const struct control *c, uint32_t node, struct control_encryption *out)
{
    struct disk_encryption page[NODE_ENCRYPTION_ROWS_MAX / sizeof(struct disk_encryption)];
    handle_t server;
    err_t err = E_OK;
    out->count = 0;
    TRY(cluster_node_service(c->cluster, deadline_in(c, ANSWER_MS), node, NODE_OFFER, &server));
    for (uint32_t bytes = sizeof page; !err && bytes == sizeof page && out->count < NODE_DISKS_MAX;) {
        err = node_encryption(server, deadline_in(c, ANSWER_MS), out->count, page, sizeof page, &bytes);
        for (uint32_t i = 0; !err && i < bytes / sizeof *page && out->count < NODE_DISKS_MAX; i++) {
            page[i].serial[sizeof page[i].serial - 1] = 0;
            out->disks[out->count++] = page[i];
        }
    }
    os_handle_close(server);
    return err;
}

static bool has_state(const struct disk_encryption *disk, enum partition_state state)
{
    return disk->states[DISK_ROLE_LOG] == state || disk->states[DISK_ROLE_DATA] == state;
}

enum partition_state control_encryption_state(const struct disk_encryption *disk)
{
    static const enum partition_state by_urgency[] = {PARTITION_DAMAGED, PARTITION_LOCKED,  PARTITION_CLEAR,
                                                      PARTITION_WIPING,  PARTITION_KEYLESS, PARTITION_ENCRYPTED,
                                                      PARTITION_ERASED};
    for (size_t i = 0; i < sizeof by_urgency / sizeof *by_urgency; i++)
        if (has_state(disk, by_urgency[i]))
            return by_urgency[i];
    return PARTITION_NONE;
}

const char *control_encryption_text(enum partition_state state)
{
    static const char *const words[PARTITION_STATES] = {
        [PARTITION_NONE] = "none",     [PARTITION_CLEAR] = "clear",    [PARTITION_ENCRYPTED] = "encrypted",
        [PARTITION_LOCKED] = "locked", [PARTITION_WIPING] = "wiping",  [PARTITION_KEYLESS] = "keyless",
        [PARTITION_ERASED] = "erased", [PARTITION_DAMAGED] = "damaged"};
    return words[state];
}

bool control_encryption_is_exposed(const struct disk_encryption *disk)
{
    return has_state(disk, PARTITION_CLEAR) || has_state(disk, PARTITION_WIPING);
}
